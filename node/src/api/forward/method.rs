//! Reads service and method from the path of a call.

use tonic::Status;

const WORKFLOW_SERVICE: &str = "temporal.api.workflowservice.v1.WorkflowService";
const OPERATOR_SERVICE: &str = "temporal.api.operatorservice.v1.OperatorService";
/// Services that every node answers itself.
const LOCAL_SERVICES: &[&str] = &[
    "grpc.health.v1.Health",
    "grpc.reflection.v1.ServerReflection",
    "grpc.reflection.v1alpha.ServerReflection",
    "steadfast.admin.v1.AdminService",
];
/// Methods that need no leader.
const LOCAL_METHODS: &[&str] = &["GetSystemInfo", "GetClusterInfo", "GetSearchAttributes"];
const POLLS: &[&str] = &["PollWorkflowTaskQueue", "PollActivityTaskQueue"];
/// Beginnings of the names of methods that change nothing.
const READS: &[&str] = &[
    "Get",
    "List",
    "Describe",
    "Count",
    "Scan",
    "Query",
    "PollWorkflowExecutionUpdate",
    "PollActivityExecution",
];

/// A service's method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Method<'path> {
    /// A method of a service that every node answers itself.
    Local,
    /// Service and method of one of Temporal's services.
    Temporal(&'path str, &'path str),
}

impl<'path> Method<'path> {
    /// Splits a path; refuses services that are not served.
    pub(super) fn of(path: &'path str) -> Result<Self, Status> {
        let (service, method) = path
            .trim_start_matches('/')
            .split_once('/')
            .unwrap_or((path, ""));
        if LOCAL_SERVICES.contains(&service) {
            return Ok(Self::Local);
        }
        if service == WORKFLOW_SERVICE || service == OPERATOR_SERVICE {
            return Ok(Self::Temporal(service, method));
        }
        Err(Status::unimplemented(format!("unknown service {service}")))
    }

    /// Returns the error for a method that its service does not have.
    pub(super) fn unknown(self) -> Status {
        match self {
            Self::Local => Status::unimplemented("unknown method"),
            Self::Temporal(service, method) => {
                Status::unimplemented(format!("unknown method {method} for service {service}"))
            }
        }
    }

    /// Returns the method's name. It is empty for services that are not Temporal's.
    pub(super) fn name(self) -> &'path str {
        match self {
            Self::Local => "",
            Self::Temporal(_, method) => method,
        }
    }

    pub(super) fn is_local(self) -> bool {
        match self {
            Self::Local => true,
            Self::Temporal(_, method) => LOCAL_METHODS.contains(&method),
        }
    }

    pub(super) fn is_poll(self) -> bool {
        match self {
            Self::Local => false,
            Self::Temporal(_, method) => POLLS.contains(&method),
        }
    }

    /// Returns whether a worker reports on its task with this call.
    pub(super) fn is_report(self) -> bool {
        self.name().starts_with("Respond") || self.name().starts_with("RecordActivity")
    }

    /// Returns whether the call waits until a worker has handled its request.
    pub(super) fn waits_for_worker(self) -> bool {
        let calls = [
            "QueryWorkflow",
            "UpdateWorkflowExecution",
            "ExecuteMultiOperation",
        ];
        calls.contains(&self.name())
    }

    pub(super) fn is_shutdown_worker(self) -> bool {
        match self {
            Self::Local => false,
            Self::Temporal(_, method) => method == "ShutdownWorker",
        }
    }

    /// Returns whether the call changes nothing, so that it may be sent twice.
    pub(super) fn is_read(self) -> bool {
        match self {
            Self::Local => true,
            Self::Temporal(_, method) => READS.iter().any(|prefix| method.starts_with(prefix)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_tell_where_a_call_goes() {
        let of = |method| format!("/{WORKFLOW_SERVICE}/{method}");
        assert!(Method::of(&of("GetSystemInfo")).unwrap().is_local());
        assert!(
            Method::of("/grpc.health.v1.Health/Check")
                .unwrap()
                .is_local()
        );
        assert!(Method::of(&of("PollActivityTaskQueue")).unwrap().is_poll());
        assert!(Method::of(&of("DescribeNamespace")).unwrap().is_read());
        assert!(!Method::of(&of("StartWorkflowExecution")).unwrap().is_read());
        assert_eq!(
            Method::of("/no.such.Service/X").unwrap_err().message(),
            "unknown service no.such.Service"
        );
        assert!(Method::of("").is_err());
    }
}
