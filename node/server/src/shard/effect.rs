//! Carries out the effects of applied mutations. Each effect can be derived again from the state.
//! Only the leader acts on them, except that every node delivers tasks to its own polls.

use super::item::LogItem;
use super::{Core, Office};
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::PollId;
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::{Effect, Mutation};
use steadfast_planted::{Bug, planted};

impl Core {
    /// Carries out the effects of one applied mutation. Must be quick, because it runs on the apply
    /// thread.
    pub(super) fn release(&self, effects: Vec<Effect>) {
        let office = self.office.load();
        for effect in effects {
            match (effect, office.as_deref()) {
                (Effect::TaskAssigned { reservation, task }, office) => {
                    self.deliver(office, reservation.poll, &task);
                }
                (Effect::RunChanged { run, closed }, _) => self.watchers.changed(&run, closed),
                (
                    Effect::UpdateChanged {
                        run,
                        update_id,
                        sequence,
                        end,
                    },
                    _,
                ) => self.updates.wake_waiters(&run, &update_id, sequence, end),
                (
                    Effect::WorkerShutDown {
                        queues,
                        instance_key,
                        identity,
                    },
                    office,
                ) => {
                    super::worker_polls::end_polls(self, &queues, &instance_key);
                    if let Some(office) = office {
                        office.matching.forget_poller(&queues, &identity);
                        if let Some(queue) = queues.first() {
                            office
                                .version_pollers
                                .forget_worker(queue.namespace, &instance_key);
                        }
                    }
                }
                (Effect::ApiKeyRevoked, _) => self.revocations.send_replace(()),
                (Effect::RoutingChanged(queue), Some(office)) => {
                    office.route_direct(&|| self.view(), &queue)
                }
                (Effect::TaskQueued { queue }, Some(office)) => {
                    office.matching.task_queued(&queue);
                    self.request_claims(office, &queue);
                }
                (Effect::WorkflowTaskEnded { run }, Some(office)) => {
                    office.queries.workflow_task_ended(&run);
                }
                (Effect::DueAt(at), Some(office)) => office.alarm.wake_if_earlier(at),
                (Effect::CallReady(destination), Some(office)) => office.calls.wake(destination),
                (Effect::OutboxReady(_), Some(office)) => office.outbox.wake(),
                (Effect::QueueConfigChanged { queue }, Some(office)) => {
                    self.limit_rate(office, &queue);
                }
                (Effect::BatchJobStarted, Some(office)) => office.batch_jobs.wake(),
                (Effect::DeleteRun(run), Some(office)) => office.alarm.add_deletion(run),
                // A leader finds this work in the state when it begins.
                (
                    Effect::TaskQueued { .. }
                    | Effect::WorkflowTaskEnded { .. }
                    | Effect::DueAt(_)
                    | Effect::OutboxReady(_)
                    | Effect::CallReady(_)
                    | Effect::DeleteRun(_)
                    | Effect::BatchJobStarted
                    | Effect::RoutingChanged(_)
                    | Effect::QueueConfigChanged { .. },
                    None,
                ) => {}
            }
        }
    }

    /// Implements the planted [`Bug::EffectsBeforeCommit`]: hands out the tasks of an entry before
    /// the entry is committed.
    pub(super) fn release_before_commit(&self, office: &Office, content: &[u8]) {
        let Ok(LogItem::Batch(batch)) = super::item::decode(content) else {
            return;
        };
        for proposed in &batch {
            let applied = steadfast_engine::apply(&self.view(), proposed);
            for effect in applied.map(|applied| applied.effects).unwrap_or_default() {
                if let Effect::TaskAssigned { reservation, task } = effect {
                    office.matching.assign(reservation.poll, &task);
                }
            }
        }
    }

    /// Hands a claimed task to the poll that waits for it on this node. If a poll of this process
    /// has left, the task goes back to its queue. Other nodes do the same for their own polls.
    fn deliver(&self, office: Option<&Office>, poll: PollId, task: &AssignedTask) {
        let mine = poll.boot == self.boot;
        match office.and_then(|office| office.matching.assign(poll, task)) {
            Some(Ok(())) => {}
            Some(Err(())) if mine => {
                self.return_task(token(task).clone(), "its poll had left the line");
            }
            None if mine && planted(Bug::EffectsBeforeCommit) => {}
            None if mine && !self.deliveries.deliver(poll, task) => {
                self.return_task(token(task).clone(), "its poll had left this node");
            }
            Some(Err(())) | None => {}
        }
    }

    /// Puts a claimed task whose worker is gone back into its queue, directly or through the leader.
    /// A leader notes the task as well, because its office may end before the proposal is committed.
    /// The next leader then returns the task. A second return is refused without harm.
    pub(super) fn return_task(&self, token: TaskToken, why: &'static str) {
        tracing::debug!(
            run = token.run_id,
            scheduled_event_id = token.scheduled_event_id,
            claim = token.claim,
            why,
            "a task goes back to its queue"
        );
        self.telemetry.returned.add(1);
        // Noted first, so that an office that begins now finds the task.
        self.deliveries.tell_leader(token.clone());
        self.as_leader(|office| {
            self.propose_detached(office, Mutation::ReturnTask(token));
        });
    }
}

pub(super) fn token(task: &AssignedTask) -> &TaskToken {
    match task {
        AssignedTask::Workflow(task) => &task.token,
        AssignedTask::Activity(task) => &task.token,
    }
}
