//! Prints the progress and the result of an import.

use crate::cli::task_queue::{age, printable};
use crate::cli::{Failure, Output, complain, say};
use std::cell::Cell;
use std::time::{Duration, Instant};
use steadfast_import::{Progress, Report};

const PROGRESS_EVERY: Duration = Duration::from_secs(2);
/// Limits the problems in the text. The JSON has more.
const PROBLEMS_SHOWN: usize = 100;

#[derive(Debug, serde::Serialize)]
pub(super) struct Outcome {
    /// `check`, `import`, `release`, `abort`, `unpause` or `files`.
    action: &'static str,
    released: bool,
    unpaused_schedules: u64,
    #[serde(flatten)]
    report: Report,
}

impl Outcome {
    pub(super) fn new(action: &'static str, report: Report) -> Self {
        Self {
            action,
            released: false,
            unpaused_schedules: 0,
            report,
        }
    }

    pub(super) fn released(self) -> Self {
        Self {
            released: true,
            ..self
        }
    }

    pub(super) fn with_unpaused(self, unpaused_schedules: u64) -> Self {
        Self {
            unpaused_schedules,
            ..self
        }
    }

    pub(super) fn into_result(self) -> Result<(), Failure> {
        let Some(first) = self.report.problems.first().filter(|_| !self.released) else {
            return Ok(());
        };
        let (count, first) = (self.report.problem_count, problem_line(first));
        let problems = if count == 1 {
            format!("1 problem: {first}")
        } else {
            format!("{count} problems, the first: {first}")
        };
        Err(Failure::Failed(match self.action {
            "release" => format!("nothing was released because of {problems}"),
            _ => problems,
        }))
    }
}

fn problem_line(problem: &steadfast_import::Problem) -> String {
    let run = if problem.run_id.is_empty() {
        String::new()
    } else {
        format!(", run {}", printable(&problem.run_id))
    };
    format!(
        "{} {}{run}: {}",
        problem.kind,
        printable(&problem.id),
        plain(&problem.reason)
    )
}

/// The source has chosen parts of these texts.
fn plain(text: &str) -> String {
    text.replace(char::is_control, " ")
}

pub(super) fn print(outcome: &Outcome, namespace: &str, output: Output) {
    if output == Output::Json {
        let mut json = serde_json::to_value(outcome).expect("texts and numbers are JSON");
        json["namespace"] = namespace.into();
        return say(&json.to_string());
    }
    let (report, namespace) = (&outcome.report, printable(namespace));
    if let Some(source) = &report.source {
        let server = if source.kind == "steadfast" {
            "Steadfast".to_owned()
        } else {
            format!("Temporal {}", plain(&source.version))
        };
        let api = if source.api == "admin" {
            "its public API and its AdminService"
        } else {
            "its public API alone"
        };
        say(&format!(
            "Source: {server} at {}, read through {api}, with at most {} calls a second.",
            source.address, source.rate
        ));
        print_found(report);
        if let Some(calls) = report.expected_calls {
            let least = age(calls * 1_000 / u64::from(source.rate));
            say(&format!(
                "The import will make about {calls} calls to the source, which takes at least {least}."
            ));
        }
    }
    report.notes.iter().for_each(|note| say(&plain(note)));
    for problem in report.problems.iter().take(PROBLEMS_SHOWN) {
        say(&format!("Problem: {}", problem_line(problem)));
    }
    let (copied, unchanged, is_whole) =
        (report.copied, report.unchanged, report.problem_count == 0);
    match outcome.action {
        "check" if is_whole => say("Everything can move. Nothing was changed."),
        "import" => {
            say(&format!(
                "Executions: {copied} copied, {unchanged} unchanged, {} removed, {} too busy to copy.",
                report.removed, report.busy
            ));
            say(&format!(
                "The namespace {namespace} is held. After a pass with stopped clients and workers, run with --release."
            ));
        }
        "files" => say(&format!(
            "Executions: {copied} imported into the namespace {namespace}, {unchanged} there already."
        )),
        "release" if outcome.released => say(&format!(
            "The namespace {namespace} is released. Connect its workers and clients to this cluster."
        )),
        "abort" => say(&format!(
            "This cluster has no copy of the namespace {namespace} any more."
        )),
        _ => {}
    }
    if outcome.action == "unpause" || outcome.unpaused_schedules > 0 {
        say(&format!(
            "Schedules unpaused in the source: {}.",
            outcome.unpaused_schedules
        ));
    }
}

fn print_found(report: &Report) {
    let found = report.found;
    let size = format!(
        "events in their histories, with {:.1} MiB",
        found.history_bytes as f64 / f64::from(1 << 20)
    );
    for (count, what) in [
        (found.open_workflows, "open workflows"),
        (found.closed_workflows, "closed workflows"),
        (found.history_events, &size),
        (found.activities, "standalone activities"),
        (found.nexus_operations, "standalone Nexus operations"),
        (found.schedules, "schedules"),
        (found.deployments, "worker deployments"),
        (found.nexus_endpoints, "Nexus endpoints"),
        (found.search_attributes, "search attributes"),
        (found.queue_limits, "task queues with limits"),
        (
            report.expired,
            "executions past their retention, which do not move",
        ),
    ] {
        if count > 0 || what.ends_with("workflows") {
            say(&format!("{count:>10} {what}"));
        }
    }
}

/// Writes a line to the standard error now and then.
#[derive(Debug)]
pub(super) struct ProgressLine {
    began: Instant,
    shown_at: Cell<Instant>,
}

impl Default for ProgressLine {
    fn default() -> Self {
        let began = Instant::now();
        Self {
            began,
            shown_at: Cell::new(began),
        }
    }
}

impl ProgressLine {
    pub(super) fn show(&self, Progress { done, total }: Progress) {
        if self.shown_at.get().elapsed() < PROGRESS_EVERY || done == 0 {
            return;
        }
        self.shown_at.set(Instant::now());
        let seconds = self.began.elapsed().as_secs_f64();
        let left_ms = 1_000.0 * seconds * total.saturating_sub(done) as f64 / done as f64;
        complain(&format!(
            "{done} of about {total} executions, {:.0} a second, about {} left",
            done as f64 / seconds,
            age(left_ms as u64)
        ));
    }
}
