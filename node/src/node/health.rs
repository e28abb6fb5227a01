//! The health and the metrics of a node, for the HTTP pages.

use crate::http::{Health, LeaderProbe};
use crate::open_files::{self, Ports};
use crate::shard::Shard;
use crate::telemetry::Page;
use std::pin::Pin;
use steadfast_raft::RaftNode;
use steadfast_storage::log::Log;

#[derive(Debug)]
pub(super) struct NodeHealth {
    raft: RaftNode,
    shard: Shard,
    log: Log,
    ports: Ports,
    probe: LeaderProbe,
}

impl NodeHealth {
    pub(super) fn new(raft: RaftNode, shard: Shard, log: Log, ports: Ports) -> Self {
        Self {
            raft,
            shard,
            log,
            ports,
            probe: LeaderProbe::default(),
        }
    }
}

impl Health for NodeHealth {
    fn node_id(&self) -> u64 {
        self.raft.id()
    }

    fn leads(&self) -> bool {
        self.shard.is_leader()
    }

    fn leader_grpc(&self) -> Option<String> {
        self.shard.leading_grpc_address()
    }

    fn can_read(&self, through_leader: bool) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(async move {
            if !self.shard.is_sound() {
                return false;
            }
            if self.shard.is_leader() {
                return self.shard.read().await.is_ok();
            }
            let mut leadership = self.shard.leadership();
            leadership.mark_unchanged();
            match self.shard.leader_http_address() {
                Some(address) if through_leader => tokio::select! {
                    biased;
                    serves = self.probe.serves(&address) => serves,
                    // The proxy asks again at once, and must not wait for a former leader.
                    _ = leadership.changed() => false,
                },
                Some(_) | None => false,
            }
        })
    }

    fn problems(&self) -> Vec<String> {
        self.raft.reach().problems()
    }

    fn metrics(&self) -> String {
        let mut page = Page::default();
        self.shard.render(&mut page);
        let log = self.log.counters();
        page.counter("log_appends_total", log.appends);
        page.counter("log_entries_total", log.entries);
        page.counter("log_bytes_total", log.bytes);
        page.counter("log_batches_total", log.batches);
        page.counter("log_fsyncs_total", log.syncs);
        page.gauge("log_segments", log.segments);
        page.gauge("log_queued_bytes", log.queued_bytes);
        page.gauge("log_cached_bytes", log.cached_bytes);
        page.counter("log_disk_reads_total", log.disk_reads);
        open_files::render(&self.ports, &mut page);
        page.done()
    }
}
