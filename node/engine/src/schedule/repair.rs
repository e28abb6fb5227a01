//! Gives a schedule the due items that it has lost.

use super::OpenSchedule;
use crate::id::RunRef;
use crate::read::schedule::open_schedule;
use crate::read::target::current_run;
use crate::reply::Fault;
use crate::tables::{DueKind, WriteSet, keys};
use steadfast_proto::temporal::enums::v1::ScheduleOverlapPolicy as Policy;

/// Continues a schedule whose items fired while it was quarantined, or whose search an older rule
/// gave up. Searches for no time and starts no workflow itself.
pub(crate) fn repair(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    let Some(stored) = open_schedule(&*set, run)? else {
        return Ok(());
    };
    let (schedule, progress, now) = (stored.schedule(), stored.progress(), set.now);
    if !schedule.quarantined.is_empty() {
        return Ok(());
    }
    for workflow in &progress.running {
        let last = current_run(&*set, run.namespace, &workflow.workflow_id)?;
        let last = last.filter(|last| last.first_execution_run_id == workflow.run_id);
        if last.as_ref().is_none_or(|last| last.close.is_some()) {
            let kind = DueKind::ScheduledWorkflowClosed {
                workflow_id: workflow.workflow_id.clone(),
                first_execution_run_id: workflow.run_id.clone(),
                // No run has the number 0, so the workflow counts as deleted.
                number: last.map_or(0, |last| last.run.number),
            };
            set.add_due(now, run.clone(), kind);
        }
    }
    let is_lost = match progress.due_at {
        Some(at) => set
            .get(&keys::due_key(at, run, &DueKind::Schedule))?
            .is_none(),
        None => false,
    };
    let mut open = OpenSchedule::new(set, &stored);
    // Older rules took these from untracked workflows too. Now no workflow would replace them.
    let has_old_end = open.own_policy() == Policy::AllowAll
        && (progress.last_completion_result.is_some() || progress.continued_failure.is_some());
    if has_old_end {
        open.progress.last_completion_result = None;
        open.progress.continued_failure = None;
    }
    if is_lost || has_old_end || !schedule.spec.exclude_structured_calendar.is_empty() {
        open.write(Some(now));
    }
    Ok(())
}
