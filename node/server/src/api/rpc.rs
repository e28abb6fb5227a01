//! The properties of an RPC, and the macro that makes rows and handlers from the table.

use super::service::{ADMIN, NEXUS_HTTP, OPERATOR, STANDARD, TEST, WORKFLOW};
use crate::access::Right;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use tonic::{Response, Status};

/// Smaller answers are not compressed, because that costs more than it saves.
const COMPRESSED_FROM_BYTES: usize = 16 * 1024;

static BY_NAME: LazyLock<BTreeMap<&str, &Rpc>> =
    LazyLock::new(|| Rpc::all().map(|rpc| (rpc.name, rpc)).collect());

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Service {
    Workflow,
    Operator,
    /// The calls that the HTTP routes of Nexus become.
    Nexus,
    Admin,
    Test,
    Health,
    Reflection,
}

impl Service {
    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "temporal.api.workflowservice.v1.WorkflowService" => Self::Workflow,
            "temporal.api.operatorservice.v1.OperatorService" => Self::Operator,
            steadfast_nexus::route::SERVICE => Self::Nexus,
            "steadfast.admin.v1.AdminService" => Self::Admin,
            "temporal.api.testservice.v1.TestService" => Self::Test,
            "grpc.health.v1.Health" => Self::Health,
            "grpc.reflection.v1.ServerReflection" | "grpc.reflection.v1alpha.ServerReflection" => {
                Self::Reflection
            }
            _ => return None,
        })
    }

    pub(crate) fn is_temporal(self) -> bool {
        match self {
            Self::Workflow | Self::Operator | Self::Nexus => true,
            Self::Admin | Self::Test | Self::Health | Self::Reflection => false,
        }
    }
}

/// What an RPC does. This decides where it runs, whether it may be sent twice, and what limits it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The node that gets the call answers it. The leader answers all other kinds.
    Local,
    Read,
    /// A read that may wait for a change of an execution.
    Wait,
    /// A read that searches many executions.
    List,
    /// A read that waits for a worker.
    Query,
    Write,
    /// A write that waits for a worker.
    Update,
    /// A worker waits for a task.
    Poll,
    /// A worker reports on its work. A full node takes these calls longest.
    Report,
    /// A worker stops.
    Shutdown,
}

impl Kind {
    /// Returns whether the call may be sent twice.
    pub(crate) fn changes_nothing(self) -> bool {
        matches!(self, Self::Read | Self::Wait | Self::List | Self::Query)
    }

    /// Returns whether the duration of a call depends on more than the server.
    pub(crate) fn may_wait(self) -> bool {
        matches!(self, Self::Wait | Self::Poll) || self.waits_for_worker()
    }

    pub(crate) fn waits_for_worker(self) -> bool {
        matches!(self, Self::Query | Self::Update)
    }
}

/// A row of the table.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Rpc {
    pub(crate) service: Service,
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    pub(crate) right: Right,
}

impl Rpc {
    pub(super) const fn local(service: Service, name: &'static str, right: Right) -> Self {
        let kind = Kind::Local;
        Self {
            service,
            name,
            kind,
            right,
        }
    }

    pub(crate) fn all() -> impl Iterator<Item = &'static Rpc> {
        [WORKFLOW, OPERATOR, NEXUS_HTTP, ADMIN, TEST, STANDARD]
            .into_iter()
            .flatten()
    }

    pub(crate) fn named(method: &str) -> Option<&'static Rpc> {
        BY_NAME.get(method).copied()
    }

    /// Finds the RPC of a path. No call without a row reaches a handler.
    pub(crate) fn of(path: &str) -> Result<&'static Rpc, Status> {
        let parts = path.trim_start_matches('/').split_once('/');
        let (service, method) = parts.unwrap_or((path, ""));
        let Some(known) = Service::named(service) else {
            return Err(Status::unimplemented(format!("unknown service {service}")));
        };
        let rpc = Self::named(method).filter(|rpc| rpc.service == known);
        let unknown = || format!("unknown method {method} for service {service}");
        rpc.ok_or_else(|| Status::unimplemented(unknown()))
    }
}

