//! Random mutations of standalone Nexus operations.

use crate::model::commands::{json, seconds};
use crate::model::walk::Walk;
use steadfast_engine::Mutation;
use steadfast_engine::proto::Proto;
use steadfast_proto::temporal::workflowservice::v1 as wire;

impl Walk {
    pub(crate) fn standalone_operation(&mut self, endpoint: &str) -> Mutation {
        let namespace = "default".to_owned();
        let operation_id = format!("operation-{}", self.draw(2));
        let request_id = format!("request-{}", self.draw(50));
        match self.draw(8) {
            0 | 1 => Mutation::RequestCancelNexusOperationExecution(Proto(
                wire::RequestCancelNexusOperationExecutionRequest {
                    namespace,
                    operation_id,
                    request_id,
                    ..Default::default()
                },
            )),
            2 => Mutation::TerminateNexusOperationExecution(Proto(
                wire::TerminateNexusOperationExecutionRequest {
                    namespace,
                    operation_id,
                    request_id,
                    ..Default::default()
                },
            )),
            3 => Mutation::DeleteNexusOperationExecution(Proto(
                wire::DeleteNexusOperationExecutionRequest {
                    namespace,
                    operation_id,
                    run_id: String::new(),
                },
            )),
            _ => Mutation::StartNexusOperationExecution(Proto(
                wire::StartNexusOperationExecutionRequest {
                    namespace,
                    operation_id,
                    request_id,
                    endpoint: endpoint.to_owned(),
                    service: "orders".to_owned(),
                    operation: "ship".to_owned(),
                    input: Some(json("1")),
                    schedule_to_close_timeout: seconds(self.number(30)),
                    id_reuse_policy: i32::try_from(self.draw(4)).unwrap(),
                    id_conflict_policy: i32::try_from(self.draw(3)).unwrap(),
                    ..Default::default()
                },
            )),
        }
    }
}
