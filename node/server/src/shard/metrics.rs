//! The shard's gauges.

use super::{Core, work_metrics};
use crate::telemetry::Page;
use steadfast_engine::quarantine;
use steadfast_engine::read::{api_key, namespace};
use steadfast_raft::{Leadership, PeerProgress};

/// Limits the quarantined executions that the gauge counts.
const QUARANTINED_MAX: usize = 10_000;

pub(super) fn render(core: &Core, page: &mut Page) {
    core.telemetry.render(page);
    let load = core.with_office(|office| office.admission.load());
    let (bytes, count) = load.unwrap_or_default();
    page.gauge("admission_bytes", bytes as u64);
    page.gauge("admission_count", count as u64);
    core.duties.render(core, page);
    page.gauge("applied_index", *core.applied.borrow());
    let reach = core.raft().map(|raft| raft.reach()).unwrap_or_default();
    // A leader that is cut off stays in office until it hears of another one.
    let leads = core.in_office() && reach.has_majority();
    page.gauge("leader", u64::from(leads));
    page.gauge("has_majority", u64::from(reach.has_majority()));
    page.gauge("voters", reach.voters().len() as u64);
    page.gauge("reachable_voters", reach.reachable_voters().len() as u64);
    page.gauge("states_differ", core.unsound());
    if let Ok(runs) = quarantine::list(&core.view(), 0, QUARANTINED_MAX) {
        page.gauge("quarantined_executions", runs.len() as u64);
    }
    page.gauge("memory_budget_bytes", core.sizes.memory_bytes);
    let state = core.store.counters();
    page.gauge("state_files", state.files);
    page.gauge("state_file_bytes", state.file_bytes);
    page.gauge("state_live_bytes", state.live_bytes);
    page.gauge("state_cached_bytes", state.cache_bytes);
    page.counter("state_pages_read_total", state.pages_read);
    page.counter("state_page_bytes_read_total", state.page_bytes_read);
    page.counter("index_scans_total", state.index_scans);
    page.gauge("overlay_records", state.overlay_records);
    page.gauge("overlay_bytes", state.overlay_bytes);
    page.gauge("frozen_overlays", state.frozen);
    page.gauge("deltas", state.deltas);
    page.counter("index_puts_total", state.index_puts);
    page.counter("index_deletes_total", state.index_deletes);
    page.counter("index_batches_total", state.index_batches);
    page.counter("index_bytes_total", state.index_bytes);
    page.counter("deltas_written_total", state.deltas_written);
    page.counter("delta_bytes_total", state.delta_bytes);
    page.gauge("merge_lacking_bytes", state.merge_lacking_bytes);
    page.counter("merges_total", state.merges);
    page.counter("merge_bytes_total", state.merge_bytes);
    if let Some(raft) = core.raft() {
        let progress = raft.progress();
        page.gauge("last_log_index", progress.last_log.unwrap_or_default());
        page.gauge("committed_index", progress.committed.unwrap_or_default());
        page.gauge("purged_index", progress.purged.unwrap_or_default());
        page.gauge("term", raft.leadership().borrow().term);
        let longest = raft.peers().into_iter().filter_map(|peer| peer.round_trip);
        let longest = longest.max().unwrap_or_default().as_micros();
        page.gauge(
            "round_trip_microseconds",
            u64::try_from(longest).unwrap_or(u64::MAX),
        );
        let knows_leader = raft.leadership().borrow().leader.is_some();
        page.gauge("has_leader", (knows_leader && reach.has_majority()).into());
        render_peers(
            &raft.peers(),
            progress.last_log.unwrap_or_default(),
            leads,
            page,
        );
    }
    render_node(core, page);
    work_metrics::render_backlogs(core, page);
    super::limits::render(core, page);
}

fn render_peers(peers: &[PeerProgress], last_log: u64, leads: bool, page: &mut Page) {
    let mut add = |name, value: &dyn Fn(&PeerProgress) -> Option<f64>| {
        let row = |peer: &PeerProgress| Some(([peer.id.to_string()], value(peer)?));
        page.gauges(name, peers.iter().filter_map(row));
    };
    add("steadfast_peer_lag_entries", &|peer| {
        leads.then(|| last_log.saturating_sub(peer.matched.unwrap_or(0)) as f64)
    });
    add("steadfast_peer_last_contact_seconds", &|peer| {
        Some(peer.last_contact?.as_secs_f64())
    });
    add("steadfast_peer_round_trip_seconds", &|peer| {
        Some(peer.round_trip?.as_secs_f64())
    });
}

fn render_node(core: &Core, page: &mut Page) {
    if let Ok(room) = core.store.space() {
        page.gauge("disk_free_bytes", room.space.free);
        page.gauge("disk_size_bytes", room.space.total);
        page.gauge("disk_low", room.low.into());
    }
    let (view, now) = (core.view(), core.time.estimate_now());
    let engine = namespace::meta(&view).unwrap_or_default().engine_version;
    let versions = [env!("CARGO_PKG_VERSION"), &engine.to_string()];
    page.gauges("steadfast_build_info", [(versions, 1.0)]);
    // The engine limits the number of keys.
    let keys = api_key::page(&view, "", usize::MAX).unwrap_or_default();
    let valid = keys.iter().filter(|key| key.revoked_at.is_none());
    let ends = valid.filter_map(|key| key.expires_at.filter(|end| *end > now));
    if let Some(end) = ends.min() {
        let seconds = end.to_proto().seconds.unsigned_abs();
        page.gauge("api_key_expires_timestamp_seconds", seconds);
    }
}

/// Counts and records the leaders that this node sees. Runs on every node.
pub(super) async fn count_leaders(core: &Core) {
    let Some(raft) = core.raft() else { return };
    let (mut leadership, mut counted) = (raft.leadership(), 0);
    let is_new = |now: &Leadership, counted| now.leader.is_some() && now.term > counted;
    while let Ok((leader, term)) = leadership
        .wait_for(|now| is_new(now, counted))
        .await
        .map(|now| (now.leader.as_ref().map_or(0, |it| it.id), now.term))
    {
        counted = term;
        core.record_leader(leader, term);
        core.telemetry.leader_changes.add(1);
    }
}
