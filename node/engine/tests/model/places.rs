//! Walks under limits of running work. Few places make most runs and activities wait.

use crate::model::walk::Walk;
use serde_json::json;
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_engine::places::read::activity_limit;
use steadfast_engine::tables::Record;
use steadfast_engine::{ENGINE_VERSION, Mutation};

impl Walk {
    pub(crate) fn change_limits(&mut self) {
        let pers = ["fairnessKey", "idPrefix:-"];
        let per = pers[usize::from(self.chance(50))];
        let (running, per_key) = (self.draw(4), 1 + self.draw(2));
        let rules = json!({"all": {"per": per, "running": running, "waiting": 4}});
        let limit = json!({"running": 1 + self.draw(2), "perFairnessKey": per_key});
        let queues = (0..8).map(|_| (self.poller().queue.name, limit.clone()));
        let queues = serde_json::Value::from_iter(queues);
        for (key, value) in [("workflowLimits", rules), ("queueConcurrency", queues)] {
            let key = format!("steadfast.{key}");
            let value = self.chance(85).then(|| value.to_string());
            self.propose(Mutation::SetConfig { key, value });
        }
    }

    /// Returns the queues of the attempts that hold a place, with their runs and claims.
    fn counted_attempts(&self) -> Vec<(QueueKey, (u64, i64, u64))> {
        let attempts = self.memory.0.values().filter_map(|record| match &**record {
            Record::CountedAttempt(it) => {
                let queue = QueueKey::new(it.run.namespace, TaskKind::Activity, &it.queue);
                Some((queue, (it.run.number, it.scheduled_event_id, it.claim)))
            }
            _ => None,
        });
        attempts.collect()
    }
}

#[test]
fn the_invariants_hold_under_limits() {
    let (mut waits, mut attempts) = (0, 0);
    for seed in 0..super::number("MODEL_CHECK_WALKS", 4) {
        let mut walk = Walk::bootstrapped(super::number("MODEL_CHECK_SEED", 1) * 1_000 + seed);
        walk.propose(Mutation::RaiseEngineVersion(ENGINE_VERSION));
        for step in 0..2_000 {
            if step % 200 == 0 {
                walk.change_limits();
            }
            let before = walk.counted_attempts();
            let mut mutation = walk.mutation();
            walk.add_details(&mut mutation);
            walk.propose(mutation);
            let after = walk.counted_attempts();
            for (queue, _) in after.iter().filter(|it| !before.contains(it)) {
                let running = after.iter().filter(|(other, _)| other == queue).count();
                let limit = activity_limit(&walk.memory, queue).unwrap();
                assert!(limit.running.is_none_or(|most| running as u64 <= most));
                attempts += 1;
            }
            if step % 50 == 0 {
                walk.check_all();
                let records = walk.memory.0.values();
                waits += records
                    .filter(|it| matches!(***it, Record::WaitingRun(_)))
                    .count();
            }
        }
        walk.replay(301);
    }
    assert!(
        waits > 50 && attempts > 20,
        "{waits} waits, {attempts} attempts"
    );
}
