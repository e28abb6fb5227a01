//! Injects the last faults of a run. Each kills all nodes, and replaces them with a restored cluster:
//! from a backup, or from the only disk that is left. No call is under way then, so the new cluster
//! must contain everything that was ever acknowledged.

use super::{Event, Failure, Nemesis};
use crate::evidence::Violation;
use crate::processes::cluster::READY;
use crate::processes::fault::Fault;
use crate::processes::{TestMachineError, output_of, tool};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use steadfast_test_nodes::{restore, restore_from_data_dir};

fn failed(what: &str) -> impl FnOnce(TestMachineError) -> Failure {
    let what = what.to_owned();
    move |why| Violation::new("a_cluster_is_restored", format!("{what}: {why}")).into()
}

impl Nemesis {
    /// Restores the cluster and waits until it serves. `out` is the folder for the backup and the new
    /// data.
    pub(in crate::processes) async fn restore(
        &mut self,
        binary: &Path,
        out: &Path,
    ) -> Result<(), Failure> {
        let from = self.began.elapsed();
        let binary = binary.to_string_lossy();
        let (backup, restored) = (out.join("backup"), out.join("restored"));
        let asked = self.follower().or(self.leader());
        let places = self.cluster.occupied_hosts();
        let at = asked.or(places.first().copied()).unwrap_or_default();
        let address = self.cluster.hosts[at].addresses.grpc.clone();
        let to = backup.to_string_lossy();
        let tls = crate::tls::client_option();
        let mut words = vec![&*binary, "backup", "--address", &address, "--out", &to];
        words.extend(tls.as_deref());
        tool(&words).map_err(failed("backup"))?;
        for at in places {
            self.destroy(at)?;
        }
        let mut command = Command::new(&*binary);
        command.args(restore("jepsen", &backup, &restored, &self.cluster.nodes()));
        let members = self.start_restored(command, &restored).await?;
        let what = format!("all were killed, and {members} made of a backup");
        self.record(Fault::RestoredBackup, from, what)
    }

    /// Destroys as many followers as the cluster tolerates. From here on, every commit needs each of
    /// the other nodes.
    pub(in crate::processes) async fn lose_minority(&mut self) -> Result<(), Failure> {
        self.wait_for_leader().await?;
        for at in self.followers().into_iter().take(self.minority()) {
            self.destroy(at)?;
        }
        Ok(())
    }

    /// Destroys all other nodes but one follower, and restores the cluster from that follower's disk.
    /// Its log ends with entries that it does not know to be committed.
    pub(in crate::processes) async fn restore_from_survivor(
        &mut self,
        binary: &Path,
        out: &Path,
    ) -> Result<(), Failure> {
        let from = self.began.elapsed();
        let Some(survivor) = self.follower() else {
            return Err(Violation::new("nodes_run", "no follower is left").into());
        };
        self.cluster.hosts[survivor].kill()?;
        let mut lost = Vec::new();
        for at in self.cluster.occupied_hosts() {
            if at != survivor {
                self.destroy(at)?;
                lost.extend(self.cluster.hosts[at].node);
            }
        }
        let (data, restored) = (
            self.cluster.hosts[survivor].disk.data_dir(),
            out.join("survived"),
        );
        let (mut command, nodes) = (Command::new(binary), self.cluster.nodes());
        command.args(restore_from_data_dir(
            "jepsen", &data, &lost, &restored, &nodes,
        ));
        let members = self.start_restored(command, &restored).await?;
        let what =
            format!("nodes {lost:?} lost their disks, and {members} were made of the last one");
        self.record(Fault::LostMajority, from, what)
    }

    /// Kills the node of a host and deletes its data. The host keeps the id for the restored node.
    pub(super) fn destroy(&mut self, at: usize) -> Result<(), Failure> {
        let node = self.cluster.hosts[at].node;
        self.cluster.forget(at)?;
        self.cluster.hosts[at].node = node;
        Ok(())
    }

    /// Runs the restore `command`, copies the data from `restored` to the disks, and waits until the
    /// nodes serve. Returns the new members.
    pub(super) async fn start_restored(
        &mut self,
        mut command: Command,
        restored: &Path,
    ) -> Result<String, Failure> {
        let places = self.cluster.occupied_hosts();
        let members = self.cluster.reset_founders();
        let version = self.cluster.hosts[places[0]].engine_version.to_string();
        command.args(["--test-engine-version", &version]);
        output_of(&mut command).map_err(failed("restore"))?;
        for at in &places {
            let host = &self.cluster.hosts[*at];
            let node = host.node.unwrap_or_default();
            let (made, data) = (restored.join(format!("node-{node}")), host.disk.data_dir());
            host.disk.wipe()?;
            tool(&["cp", "-a", &made.to_string_lossy(), &data.to_string_lossy()])?;
            self.cluster.start_node(*at, node)?;
        }
        for at in &places {
            if !self.cluster.ready(*at, READY).await? {
                let node = self.cluster.hosts[*at].node.unwrap_or_default();
                let words = self.cluster.last_words(node);
                return Err(Violation::new("nodes_start", format!("node {node}: {words}")).into());
            }
        }
        Ok(members)
    }

    fn record(&mut self, fault: Fault, from: Duration, what: String) -> Result<(), Failure> {
        self.note(Event {
            from,
            to: self.began.elapsed(),
            fault: fault.name(),
            what,
        })
    }

    /// Records a fault that happened outside of the rounds.
    pub(super) fn note(&mut self, event: Event) -> Result<(), Failure> {
        *self.happened.entry(event.fault.to_owned()).or_default() += 1;
        crate::processes::run::print_event(&event);
        self.events.push(event);
        self.check_nodes()
    }
}
