//! The states of a cluster, and how to bring them about.

use super::load::Load;
use super::{LOOK, Rig, RunOptions};
use crate::processes::cluster::{Change, READY};
use crate::processes::fault::Fault;
use crate::processes::machine::Machine;
use crate::processes::nemesis::Failure;
use crate::processes::switch::Link;
use rand::seq::IndexedRandom;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Writes per second of a slow disk. A sync needs one to three writes.
const SLOW_WRITES: u32 = 10;
/// The number of leader kills in one state.
const KILLS: u32 = 4;
/// The delay of each packet.
const DELAY: Duration = Duration::from_millis(20);
/// The share of lost packets.
const LOST: f64 = 0.02;

macro_rules! states {
    ($($state:ident $name:literal $needs:expr, $what:literal;)*) => {
        /// A state of the cluster.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum State { $(#[doc = $what] $state),* }

        /// All states, in the order of the table.
        pub const STATES: &[State] = &[$(State::$state),*];

        impl State {
            /// Returns the name on the command line.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(State::$state => $name),* }
            }

            /// Returns the description for the table.
            #[must_use]
            pub fn what(self) -> &'static str {
                match self { $(State::$state => $what),* }
            }

            /// Returns the fault that needs the same features of the test machine.
            fn needs(self) -> Option<Fault> {
                match self { $(State::$state => $needs),* }
            }
        }
    };
}

states! {
    Baseline "baseline" None, "nothing";
    MarksAndMerges "marks-and-merges" None, "inputs have 16 KiB, so nodes write state files all the time";
    FollowerDown "follower-down" None, "a follower is down";
    LeaderKills "leader-kills" None, "the leader is killed four times";
    RollingRestart "rolling-restart" None, "each node is restarted in turn";
    SlowFollower "slow-follower" Some(Fault::SlowDisk), "a follower's disk does only ten writes a second";
    SlowLeader "slow-leader" Some(Fault::SlowDisk), "the leader's disk does only ten writes a second";
    LossyNetwork "lossy-network" Some(Fault::LossyNetwork), "the network between nodes loses 2 % of the packets and delays all by 20 ms";
    MuteLeader "mute-leader" Some(Fault::OneWayFromLeader), "no other node hears the leader, but clients do";
    FullDisk "full-disk" Some(Fault::FullDisk), "a follower's disk is full";
    Filled "filled" None, "nothing, but the nodes hold much state, as in the next row";
    WipeAndRejoin "wipe-and-rejoin" None, "a follower lost its disk, and a new node replaces it";
}

impl State {
    /// Returns the state with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<State> {
        STATES.iter().copied().find(|state| state.name() == name)
    }

    /// Returns why a machine cannot bring about this state, or `None` if it can.
    pub(super) fn missing(self, machine: &Machine) -> Option<String> {
        self.needs().and_then(|fault| fault.missing(machine))
    }

    /// Returns the size of each input and result.
    pub(super) fn payload_bytes(self) -> u32 {
        match self {
            State::MarksAndMerges => 16 << 10,
            State::Baseline
            | State::FollowerDown
            | State::LeaderKills
            | State::RollingRestart
            | State::SlowFollower
            | State::SlowLeader
            | State::LossyNetwork
            | State::MuteLeader
            | State::FullDisk
            | State::Filled
            | State::WipeAndRejoin => 100,
        }
    }

    /// Returns whether the cluster must be filled first, so that there is data to copy.
    pub(super) fn is_full_of_state(self) -> bool {
        self == State::Filled || self == State::WipeAndRejoin
    }
}

impl Rig {
    /// Brings about a state and returns a description.
    pub(super) async fn enter_state(
        &mut self,
        state: State,
        options: &RunOptions,
        load: &mut Load,
    ) -> Result<String, Failure> {
        match state {
            State::Baseline | State::MarksAndMerges => Ok(String::new()),
            State::Filled => Ok(self.filled.clone()),
            State::FollowerDown => {
                let at = self.follower().await;
                self.cluster.hosts[at].may_end = true;
                self.cluster.hosts[at].kill()?;
                Ok(String::new())
            }
            State::LeaderKills => self.kill_leaders(options.lasts / KILLS, load).await,
            State::RollingRestart => self.restart_all().await,
            State::SlowFollower => {
                let at = self.follower().await;
                self.cluster.hosts[at].limit_disk(Some(SLOW_WRITES))?;
                Ok(String::new())
            }
            State::SlowLeader => {
                let at = self.leader_in_time().await;
                self.cluster.hosts[at].limit_disk(Some(SLOW_WRITES))?;
                Ok(String::new())
            }
            State::LossyNetwork => {
                self.between_nodes(Link {
                    delay: DELAY,
                    lost: LOST,
                    ..Link::default()
                });
                Ok(String::new())
            }
            State::MuteLeader => {
                let leader = self.leader_in_time().await;
                for other in self
                    .cluster
                    .occupied_hosts()
                    .into_iter()
                    .filter(|at| *at != leader)
                {
                    let cut = Link {
                        cut: true,
                        ..Link::default()
                    };
                    self.cluster.link(leader, other, cut);
                }
                Ok(String::new())
            }
            State::FullDisk => {
                let at = self.follower().await;
                self.cluster.hosts[at].may_end = true;
                self.cluster.hosts[at].disk.fill(0)?;
                Ok(String::new())
            }
            State::WipeAndRejoin => self.replace().await,
        }
    }

