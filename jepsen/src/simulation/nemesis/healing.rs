//! Lets a node with a damaged disk heal its files, and sometimes cuts its power meanwhile.

use super::{Crashed, Nemesis, Situation};
use crate::evidence::Violation;
use rand::Rng;
use std::time::Duration;
use steadfast_server::node::StartError;
use steadfast_server::node::heal::Healed;
use steadfast_storage::disk::CrashLoss;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The power of a healing machine fails after at most this time.
const POWER_LASTS_MS: std::ops::Range<u64> = 50..6_000;

/// One check of the files of a stopped node.
#[derive(Debug)]
pub(super) struct Healing {
    task: JoinHandle<Result<Healed, StartError>>,
    until: Instant,
    /// Whether an earlier check has found the damage.
    has_healed: bool,
}

impl Nemesis {
    /// Returns whether the files are whole. A start would wait for the other nodes, and no fault could
    /// end meanwhile.
    pub(super) async fn go_on_healing(&mut self, crashed: &mut Crashed) -> Result<bool, Violation> {
        let id = crashed.id;
        let mut has_healed = false;
        if let Some(healing) = self.healing.take() {
            has_healed = healing.has_healed;
            if !healing.task.is_finished() && Instant::now() < healing.until {
                self.healing = Some(healing);
                return Ok(false);
            }
            healing.task.abort();
            let result = healing.task.await;
            self.trace.line(|| format!("{id} has healed: {result:?}"));
            match result {
                Ok(Ok(Healed::Nothing)) => {
                    if has_healed {
                        self.count_situation(Situation::DamageFound);
                        self.sick.remove(&id);
                        self.damaged = None;
                    }
                    return Ok(true);
                }
                Ok(Ok(Healed::State)) => has_healed = true,
                Ok(Ok(Healed::Log)) => {
                    has_healed = true;
                    self.watched.note_new_log(id);
                }
                Err(error) if error.is_cancelled() => {
                    // It may have written its new log just before.
                    self.watched.note_new_log(id);
                    crashed.crash_again(CrashLoss::Seeded(self.chance.random()));
                }
                Ok(Err(_)) | Err(_) => {
                    let what = format!("node {id} does not heal: {result:?}");
                    return Err(Violation::new("nodes_start", what));
                }
            }
        }
        let lasts = Duration::from_millis(self.chance.random_range(POWER_LASTS_MS));
        self.healing = Some(Healing {
            task: self.cluster.heal_files(crashed),
            until: Instant::now() + lasts,
            has_healed,
        });
        Ok(false)
    }
}
