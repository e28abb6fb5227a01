//! Finds out what keeps workflows from ending, from the server's description of the running ones.

use futures::{StreamExt, TryStreamExt};
use std::pin::pin;
use steadfast_proto::temporal::enums::v1::{PendingActivityState, PendingWorkflowTaskState};
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_sdk::client::{CallError, WorkflowDescription};
use steadfast_sdk::{Client, SearchAttribute};

/// Limits the number of running workflows that are checked.
const RUNS_MAX: usize = 1_000;

/// An activity or a workflow task that has not ended, or a workflow that waits for a place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Blocker {
    what: String,
    /// The number of failures in a row.
    pub(crate) failures: i32,
    /// The message of the last failure.
    last: String,
    /// Whether a worker has started the activity or the task.
    runs: bool,
    /// The rule of whose places the workflow needs one.
    rule: Option<String>,
}

impl Blocker {
    /// Returns one line for the test's author. `still` says that the virtual clock stands still.
    pub(crate) fn describe(&self, still: bool) -> String {
        let Blocker { what, last, .. } = self;
        if let Some(rule) = &self.rule {
            return format!("{what} waits for a place of the rule `{rule}`");
        }
        let failed = match self.failures {
            0 => String::new(),
            1 => format!("has failed once: {last}"),
            times => format!("has failed {times} times in a row, the last time with: {last}"),
        };
        match (still, self.runs) {
            (false, _) => format!("{what} {failed}"),
            (true, true) if failed.is_empty() => format!("{what} does not end"),
            (true, true) => format!("{what} does not end; before, it {failed}"),
            (true, false) => format!("no worker takes {what}"),
        }
    }

    /// Returns the priority for the report: the blocker with the highest one is reported.
    fn weight(&self, still: bool) -> (bool, i32, bool) {
        // What blocks the holder of a place also blocks those that wait for it.
        (still && self.runs, self.failures, self.rule.is_none())
    }
}

/// Returns the blocker with the most failures or, if the clock stands still, the one that most likely stops
/// it.
pub(crate) async fn worst(client: &Client, still: bool) -> Result<Option<Blocker>, CallError> {
    let running = client.list("ExecutionStatus = 'Running'").take(RUNS_MAX);
    let mut running = pin!(running);
    let mut worst: Option<(Blocker, WorkflowDescription)> = None;
    while let Some(info) = running.try_next().await? {
        let run = client.workflow::<(), ()>(info.workflow_id());
        let description = match run.of_run(info.run_id()).describe().await {
            Ok(description) => description,
            // The run was removed meanwhile.
            Err(error) if error.is_not_found() => continue,
            Err(error) => return Err(error),
        };
        for blocker in pending(&description) {
            let weight = blocker.weight(still);
            if worst
                .as_ref()
                .is_none_or(|(worst, _)| weight > worst.weight(still))
            {
                worst = Some((blocker, description.clone()));
            }
        }
    }
    let Some((mut blocker, of)) = worst else {
        return Ok(None);
    };
    if blocker.failures > 0 && blocker.last.is_empty() {
        blocker.last = last_task_failure(client, &of).await?;
    }
    Ok(Some(blocker))
}

/// Returns the workflow task, the activities or the place that a workflow waits for.
fn pending(of: &WorkflowDescription) -> Vec<Blocker> {
    if let Some(SearchAttribute::Keyword(rule)) = of.search_attributes().get("SteadfastWaitsFor") {
        return vec![Blocker {
            what: format!("workflow `{}`", of.workflow_id()),
            failures: 0,
            last: String::new(),
            runs: false,
            rule: Some(rule.clone()),
        }];
    }
    let details = of.details();
    let task = details.pending_workflow_task.iter().map(|task| Blocker {
        what: format!(
            "a task of workflow `{}` ({})",
            of.workflow_id(),
            of.workflow_type()
        ),
        failures: task.attempt - 1,
        // The message is in the history.
        last: String::new(),
        runs: task.state() == PendingWorkflowTaskState::Started,
        rule: None,
    });
    let activities = details.pending_activities.iter().map(|activity| {
        let name = activity.activity_type.as_ref().map_or("", |of| &of.name);
        let last = activity.last_failure.as_ref();
        Blocker {
            what: format!("activity `{name}` of workflow `{}`", of.workflow_id()),
            failures: activity.attempt - 1,
            last: last.map_or_else(String::new, |last| last.message.clone()),
            runs: activity.state() == PendingActivityState::Started,
            rule: None,
        }
    });
    task.chain(activities).collect()
}

/// Returns why a workflow task failed. The history has only the first failure of several in a row.
async fn last_task_failure(client: &Client, of: &WorkflowDescription) -> Result<String, CallError> {
    let run = client.workflow::<(), ()>(of.workflow_id());
    let history = run.of_run(of.run_id()).history().await?;
    let failures = history
        .into_iter()
        .filter_map(|event| match event.attributes {
            Some(Attributes::WorkflowTaskFailedEventAttributes(failed)) => {
                Some(failed.failure.unwrap_or_default().message)
            }
            _ => None,
        });
    let last = failures.last();
    Ok(last.unwrap_or_else(|| "no worker has answered in time".to_owned()))
}
