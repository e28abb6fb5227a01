//! Compares the Rust SDK with the official Python SDK, whose core is also written in Rust. Both run
//! the same programs on the same cluster, one after the other.

use super::To;
use super::cluster::{self, Cluster};
use crate::program::cargo;
use crate::{document, root, say, target_dir};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use steadfast_test_nodes::{Process, cpu_ms, rss_kib};

/// Number of workflows with one activity, after those of the warm-up.
const WORKFLOWS: u64 = 2_000;
const WARM_UP: u64 = 200;
/// Number of activities in the workflow with many.
const ACTIVITIES: u64 = 1_000;
/// Number of workflows that a worker keeps while its memory is measured.
const KEPT: u64 = 2_000;
/// Number of timers in the replayed history, with five events each.
const TIMERS: u64 = 10_000;
/// The number of timers, and `json/plain`, in base64.
const TIMERS_ENCODED: &str = "MTAwMDA=";
const JSON_PLAIN: &str = "anNvbi9wbGFpbg==";

/// The SDK that is measured.
#[derive(Clone, Copy)]
enum Sdk {
    Rust,
    Python,
}

const SDKS: [Sdk; 2] = [Sdk::Rust, Sdk::Python];

impl Sdk {
    fn name(self) -> &'static str {
        match self {
            Self::Rust => "this SDK",
            Self::Python => "official Python SDK",
        }
    }

    /// Returns the SDK's program, which runs a worker or a replay.
    fn program(self) -> Command {
        match self {
            Self::Rust => Command::new(sdk_bench()),
            Self::Python => {
                let mut command = Command::new(target_dir().join("sdk/python/bin/python"));
                command.arg(root().join("tests/sdk/python/sdk_bench.py"));
                command
            }
        }
    }
}

fn sdk_bench() -> PathBuf {
    target_dir().join("dist/sdk_bench")
}

/// The figures of one SDK.
struct Figures {
    /// Worker CPU per workflow of one activity, ms.
    workflow: f64,
    /// Worker CPU per activity of a workflow with many, ms.
    activity: f64,
    /// Events replayed a second.
    replay: f64,
    /// The worker's memory per workflow that it keeps, KiB.
    kept: f64,
}

/// Measures both SDKs and prints the table.
pub(crate) fn run() -> Result<(), String> {
    cluster::build()?;
    cargo("build --profile dist --locked -p steadfast-tests --bin sdk_bench")?;
    let load_before = document::load_average();
    let cluster = Cluster::start()?;
    let address = cluster.address(To::Leader)?;
    let history = target_dir().join("bench-timers.json");
    std::fs::write(&history, timers().to_string()).map_err(|error| error.to_string())?;
    let mut figures = Vec::new();
    for sdk in SDKS {
        say(&format!("{} ...", sdk.name()));
        figures.push(measure(sdk, &address, &history)?);
    }
    let text = format!(
        "{}\nOne worker process on a three-node `steadfast dev`, defaults; CPU and \
         memory are the worker process's, as the kernel counts them.\nLoad average {load_before:.1} \
         before and {:.1} after.\n\n{}",
        document::setting(&cluster::program()),
        document::load_average(),
        table(&figures)
    );
    say(&text);
    Ok(())
}

fn table(figures: &[Figures]) -> String {
    let [ours, theirs] = figures else {
        return String::new();
    };
    let row = |name: &str, ours: f64, theirs: f64, digits: usize, better: f64| {
        format!("| {name} | {ours:.digits$} | {theirs:.digits$} | {better:.1} |\n")
    };
    let mut table = format!(
        "| | {} | {} | times better |\n|---|---|---|---|\n",
        Sdk::Rust.name(),
        Sdk::Python.name()
    );
    let per_workflow = format!("worker CPU per workflow of one activity, ms ({WORKFLOWS})");
    let better = theirs.workflow / ours.workflow;
    table += &row(&per_workflow, ours.workflow, theirs.workflow, 3, better);
    let per_activity = format!("worker CPU per activity of a workflow with {ACTIVITIES}, ms");
    let better = theirs.activity / ours.activity;
    table += &row(&per_activity, ours.activity, theirs.activity, 3, better);
    let replay = format!("replay of {} events, events a second", TIMERS * 5 + 5);
    let better = ours.replay / theirs.replay;
    table += &row(&replay, ours.replay, theirs.replay, 0, better);
    let kept = format!("memory per kept workflow, KiB ({KEPT})");
    let better = theirs.kept / ours.kept;
    table += &row(&kept, ours.kept, theirs.kept, 1, better);
    table
}

/// A worker's process.
struct Worker(Process);

impl Worker {
    fn start(sdk: Sdk, address: &str, task_queue: &str) -> Result<Self, String> {
        let options = ["worker", "--address", address, "--task-queue", task_queue];
        let worker = Process::spawn(sdk.name(), sdk.program().args(options));
        worker
            .map(Self)
            .map_err(|error| format!("{error}; cargo xtask sdks"))
    }

    /// Returns the CPU time that the process has used.
    fn cpu_ms(&self) -> Result<u64, String> {
        cpu_ms(self.0.pid()).map_err(|error| error.to_string())
    }

