//! The shard's gauges.

use super::Core;
use crate::telemetry::Page;
use steadfast_engine::quarantine;

/// Limits the quarantined executions that the gauge counts.
const QUARANTINED_MAX: usize = 10_000;

pub(super) fn render(core: &Core, page: &mut Page) {
    core.telemetry.render(page);
    let load = core.as_leader(|office| {
        let (matching, queries) = (office.matching.counts(), office.queries.count());
        (office.admission.load(), matching, queries)
    });
    // A node that does not lead has none of these.
    let ((bytes, count), (waiting, held), queries) = load.unwrap_or_default();
    page.gauge("admission_bytes", bytes as u64);
    page.gauge("admission_count", count as u64);
    page.gauge("polls_waiting", waiting as u64);
    page.gauge("polls_held", held as u64);
    page.gauge("queries_waiting", queries as u64);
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
    }
}
