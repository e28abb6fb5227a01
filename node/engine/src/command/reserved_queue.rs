//! The names of task queues that no worker can poll.

const PREFIX: &str = "/_sys/";

/// Returns Temporal's text for a reserved name.
pub(super) fn check_not_reserved(queue: &str) -> Result<(), String> {
    match queue.starts_with(PREFIX) {
        true => Err(format!(
            "task queue name cannot start with reserved prefix {PREFIX}"
        )),
        false => Ok(()),
    }
}
