//! Tests of interceptors around workflow code: their order, and their replay.

use crate::runs::played::{ScriptedRun, types, update_message_ids};
use futures::future::LocalBoxFuture;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::enums::v1::{CommandType, EventType, QueryResultType};
use steadfast_proto::temporal::history::v1::TimerFiredEventAttributes;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_sdk::workflow::interceptor::{Next, Received, WorkflowInterceptors, WorkflowResult};
use steadfast_sdk::workflow::{self as wf, Shared, WorkflowInterceptor};
use steadfast_sdk::{Failure, Result, workflow};

/// Adds numbers until the sum is at least three.
#[derive(Default)]
struct Sum {
    total: u64,
}

#[workflow]
impl Sum {
    #[run]
    async fn run(state: Shared<Self>) -> Result<u64> {
        state.wait_until(|sum| sum.total >= 3).await?;
        Ok(state.read(|sum| sum.total))
    }

    #[signal]
    fn add(&mut self, number: u64) {
        self.total += number;
    }

    #[query]
    fn total(&self) -> u64 {
        self.total
    }

    #[update]
    fn change(&mut self, number: u64) -> Result<u64> {
        self.total += number;
        Ok(self.total)
    }
}

type Log = Arc<Mutex<Vec<String>>>;

/// An interceptor that records all calls. It refuses queries and updates with its own name.
struct RecordingInterceptor {
    name: &'static str,
    log: Log,
}

impl RecordingInterceptor {
    fn note(&self, what: &str) {
        let line = format!("{} {what}", self.name);
        self.log.lock().unwrap().push(line);
    }

    fn refuse(&self, received: Received<'_>) -> Result<()> {
        match received.name == self.name {
            true => Err(Failure::application("Refused", self.name)),
            false => Ok(()),
        }
    }
}

impl WorkflowInterceptor for RecordingInterceptor {
    fn execute_workflow(&self, next: WorkflowResult) -> WorkflowResult {
        self.note(&format!("run {}", wf::info().workflow_type));
        next
    }

    fn handle_signal(
        &self,
        signal: Received<'_>,
        next: LocalBoxFuture<'static, ()>,
    ) -> LocalBoxFuture<'static, ()> {
        let input = String::from_utf8_lossy(&signal.input[0].data);
        self.note(&format!("signal {} {input}", signal.name));
        next
    }

    fn handle_query(
        &self,
        query: Received<'_>,
        next: Next<'_, Option<Payload>>,
    ) -> Result<Option<Payload>> {
        self.note(&format!("query {}", query.name));
        self.refuse(query)?;
        next()
    }

    fn validate_update(&self, update: Received<'_>, next: Next<'_, ()>) -> Result<()> {
        self.note(&format!("validate {}", update.name));
        self.refuse(update)?;
        next()
    }

    fn handle_update(&self, update: Received<'_>, next: WorkflowResult) -> WorkflowResult {
        self.note(&format!("update {}", update.name));
        next
    }
}

/// Returns the calls that the interceptors record while `act` runs.
fn record_calls(log: &Log, act: impl FnOnce()) -> Vec<String> {
    log.lock().unwrap().clear();
    act();
    std::mem::take(&mut *log.lock().unwrap())
}

#[test]
fn interceptors_see_all_that_comes_to_a_run_the_first_of_them_first() {
    let log = Log::default();
    let mut interceptors = WorkflowInterceptors::default();
    for name in ["outer", "inner"] {
        let log = Arc::clone(&log);
        interceptors.push(RecordingInterceptor { name, log });
    }
    let mut run = ScriptedRun::start_with::<Sum>((), interceptors);
    run.signal("add", 1_u64);
    run.update("first", "change", 1_u64);
    run.update("second", "outer", ());
    run.task().unwrap();
    // Futures are wrapped from the inside outwards. Queries and validations go from the outside inwards.
    assert_eq!(
        record_calls(&log, || run.replay()),
        [
            "inner run Sum",
            "outer run Sum",
            "inner signal add 1",
            "outer signal add 1",
            "inner update change",
            "outer update change",
        ]
    );
    let asked = |name: &str, run: &mut ScriptedRun| run.query(name).result_type();
    assert_eq!(
        record_calls(&log, || {
            assert_eq!(asked("total", &mut run), QueryResultType::Answered);
            assert_eq!(asked("outer", &mut run), QueryResultType::Failed);
        }),
        [
            "outer query total",
            "inner query total",
            "outer query outer"
        ]
    );
    run.update("third", "inner", ());
    let mut answer = None;
    let seen = record_calls(&log, || answer = run.task().ok());
    assert_eq!(update_message_ids(&answer.unwrap()), ["third/reject"]);
    assert!(seen.ends_with(&["outer validate inner".into(), "inner validate inner".into()]));
}

/// Delays each signal by an hour.
struct DelayingInterceptor;

impl WorkflowInterceptor for DelayingInterceptor {
    fn handle_signal(
        &self,
        _: Received<'_>,
        next: LocalBoxFuture<'static, ()>,
    ) -> LocalBoxFuture<'static, ()> {
        Box::pin(async move {
            if wf::sleep(Duration::from_secs(3_600)).await.is_ok() {
                next.await;
            }
        })
    }
}

#[test]
fn what_an_interceptor_makes_the_workflow_do_is_replayed() {
    let mut interceptors = WorkflowInterceptors::default();
    interceptors.push(DelayingInterceptor);
    let mut run = ScriptedRun::start_with::<Sum>((), interceptors);
    run.signal("add", 3_u64);
    assert_eq!(types(&run.task().unwrap()), [CommandType::StartTimer]);
    run.add_event(Event::TimerFiredEventAttributes(
        TimerFiredEventAttributes {
            timer_id: "1".to_string(),
            started_event_id: run.last(EventType::TimerStarted),
        },
    ));
    let answer = run.task().unwrap();
    assert_eq!(types(&answer), [CommandType::CompleteWorkflowExecution]);
    run.replay();
}
