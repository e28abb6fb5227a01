//! Runs steps as soon as their needs have passed and the machine has a place for them. Each has a
//! line of progress and a log.

use super::step::{Kind, Step};
use super::tally::{Tally, is_notable, skip};
use crate::{nextest, root, say, target_dir};
use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Instant;
use steadfast_test_nodes::{cpu_with_children_ms, write_into};

/// Lines of a failed step's log that are shown.
const SHOWN_LINES: usize = 200;

/// How a step ended.
#[derive(Default)]
struct Ended {
    ok: bool,
    log: String,
    wall_s: u64,
    cpu_s: u64,
}

/// The result of all steps.
pub(super) struct Outcome {
    /// The names of the steps that failed or could not run.
    pub(super) failed: Vec<String>,
    tally: Tally,
}

/// Runs all steps, also after a failure, so that one run shows all failures.
pub(super) fn run(steps: &[Step], logs: &Path) -> Result<Outcome, String> {
    fs::create_dir_all(logs).map_err(|error| format!("{}: {error}", logs.display()))?;
    let began = Instant::now();
    let mut left: Vec<&Step> = steps.iter().collect();
    let (mut running, mut ended) = (Vec::<&Step>::new(), Vec::<(&Step, Ended)>::new());
    let (tx, rx) = mpsc::channel();
    std::thread::scope(|scope| {
        while ended.len() < steps.len() {
            while let Some(index) = next(&left, &running) {
                let step = left.remove(index);
                let is_broken = |(other, end): &&(&Step, Ended)| {
                    !end.ok && step.needs.contains(&other.name.as_str())
                };
                let broken = ended.iter().find(is_broken).map(|(other, _)| *other);
                running.push(step);
                let tx = tx.clone();
                scope.spawn(move || tx.send((step, perform(step, broken, logs))).ok());
            }
            let (step, end) = rx.recv().expect("this thread keeps a sender");
            running.retain(|other| other.name != step.name);
            let place = format!("[{}/{}]", ended.len() + 1, steps.len());
            say(&report(&format!("{place} {}", step.name), &end));
            ended.push((step, end));
        }
    });
    say(&table(&ended, began.elapsed().as_secs()));
    say(&format!("the logs are in {}", logs.display()));
    let (mut failed, mut tally) = (Vec::new(), Tally::default());
    for (step, end) in ended {
        tally.add(&end.log, end.ok);
        failed.extend((!end.ok).then(|| step.name.clone()));
    }
    Ok(Outcome { failed, tally })
}

/// Returns the first step whose needs have ended, and for which the running steps leave a place.
fn next(left: &[&Step], running: &[&Step]) -> Option<usize> {
    // The places for building, computing and waiting.
    const PLACES: [u8; 3] = [1, 1, 2];
    let places = |step: &Step| match step.kind {
        Kind::Builds => [1, 0, 0],
        Kind::Computes => [0, 1, 0],
        Kind::Waits => [0, 0, 1],
        Kind::WaitsWidely => [0, 0, 2],
        Kind::Alone => PLACES,
    };
    left.iter().position(|step| {
        let mut open = left.iter().chain(running);
        let is_ready = !open.any(|other| step.needs.contains(&other.name.as_str()));
        let steps = || running.iter().chain([step]);
        let taken = |lane: usize| steps().map(|step| places(step)[lane]).sum::<u8>();
        is_ready && (0..PLACES.len()).all(|lane| taken(lane) <= PLACES[lane])
    })
}

impl Outcome {
    /// Prints the counts, or returns them as an error. With a list of allowed skips, any other skip
    /// fails the run.
    pub(super) fn verdict(mut self, allowed: Option<&[String]>) -> Result<(), String> {
        let tally = &self.tally;
        let forbidden = allowed.into_iter().flat_map(|it| tally.skips_except(it));
        let forbidden = forbidden.map(|skip| format!("a skip that is not allowed ({skip})"));
        self.failed.extend(forbidden);
        if !self.failed.is_empty() {
            return Err(format!("failed: {}; {tally}", self.failed.join(", ")));
        }
        say(&tally.to_string());
        Ok(())
    }
}

/// Runs one step, unless a step that it needs is `broken`.
fn perform(step: &Step, broken: Option<&Step>, logs: &Path) -> Ended {
    let failed = |log| Ended {
        log,
        ..Ended::default()
    };
    if let Some(broken) = broken {
        // The failed tests of an earlier log would hide the others from `--failed`.
        fs::remove_file(step.log(logs)).ok();
        return failed(format!("it did not run, because `{}` failed", broken.name));
    }
    say(&format!("{} ...", step.name));
    let ended = execute(step, &step.log(logs));
    ended.unwrap_or_else(|error| failed(format!("{}: {error}", step.program.display())))
}

