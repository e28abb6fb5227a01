//! The descriptions of the metrics, for the metrics page.

/// Names without the prefix, and their descriptions. Sorted by name for the binary search.
const HELP: &[(&str, &str)] = &[
    (
        "accept_errors_total",
        "Attempts to accept a connection that failed",
    ),
    (
        "admission_bytes",
        "Bytes of mutations that were accepted and are not applied yet",
    ),
    (
        "admission_count",
        "Mutations that were accepted and are not applied yet",
    ),
    (
        "applied_index",
        "The last log entry that this node has applied",
    ),
    ("claims_total", "Tasks claimed for waiting polls"),
    ("committed_index", "The last log entry that a majority has"),
    ("connections", "Open connections by port"),
    (
        "connections_limit",
        "Connections that each port accepts at once",
    ),
    (
        "connections_refused_total",
        "Connections reset because their port was at its limit",
    ),
    ("delta_bytes_total", "Bytes written into delta files"),
    ("deltas", "Layers of the state above its base"),
    ("deltas_written_total", "Delta files written"),
    (
        "digest_mismatches_total",
        "Times that nodes were found to hold different states",
    ),
    (
        "due_lag_microseconds",
        "How late the last timer or time-out fired",
    ),
    ("entries_total", "Log entries proposed by this node"),
    (
        "frozen_overlays",
        "Parts of the state in memory that wait to be written",
    ),
    (
        "has_majority",
        "1 if this node reaches a majority of the voters, else 0",
    ),
    ("index_batches_total", "Batches written into the index"),
    ("index_bytes_total", "Bytes written into the index"),
    ("index_deletes_total", "Records deleted from the index"),
    ("index_puts_total", "Records written into the index"),
    ("index_scans_total", "Scans that the index has answered"),
    ("last_log_index", "The last entry of this node's log"),
    ("leader", "1 if this node leads a majority, else 0"),
    ("log_appends_total", "Appends to the log"),
    ("log_batches_total", "Batches written into the log"),
    ("log_bytes_total", "Bytes written into the log"),
    ("log_cached_bytes", "Bytes of log entries in memory"),
    ("log_disk_reads_total", "Reads of log entries from disk"),
    ("log_entries_total", "Entries written into the log"),
    ("log_fsyncs_total", "Syncs of the log to disk"),
    (
        "log_queued_bytes",
        "Bytes that wait to be written into the log",
    ),
    ("log_segments", "Files of the log"),
    ("memory_budget_bytes", "The memory budget of this node"),
    (
        "merge_bytes_total",
        "Bytes written while merging state files",
    ),
    (
        "merge_lacking_bytes",
        "Bytes that the disk lacks for a merge of state files that is due",
    ),
    ("merges_total", "Finished merges of state files"),
    (
        "mutation_steps_max",
        "The most steps of work that one mutation has done",
    ),
    ("mutations_total", "Applied mutations by kind"),
    ("namespace_rpcs_total", "Calls by namespace and gRPC code"),
    ("open_files", "Files and sockets that the process has open"),
    (
        "open_files_limit",
        "Files and sockets that the process may have open",
    ),
    (
        "overlay_bytes",
        "Bytes of the newest part of the state, in memory",
    ),
    (
        "overlay_records",
        "Records of the newest part of the state, in memory",
    ),
    (
        "overloaded_total",
        "Proposals and large requests refused because too much was in progress",
    ),
    (
        "panics_total",
        "Mutations, calls, tasks and threads that panicked: each is a bug",
    ),
    (
        "polls_answered_total",
        "Polls that returned a task or a query",
    ),
    ("polls_empty_total", "Polls that returned nothing"),
    ("polls_held", "Polls that this node holds for the leader"),
    ("polls_waiting", "Polls that wait for a task"),
    ("proposals_total", "Mutations proposed by this node"),
    (
        "purged_index",
        "The last log entry that was deleted after a snapshot",
    ),
    (
        "quarantined_executions",
        "Executions that met a bug and wait for their release; counts up to 10,000",
    ),
    ("queries_waiting", "Queries that wait for a worker"),
    (
        "reachable_voters",
        "Voters that this node reaches, itself included",
    ),
    ("reads_total", "Linearizable reads"),
    ("ready", "1 if this node serves calls, else 0"),
    (
        "rebuilds_total",
        "Times that the majority's state replaced that of this node",
    ),
    (
        "reservations_total",
        "Tasks reserved for polls together with proposals",
    ),
    (
        "round_trip_microseconds",
        "The longest round trip to another node",
    ),
    ("rpc_duration_seconds", "Duration of calls by method"),
    (
        "rpc_microseconds_total",
        "Total duration of calls by method and gRPC code",
    ),
    ("rpcs_total", "Calls by method and gRPC code"),
    (
        "state_cached_bytes",
        "Bytes of pages of state files in memory",
    ),
    ("state_file_bytes", "Bytes of the files of the state"),
    ("state_files", "Files of the state"),
    (
        "state_live_bytes",
        "Bytes of the live records in the files of the state, before compression",
    ),
    (
        "state_page_bytes_read_total",
        "Bytes of pages of state files read from disk, except for merges and checks",
    ),
    (
        "state_pages_read_total",
        "Pages of state files read from disk, except for merges and checks",
    ),
    (
        "states_differ",
        "Nodes whose state differs from that of the majority",
    ),
    (
        "tasks_returned_total",
        "Tasks handed back because their poll had ended",
    ),
    ("term", "The term of Raft"),
    ("unknown_total", "Proposals whose outcome stayed unknown"),
    ("voters", "Members that vote"),
    (
        "write_pauses_total",
        "Short pauses of writes because the state files were written too slowly",
    ),
];

/// Returns the meaning of a metric.
pub(super) fn of(name: &str) -> Option<&'static str> {
    let known = HELP.binary_search_by_key(&name, |(known, _)| known);
    known.ok().map(|index| HELP[index].1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_lists_exactly_these_metrics() {
        let row = |(name, help): &(&str, &str)| format!("| `steadfast_{name}` | {help} |\n");
        let rows: String = HELP.iter().map(row).collect();
        let page = include_str!("../../../docs/metrics.md");
        let is_current = page.ends_with(&format!("|---|---|\n{rows}"));
        assert!(is_current, "docs/metrics.md needs these rows:\n{rows}");
    }

    #[test]
    fn each_name_is_found() {
        assert!(HELP.iter().all(|(name, help)| of(name) == Some(help)));
        assert_eq!(of("nothing"), None);
    }
}
