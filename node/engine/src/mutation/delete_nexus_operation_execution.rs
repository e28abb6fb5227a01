//! DeleteNexusOperationExecution: deletes an operation, also if it is open or quarantined.

use super::handler::{Handler, Source};
use crate::execution::namespace_of;
use crate::nexus_execution;
use crate::read::nexus_execution::resolve;
use crate::reply::{Reply, Stop};
use crate::tables::WriteSet;
use steadfast_proto::temporal::workflowservice::v1::DeleteNexusOperationExecutionRequest as Request;

pub(super) struct DeleteNexusOperationExecution<'a>(pub(super) &'a Request);

impl Handler for DeleteNexusOperationExecution<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let namespace = namespace_of(set, &request.namespace)?.number;
        let found = resolve(&*set, namespace, &request.operation_id, &request.run_id)??;
        nexus_execution::delete(set, &found.run)?;
        Ok(Reply::Done)
    }
}
