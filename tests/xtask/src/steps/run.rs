//! Runs commands one after the other, or some at once. Each has a line of progress and a log.

use super::tally::{Tally, is_notable, skip};
use crate::{root, say};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use steadfast_test_nodes::write_into;

/// Lines of a failed step's log that are shown.
const SHOWN_LINES: usize = 200;

/// A command with a name.
pub(super) struct Step {
    name: String,
    program: PathBuf,
    args: Vec<String>,
    beside: bool,
}

/// Creates a step from words that spaces separate. A path belongs in [`program_step`].
pub(super) fn step(name: &str, command: &str) -> Step {
    let (program, args) = command.split_once(' ').unwrap_or((command, ""));
    program_step(name, Path::new(program), args)
}

/// Creates a step whose program may have spaces in its path.
pub(super) fn program_step(name: &str, program: &Path, args: &str) -> Step {
    Step {
        name: name.to_string(),
        program: program.to_owned(),
        args: args.split_whitespace().map(String::from).collect(),
        beside: false,
    }
}

/// Keeps the steps whose names begin with one of the texts. Without texts, all steps stay.
pub(super) fn select(steps: Vec<Step>, names: &[String]) -> Result<Vec<Step>, String> {
    let is_unknown = |name: &&String| !steps.iter().any(|step| step.name.starts_with(*name));
    if let Some(name) = names.iter().find(is_unknown) {
        return Err(format!(
            "no step begins with `{name}`; --list shows the steps"
        ));
    }
    let (mut selected, mut has_partner) = (Vec::new(), false);
    for step in steps {
        // A step must not move beside an earlier one, which may build its program.
        has_partner &= step.beside;
        if names.is_empty() || names.iter().any(|name| step.name.starts_with(name)) {
            selected.push(Step {
                beside: has_partner,
                ..step
            });
            has_partner = true;
        }
    }
    Ok(selected)
}

impl Step {
    /// Returns the step's name and its command.
    pub(super) fn describe(&self) -> String {
        format!(
            "{:<40}{} {}",
            self.name,
            self.program.display(),
            self.args.join(" ")
        )
    }

    /// Makes the step run at the same time as the previous one.
    pub(super) fn beside(self) -> Step {
        Step {
            beside: true,
            ..self
        }
    }
}

/// How a step ended.
struct Ended {
    ok: bool,
    log: String,
    took: Duration,
}

/// Runs all steps, also after a failure, so that one run shows all failures. With a list of
/// allowed skips, any other skip fails the run.
pub(super) fn run(steps: &[Step], logs: &Path, allowed: Option<&[String]>) -> Result<(), String> {
    std::fs::create_dir_all(logs).map_err(|error| format!("{}: {error}", logs.display()))?;
    let (mut failed, mut times) = (Vec::new(), Vec::new());
    let mut tally = Tally::default();
    let mut number = 0;
    for together in steps.chunk_by(|_, next| next.beside) {
        let ended = std::thread::scope(|scope| {
            let running: Vec<_> = together
                .iter()
                .map(|step| {
                    number += 1;
                    let place = format!("[{number}/{}]", steps.len());
                    let log = logs.join(format!("{number:02}.log"));
                    scope.spawn(move || perform(step, &place, &log))
                })
                .collect();
            let join = |running: std::thread::ScopedJoinHandle<'_, _>| {
                running
                    .join()
                    .unwrap_or_else(|_| Err("the thread of a step panicked".to_owned()))
            };
            running.into_iter().map(join).collect::<Vec<_>>()
        });
        for (step, ended) in together.iter().zip(ended) {
            let Ended { ok, log, took } = ended?;
            times.push((step.name.as_str(), took));
            tally.add(&log, ok);
            if !ok {
                failed.push(step.name.clone());
            }
        }
    }
    say(&slowest_first(times));
    say(&format!("the logs are in {}", logs.display()));
    say(&last_line(&tally, failed, allowed)?);
    Ok(())
}

/// Returns the counts, as an error if the run has failed.
fn last_line(
    tally: &Tally,
    mut failed: Vec<String>,
    allowed: Option<&[String]>,
) -> Result<String, String> {
    let forbidden = allowed
        .into_iter()
        .flat_map(|allowed| tally.skips_except(allowed));
    failed.extend(forbidden.map(|skip| format!("a skip that is not allowed ({skip})")));
    match failed.is_empty() {
        true => Ok(tally.to_string()),
        false => Err(format!("failed: {}; {tally}", failed.join(", "))),
    }
}

