//! OperateActivitiesOnce: an operator's call for activities that has a request id. A repeated call
//! succeeds and changes nothing, also after later calls and after the end of the activity.

use super::handler::{Handler, Source};
use super::operate_activities::OperateActivities;
use super::{ActivityOperation, ActivitySelection, SelectedActivities};
use crate::execution::activity::options::current_options;
use crate::execution::namespace_of;
use crate::id::QueueKey;
use crate::read;
use crate::read::activity::{attempts, resolve_activity};
use crate::reply::{Fault, Reply, Stop};
use crate::tables::{CallHash, Record, Tables, WriteSet, keys};
use steadfast_proto::temporal::activity::v1::ActivityOptions;

pub(super) struct OperateActivitiesOnce<'a> {
    pub(super) request_id: &'a str,
    pub(super) selection: &'a ActivitySelection,
    pub(super) operation: &'a ActivityOperation,
}

impl Handler for OperateActivitiesOnce<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        // The call is remembered first. A refusal of the operation rolls that back.
        match self.selection {
            ActivitySelection::Standalone {
                namespace,
                activity_id,
                run_id,
            } => {
                let namespace = namespace_of(set, namespace)?.number;
                let run = resolve_activity(&*set, namespace, activity_id, run_id)??;
                let mut activity = Box::new((*attempts(&*set, &run)?).clone());
                if !self.hash("", "").add_to(&mut activity.added.calls) {
                    return Ok(self.repeated_reply(Some(ActivityOptions {
                        start_delay: run.start_delay.to_proto_if_set(),
                        ..current_options(&activity)
                    })));
                }
                let key = keys::activity_key(&run.run, activity.scheduled_event_id);
                set.put(key, Record::Activity(activity));
            }
            ActivitySelection::Workflow {
                execution,
                activities,
            } => {
                let namespace = namespace_of(set, &execution.namespace)?.number;
                let run =
                    read::resolve(&*set, namespace, &execution.workflow_id, &execution.run_id)??;
                let mut run = Box::new((*run).clone());
                let (id, activity_type) = match activities {
                    SelectedActivities::Id(id) => (id.as_str(), ""),
                    SelectedActivities::Type(name) => ("", name.as_str()),
                    SelectedActivities::All => ("", ""),
                };
                if !self
                    .hash(id, activity_type)
                    .add_to(&mut run.added.activity_calls)
                {
                    let activity = read::target::activity_by_id(&*set, &run.run, id)?;
                    return Ok(self.repeated_reply(activity.as_deref().map(current_options)));
                }
                set.put(keys::run_key(&run.run), Record::Run(run));
            }
        }
        self.plain().apply(set)
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        self.plain().queues(tables)
    }
}

impl OperateActivitiesOnce<'_> {
    fn plain(&self) -> OperateActivities<'_> {
        OperateActivities {
            selection: self.selection,
            operation: self.operation,
        }
    }

    fn hash(&self, activity_id: &str, activity_type: &str) -> CallHash {
        let kind = match self.operation {
            ActivityOperation::Pause { .. } => "pause",
            ActivityOperation::Unpause { .. } => "unpause",
            ActivityOperation::Reset { .. } => "reset",
            ActivityOperation::UpdateOptions { .. } => "options",
        };
        CallHash::of(&[kind, self.request_id, activity_id, activity_type])
    }

    /// A repeated change of options returns the options that the activity has now.
    fn repeated_reply(&self, options: Option<ActivityOptions>) -> Reply {
        options
            .filter(|_| matches!(self.operation, ActivityOperation::UpdateOptions { .. }))
            .map_or(Reply::Done, |options| {
                Reply::ActivityOptions(Box::new(options))
            })
    }
}
