//! Tests of the messages about workflow code that cannot work: they name the mistake and its line.

use crate::runs::played::{ScriptedRun, types};
use std::io::Write;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_sdk::converter::Converter;
use steadfast_sdk::workflow::{self as wf, Shared};
use steadfast_sdk::{Activity, Failure, Result, workflow};

const GREET: Activity<(), ()> = Activity::named("greet");
const MINUTE: Duration = Duration::from_secs(60);

#[workflow]
async fn endless() -> Result<()> {
    wf::activity(GREET, ()).await
}

#[workflow]
async fn tokio_sleeper() -> Result<()> {
    tokio::time::sleep(MINUTE).await;
    Ok(())
}

/// Waits for a timer, a time-out and a condition, and ends before its handler does.
#[derive(Default)]
struct Waits {
    done: bool,
}

#[workflow]
impl Waits {
    #[run]
    async fn run(state: Shared<Self>) -> Result<()> {
        tracing::info!("begins");
        let _timer = wf::spawn(wf::sleep(MINUTE));
        let _late = wf::spawn(wf::within(MINUTE, state.wait_until(|_| false)));
        state.wait_until(|waits| waits.done).await?;
        tracing::info!("ends");
        Ok(())
    }

    /// Ends the workflow.
    #[signal]
    async fn end(state: Shared<Self>) {
        state.write(|waits| waits.done = true);
        // The workflow ends before this handler does.
        wf::sleep(MINUTE).await.ok();
    }
}

fn failure<W: steadfast_sdk::workflow::WorkflowImpl<Input = ()>>() -> String {
    let failed = ScriptedRun::start::<W>(()).task();
    failed.expect_err("the task fails").to_string()
}

#[test]
fn an_activity_without_a_time_out_fails_the_task_and_names_the_line() {
    let message = failure::<Endless>();
    let words = "activity `greet` needs `.start_to_close(…)` or `.schedule_to_close(…)` (";
    assert!(message.starts_with(words), "{message}");
    assert!(message.contains("advice.rs:"), "{message}");
}

#[test]
fn tokio_in_workflow_code_is_answered_with_what_to_use() {
    let message = failure::<TokioSleeper>();
    assert!(message.contains("no reactor running"), "{message}");
    assert!(message.contains("use `workflow::sleep`"), "{message}");
}

#[test]
fn the_stack_trace_names_the_lines_that_wait() {
    let mut run = ScriptedRun::start::<Waits>(());
    run.task().expect("a task");
    let answer = run.query("__stack_trace").answer.expect("an answer");
    let trace = Converter::default().from_payload::<String>(&answer.payloads[0]);
    let trace = trace.expect("text");
    let waits = trace.lines().skip(1);
    let (here, elsewhere): (Vec<_>, Vec<_>) = waits.partition(|line| line.contains("advice.rs:"));
    assert_eq!((here.len(), elsewhere.len()), (4, 0), "{trace}");
    assert!(
        trace.contains("timer 1 (") && trace.contains("a condition ("),
        "{trace}"
    );
}

/// Collects the log.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().expect("a log").write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// The log test runs in a process of its own. Otherwise `tracing` may cache that nobody reads a span, if
/// another test reaches this span at the same moment.
#[test]
fn logs_name_the_run_and_are_written_once() {
    const ALONE: &str = "LOGS_TEST_ALONE";
    if std::env::var_os(ALONE).is_none() {
        let program = std::env::current_exe().expect("this program");
        let output = Command::new(program)
            .args([
                "--exact",
                "runs::advice::logs_name_the_run_and_are_written_once",
            ])
            .env(ALONE, "1")
            .output()
            .expect("this program runs");
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{text}");
        assert!(text.contains("1 passed"), "{text}");
        return;
    }
    let log = Log::default();
    let written = log.clone();
    let subscriber = tracing_subscriber::fmt().with_ansi(false);
    let subscriber = subscriber.with_writer(move || written.clone()).finish();
    let _logging = tracing::subscriber::set_default(subscriber);
    let mut run = ScriptedRun::start::<Waits>(());
    run.task().expect("a task");
    run.signal("unknown", ());
    run.signal("end", ());
    let last = run.task().expect("a task");
    assert!(types(&last).contains(&CommandType::CompleteWorkflowExecution));
    run.replay();
    let lines = log.0.lock().expect("a log").clone();
    let lines = String::from_utf8(lines).expect("text");
    let times = |words: &str| lines.lines().filter(|line| line.contains(words)).count();
    // `ScriptedRun` handles each task twice: with the cached run, and with a new one.
    assert_eq!((times("begins"), times("ends")), (2, 2), "{lines}");
    assert_eq!(
        times("workflow_id=\"workflow\" run_id=\"run\""),
        lines.lines().count()
    );
    assert_eq!(times("a signal has no handler"), 2, "{lines}");
    assert_eq!(times("TMPRL1102"), 2, "{lines}");
}

#[test]
fn any_error_becomes_a_failure_with_the_line_of_the_question_mark() {
    fn boxed() -> Result<()> {
        Err(Box::<dyn std::error::Error + Send + Sync>::from("full"))?
    }
    fn text() -> Result<()> {
        Err("full")?
    }
    fn number() -> Result<u8> {
        Ok("x".parse::<u8>()?)
    }
    for (failure, error_type, message) in [
        (boxed().expect_err("full"), "Error", "full"),
        (text().expect_err("full"), "Error", "full"),
        (
            number().expect_err("no number"),
            "ParseIntError",
            "invalid digit found in string",
        ),
    ] {
        assert_eq!(failure.error_type(), Some(error_type));
        assert_eq!(failure.to_string(), message);
        let place = &failure.content().stack_trace;
        assert!(place.contains("advice.rs:"), "{place}");
    }
}

/// The way out that docs/operate/upgrade.md names.
#[test]
fn from_any_converts_an_error_that_is_not_send() {
    #[derive(Debug, thiserror::Error)]
    #[error("{0} is sold out")]
    struct SoldOut(std::rc::Rc<str>);
    let failure = Failure::from_any(SoldOut("tea".into()));
    assert_eq!(failure.error_type(), Some("SoldOut"));
    assert_eq!(failure.to_string(), "tea is sold out");
}

/// An error that writes its source into its own text, as many do.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the order: {0}")]
struct Unreadable(#[source] std::num::ParseIntError);

#[test]
fn no_message_says_everything_twice() {
    let number = "x".parse::<u8>().expect_err("no number");
    let failure = Failure::from(Unreadable(number));
    let expected = "cannot read the order: invalid digit found in string";
    assert_eq!(failure.to_string(), expected);
    let payload = Converter::default().to_payload(&"x".to_owned());
    let unreadable = Converter::default().from_payload::<u64>(&payload.expect("a payload"));
    let failure = Failure::from(unreadable.expect_err("no number")).to_string();
    assert_eq!(failure.matches("invalid type").count(), 1, "{failure}");
}
