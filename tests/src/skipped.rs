//! Reports tests that cannot run on this machine.

use std::io::Write;

/// Prints that a test was skipped, and why. `cargo xtask test` counts lines that begin with SKIPPED.
pub fn report_skipped(why: &str) {
    let test = std::thread::current();
    let line = format!(
        "SKIPPED the test {}: {why}\n",
        test.name().unwrap_or_default()
    );
    // Written directly, because the output of `eprintln!` is hidden when a test passes.
    std::io::stderr().write_all(line.as_bytes()).ok();
}
