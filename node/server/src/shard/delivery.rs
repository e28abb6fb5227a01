//! Delivers tasks to polls that this node forwarded to the leader. The leader's answer may be lost
//! with the leader, so the node also finds the task when it applies the claim itself.

use super::Core;
use super::effect::token;
use super::recent::Recent;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::PollId;
use steadfast_engine::mutation::TaskToken;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Limits the remembered polls that left. The claims of the latest may still be in progress.
const LEFT_MAX: usize = 20_000;
/// How long the leader is told about a returned task, once a second. One message may be lost, and a
/// second one is refused without harm.
const RETURN_REPORT_PERIOD: Duration = Duration::from_millis(2_500);
/// Limit of returned tasks in one status message, which must be small. The other tasks follow in
/// later messages.
pub(super) const REPORTED_RETURNS_MAX: usize = 64;
/// Limit of their workflow ids, in bytes.
const REPORTED_ID_BYTES_MAX: usize = 40 << 10;
/// Limit of returned tasks that wait for a message: one for each poll that a leader holds. Beyond
/// it, the oldest task ends by its time-out.
const RETURNS_MAX: usize = 20_000;

#[derive(Debug, Default)]
struct State {
    waiting: BTreeMap<PollId, oneshot::Sender<AssignedTask>>,
    left: Recent<PollId, LEFT_MAX>,
    /// Each task with the time of its first report.
    returned: VecDeque<(Option<Instant>, TaskToken)>,
}

/// The polls that this node has forwarded.
#[derive(Debug, Default)]
pub(super) struct Deliveries(Mutex<State>);

impl Deliveries {
    /// Delivers a task to a forwarded poll. Returns false if the poll has left without an answer.
    /// The lock is held during the send: a poll drops its receiver only after it has recorded here
    /// why it leaves, so this function finds either the receiver or the reason.
    pub(super) fn deliver(&self, poll: PollId, task: &AssignedTask) -> bool {
        let mut state = self.lock();
        if let Some(waiting) = state.waiting.remove(&poll) {
            return waiting.send(task.clone()).is_ok();
        }
        // An unknown poll was already answered by the leader.
        !state.left.remove(&poll)
    }

    pub(super) fn tell_leader(&self, token: TaskToken) {
        let mut state = self.lock();
        state.returned.push_back((None, token));
        if state.returned.len() > RETURNS_MAX {
            state.returned.pop_front();
        }
    }

    /// Returns the tasks that the leader should put back into their queues.
    pub(super) fn returned(&self) -> Vec<TaskToken> {
        self.lock()
            .returned
            .iter()
            .map(|(_, token)| token.clone())
            .collect()
    }

    /// Returns the first of these tasks, as many as fit into a status message.
    pub(super) fn report(&self, limit: usize) -> Vec<TaskToken> {
        let mut state = self.lock();
        let is_due = |since: Instant| since.elapsed() < RETURN_REPORT_PERIOD;
        state.returned.retain(|(since, _)| since.is_none_or(is_due));
        let (mut tokens, mut bytes) = (Vec::new(), 0);
        for (since, token) in state.returned.iter_mut().take(limit) {
            bytes += token.run.id.len();
            if bytes > REPORTED_ID_BYTES_MAX {
                break;
            }
            since.get_or_insert_with(Instant::now);
            tokens.push(token.clone());
        }
        tokens
    }

    fn register(&self, poll: PollId) -> oneshot::Receiver<AssignedTask> {
        let (waiting, task) = oneshot::channel();
        self.lock().waiting.insert(poll, waiting);
        task
    }

    /// Removes a poll that has its answer.
    fn answered(&self, poll: PollId) {
        self.lock().waiting.remove(&poll);
    }

