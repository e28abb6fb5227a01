//! The nodes under their memory cap, and what must hold for them in the end.

use crate::generated_requests::rpc::{Caller, PATIENCE};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use std::collections::BTreeSet;
use steadfast_engine::budget::MUTATION_STEPS_MAX;
use steadfast_net::http_get::get;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_test_nodes::metric;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::{Error, wait_for};
use tonic::transport::Channel;

/// The keys of the dynamic configuration that are set to true.
const SWITCHES: [&str; 5] = [
    "activity.enableCallbacks",
    "frontend.WorkflowPauseEnabled",
    "history.enableUpdateCallbacks",
    "nexusoperation.enableStandalone",
    "system.enableActivityEagerExecution",
];

/// A node ends when it asks for more memory. The cap also counts what the allocator only reserves.
const MEMORY_BYTES_MAX: u64 = 3_000_000_000;

pub(crate) struct Nodes {
    cluster: Cluster,
    has_old_rules: bool,
}

impl Nodes {
    /// Without an engine version, the nodes use the newest of their program.
    pub(crate) async fn start(count: u64, engine_version: Option<u32>) -> Self {
        let option = engine_version.map(|version| format!("--test-engine-version={version}"));
        let mut cluster = Cluster::new(count, option.as_deref().as_slice()).unwrap();
        let folder = cluster.folder().join("store");
        std::fs::create_dir(&folder).unwrap();
        // An older program ignores the variable.
        let store = format!("file://{}", folder.display());
        cluster.set_variables(vec![("STEADFAST_OBJECT_STORE".to_owned(), store)]);
        let mut nodes = Self {
            cluster,
            has_old_rules: option.is_some(),
        };
        nodes.restart().await;
        let configured = wait_for(PATIENCE, async || {
            let mut leader = nodes.cluster.admin(nodes.cluster.leader().await?).await?;
            let version = admin::RaiseEngineVersionRequest::default();
            leader.raise_engine_version(version).await.map_err(again)?;
            let interval = (!nodes.has_old_rules).then_some(("steadfast.packInterval", "\"1s\""));
            for (key, value) in SWITCHES
                .map(|key| (key, "true"))
                .into_iter()
                .chain(interval)
            {
                let (key, value) = (key.to_owned(), Some(value.to_owned()));
                let request = admin::SetConfigRequest { key, value };
                leader.set_config(request).await.map_err(again)?;
            }
            Ok(())
        });
        configured.await.unwrap();
        nodes
    }

    /// Kills all nodes, and starts them again.
    pub(crate) async fn restart(&mut self) {
        self.cluster
            .restart_all(std::time::Duration::ZERO)
            .await
            .unwrap();
        for pid in self.cluster.pids() {
            let cap = Rlimit {
                current: Some(MEMORY_BYTES_MAX),
                maximum: Some(MEMORY_BYTES_MAX),
            };
            let pid = Pid::from_raw(pid.cast_signed()).unwrap();
            prlimit(Some(pid), Resource::Data, cap).unwrap();
        }
        for id in self.cluster.ids() {
            wait_for(PATIENCE, async || self.cluster.wait_ready(id).await)
                .await
                .unwrap();
        }
    }

    pub(crate) async fn callers(&self) -> Vec<Caller> {
        let mut callers = Vec::new();
        for (node, addresses) in self.cluster.nodes() {
            let endpoint = Channel::from_shared(format!("http://{}", addresses.grpc)).unwrap();
            let channel = endpoint.connect().await.unwrap();
            callers.push(Caller {
                node,
                channel,
                has_old_rules: self.has_old_rules,
            });
        }
        callers
    }

    /// Returns the last lines of each node, which say why it has ended.
    pub(crate) fn last_words(&self) -> String {
        let words = self.cluster.ids().into_iter().map(|id| {
            let output = self.cluster.output(id);
            let start = output.floor_char_boundary(output.len().saturating_sub(1_000));
            format!("node {id}: …{}", &output[start..])
        });
        words.collect::<Vec<_>>().join("\n")
    }

    pub(crate) fn assert_no_panic(&self) {
        let signs = [
            "panic",
            "a bug",
            "memory allocation",
            "overflowed",
            "steadfast: ",
        ];
        for id in self.cluster.ids() {
            let output = self.cluster.output(id);
            let lines = output
                .lines()
                .filter(|line| signs.iter().any(|sign| line.contains(sign)));
            let lines: Vec<String> = lines.map(|line| format!("{line:.400}")).collect();
            assert!(lines.is_empty(), "node {id}: {lines:#?}");
        }
    }

    pub(crate) async fn metrics(&self, id: u64) -> String {
        let mut nodes = self.cluster.nodes();
        let (_, addresses) = nodes.find(|(node, _)| *node == id).unwrap();
        let (_, page) = get(&addresses.http, "/metrics", PATIENCE).await.unwrap();
        String::from_utf8_lossy(&page).into_owned()
    }

    /// Writes a mark, and checks the digests and the metrics of all nodes.
    pub(crate) async fn assert_sound(&self) {
        let digests = self.digests_of_a_mark().await;
        self.assert_no_panic();
        assert_eq!(digests.unwrap().len(), 1, "the states differ");
        for id in self.cluster.ids() {
            let page = self.metrics(id).await;
            for (name, most) in [
                ("steadfast_panics_total", 0),
                ("steadfast_digest_mismatches_total", 0),
                ("steadfast_quarantined_executions", 0),
                ("steadfast_mutation_steps_max", MUTATION_STEPS_MAX),
            ] {
                let found = metric(&page, name);
                assert!(found <= most, "node {id}: {name} is {found}");
            }
        }
    }

    async fn digests_of_a_mark(&self) -> Result<BTreeSet<Vec<u8>>, Error> {
        let mark = wait_for(PATIENCE, async || {
            self.assert_no_panic();
            let mut leader = self.cluster.admin(self.cluster.leader().await?).await?;
            leader
                .take_mark(admin::TakeMarkRequest {})
                .await
                .map_err(again)
        });
        let index = mark.await?.into_inner().index;
        let mut digests = BTreeSet::new();
        for id in self.cluster.ids() {
            let digest = wait_for(PATIENCE, async || {
                let known = self
                    .cluster
                    .admin(id)
                    .await?
                    .digest(admin::DigestRequest {})
                    .await?;
                let mut known = known.into_inner().digests.into_iter();
                let found = known.find(|mark| mark.index == index);
                found.ok_or_else(|| Error::TimedOut(format!("node {id} lacks the mark {index}")))
            });
            digests.insert(digest.await?.digest.to_vec());
        }
        Ok(digests)
    }
}

/// Makes `wait_for` repeat a call.
fn again(status: tonic::Status) -> Error {
    Error::TimedOut(status.to_string())
}
