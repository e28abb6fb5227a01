//! All metrics, with their kinds, labels and meanings. `docs/reference/metrics.md` is made from this list.

use prometheus::{Histogram, HistogramOpts, HistogramVec, IntCounterVec, IntGaugeVec, Opts};

pub(super) const VALID: &str = "the catalog has valid names";
/// The upper bounds of the buckets of a duration, in seconds.
pub(super) const BUCKETS: [f64; 12] = [
    0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0,
];
/// Polls and tasks wait longer.
const LONG_BUCKETS: [f64; 3] = [60.0, 300.0, 3_600.0];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Counter,
    Gauge,
    Histogram,
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
        }
    }
}

#[derive(Debug)]
pub(super) struct Metric {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) labels: &'static [&'static str],
    pub(super) help: &'static str,
}

macro_rules! catalog {
    ($($name:ident $kind:ident [$($label:tt)*] $help:literal)*) => {
        /// Sorted by name, for the binary search.
        const CATALOG: &[Metric] = &[$(Metric {
            name: stringify!($name),
            kind: Kind::$kind,
            labels: &[$(stringify!($label)),*],
            help: $help,
        }),*];
    };
}

catalog! {
    approximate_backlog_age_seconds Gauge [namespace taskqueue task_type] "Age of the first waiting task"
    approximate_backlog_count Gauge [namespace taskqueue task_type] "Waiting tasks; counts up to 10,000 in a queue and 50,000 in all"
    poll_success Counter [namespace taskqueue task_type] "Polls that got a task"
    poll_timeouts Counter [namespace taskqueue task_type] "Polls that got no task"
    process_cpu_seconds_total Counter [] "CPU time of the process"
    process_max_fds Gauge [] "Limit of open files and sockets"
    process_open_fds Gauge [] "Open files and sockets"
    process_resident_memory_bytes Gauge [] "Memory of the process"
    process_start_time_seconds Gauge [] "When the process started"
    service_error_with_type Counter [namespace operation service_name error_type] "Failed calls by their gRPC code"
    service_errors Counter [namespace operation service_name] "Calls that failed by the server's fault: UNAVAILABLE, INTERNAL, UNKNOWN or DATA_LOSS"
    service_errors_resource_exhausted Counter [namespace operation service_name] "Calls refused by a rate limit or by overload"
    service_errors_unauthorized Counter [namespace operation service_name] "Calls refused by TLS or access control"
    service_latency Histogram [namespace operation service_name] "Duration of calls in seconds"
    service_pending_requests Gauge [operation service_name] "Open calls, such as waiting polls"
    service_requests Counter [namespace operation service_name] "Calls of clients"
    steadfast_accept_errors_total Counter [port] "Attempts to accept a connection that failed"
    steadfast_admission_bytes Gauge [] "Bytes of mutations that were accepted and are not applied yet"
    steadfast_admission_count Gauge [] "Mutations that were accepted and are not applied yet"
    steadfast_api_key_expires_timestamp_seconds Gauge [] "When the next valid API key expires"
    steadfast_applied_index Gauge [] "The last log entry that this node has applied"
    steadfast_apply_seconds Histogram [] "Time to apply a batch of log entries"
    steadfast_build_info Gauge [version engine_version] "Always 1; names the program and the engine version in force"
    steadfast_certificate_expires_timestamp_seconds Gauge [use] "When the first certificate of a file ends"
    steadfast_claims_total Counter [] "Tasks claimed for waiting polls"
    steadfast_committed_index Gauge [] "The last log entry that a majority has"
    steadfast_connections Gauge [port] "Open connections by port"
    steadfast_connections_limit Gauge [port] "Connections that each port accepts at once"
    steadfast_connections_refused_total Counter [port] "Connections reset because their port was at its limit"
    steadfast_delta_bytes_total Counter [] "Bytes written into delta files"
    steadfast_deltas Gauge [] "Layers of the state above its base"
    steadfast_deltas_written_total Counter [] "Delta files written"
    steadfast_digest_mismatches_total Counter [] "Times that nodes were found to hold different states"
    steadfast_disk_free_bytes Gauge [] "Free space on the disk of the data directory"
    steadfast_disk_low Gauge [] "1 if the node refuses new work because its disk is nearly full, else 0"
    steadfast_disk_size_bytes Gauge [] "Size of the disk of the data directory"
    steadfast_due_lag_microseconds Gauge [] "How late the last timer or time-out fired"
    steadfast_entries_total Counter [] "Log entries proposed by this node"
    steadfast_frozen_overlays Gauge [] "Parts of the state in memory that wait to be written"
    steadfast_has_leader Gauge [] "1 if this node knows a leader and reaches a majority, else 0"
    steadfast_has_majority Gauge [] "1 if this node reaches a majority of the voters, else 0"
    steadfast_index_batches_total Counter [] "Batches written into the index"
    steadfast_index_bytes_total Counter [] "Bytes written into the index"
    steadfast_index_deletes_total Counter [] "Records deleted from the index"
    steadfast_index_puts_total Counter [] "Records written into the index"
    steadfast_index_scans_total Counter [] "Scans that the index has answered"
    steadfast_last_backup_timestamp_seconds Gauge [] "When this node last sent a whole backup, since its start"
    steadfast_last_healing_timestamp_seconds Gauge [] "When this node healed damaged files at its start, or 0"
    steadfast_last_log_index Gauge [] "The last entry of this node's log"
    steadfast_leader Gauge [] "1 if this node leads a majority, else 0"
    steadfast_leader_changes_total Counter [] "New leaders that this node has seen"
    steadfast_limit_running Gauge [namespace work rule] "Places that are taken, over all keys of a limit; the rule of activities is their task queue"
    steadfast_limit_waiting Gauge [namespace work rule] "Workflows that wait for a place, or activities that wait in a limited task queue"
    steadfast_log_appends_total Counter [] "Appends to the log"
    steadfast_log_batches_total Counter [] "Batches written into the log"
    steadfast_log_bytes_total Counter [] "Bytes written into the log"
    steadfast_log_cached_bytes Gauge [] "Bytes of log entries in memory"
    steadfast_log_disk_reads_total Counter [] "Reads of log entries from disk"
    steadfast_log_entries_total Counter [] "Entries written into the log"
    steadfast_log_fsync_seconds Histogram [] "Duration of a sync of the log"
    steadfast_log_fsyncs_total Counter [] "Syncs of the log to disk"
    steadfast_log_queued_bytes Gauge [] "Bytes that wait to be written into the log"
    steadfast_log_segments Gauge [] "Files of the log"
    steadfast_memory_budget_bytes Gauge [] "The memory budget of this node"
    steadfast_merge_bytes_total Counter [] "Bytes written while merging state files"
    steadfast_merge_lacking_bytes Gauge [] "Bytes that the disk lacks for a merge of state files that is due"
    steadfast_merges_total Counter [] "Finished merges of state files"
    steadfast_mutation_steps_max Gauge [] "The most steps of work that one mutation has done"
    steadfast_mutations_total Counter [kind] "Applied mutations by kind"
    steadfast_namespace_rpcs_total Counter [namespace code] "Calls by namespace and gRPC code"
    steadfast_nexus_queues_without_worker Gauge [] "Task queues that have Nexus calls waiting but no worker"
    steadfast_nexus_tasks Gauge [] "Nexus tasks that wait for a worker or for its answer"
    steadfast_notifications_dropped_total Counter [] "Waiting notifications whose rule or namespace was removed"
    steadfast_notifications_failed_total Counter [] "Attempts of notifications that got no answer of 2xx, or could not be made; each is retried"
    steadfast_notifications_sent_total Counter [] "Notifications that their receiver has taken"
    steadfast_notifications_waiting Gauge [namespace rule] "Notifications that their receiver has not taken yet; on the leader, for rules that have some"
    steadfast_object_bytes_total Counter [operation] "Bytes written to the object store and read from it"
    steadfast_object_failures_total Counter [operation] "Requests to the object store that failed"
    steadfast_object_losses_total Counter [] "Reads that met a missing or damaged object"
    steadfast_object_requests_total Counter [operation] "Requests to the object store: put, get, list or delete"
    steadfast_open_files Gauge [] "Files and sockets that the process has open"
    steadfast_open_files_limit Gauge [] "Files and sockets that the process may have open"
    steadfast_outgoing_breakers_open Gauge [] "Destinations whose calls wait because they failed repeatedly"
    steadfast_outgoing_call_errors_total Counter [] "Attempts of Nexus operations and callbacks that got an error or no answer"
    steadfast_outgoing_calls_in_flight Gauge [] "Calls of Nexus operations and callbacks that wait for an answer"
    steadfast_outgoing_calls_total Counter [] "Finished attempts of Nexus operations and callbacks"
    steadfast_overlay_bytes Gauge [] "Bytes of the newest part of the state, in memory"
    steadfast_overlay_records Gauge [] "Records of the newest part of the state, in memory"
    steadfast_overloaded_total Counter [] "Proposals and large requests refused because too much was in progress"
    steadfast_pack_backlog_age_seconds Gauge [] "How long the oldest closed run has waited for its pack beyond steadfast.packInterval; only on the leader"
    steadfast_packed_runs_total Counter [] "Closed runs that this node has written into packs"
    steadfast_packs_rewritten_total Counter [] "Packs written again, to erase runs or to take them over after a restore"
    steadfast_packs_written_total Counter [] "New packs that this node has written"
    steadfast_panics_total Counter [] "Mutations, calls, tasks and threads that panicked: each is a bug"
    steadfast_peer_lag_entries Gauge [peer] "Log entries that a member lacks; only on the leader"
    steadfast_peer_last_contact_seconds Gauge [peer] "Time since the last status from a member"
    steadfast_peer_round_trip_seconds Gauge [peer] "Round trip to a member"
    steadfast_polls_answered_total Counter [] "Polls that returned a task or a query"
    steadfast_polls_empty_total Counter [] "Polls that returned nothing"
    steadfast_polls_held Gauge [] "Polls that this node holds for the leader"
    steadfast_polls_waiting Gauge [] "Polls that wait for a task"
    steadfast_proposals_total Counter [] "Mutations proposed by this node"
    steadfast_purged_index Gauge [] "The last log entry that was deleted after a snapshot"
    steadfast_quarantined_executions Gauge [] "Executions that met a bug and wait for their release; counts up to 10,000"
    steadfast_queries_waiting Gauge [] "Queries that wait for a worker"
    steadfast_reachable_voters Gauge [] "Voters that this node reaches, itself included"
    steadfast_reads_total Counter [] "Linearizable reads"
    steadfast_ready Gauge [] "1 if this node serves calls and has caught up, else 0"
    steadfast_rebuilds_total Counter [] "Times that the majority's state replaced that of this node"
    steadfast_recalled_runs_total Counter [] "Moved histories that were brought back, for example for a reset"
    steadfast_reload_errors Gauge [file] "1 if the last reload failed, so that older content is in use, else 0"
    steadfast_reservations_total Counter [] "Tasks reserved for polls together with proposals"
    steadfast_round_trip_microseconds Gauge [] "The longest round trip to another node"
    steadfast_rpc_duration_seconds Histogram [method] "Duration of calls by method"
    steadfast_rpc_microseconds_total Counter [method code] "Total duration of calls by method and gRPC code"
    steadfast_rpcs_total Counter [method code] "Calls by method and gRPC code"
    steadfast_state_cached_bytes Gauge [] "Bytes of pages of state files in memory"
    steadfast_state_file_bytes Gauge [] "Bytes of the files of the state"
    steadfast_state_files Gauge [] "Files of the state"
    steadfast_state_live_bytes Gauge [] "Bytes of the live records in the files of the state, before compression"
    steadfast_state_page_bytes_read_total Counter [] "Bytes of pages of state files read from disk, except for merges and checks"
    steadfast_state_pages_read_total Counter [] "Pages of state files read from disk, except for merges and checks"
    steadfast_states_differ Gauge [] "Nodes whose state differs from that of the majority"
    steadfast_tasks_returned_total Counter [] "Tasks handed back because their poll had ended"
    steadfast_term Gauge [] "The term of Raft"
    steadfast_tls_handshake_errors_total Counter [port] "TLS handshakes that failed"
    steadfast_unknown_total Counter [] "Proposals whose outcome stayed unknown"
    steadfast_voters Gauge [] "Members that vote"
    steadfast_write_pauses_total Counter [] "Short pauses of writes because the state files were written too slowly"
    task_schedule_to_start_latency Histogram [namespace taskqueue task_type] "Seconds that a task has waited for a worker"
    workflow_cancel Counter [namespace operation workflowType] "Runs that were cancelled"
    workflow_continued_as_new Counter [namespace operation workflowType] "Runs that continued as new"
    workflow_failed Counter [namespace operation workflowType] "Runs that failed"
    workflow_success Counter [namespace operation workflowType] "Runs that completed"
    workflow_terminate Counter [namespace operation workflowType] "Runs that were terminated"
    workflow_timeout Counter [namespace operation workflowType] "Runs that timed out"
}