    pub(super) fn leader(&self) -> Option<usize> {
        let leader = self.cluster.leader();
        leader.filter(|at| self.cluster.hosts[*at].runs())
    }

    /// Waits for a leader and returns its host. Returns the first host if there is no leader in time.
    async fn leader_in_time(&self) -> usize {
        let until = Instant::now() + super::LEADER_WITHIN;
        loop {
            if let Some(at) = self.leader() {
                return at;
            }
            if Instant::now() > until {
                return 0;
            }
            sleep(LOOK).await;
        }
    }

    async fn follower(&mut self) -> usize {
        let leader = self.leader_in_time().await;
        let others: Vec<usize> = self
            .cluster
            .running()
            .into_iter()
            .filter(|at| *at != leader)
            .collect();
        others.choose(&mut self.chance).copied().unwrap_or(leader)
    }

    fn between_nodes(&self, link: Link) {
        let occupied = self.cluster.occupied_hosts();
        for a in &occupied {
            for b in occupied.iter().filter(|b| *b != a) {
                self.cluster.link(*a, *b, link);
            }
        }
    }

    /// Kills the leader several times during the load. Each killed node is restarted at once.
    async fn kill_leaders(&mut self, every: Duration, load: &mut Load) -> Result<String, Failure> {
        let mut kills = 0;
        for _ in 0..KILLS {
            if !load.runs()? {
                break;
            }
            let next = Instant::now() + every;
            let at = self.leader_in_time().await;
            let node = self.cluster.hosts[at].node.unwrap_or_default();
            self.cluster.hosts[at].kill()?;
            kills += 1;
            self.cluster.start_node(at, node)?;
            self.serves(at).await?;
            sleep(next.saturating_duration_since(Instant::now())).await;
        }
        Ok(format!("{kills} kills, {} s apart", every.as_secs()))
    }

    async fn restart_all(&mut self) -> Result<String, Failure> {
        let began = Instant::now();
        for at in self.cluster.occupied_hosts() {
            let node = self.cluster.hosts[at].node.unwrap_or_default();
            self.cluster.hosts[at].may_end = true;
            self.cluster.hosts[at].stop().await?;
            self.cluster.start_node(at, node)?;
            self.serves(at).await?;
        }
        Ok(format!("done after {:.0} s", began.elapsed().as_secs_f64()))
    }

    /// Wipes a follower's disk, removes the node, and adds a new node in its place.
    async fn replace(&mut self) -> Result<String, Failure> {
        let at = self.follower().await;
        let node = self.cluster.hosts[at].node.unwrap_or_default();
        self.cluster.forget(at)?;
        let began = Instant::now();
        self.cluster.change(Change::Remove(node)).await?;
        let asks = self.leader_in_time().await;
        let new = self.cluster.join(at, asks)?;
        if !self.cluster.ready(at, READY).await? {
            let what = format!("node {new}: {}", self.cluster.last_words(new));
            return Err(crate::evidence::Violation::new("new_nodes_join", what).into());
        }
        let serves = began.elapsed().as_secs_f64();
        self.cluster.change(Change::Promote(new)).await?;
        let took = began.elapsed().as_secs_f64();
        let bytes = self.cluster.hosts[at].disk.used();
        Ok(format!(
            "node {new} serves after {serves:.1} s and votes after {took:.1} s; its disk holds \
             {:.2} GB",
            bytes as f64 / 1e9
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_state_is_found_by_its_name_and_the_first_is_the_one_to_compare_with() {
        for state in STATES {
            assert_eq!(State::named(state.name()), Some(*state));
        }
        assert_eq!(STATES[0], State::Baseline);
        assert!(
            STATES
                .iter()
                .all(|state| state.missing(&Machine::able()).is_none())
        );
    }
}
