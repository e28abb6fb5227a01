//! Carries out the effects of applied mutations. Each effect can be derived again from the state.
//! Most of them wake a loop of the leader.

use super::updates::Updates;
use super::{Leader, claim, queues};
use crate::shard::{Core, Office};
use steadfast_engine::Effect;
use steadfast_engine::id::QueueKey;

/// Must be quick, because it runs on the apply thread.
pub(super) fn release(
    core: &Core,
    updates: &Updates,
    office: Option<&Office>,
    effects: Vec<Effect>,
) {
    let led = office.map(|office| (office, Leader::of(office)));
    for effect in effects {
        match (effect, led) {
            (Effect::TaskAssigned { reservation, task }, _) => {
                let poll = reservation.poll;
                let assigned = led.and_then(|(_, leader)| leader.matching.assign(poll, &task));
                core.deliver(poll, &task, assigned);
            }
            (Effect::RunChanged { run, closed }, _) => {
                core.wake_watchers(&run, closed);
                if let Some((_, leader)) = led.filter(|_| closed) {
                    leader.queries.recheck(&run);
                }
            }
            (
                Effect::UpdateChanged {
                    run,
                    update_id,
                    sequence,
                    end,
                },
                _,
            ) => updates.wake_waiters(&run, &update_id, sequence, end),
            (
                Effect::WorkerShutDown {
                    queues,
                    instance_key,
                    identity,
                },
                _,
            ) => end_worker(core, led.map(|it| it.1), &queues, &instance_key, &identity),
            (Effect::ApiKeyRevoked, _) => core.report_revocation(),
            (Effect::RoutingChanged(queue), Some((_, leader))) => {
                leader.route_direct(&|| core.view(), &queue)
            }
            (Effect::TaskQueued { queue, version }, Some((office, leader))) => {
                leader.matching.task_queued(queue.list(version.as_ref()));
                claim::request(office, &queue);
            }
            (Effect::WorkflowTaskEnded { run }, Some((_, leader))) => {
                leader.queries.recheck(&run);
            }
            (Effect::DueAt(at), Some((_, leader))) => leader.alarm.wake_if_earlier(at),
            (Effect::CallReady(destination), Some((_, leader))) => leader.calls.wake(destination),
            (Effect::OutboxReady(_), Some((_, leader))) => leader.outbox.wake(),
            (Effect::QueueConfigChanged { queue }, Some((_, leader))) => {
                queues::limit_rate(core, leader, &queue);
            }
            (Effect::BatchJobStarted, Some((_, leader))) => leader.batch_jobs.wake(),
            (Effect::DeleteRun(run), Some((_, leader))) => leader.alarm.add_deletion(run),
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

fn end_worker(
    core: &Core,
    leader: Option<&Leader>,
    queues: &[QueueKey],
    instance_key: &str,
    identity: &str,
) {
    let Some(first) = queues.first() else { return };
    core.end_worker(first.namespace, instance_key);
    if let Some(leader) = leader {
        leader.matching.forget_poller(queues, identity);
        let pollers = &leader.version_pollers;
        pollers.forget_worker(first.namespace, instance_key);
    }
}
