//! Counts what passed, what failed and what did not run.

use crate::jepsen::SKIPPED;
use crate::nextest::is_summary;
use std::fmt;

/// Begins a line that names a recorded case or a lockstep case which was played again.
const RETRIED: &str = "RETRIED ";

/// The sums over the logs of steps.
#[derive(Debug, Default)]
pub(super) struct Tally {
    passed: usize,
    failed: usize,
    /// What was skipped, and why.
    skips: Vec<String>,
}

impl Tally {
    /// Adds the log of a step. A step without tests counts as one test.
    pub(super) fn add(&mut self, log: &str, ok: bool) {
        let skips: Vec<&str> = log.lines().filter_map(skip).collect();
        let passed = match sum(log, " passed") {
            // Rust's harness reports a test that skips itself as passed.
            Some(passed) => {
                let tests = skips.iter().filter(|skip| skip.starts_with("the test "));
                passed.saturating_sub(tests.count())
            }
            None => usize::from(ok && skips.is_empty()),
        };
        self.passed += passed;
        self.failed += sum(log, " failed").unwrap_or(0).max(usize::from(!ok));
        self.skips.extend(skips.into_iter().map(str::to_owned));
        let ignored = sum(log, " ignored").unwrap_or(0);
        self.skips
            .extend(vec!["an ignored test".to_owned(); ignored]);
    }

    /// Returns the skips that begin with none of the allowed texts.
    pub(super) fn skips_except(&self, allowed: &[String]) -> Vec<&str> {
        let is_allowed = |skip: &str| allowed.iter().any(|text| skip.starts_with(text));
        let skips = self.skips.iter().map(String::as_str);
        skips.filter(|skip| !is_allowed(skip)).collect()
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (passed, failed, skipped) = (self.passed, self.failed, self.skips.len());
        write!(out, "{passed} passed, {failed} failed, {skipped} skipped")
    }
}

/// Returns what a line reports as skipped. The name of another test may stand before the report.
pub(super) fn skip(line: &str) -> Option<&str> {
    line.split_once(SKIPPED)?.1.strip_prefix(' ')
}

/// Returns whether a line is shown even if its step succeeds.
pub(super) fn is_notable(line: &str) -> bool {
    skip(line).is_some() || line.starts_with(RETRIED)
}

/// Adds up the numbers before a word in the results of tests. Returns `None` without such results.
fn sum(log: &str, word: &str) -> Option<usize> {
    log.lines()
        .filter(|line| line.starts_with("test result:") || is_summary(line))
        .filter_map(|line| {
            line.split_once(word)?
                .0
                .rsplit(' ')
                .next()?
                .parse::<usize>()
                .ok()
        })
        .reduce(|sum, number| sum + number)
}

#[cfg(test)]
mod tests {
    use super::Tally;

    fn counted(log: &str, ok: bool) -> String {
        let mut tally = Tally::default();
        tally.add(log, ok);
        tally.to_string()
    }

    #[test]
    fn results_are_added_up() {
        let log = "test result: ok. 3 passed; 0 failed; 1 ignored\nnoise\n\
                   test result: FAILED. 1 passed; 2 failed; 0 ignored";
        assert_eq!(counted(log, false), "4 passed, 2 failed, 1 skipped");
        let log =
            "    test result: ok. 1 passed\n     Summary [ 9s] 7 tests run: 5 passed, 2 failed";
        assert_eq!(counted(log, false), "5 passed, 2 failed, 0 skipped");
    }

    #[test]
    fn a_skipped_test_has_not_passed() {
        let log = "test a ... SKIPPED the test b: no root\ntest result: ok. 2 passed; 0 failed";
        assert_eq!(counted(log, true), "1 passed, 0 failed, 1 skipped");
    }

    #[test]
    fn a_step_without_tests_counts_as_one() {
        assert_eq!(counted("", true), "1 passed, 0 failed, 0 skipped");
        assert_eq!(counted("", false), "0 passed, 1 failed, 0 skipped");
        assert_eq!(
            counted("SKIPPED power cuts: no root", true),
            "0 passed, 0 failed, 1 skipped"
        );
    }

    #[test]
    fn only_listed_skips_are_allowed() {
        let mut tally = Tally::default();
        tally.add(
            "SKIPPED power cuts: no root\nSKIPPED the fault bridge: no root",
            true,
        );
        assert_eq!(tally.skips_except(&[]).len(), 2);
        let allowed = ["power cuts".to_owned()];
        assert_eq!(tally.skips_except(&allowed), ["the fault bridge: no root"]);
    }
}