    /// Removes a poll that left without an answer, and remembers that it left.
    pub(super) fn leave(&self, poll: PollId) {
        let mut state = self.lock();
        state.waiting.remove(&poll);
        state.left.add(poll);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

/// One attempt of a forwarded poll. If it is dropped without [`Delivery::answered`], its worker is
/// gone. Its task then goes back to the queue, even if the task arrives later.
#[derive(Debug)]
pub(super) struct Delivery {
    core: Arc<Core>,
    poll: PollId,
    task: oneshot::Receiver<AssignedTask>,
    given: Option<TaskToken>,
    answered: bool,
}

impl Delivery {
    pub(super) fn register(core: Arc<Core>, poll: PollId) -> Self {
        let task = core.tasks.deliveries.register(poll);
        Self {
            core,
            poll,
            task,
            given: None,
            answered: false,
        }
    }

    /// Waits for the task. Never returns if there is none.
    pub(super) async fn task(&mut self) -> AssignedTask {
        if self.given.is_none()
            && let Ok(task) = (&mut self.task).await
        {
            self.given = Some(token(&task).clone());
            return task;
        }
        std::future::pending().await
    }

    /// Ends the attempt: the poll has its answer, or needs none any more.
    pub(super) fn answered(mut self) {
        self.answered = true;
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        if self.answered {
            self.core.tasks.deliveries.answered(self.poll);
            return;
        }
        self.core.tasks.deliveries.leave(self.poll);
        self.task.close();
        let here = self.task.try_recv().ok().map(|task| token(&task).clone());
        if let Some(token) = here.or(self.given.take()) {
            self.core
                .return_task(token, "its forwarded call was dropped");
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU64, Ordering};
    use steadfast_engine::effect::AssignedActivityTask;
    use steadfast_engine::id::{NamespaceNumber, RunRef, TaskKind};
    use steadfast_engine::time::{Span, Timestamp};

    /// Less than `LEFT_MAX`. A wrong order of the steps shows in about three of a thousand rounds.
    const ROUNDS: u64 = 15_000;

    pub(in crate::shard) fn task() -> AssignedTask {
        AssignedTask::Activity(AssignedActivityTask {
            token: TaskToken {
                kind: TaskKind::Activity,
                run: RunRef::workflow(NamespaceNumber(1), "order".to_owned(), 1),
                run_id: "run".to_owned(),
                scheduled_event_id: 5,
                started_event_id: 0,
                attempt: 1,
                claim: 1,
            },
            scheduled_at: Timestamp(0),
            attempt_scheduled_at: Timestamp(0),
            started_at: Timestamp(0),
            heartbeat_timeout: Span::ZERO,
        })
    }

    /// Runs a delivery and the end of a poll at the same time, with a slightly different offset in
    /// each round. Returns for each poll whether the task was delivered, and whether the receiver
    /// held it in the end.
    fn race(end: impl Fn(&Deliveries, PollId) + Sync) -> Vec<(bool, bool)> {
        let (deliveries, task) = (Deliveries::default(), task());
        let polls: Vec<PollId> = (0..ROUNDS)
            .map(|sequence| PollId { boot: 1, sequence })
            .collect();
        let receivers: Vec<_> = polls
            .iter()
            .map(|poll| deliveries.register(*poll))
            .collect();
        let (begun, done) = (AtomicU64::new(0), AtomicU64::new(0));
        std::thread::scope(|scope| {
            let apply = scope.spawn(|| {
                let deliver = |poll: &PollId| {
                    until(&begun, poll.sequence + 1);
                    let delivered = deliveries.deliver(*poll, &task);
                    done.store(poll.sequence + 1, Ordering::Release);
                    delivered
                };
                polls.iter().map(deliver).collect::<Vec<bool>>()
            });
            let mut received = Vec::new();
            for (poll, mut receiver) in polls.iter().zip(receivers) {
                begun.store(poll.sequence + 1, Ordering::Release);
                for _ in 0..poll.sequence % 256 {
                    std::hint::spin_loop();
                }
                end(&deliveries, *poll);
                receiver.close();
                received.push(receiver.try_recv().is_ok());
                until(&done, poll.sequence + 1);
            }
            let delivered = apply.join().expect("no panic");
            delivered.into_iter().zip(received).collect()
        })
    }

    fn until(number: &AtomicU64, reached: u64) {
        let mut looks = 0_u32;
        while number.load(Ordering::Acquire) < reached {
            looks += 1;
            if looks.is_multiple_of(1_000) {
                std::thread::yield_now();
            }
            std::hint::spin_loop();
        }
    }

    #[test]
    fn a_task_whose_poll_is_answered_in_this_moment_does_not_go_back() {
        let seen = race(Deliveries::answered);
        let gone = seen.iter().filter(|(delivered, _)| !delivered).count();
        assert_eq!(gone, 0, "of {ROUNDS} tasks that a worker has");
    }

    #[test]
    fn a_task_whose_poll_leaves_in_this_moment_goes_back_once() {
        for (delivered, received) in race(Deliveries::leave) {
            // An undelivered task is returned by apply, a delivered one by the poll that holds it.
            assert_eq!(delivered, received);
        }
    }

    #[test]
    fn one_returned_task_too_many_leaves_the_oldest_to_its_time_out() {
        let (deliveries, token) = (Deliveries::default(), token(&task()).clone());
        for claim in 0..=RETURNS_MAX as u64 {
            deliveries.tell_leader(TaskToken {
                claim,
                ..token.clone()
            });
        }
        let claims = deliveries.returned().into_iter().map(|token| token.claim);
        assert!(claims.eq(1..=RETURNS_MAX as u64));
    }

    #[tokio::test(start_paused = true)]
    async fn returned_tasks_that_do_not_fit_a_message_follow_in_the_next() {
        for (id_bytes, fit) in [(1, REPORTED_RETURNS_MAX), (4_000, 10)] {
            let (deliveries, mut token) = (Deliveries::default(), token(&task()).clone());
            token.run.id = "w".repeat(id_bytes);
            for _ in 0..=fit {
                deliveries.tell_leader(token.clone());
            }
            for reported in [fit, 1, 0] {
                assert_eq!(deliveries.report(REPORTED_RETURNS_MAX).len(), reported);
                tokio::time::advance(RETURN_REPORT_PERIOD).await;
            }
        }
    }

    #[test]
    fn the_task_of_a_poll_goes_back_however_many_polls_left_before() {
        let deliveries = Deliveries::default();
        let poll = |sequence| PollId { boot: 1, sequence };
        for sequence in 0..=LEFT_MAX as u64 {
            deliveries.leave(poll(sequence));
        }
        assert!(!deliveries.deliver(poll(LEFT_MAX as u64), &task()));
    }
}
