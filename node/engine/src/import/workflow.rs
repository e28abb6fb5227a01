//! Copies one run of a workflow. [`crate::execution::imported`] rebuilds its state.

use super::place::{self, Life};
use super::{Target, decode, invalid, parts, settings, time};
use crate::execution::imported::{self, Original};
use crate::id::ExecutionKind;
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::WriteSet;
use std::ops::ControlFlow::{Break, Continue};
use steadfast_proto::internal::admin::v1::{ImportOutcome, ImportWorkflow};
use steadfast_proto::temporal::history::v1::History;
use steadfast_proto::temporal::workflowservice::v1::DescribeWorkflowExecutionResponse;

/// A run ends after the transaction that exceeds the limit of its history, so it can be this much
/// larger.
const EXCESS_BYTES: u64 = 8 * 1024 * 1024;

pub(super) fn copy(
    set: &mut WriteSet<'_>,
    target: &mut Target<'_>,
    given: &ImportWorkflow,
) -> Result<ImportOutcome, Stop> {
    let (request, namespace) = (target.request, target.namespace.number);
    let bytes_max = set
        .limits_by_number(namespace)?
        .history_bytes_max
        .unsigned_abs();
    let parts = parts::read(
        set,
        namespace,
        given,
        bytes_max.saturating_add(EXCESS_BYTES),
    )?;
    let described: DescribeWorkflowExecutionResponse = decode(set, &given.described)?;
    if described.workflow_execution_info.is_none() != request.from_file {
        return Err(invalid(
            "a run from a server needs its description, and one from a file has none",
        ));
    }
    let buffered = decode::<History>(set, &given.buffered)?.events;
    let outline = imported::check(set, namespace, &parts, &buffered, &request.run_id)?;
    let info = described.workflow_execution_info.as_ref();
    let life = Life {
        started_at: time(info.and_then(|info| info.start_time.as_ref()))
            .unwrap_or(outline.started_at),
        closed_at: outline
            .close
            .as_ref()
            .map(|close| time(info.and_then(|info| info.close_time.as_ref())).unwrap_or(close.at)),
    };
    let run = match place::make_room(set, target, ExecutionKind::Workflow, life)? {
        Continue(run) => run,
        Break(outcome) => return Ok(outcome),
    };
    let used = info.and_then(|info| info.search_attributes.as_ref());
    settings::learn_attributes(set, target, used.into_iter().chain(&outline.attributes))?;
    let original = Original {
        run: run.clone(),
        run_id: &request.run_id,
        given,
        parts: &parts,
        buffered,
        described: (!request.from_file).then_some(&described),
        started_at: life.started_at,
        closed_at: life.closed_at,
        outline: &outline,
    };
    imported::rebuild(set, original).map_err(|stop| match stop {
        // The replay trusts its events. Here they come from outside.
        Stop::Faulted(Fault::Decode(text)) if set.excess().is_none() => invalid(text),
        Stop::Refused(Refusal::FailedPrecondition(_)) if set.is_full() => {
            invalid("the run has more pending work than an import can take")
        }
        other @ (Stop::Faulted(_) | Stop::Refused(_) | Stop::RefusedWithChanges(_)) => other,
    })?;
    if given.parts > 0 {
        parts::delete(set, namespace, given.upload)?;
    }
    if request.from_file && life.closed_at.is_none() {
        imported::pause(set, &run)?;
    }
    place::record(set, target, &run, life)
}
