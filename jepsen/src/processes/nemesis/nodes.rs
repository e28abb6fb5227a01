//! Injects faults of processes: kills, stops, pauses, and repeated changes of leader.

use super::{Failure, FaultResult, Nemesis};
use crate::evidence::Violation;
use crate::processes::cluster::{Change, READY};
use crate::processes::machine::NEXT_VERSION;

impl Nemesis {
    pub(super) fn kill_these(&mut self, places: impl IntoIterator<Item = usize>) -> FaultResult {
        let places: Vec<usize> = places.into_iter().collect();
        for at in &places {
            self.cluster.hosts[*at].may_end = true;
            self.cluster.hosts[*at].kill()?;
        }
        Ok(self.describe_fault("killed", &places))
    }

    pub(super) fn kill_several(&mut self, count: usize) -> FaultResult {
        let places = self.several(count);
        self.kill_these(places)
    }

    pub(super) fn pause_these(
        &mut self,
        places: impl IntoIterator<Item = usize>,
    ) -> Option<String> {
        let places: Vec<usize> = places.into_iter().collect();
        for at in &places {
            self.cluster.hosts[*at].pause();
        }
        self.describe_fault("paused", &places)
    }

    pub(super) fn begin_storm(&mut self) -> Option<String> {
        self.storm = true;
        Some("leadership goes round".into())
    }

    pub(super) async fn stop_leader(&mut self) -> FaultResult {
        match self.leader() {
            Some(at) => self.stop(at).await,
            None => Ok(None),
        }
    }

    fn names(&self, places: &[usize]) -> String {
        let names = places
            .iter()
            .map(|at| self.cluster.hosts[*at].node.unwrap_or_default().to_string());
        names.collect::<Vec<_>>().join(", ")
    }

    /// Describes a fault of some hosts. Returns `None` if there are no hosts.
    pub(super) fn describe_fault(&self, what: &str, places: &[usize]) -> Option<String> {
        let nodes = if places.len() == 1 { "node" } else { "nodes" };
        (!places.is_empty()).then(|| format!("{what} {nodes} {}", self.names(places)))
    }

    async fn stop(&mut self, at: usize) -> FaultResult {
        let node = self.cluster.hosts[at].node.unwrap_or_default();
        self.cluster.hosts[at].may_end = true;
        match self.cluster.hosts[at].stop().await? {
            Some(status) if status.success() => Ok(Some(format!("stopped {node}"))),
            Some(status) => {
                let what = format!("node {node}: {status}: {}", self.cluster.last_words(node));
                Err(Violation::new("nodes_stop_in_order", what).into())
            }
            None => {
                let what = format!("node {node} did not end after SIGTERM");
                Err(Violation::new("nodes_stop_in_order", what).into())
            }
        }
    }

    pub(super) async fn restart_all(&mut self) -> FaultResult {
        for at in self.cluster.occupied_hosts() {
            self.restart(at).await?;
        }
        Ok(Some("each was stopped and started".into()))
    }

    /// Upgrades one node after the other to a newer program, and then raises the engine version of the
    /// cluster. Happens at most once in a run.
    pub(super) async fn upgrade_all(&mut self) -> FaultResult {
        if self
            .cluster
            .hosts
            .iter()
            .all(|host| host.engine_version == NEXT_VERSION)
        {
            return Ok(None);
        }
        for at in self.cluster.occupied_hosts() {
            self.cluster.hosts[at].engine_version = NEXT_VERSION;
            self.restart(at).await?;
            let mixed = self.millis(200, 1_500);
            self.watch_nodes(mixed).await?;
        }
        for host in &mut self.cluster.hosts {
            host.engine_version = NEXT_VERSION;
        }
        self.cluster.change(Change::Raise(NEXT_VERSION)).await?;
        Ok(Some(format!(
            "each was upgraded, then engine version {NEXT_VERSION}"
        )))
    }

    async fn restart(&mut self, at: usize) -> Result<(), Failure> {
        let node = self.cluster.hosts[at].node.unwrap_or_default();
        self.stop(at).await?;
        self.cluster.start_node(at, node)?;
        if !self.cluster.ready(at, READY).await? {
            let what = format!("node {node}: {}", self.cluster.last_words(node));
            return Err(Violation::new("nodes_start", what).into());
        }
        Ok(())
    }

    /// Kills the leader after a paused follower has missed some of its commits. The follower then votes
    /// for a new leader.
    pub(super) async fn pause_kill(&mut self) -> FaultResult {
        let (Some(follower), Some(leader)) = (self.follower(), self.leader()) else {
            return Ok(None);
        };
        self.cluster.hosts[follower].pause();
        let missed = self.millis(500, 3_000);
        self.watch_nodes(missed).await?;
        self.kill_these([leader])?;
        self.cluster.hosts[follower].go_on();
        Ok(self.describe_fault("paused, then killed:", &[follower, leader]))
    }
}
