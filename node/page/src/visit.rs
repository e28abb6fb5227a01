//! One request of a visitor whose key the node has accepted.

use crate::address::{self, Address, Fields};
use crate::api::{Api, SIDE_LIMIT};
use crate::frame::{self, View};
use crate::time::Now;
use crate::{Site, login};
use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::response::Response;
use bytes::Bytes;
use http::request::Parts;
use std::sync::Arc;
use steadfast_gateway::Client;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::sync::OwnedSemaphorePermit;
use tonic::{Code, Status};

/// The first of these namespaces is shown if the address names none.
const NAMESPACES_SEEN: i32 = 100;
const DEFAULT_NAMESPACE: &str = "default";
const SYSTEM_NAMESPACE: &str = "temporal-system";
/// The key in the data of a namespace that is being imported.
const IMPORT_NOTE: &str = "steadfast.import";
/// These pages show the whole cluster, are small, and must open without a leader or a turn.
const WITHOUT_NAMESPACE: [&str; 6] = [
    "/",
    address::CLUSTER,
    address::CONNECT,
    address::CONFIGURATION,
    address::NAMESPACES,
    address::LOGOUT,
];

pub(crate) struct Visit {
    pub(crate) site: Arc<Site>,
    pub(crate) api: Api,
    pub(crate) address: Address,
    /// The fields that a POST has sent.
    pub(crate) form: Fields,
    /// Can be empty on the pages of the whole cluster.
    pub(crate) namespace: String,
    pub(crate) now: Now,
    /// Says that the namespace is being imported.
    pub(crate) import_note: Option<String>,
    _turn: Option<OwnedSemaphorePermit>,
}

impl FromRequest<Arc<Site>> for Visit {
    type Rejection = Response;

    async fn from_request(request: Request, site: &Arc<Site>) -> Result<Self, Response> {
        let (parts, body) = request.into_parts();
        let refuse = |status| frame::refusal(&status);
        let address = address_of(&parts).map_err(refuse)?;
        let mut client = Client::new(site.stack.clone(), &parts);
        if let Some(key) = login::stored_key(&parts).filter(|_| site.options.has_login) {
            client = client.authorized_by(key);
        }
        let api = Api::new(client);
        match admit(&api).await {
            Ok(()) => {}
            Err(status) if site.options.has_login && login::needs_other_key(&status) => {
                return Err(login::demand(&parts, &address, &status));
            }
            Err(status) => return Err(refuse(status)),
        }
        let mut namespace = address.query.get("namespace").to_owned();
        let (mut form, mut turn, mut import_note) = (Fields::default(), None, None);
        if !WITHOUT_NAMESPACE.contains(&&*address.path) {
            // A slow sender must not hold a turn. Its bytes count in the room until it has one.
            let received = receive(site, body).await.map_err(refuse)?;
            turn = Some(site.turns.take().await.map_err(refuse)?);
            form = Fields::parse(&received).map_err(refuse)?;
            if namespace.is_empty() {
                namespace = first_namespace(&api).await;
            }
            import_note = read_import_note(&api, &namespace).await;
        }
        Ok(Self {
            now: Now((site.options.now_ms)()),
            site: site.clone(),
            api,
            address,
            form,
            namespace,
            import_note,
            _turn: turn,
        })
    }
}

impl Visit {
    /// Returns a field of the form, or else of the query.
    pub(crate) fn field(&self, name: &str) -> &str {
        match self.form.get(name) {
            "" => self.address.query.get(name),
            value => value,
        }
    }

    /// Returns the address of a page in this namespace.
    pub(crate) fn link(&self, path: &str) -> Address {
        Address::new(path).with("namespace", &self.namespace)
    }

    /// Returns the address of a page about a run.
    pub(crate) fn run_link(&self, path: &str, run: &WorkflowExecution) -> Address {
        let link = self.link(path).with("id", &run.workflow_id);
        link.with("run", &run.run_id)
    }

    /// Returns the address of the workflows that have a value in a search attribute.
    pub(crate) fn filter_link(&self, attribute: &str, value: &str) -> Address {
        let filter = address::equals(attribute, value);
        self.link(address::WORKFLOWS).with("query", &filter)
    }

    /// Returns the address of this page, without the notice of an action.
    pub(crate) fn here(&self) -> Address {
        let here = self.address.clone().with("done", "");
        here.with("namespace", &self.namespace)
    }

    /// Returns the run that the address names. Without a run id, that is the newest.
    pub(crate) fn execution(&self) -> WorkflowExecution {
        WorkflowExecution {
            workflow_id: self.field("id").to_owned(),
            run_id: self.field("run").to_owned(),
        }
    }

    pub(crate) fn show(&self, view: View) -> Response {
        frame::page(self, view)
    }

    /// Shows a view, or why it cannot be read, and lets the script fetch it again and again.
    pub(crate) fn show_live(
        &self,
        title: &str,
        seconds: u32,
        view: Result<View, Status>,
    ) -> Response {
        let view = view.unwrap_or_else(|status| View::failed(title, &status));
        self.show(view.live(seconds))
    }
}

pub(crate) fn address_of(parts: &Parts) -> Result<Address, Status> {
    Ok(Address {
        path: parts.uri.path().to_owned(),
        query: Fields::parse(parts.uri.query().unwrap_or("").as_bytes())?,
    })
}

pub(crate) async fn receive(site: &Site, mut body: Body) -> Result<Bytes, Status> {
    let received = site.room.receive(&mut body).await;
    if received.is_err() {
        steadfast_gateway::discard(body).await;
    }
    received
}

/// Lets the node check the caller, by a call that any role may make and that needs no leader.
pub(crate) async fn admit(api: &Api) -> Result<(), Status> {
    match api.get_cluster_info(wire::GetClusterInfoRequest {}).await {
        Err(status) if status.code() == Code::Unimplemented => Ok(()),
        answer => answer.map(drop),
    }
}

/// Returns the names of the first namespaces that the caller sees, `default` first.
pub(crate) async fn namespace_names(api: &Api) -> Result<Vec<String>, Status> {
    let request = wire::ListNamespacesRequest {
        page_size: NAMESPACES_SEEN,
        ..Default::default()
    };
    let listed = api.within(SIDE_LIMIT).list_namespaces(request).await?;
    let infos = listed.namespaces.into_iter();
    let mut names: Vec<_> = infos
        .filter_map(|it| Some(it.namespace_info?.name))
        .collect();
    names.retain(|name| name != SYSTEM_NAMESPACE);
    names.sort_by_key(|name| name != DEFAULT_NAMESPACE);
    Ok(names)
}

async fn first_namespace(api: &Api) -> String {
    // If the list fails, the view's own call will fail too, and show the reason.
    let names = namespace_names(api).await.unwrap_or_default();
    let first = names.into_iter().next();
    first.unwrap_or_else(|| DEFAULT_NAMESPACE.to_owned())
}

pub(crate) async fn read_import_note(api: &Api, namespace: &str) -> Option<String> {
    let request = wire::DescribeNamespaceRequest {
        namespace: namespace.to_owned(),
        ..Default::default()
    };
    // If this call fails, the view's own call will fail too, and show the reason.
    let described = api.within(SIDE_LIMIT).describe_namespace(request).await;
    described.ok()?.namespace_info?.data.remove(IMPORT_NOTE)
}
