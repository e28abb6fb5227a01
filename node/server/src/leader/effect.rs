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
            (effect, Some((office, _))) => wake_leader(core, office, effect),
            // A leader finds this work in the state when it begins.
            (_, None) => {}
        }
    }
}

/// Carries out an effect that concerns only the leader.
fn wake_leader(core: &Core, office: &Office, effect: Effect) {
    let leader = Leader::of(office);
    match effect {
        Effect::RoutingChanged(queue) => leader.route_direct(&|| core.view(), &queue),
        Effect::TaskQueued { queue, version } => {
            leader.matching.task_queued(queue.list(version.as_ref()));
            claim::request(office, &queue);
        }
        Effect::WorkflowTaskEnded { run } => leader.queries.recheck(&run),
        Effect::DueAt(at) => leader.alarm.wake_if_earlier(at),
        Effect::CallReady(destination) => leader.calls.wake(destination),
        Effect::NotificationStored(rule) => leader.notifications.wake(rule),
        Effect::OutboxReady(_) => leader.outbox.wake(),
        Effect::QueueConfigChanged { queue } => {
            queues::limit_rate(core, leader, &queue);
            claim::request(office, &queue);
        }
        Effect::PlaceFreed {
            queue,
            fairness_key,
        } => claim::free_place(office, &queue, fairness_key),
        Effect::ActivityLimitsChanged => claim::request_all(office),
        Effect::BatchJobStarted => leader.batch_jobs.wake(),
        Effect::DeleteRun(run) => leader.alarm.add_deletion(run),
        Effect::TaskAssigned { .. }
        | Effect::RunChanged { .. }
        | Effect::UpdateChanged { .. }
        | Effect::WorkerShutDown { .. }
        | Effect::ApiKeyRevoked => unreachable!("each node carries out {effect:?}"),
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
