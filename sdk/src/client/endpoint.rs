//! Nexus endpoints: the names by which workflows reach services. They belong to the whole cluster.

use crate::client::raw::TRY_LIMIT;
use crate::client::{CallError, Client, Measured};
use prost::bytes::Bytes;
use std::future::Future;
use steadfast_proto::temporal::nexus::v1 as nexus;
use steadfast_proto::temporal::nexus::v1::endpoint_target::{External, Variant, Worker};
use steadfast_proto::temporal::operatorservice::v1 as wire;
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use tonic::{Response, Status};

/// Limits the pages of a list, so that a faulty server cannot keep the caller busy forever.
const PAGES_MAX: usize = 10_000;

/// Where an endpoint sends requests.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum EndpointTarget {
    /// The workers of a task queue in this cluster.
    Worker {
        /// The namespace of the workers.
        namespace: String,
        /// Their task queue.
        task_queue: String,
    },
    /// A Nexus service at this URL.
    External(String),
}

impl EndpointTarget {
    /// Returns the target for the workers of a task queue.
    pub fn worker(namespace: impl Into<String>, task_queue: impl Into<String>) -> Self {
        Self::Worker {
            namespace: namespace.into(),
            task_queue: task_queue.into(),
        }
    }

    fn into_wire(self) -> nexus::EndpointTarget {
        let variant = match self {
            Self::Worker {
                namespace,
                task_queue,
            } => Variant::Worker(Worker {
                namespace,
                task_queue,
            }),
            Self::External(url) => Variant::External(External { url }),
        };
        nexus::EndpointTarget {
            variant: Some(variant),
        }
    }
}

/// A Nexus endpoint as the server described it.
#[derive(Debug, Clone, PartialEq)]
pub struct Endpoint {
    id: String,
    version: i64,
    spec: nexus::EndpointSpec,
}

impl Endpoint {
    fn from_wire(endpoint: nexus::Endpoint) -> Self {
        Self {
            id: endpoint.id,
            version: endpoint.version,
            spec: endpoint.spec.unwrap_or_default(),
        }
    }

    /// Returns the id that the server gave the endpoint.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the name that workflows use.
    pub fn name(&self) -> &str {
        &self.spec.name
    }

    /// Returns the target; `None` if this SDK does not know its kind.
    pub fn target(&self) -> Option<EndpointTarget> {
        Some(match self.spec.target.as_ref()?.variant.as_ref()? {
            Variant::Worker(to) => EndpointTarget::worker(&to.namespace, &to.task_queue),
            Variant::External(to) => EndpointTarget::External(to.url.clone()),
        })
    }
}

impl Client {
    /// Creates an endpoint. Its name has letters, digits and hyphens.
    ///
    /// # Errors
    /// [`CallError::Rpc`] if the name is taken or invalid, or the target's namespace does not exist.
    pub async fn create_nexus_endpoint(
        &self,
        name: &str,
        target: EndpointTarget,
    ) -> Result<Endpoint, CallError> {
        let spec = Some(nexus::EndpointSpec {
            name: name.to_owned(),
            description: None,
            target: Some(target.into_wire()),
        });
        let request = wire::CreateNexusEndpointRequest { spec };
        let answer = self.operate(request, |mut service, request| async move {
            service.create_nexus_endpoint(request).await
        });
        Ok(Endpoint::from_wire(
            answer.await?.endpoint.unwrap_or_default(),
        ))
    }

    /// Returns the endpoint with this name, if there is one.
    ///
    /// # Errors
    /// [`CallError`] when the call fails.
    pub async fn nexus_endpoint(&self, name: &str) -> Result<Option<Endpoint>, CallError> {
        let found = self.nexus_endpoints_named(name).await?;
        Ok(found.into_iter().find(|endpoint| endpoint.name() == name))
    }

    /// Returns all endpoints of the cluster.
    ///
    /// # Errors
    /// [`CallError`] when a call fails.
    pub async fn list_nexus_endpoints(&self) -> Result<Vec<Endpoint>, CallError> {
        self.nexus_endpoints_named("").await
    }

    /// Gives an endpoint another target. Open operations use it from their next attempt on.
    ///
    /// # Errors
    /// [`CallError::Rpc`] if the endpoint has changed since it was read.
    pub async fn update_nexus_endpoint(
        &self,
        endpoint: &Endpoint,
        target: EndpointTarget,
    ) -> Result<Endpoint, CallError> {
        let request = wire::UpdateNexusEndpointRequest {
            id: endpoint.id.clone(),
            version: endpoint.version,
            spec: Some(nexus::EndpointSpec {
                target: Some(target.into_wire()),
                ..endpoint.spec.clone()
            }),
        };
        let answer = self.operate(request, |mut service, request| async move {
            service.update_nexus_endpoint(request).await
        });
        Ok(Endpoint::from_wire(
            answer.await?.endpoint.unwrap_or_default(),
        ))
    }

    /// Deletes an endpoint.
    ///
    /// # Errors
    /// [`CallError::is_not_found`] if it does not exist.
    pub async fn delete_nexus_endpoint(&self, endpoint: &Endpoint) -> Result<(), CallError> {
        let request = wire::DeleteNexusEndpointRequest {
            id: endpoint.id.clone(),
            version: endpoint.version,
        };
        let answer = self.operate(request, |mut service, request| async move {
            service.delete_nexus_endpoint(request).await
        });
        answer.await.map(drop)
    }

    /// Lists the endpoints with a name, or all for an empty name.
    async fn nexus_endpoints_named(&self, name: &str) -> Result<Vec<Endpoint>, CallError> {
        let (mut endpoints, mut next_page_token) = (Vec::new(), Bytes::new());
        for _ in 0..PAGES_MAX {
            let request = wire::ListNexusEndpointsRequest {
                page_size: 0,
                next_page_token,
                name: name.to_owned(),
            };
            let page = self.operate(request, |mut service, request| async move {
                service.list_nexus_endpoints(request).await
            });
            let page = page.await?;
            endpoints.extend(page.endpoints.into_iter().map(Endpoint::from_wire));
            if page.next_page_token.is_empty() {
                return Ok(endpoints);
            }
            next_page_token = page.next_page_token;
        }
        Err(Status::internal("the list of endpoints does not end").into())
    }

    /// Calls the operator service with the client's retries and fail-over.
    async fn operate<R: Clone, T, Answer>(
        &self,
        request: R,
        call: impl Fn(OperatorServiceClient<Measured>, R) -> Answer,
    ) -> Result<T, CallError>
    where
        Answer: Future<Output = Result<Response<T>, Status>>,
    {
        let raw = self.raw();
        let attempt = move |_| call(raw.operator(), request.clone());
        Ok(raw.call_with(&self.calls.retry, TRY_LIMIT, attempt).await?)
    }
}