/// Returns the name of an RPC from the name of its request.
pub(super) const fn name_of(request: &'static str) -> &'static str {
    request.split_at(request.len() - "Request".len()).0
}

/// Marks an answer that the stack compresses in place of tonic.
#[derive(Debug, Clone, Copy)]
pub(super) struct LargeAnswer;

/// Converts a handler's answer into a response.
pub(super) fn answered<T: Message>(answer: impl Into<Response<T>>) -> Response<T> {
    let mut response = answer.into();
    response.disable_compression();
    if response.get_ref().encoded_len() >= COMPRESSED_FROM_BYTES {
        response.extensions_mut().insert(LargeAnswer);
    }
    response
}

/// Defines the rows of a service, and implements the service's trait with their handlers.
macro_rules! rpcs {
    (
        $rows:ident = $service:ident, $trait:ident for $state:ident in $wire:ident, $finish:path;
        $(
            $method:ident($request:ident) -> $response:ident:
            $kind:ident, $right:ident $(, $rule:ident)? =
            $first:ident $(:: $handler:ident)? $(! ($($arguments:tt)*))?;
        )*
    ) => {
        pub(super) const $rows: &[Rpc] = &[$(Rpc {
            service: Service::$service,
            name: super::rpc::name_of(stringify!($request)),
            kind: Kind::$kind,
            right: Right::$right,
        },)*];

        #[tonic::async_trait]
        impl $trait for $state {
            $(async fn $method(
                &self,
                request: Request<$wire::$request>,
            ) -> Result<Response<$wire::$response>, Status> {
                $(self.require_rule(Rule::$rule)?;)?
                super::unbuilt::refuse(request.get_ref())?;
                rpcs!(@call self, request, $request, $finish, $first $(:: $handler)? $(! ($($arguments)*))?)
            })*
        }
    };
    (@call $state:expr, $given:expr, $request:ident, $finish:path, $module:ident :: $handler:ident) => {
        $module::$handler($state, $given).await.map($finish)
    };
    (@call $state:expr, $given:expr, $request:ident, $finish:path, $macro:ident ! ($($arguments:tt)*)) => {{
        let _message = $given.into_inner();
        Err($macro!($state, _message, super::rpc::name_of(stringify!($request)); $($arguments)*))
    }};
}

pub(super) use rpcs;

#[cfg(test)]
mod tests {
    use super::*;
    use prost_types::FileDescriptorSet;

    #[test]
    fn each_method_of_temporal_has_a_row() {
        let set = FileDescriptorSet::decode(steadfast_proto::TEMPORAL_DESCRIPTORS).unwrap();
        let mut count = 0;
        for file in &set.file {
            for service in &file.service {
                for method in &service.method {
                    let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                    assert_eq!(Rpc::of(&path).unwrap().name, method.name());
                    count += 1;
                }
            }
        }
        assert_eq!(count, WORKFLOW.len() + OPERATOR.len());
        assert_eq!(BY_NAME.len(), Rpc::all().count(), "names are unique");
    }

    #[test]
    fn each_poll_may_wait() {
        for rpc in Rpc::all().filter(|rpc| rpc.name.starts_with("Poll")) {
            assert!(rpc.kind.may_wait(), "{}", rpc.name);
        }
    }

    #[test]
    fn a_path_without_a_row_is_refused() {
        let error = |path| Rpc::of(path).unwrap_err().message().to_owned();
        assert_eq!(error("/no.Service/X"), "unknown service no.Service");
        let text = "unknown method X for service grpc.health.v1.Health";
        assert_eq!(error("/grpc.health.v1.Health/X"), text);
        assert!(Rpc::of("").is_err());
    }
}
