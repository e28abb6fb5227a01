//! The health and the metrics of a node, for the HTTP pages.

use crate::access::Security;
use crate::http::{Health, LeaderProbe};
use crate::open_files::{self, Ports};
use crate::shard::Shard;
use crate::telemetry::Page;
use prometheus::process_collector::ProcessCollector;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use steadfast_net::Tls;
use steadfast_raft::RaftNode;
use steadfast_storage::log::Log;

#[derive(Debug)]
pub(super) struct NodeHealth {
    raft: RaftNode,
    shard: Shard,
    log: Log,
    ports: Ports,
    probe: LeaderProbe,
    tls: Option<Tls>,
    /// Stays set, because load must not take a working node out of service.
    has_caught_up: AtomicBool,
}

impl NodeHealth {
    pub(super) fn new(
        (raft, shard, log): (RaftNode, Shard, Log),
        ports: Ports,
        security: &Security,
        heartbeat: Duration,
    ) -> Self {
        Self {
            raft,
            shard,
            log,
            ports,
            probe: LeaderProbe::new(security.dialer(), heartbeat),
            tls: security.tls.clone(),
            has_caught_up: AtomicBool::new(false),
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

    fn has_caught_up(&self) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(async move {
            if !self.has_caught_up.load(Ordering::Relaxed) {
                self.shard.wait_for_entry(self.probe.applied()).await;
                self.has_caught_up.store(true, Ordering::Relaxed);
            }
            !self.shard.polls_end().is_cancelled()
        })
    }

    fn applied(&self) -> u64 {
        self.shard.view().applied()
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
        let ends = self.tls.iter().flat_map(Tls::expiries);
        let ends = ends.map(|(name, seconds)| ([name], seconds as f64));
        page.gauges("steadfast_certificate_expires_timestamp_seconds", ends);
        page.collect(&[&ProcessCollector::for_self()]);
        page.done()
    }
}
