//! Checks the guarantees of the cluster at the end of every run. The name of each file is its guarantee.

mod a_batch_operates_once;
mod a_completed_activity_is_not_handed_out_again;
mod a_deleted_payload_is_in_no_object;
mod a_pinned_run_never_meets_another_version;
mod a_repeat_with_another_body_has_no_effect;
mod a_request_id_has_one_effect;
mod a_restore_has_what_was_acknowledged;
mod a_run_closes_once;
mod a_task_is_handed_out_once;
mod a_workflow_is_linearizable;
mod a_workflow_task_is_completed_once;
mod acknowledged_signals_are_there_once;
mod acknowledged_starts_are_there;
mod acknowledged_updates_are_there;
mod activities_that_workers_get_are_scheduled;
mod an_operation_ends_once;
mod children_match_their_parents;
mod claims_are_linearizable;
mod committed_logs_agree;
mod completions_are_fenced;
mod each_end_is_notified;
mod enough_has_happened;
mod event_ids_are_dense;
mod events_are_in_legal_order;
mod histories_read_back_equal;
mod lists_show_what_was_acknowledged;
mod no_closed_run_is_missing_from_the_archive;
mod no_run_waits_beside_a_free_place;
mod nodes_never_go_back;
mod nothing_comes_from_nowhere;
mod places_go_by_priority_and_arrival;
mod queries_see_acknowledged_signals;
mod reads_are_beginnings;
mod replays_decide_the_same;
mod replicas_are_the_same;
mod results_are_in_histories;
mod running_activities_keep_their_limit;
mod running_workflows_keep_their_limit;
mod runs_of_a_workflow_do_not_overlap;
mod scheduled_actions_are_taken_once;
mod starts_keep_what_was_synced;
mod the_sdk_replays_what_it_wrote;
mod the_state_is_sound;
mod time_outs_are_not_early;
mod timers_fire_once_and_never_early;
mod workers_see_what_stays;

mod places;
#[cfg(test)]
mod planted;

use crate::evidence::{Evidence, Violation};

/// Returns the violations of one guarantee.
type Check = fn(&Evidence) -> Vec<String>;

macro_rules! checkers {
    ($($name:ident),* $(,)?) => {
        /// All checkers, by name.
        pub const ALL: &[(&str, Check)] = &[$((stringify!($name), $name::check)),*];
    };
}

checkers! {
    committed_logs_agree,
    starts_keep_what_was_synced,
    replicas_are_the_same,
    the_state_is_sound,
    nodes_never_go_back,
    event_ids_are_dense,
    events_are_in_legal_order,
    a_run_closes_once,
    acknowledged_starts_are_there,
    a_workflow_is_linearizable,
    runs_of_a_workflow_do_not_overlap,
    nothing_comes_from_nowhere,
    children_match_their_parents,
    a_request_id_has_one_effect,
    a_repeat_with_another_body_has_no_effect,
    acknowledged_signals_are_there_once,
    acknowledged_updates_are_there,
    a_task_is_handed_out_once,
    claims_are_linearizable,
    completions_are_fenced,
    a_workflow_task_is_completed_once,
    a_completed_activity_is_not_handed_out_again,
    workers_see_what_stays,
    reads_are_beginnings,
    activities_that_workers_get_are_scheduled,
    timers_fire_once_and_never_early,
    time_outs_are_not_early,
    replays_decide_the_same,
    the_sdk_replays_what_it_wrote,
    results_are_in_histories,
    queries_see_acknowledged_signals,
    lists_show_what_was_acknowledged,
    scheduled_actions_are_taken_once,
    a_batch_operates_once,
    an_operation_ends_once,
    a_pinned_run_never_meets_another_version,
    running_workflows_keep_their_limit,
    no_run_waits_beside_a_free_place,
    places_go_by_priority_and_arrival,
    running_activities_keep_their_limit,
    each_end_is_notified,
    histories_read_back_equal,
    no_closed_run_is_missing_from_the_archive,
    a_deleted_payload_is_in_no_object,
    a_restore_has_what_was_acknowledged,
    enough_has_happened,
}

/// Returns how many timers were compared with true time, not only with cluster time.
#[must_use]
pub fn timers_compared(evidence: &Evidence) -> usize {
    timers_fire_once_and_never_early::compared(evidence)
}

/// Limits the reported violations of each checker, to keep the output readable.
const SHOWN: usize = 5;

/// Runs all checkers and returns their violations.
#[must_use]
pub fn check(evidence: &Evidence) -> Vec<Violation> {
    check_with(ALL.iter(), evidence)
}

/// Runs the checkers that read only the archive, which is there even if the final state is not.
#[must_use]
pub fn check_archive(evidence: &Evidence) -> Vec<Violation> {
    let names = [
        "histories_read_back_equal",
        "no_closed_run_is_missing_from_the_archive",
        "a_deleted_payload_is_in_no_object",
    ];
    check_with(
        ALL.iter().filter(|(name, _)| names.contains(name)),
        evidence,
    )
}

fn check_with(
    checkers: impl Iterator<Item = &'static (&'static str, Check)>,
    evidence: &Evidence,
) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (name, check) in checkers {
        let found = check(evidence);
        violations.extend(
            found
                .into_iter()
                .take(SHOWN)
                .map(|what| Violation::new(name, what)),
        );
    }
    violations
}
