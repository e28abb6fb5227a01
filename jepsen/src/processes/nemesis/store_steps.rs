//! Kills the store and the leader during each step that writes to the store.

use super::{Event, Failure, Nemesis, TICK};
use crate::evidence::Violation;
use crate::processes::object_store::{Gate, ObjectStore, Step};
use std::time::{Duration, Instant};

/// Each step must come within this time, also after the pauses that follow a failed request.
pub(super) const COMES: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy)]
enum Victim {
    Store,
    Leader,
    /// The command `backup --follow`.
    Follower,
}

/// The only backup is the first. It goes on after the kill of the store, and meets the next kill.
const KILLS: [(Step, Victim); 9] = [
    (Step::Backup, Victim::Store),
    (Step::Backup, Victim::Leader),
    (Step::Following, Victim::Store),
    (Step::Following, Victim::Leader),
    (Step::Following, Victim::Follower),
    (Step::Moving, Victim::Store),
    (Step::Moving, Victim::Leader),
    (Step::Erasing, Victim::Store),
    (Step::Erasing, Victim::Leader),
];

impl Nemesis {
    pub(in crate::processes) async fn kill_during_each_step(
        &mut self,
        store: &mut ObjectStore,
    ) -> Result<(), Failure> {
        for (step, victim) in KILLS {
            self.wait_for_leader().await?;
            store.relay.set(Gate::Awaits(step));
            let until = Instant::now() + COMES;
            while store.relay.gate() != Gate::Holds || self.leader().is_none() {
                if Instant::now() > until {
                    let what = format!("no request of the step {step:?} within {COMES:?}");
                    return Err(Violation::new("each_step_goes_on", what).into());
                }
                self.watch_with_follower(store).await?;
            }
            self.kill_during(step, victim, store).await?;
        }
        Ok(())
    }

    async fn kill_during(
        &mut self,
        step: Step,
        victim: Victim,
        store: &mut ObjectStore,
    ) -> Result<(), Failure> {
        let from = self.began.elapsed();
        let fault = match victim {
            Victim::Store => {
                store.crash()?;
                "kill-store"
            }
            Victim::Leader => {
                self.kill_these(self.leader())?;
                store.relay.set(Gate::Open);
                // A node that returned at once would lead again, and no other would take the step over.
                self.wait_for_leader().await?;
                self.mend().await?;
                "kill-leader"
            }
            Victim::Follower => {
                store.kill_follower();
                store.relay.set(Gate::Open);
                "kill-backup"
            }
        };
        self.note(Event {
            from,
            to: self.began.elapsed(),
            fault,
            what: format!("killed during the step {step:?}"),
        })
    }

    /// Watches the nodes and the follower for a moment. A new follower asks the leader first.
    pub(super) async fn watch_with_follower(
        &mut self,
        store: &mut ObjectStore,
    ) -> Result<(), Failure> {
        let places = self.leader().into_iter().chain(self.followers());
        let addresses = places.map(|at| self.cluster.hosts[at].addresses.grpc.clone());
        store.supervise(&addresses.collect::<Vec<_>>())?;
        self.watch_nodes(TICK).await
    }
}