    fn rss_kib(&self) -> Result<u64, String> {
        rss_kib(self.0.pid()).map_err(|error| error.to_string())
    }
}

fn measure(sdk: Sdk, address: &str, history: &Path) -> Result<Figures, String> {
    let name = match sdk {
        Sdk::Rust => "bench-rust",
        Sdk::Python => "bench-python",
    };
    let load = |program: &str, count: u64| {
        let started = Command::new(sdk_bench())
            .args(["start", "--address", address, "--task-queue", name])
            .args(["--program", program, "--count", &count.to_string()])
            .status();
        match started.is_ok_and(|status| status.success()) {
            true => Ok(()),
            false => Err(format!("{}: {program} failed", sdk.name())),
        }
    };
    let worker = Worker::start(sdk, address, name)?;
    let per = |before: u64, after: u64, count: u64| {
        let used = u32::try_from(after.saturating_sub(before)).unwrap_or(u32::MAX);
        f64::from(used) / f64::from(u32::try_from(count).unwrap_or(u32::MAX))
    };
    load("one-activity", WARM_UP)?;
    let before = worker.cpu_ms()?;
    load("one-activity", WORKFLOWS)?;
    let workflow = per(before, worker.cpu_ms()?, WORKFLOWS);
    let before = worker.cpu_ms()?;
    load("many-activities", ACTIVITIES)?;
    let activity = per(before, worker.cpu_ms()?, ACTIVITIES);
    drop(worker);

    let worker = Worker::start(sdk, address, name)?;
    load("one-activity", WARM_UP)?;
    let before = worker.rss_kib()?;
    load("waits", KEPT)?;
    // The worker may not have received the last of these workflows yet, so it runs some more.
    load("one-activity", WARM_UP)?;
    let kept = per(before, worker.rss_kib()?, KEPT);
    drop(worker);

    let replayed = sdk
        .program()
        .args(["replay", "--file"])
        .arg(history)
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| error.to_string())?;
    let printed = String::from_utf8_lossy(&replayed.stdout);
    let replay = printed.trim().parse();
    Ok(Figures {
        workflow,
        activity,
        replay: replay.map_err(|_| format!("{}: replay: {printed}", sdk.name()))?,
        kept,
    })
}

/// Returns the first event of [`timers`].
fn started(queue: &Value) -> Value {
    let encoded = json!({ "payloads": [{
        "metadata": { "encoding": JSON_PLAIN }, "data": TIMERS_ENCODED,
    }]});
    json!({
        "workflowType": { "name": "Timers" }, "taskQueue": queue, "input": encoded,
        "originalExecutionRunId": "a1f5b0c4-7a4e-4d3c-9d53-3f2b9a8d1c07", "attempt": 1,
        "firstExecutionRunId": "a1f5b0c4-7a4e-4d3c-9d53-3f2b9a8d1c07",
    })
}

/// Returns the history of a workflow that waits for one timer after the other, as JSON.
fn timers() -> Value {
    let mut events: Vec<Value> = Vec::new();
    let mut add = |kind: &str, attributes: &str, value: Value| {
        let id = events.len() + 1;
        let minute = id / 5 / 60;
        let time = format!(
            "2026-01-{:02}T{:02}:{:02}:{:02}Z",
            1 + minute / 1_440,
            minute / 60 % 24,
            minute % 60,
            id / 5 % 60
        );
        events.push(json!({
            "eventId": id.to_string(),
            "eventTime": time,
            "eventType": format!("EVENT_TYPE_{kind}"),
            attributes: value,
        }));
        id
    };
    let queue = json!({ "name": "timers", "kind": "TASK_QUEUE_KIND_NORMAL" });
    add(
        "WORKFLOW_EXECUTION_STARTED",
        "workflowExecutionStartedEventAttributes",
        started(&queue),
    );
    for number in 0..=TIMERS {
        let scheduled = add(
            "WORKFLOW_TASK_SCHEDULED",
            "workflowTaskScheduledEventAttributes",
            json!({ "taskQueue": queue, "attempt": 1 }),
        );
        let started = add(
            "WORKFLOW_TASK_STARTED",
            "workflowTaskStartedEventAttributes",
            json!({ "scheduledEventId": scheduled.to_string() }),
        );
        let completed = add(
            "WORKFLOW_TASK_COMPLETED",
            "workflowTaskCompletedEventAttributes",
            json!({ "scheduledEventId": scheduled.to_string(),
                    "startedEventId": started.to_string() }),
        );
        if number == TIMERS {
            add(
                "WORKFLOW_EXECUTION_COMPLETED",
                "workflowExecutionCompletedEventAttributes",
                json!({ "workflowTaskCompletedEventId": completed.to_string() }),
            );
            break;
        }
        let timer = (number + 1).to_string();
        let set = add(
            "TIMER_STARTED",
            "timerStartedEventAttributes",
            json!({ "timerId": timer, "startToFireTimeout": "1s",
                    "workflowTaskCompletedEventId": completed.to_string() }),
        );
        add(
            "TIMER_FIRED",
            "timerFiredEventAttributes",
            json!({ "timerId": timer, "startedEventId": set.to_string() }),
        );
    }
    json!({ "events": events })
}
