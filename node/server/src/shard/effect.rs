//! Hands the effects of applied mutations over, and does the shard's own part of them. Every node
//! wakes its own calls, and delivers tasks to its own polls.

use super::item::LogItem;
use super::{Core, Office};
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::{PollId, RunRef};
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::{Effect, Mutation};
use steadfast_planted::{Bug, planted};

impl Core {
    /// Carries out the effects of one applied mutation. Must be quick, because it runs on the apply
    /// thread.
    pub(super) fn release(&self, effects: Vec<Effect>) {
        let office = self.office.load();
        self.duties.release(self, office.as_deref(), effects);
    }

    pub(crate) fn wake_watchers(&self, run: &RunRef, is_closed: bool) {
        self.watchers.changed(run, is_closed);
    }

    pub(crate) fn report_revocation(&self) {
        self.revocations.send_replace(());
    }

    /// Implements the planted [`Bug::EffectsBeforeCommit`]: hands out the tasks of an entry before
    /// the entry is committed.
    pub(super) fn release_before_commit(&self, office: &Office, content: &[u8]) {
        let Ok(LogItem::Batch(batch)) = super::item::decode(content) else {
            return;
        };
        for proposed in &batch {
            let applied = steadfast_engine::apply(&self.view(), proposed);
            let mut effects = applied.map(|applied| applied.effects).unwrap_or_default();
            effects.retain(|effect| matches!(effect, Effect::TaskAssigned { .. }));
            self.duties.release(self, Some(office), effects);
        }
    }

    /// Hands a claimed task to the poll that waits for it on this node. If a poll of this process
    /// has left, the task goes back to its queue. Other nodes do the same for their own polls.
    /// `assigned` says whether the poll got the task from the office, if the office held the poll.
    pub(crate) fn deliver(
        &self,
        poll: PollId,
        task: &AssignedTask,
        assigned: Option<Result<(), ()>>,
    ) {
        let mine = self.is_own(poll);
        match assigned {
            Some(Ok(())) => {}
            Some(Err(())) if mine => {
                self.return_task(token(task).clone(), "its poll had left the line");
            }
            None if mine && planted(Bug::EffectsBeforeCommit) => {}
            None if mine && !self.tasks.deliveries.deliver(poll, task) => {
                self.return_task(token(task).clone(), "its poll had left this node");
            }
            Some(Err(())) | None => {}
        }
    }

    /// Puts a claimed task whose worker is gone back into its queue, directly or through the leader.
    /// A leader notes the task as well, because its office may end before the proposal is committed.
    /// The next leader then returns the task. A second return is refused without harm.
    pub(crate) fn return_task(&self, token: TaskToken, why: &'static str) {
        tracing::debug!(
            run = token.run_id,
            scheduled_event_id = token.scheduled_event_id,
            claim = token.claim,
            why,
            "a task goes back to its queue"
        );
        self.telemetry.returned.add(1);
        // Noted first, so that an office that begins now finds the task.
        self.tasks.deliveries.tell_leader(token.clone());
        self.with_office(|office| {
            self.propose_detached(office, Mutation::ReturnTask(token));
        });
    }
}

pub(crate) fn token(task: &AssignedTask) -> &TaskToken {
    match task {
        AssignedTask::Workflow(task) => &task.token,
        AssignedTask::Activity(task) => &task.token,
    }
}
