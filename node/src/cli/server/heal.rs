//! Starts the program again after its node has found a damaged file. The start heals the file.
//!
//! A new program image has no thread of the old one, so nothing writes to the files meanwhile. The
//! process keeps its id, and a supervisor notices nothing.

use crate::cli::Failure;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

/// Counts the restarts in a row. Only this module sets it.
const RESTARTS: &str = "_STEADFAST_RESTARTS";
/// A disk that damages files this often needs an operator.
const RESTARTS_MAX: u32 = 10;
/// A node that has run this long begins a new row of restarts.
const SOUND_AFTER: Duration = Duration::from_secs(60 * 60);

/// Returns only if the program does not start again.
pub(super) fn start_again(failure: &Failure, ran_for: Duration) -> Failure {
    let before = std::env::var(RESTARTS).ok().and_then(|it| it.parse().ok());
    let Some(restarts) = next_restart(before.unwrap_or(0), ran_for) else {
        return Failure::failed(format!(
            "{failure}. This node has found damage {RESTARTS_MAX} times in a row before; check \
             its disk and its memory"
        ));
    };
    tracing::warn!("this node starts again, to heal its files");
    let mut args = std::env::args_os();
    let name = args.next().unwrap_or_default();
    let error = match std::env::current_exe() {
        Ok(program) => (Command::new(program).arg0(name).args(args))
            .env(RESTARTS, restarts.to_string())
            .exec(),
        Err(error) => error,
    };
    Failure::failed(format!(
        "a file is damaged, and the program cannot start itself again ({error}); start the node \
         again, and it heals the file"
    ))
}

fn next_restart(before: u32, ran_for: Duration) -> Option<u32> {
    let before = if ran_for >= SOUND_AFTER { 0 } else { before };
    (before < RESTARTS_MAX).then_some(before + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restarts_in_a_row_have_a_limit_that_a_long_run_lifts() {
        let soon = SOUND_AFTER / 2;
        assert_eq!(next_restart(RESTARTS_MAX - 1, soon), Some(RESTARTS_MAX));
        assert_eq!(next_restart(RESTARTS_MAX, soon), None);
        assert_eq!(next_restart(RESTARTS_MAX, SOUND_AFTER), Some(1));
    }
}