/// Runs one step and prints its result.
fn perform(step: &Step, place: &str, log: &Path) -> Result<Ended, String> {
    let began = Instant::now();
    let progress = format!("{place} {}", step.name);
    say(&format!("{progress} ..."));
    let ok = execute(step, log).map_err(|error| format!("{}: {error}", step.program.display()))?;
    let took = began.elapsed();
    let seconds = took.as_secs();
    let text = std::fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let how = match (ok, text.lines().filter_map(skip).count()) {
        (true, 0) => "ok".to_owned(),
        (true, skips) => format!("{skips} skipped"),
        (false, _) => "FAILED".to_owned(),
    };
    let mut told = vec![format!("{progress}: {how} ({seconds} s)")];
    let lines: Vec<&str> = text.lines().collect();
    let notable = lines.iter().filter(|line| is_notable(line));
    told.extend(notable.map(ToString::to_string));
    if !ok {
        let names = lines.iter().filter(|line| line.ends_with("... FAILED"));
        told.extend(names.map(ToString::to_string));
        let last = &lines[lines.len().saturating_sub(SHOWN_LINES)..];
        told.extend(last.iter().map(ToString::to_string));
    }
    // Printed with one call, so that no output of another step comes between.
    say(&told.join("\n"));
    Ok(Ended {
        ok,
        log: text.into_owned(),
        took,
    })
}

/// Formats the steps and their times, the slowest first.
fn slowest_first(mut times: Vec<(&str, Duration)>) -> String {
    times.sort_by_key(|(_, took)| std::cmp::Reverse(*took));
    let line = |(name, took): (&str, Duration)| format!("{:>6} s  {name}", took.as_secs());
    times.into_iter().map(line).collect::<Vec<_>>().join("\n")
}

fn execute(step: &Step, log: &Path) -> std::io::Result<bool> {
    let mut command = Command::new(&step.program);
    command.args(&step.args).current_dir(root());
    let command = write_into(&mut command, File::create(log)?)?;
    let status = command.stdin(Stdio::null()).status()?;
    Ok(status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skip_fails_the_run_only_if_a_list_lacks_it() {
        let mut tally = Tally::default();
        tally.add("SKIPPED power cuts: no root", true);
        let counts = "0 passed, 0 failed, 1 skipped";
        let line = |allowed: Option<&[String]>| last_line(&tally, Vec::new(), allowed);
        assert_eq!(line(None).as_deref(), Ok(counts));
        assert_eq!(line(Some(&["power".to_owned()])).as_deref(), Ok(counts));
        let failed = line(Some(&[])).expect_err("no skip is allowed");
        assert!(
            failed.contains("power cuts") && failed.ends_with(counts),
            "{failed}"
        );
    }

    #[test]
    fn the_path_of_a_program_may_contain_a_space() {
        let folder = tempfile::tempdir().expect("a folder");
        let program = folder.path().join("a shell");
        std::os::unix::fs::symlink("/bin/sh", &program).expect("a link");
        let steps = [program_step("shell", &program, "-c true")];
        assert_eq!(run(&steps, folder.path(), None), Ok(()));
    }

    #[test]
    fn a_selected_step_runs_only_beside_its_own_partner() {
        let beside = |names: [&str; 2]| {
            let steps = vec![
                step("build", "true"),
                step("one", "true"),
                step("two", "true").beside(),
            ];
            select(steps, &names.map(str::to_owned)).map(|steps| (steps.len(), steps[1].beside))
        };
        assert_eq!(beside(["one", "two"]), Ok((2, true)));
        assert_eq!(beside(["build", "two"]), Ok((2, false)));
        assert!(beside(["one", "three"]).is_err());
    }

    #[test]
    fn the_slowest_step_is_at_the_top_of_the_table() {
        let times = [("fast", 2), ("slow", 300), ("even", 40)];
        let times = times.map(|(name, seconds)| (name, Duration::from_secs(seconds)));
        let table = slowest_first(times.to_vec());
        assert_eq!(table, "   300 s  slow\n    40 s  even\n     2 s  fast");
    }

    /// Creates the file `own`. Succeeds if the file `other` exists within ten seconds.
    fn meets(folder: &Path, own: &str, other: &str) -> Step {
        let script = format!(
            "touch {own}; for i in $(seq 1000); do test -e {other} && exit 0; sleep 0.01; done; exit 1",
            own = folder.join(own).display(),
            other = folder.join(other).display(),
        );
        Step {
            args: vec!["-c".to_owned(), script],
            ..step(own, "sh")
        }
    }

    #[test]
    fn steps_beside_each_other_run_at_once_and_a_failure_stops_none() {
        let folder = tempfile::tempdir().expect("a folder");
        let here = folder.path();
        let pair = [
            meets(here, "one", "two"),
            meets(here, "two", "one").beside(),
        ];
        assert_eq!(run(&pair, here, None), Ok(()));
        let last = format!("touch {}", here.join("last").display());
        let steps = [
            step("first", "false"),
            step("second", "false").beside(),
            step("last", &last),
        ];
        let failed = run(&steps, here, None).expect_err("two steps fail");
        assert!(failed.starts_with("failed: first, second; "), "{failed}");
        assert!(here.join("last").exists());
    }
}