fn execute(step: &Step, log: &Path) -> std::io::Result<Ended> {
    let program = match step.program.to_str() {
        // This program itself: `cargo xtask` would wait for a build, which may also replace the file.
        Some("xtask") => PathBuf::from(format!("/proc/{}/exe", std::process::id())),
        Some("steadfast") => target_dir().join("debug/steadfast"),
        _ => step.program.clone(),
    };
    let niceness = match step.kind {
        Kind::Builds | Kind::Computes => 19,
        Kind::Waits | Kind::WaitsWidely | Kind::Alone => 0,
    };
    let mut command = Command::new("nice");
    command.arg(format!("-n{niceness}")).arg(program);
    command.args(&step.args).current_dir(root());
    let began = Instant::now();
    let command = write_into(&mut command, File::create(log)?)?;
    let mut child = command.stdin(Stdio::null()).spawn()?;
    // The kernel keeps the times of an ended process until it is reaped.
    let unreaped = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    waitid(WaitId::Pid(Pid::from_child(&child)), unreaped)?;
    let cpu_s = cpu_with_children_ms(child.id())? / 1000;
    Ok(Ended {
        ok: child.wait()?.success(),
        log: String::from_utf8_lossy(&fs::read(log)?).into_owned(),
        wall_s: began.elapsed().as_secs(),
        cpu_s,
    })
}

/// Returns a step's result, with the lines of its log that matter.
fn report(title: &str, end: &Ended) -> String {
    let lines: Vec<&str> = end.log.lines().collect();
    let how = match (end.ok, lines.iter().filter_map(|line| skip(line)).count()) {
        (true, 0) => "ok".to_owned(),
        (true, skips) => format!("{skips} skipped"),
        (false, _) => "FAILED".to_owned(),
    };
    let (wall, cpu) = (end.wall_s, end.cpu_s);
    let mut shown = vec![format!("{title}: {how} ({wall} s, {cpu} s of CPU)")];
    let notable = lines.iter().filter(|line| is_notable(line));
    shown.extend(notable.map(ToString::to_string));
    if !end.ok {
        let last = &lines[lines.len().saturating_sub(SHOWN_LINES)..];
        shown.extend(last.iter().map(ToString::to_string));
        let tests = nextest::failed_tests(&end.log).into_iter();
        shown.extend(tests.map(|test| format!("FAILED {test}")));
    }
    shown.join("\n")
}

/// Formats the steps and their times, the slowest first.
fn table(ended: &[(&Step, Ended)], wall_s: u64) -> String {
    let row = |(step, end): &(&Step, Ended)| (end.wall_s, end.cpu_s, step.name.clone());
    let mut rows: Vec<_> = ended.iter().map(row).collect();
    rows.sort_by(|one, other| other.cmp(one));
    let cpu_s = rows.iter().map(|row| row.1).sum();
    rows.push((wall_s, cpu_s, "the whole run".to_owned()));
    let line = |(wall, cpu, name)| format!("\n{wall:>6} {cpu:>6}  {name}");
    "wall s  CPU s".to_owned() + &rows.into_iter().map(line).collect::<String>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steps::step::step;

    fn shell(kind: Kind, name: &str, script: &str) -> Step {
        Step {
            args: vec!["-c".to_owned(), script.to_owned()],
            ..step(kind, name, "sh")
        }
    }

    #[test]
    fn a_skip_fails_the_run_only_if_a_list_lacks_it() {
        // No step runs here, because its printed skip would count as a skip of this test.
        let verdict = |allowed| {
            let (mut tally, failed) = (Tally::default(), Vec::new());
            tally.add("SKIPPED power: no root", true);
            Outcome { failed, tally }.verdict(allowed)
        };
        assert_eq!(verdict(None), Ok(()));
        let power = ["power".to_owned()];
        assert_eq!(verdict(Some(&power)), Ok(()));
        let failed = verdict(Some(&[])).expect_err("no skip is allowed");
        assert!(failed.ends_with("no root); 0 passed, 0 failed, 1 skipped"));
    }

    #[test]
    fn one_step_builds_and_one_computes_beside_two_that_wait() {
        use Kind::{Alone, Builds, Computes, Waits, WaitsWidely};
        let fits = |running: &[Kind], kind| {
            let running: Vec<Step> = running.iter().map(|kind| step(*kind, "a", "")).collect();
            next(&[&step(kind, "b", "")], &Vec::from_iter(&running)).is_some()
        };
        assert!(fits(&[Waits, Waits], Computes) && fits(&[Computes, Waits], Waits));
        assert!(fits(&[Computes, Waits, Waits], Builds) && !fits(&[Builds], Builds));
        assert!(fits(&[Computes], WaitsWidely) && fits(&[], Alone));
        assert!(!fits(&[Computes], Computes) && !fits(&[Waits, Waits], Waits));
        assert!(!fits(&[Waits], WaitsWidely) && !fits(&[Computes], Alone));
    }

    #[test]
    fn a_failure_stops_only_the_steps_that_need_it() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name| folder.path().join(name);
        let touch = |name| format!("touch {}", path(name).display());
        let steps = [
            step(Kind::Computes, "build", "false"),
            shell(Kind::Waits, "test", &touch("test")).after(&["build"]),
            shell(Kind::Computes, "lint", &touch("lint")),
        ];
        let outcome = run(&steps, folder.path()).expect("a run");
        assert_eq!(outcome.failed, ["build", "test"]);
        assert!(path("lint").exists() && !path("test").exists());
    }

    #[test]
    fn the_cpu_time_of_a_step_includes_its_children() {
        let folder = tempfile::tempdir().expect("a folder");
        // The kernel ends the inner shell after two seconds of CPU time.
        let script = "sh -c 'ulimit -t 2; while :; do :; done'; true";
        let end = perform(&shell(Kind::Waits, "spin", script), None, folder.path());
        assert!(end.ok && end.cpu_s >= 1, "{}", end.log);
    }
}