impl Metric {
    pub(super) fn options(&self) -> Opts {
        Opts::new(self.name, self.help)
    }

    fn histogram_options(&self) -> HistogramOpts {
        let is_long = !self.name.starts_with("steadfast_");
        let long = LONG_BUCKETS.into_iter().filter(|_| is_long);
        HistogramOpts::from(self.options()).buckets(BUCKETS.into_iter().chain(long).collect())
    }
}

pub(super) fn find(name: &str) -> Option<&'static Metric> {
    let found = CATALOG.binary_search_by_key(&name, |metric| metric.name);
    found.ok().map(|index| &CATALOG[index])
}

pub(super) fn metric(name: &str) -> &'static Metric {
    find(name).expect("the code names only metrics of the catalog")
}

pub(super) fn counters(name: &str) -> IntCounterVec {
    IntCounterVec::new(metric(name).options(), metric(name).labels).expect(VALID)
}

pub(super) fn gauges(name: &str) -> IntGaugeVec {
    IntGaugeVec::new(metric(name).options(), metric(name).labels).expect(VALID)
}

pub(super) fn histograms(name: &str) -> HistogramVec {
    HistogramVec::new(metric(name).histogram_options(), metric(name).labels).expect(VALID)
}

pub(super) fn histogram(name: &str) -> Histogram {
    Histogram::with_opts(metric(name).histogram_options()).expect(VALID)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `UPDATE_EXPECT=1` writes the table.
    #[test]
    fn the_manual_lists_exactly_these_metrics() {
        const HEAD: &str = "| metric | type | labels | meaning |\n|---|---|---|---|\n";
        let row = |metric: &Metric| {
            let (kind, labels) = (metric.kind.name(), metric.labels.join(", "));
            format!(
                "| `{}` | {kind} | {labels} | {} |\n",
                metric.name, metric.help
            )
        };
        let (text, _) = include_str!("../../../../docs/reference/metrics.md")
            .split_once(HEAD)
            .unwrap();
        let page = [text, HEAD, &CATALOG.iter().map(row).collect::<String>()].concat();
        expect_test::expect_file!["../../../../docs/reference/metrics.md"].assert_eq(&page);
    }

    #[test]
    fn each_name_is_found() {
        assert!(CATALOG.iter().all(|metric| find(metric.name).is_some()));
        assert!(find("nothing").is_none());
    }
}
