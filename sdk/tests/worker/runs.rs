//! Tests of concurrent workflow tasks and queries of one run, and of local activities that outlast a task.

use crate::worker::history::Events;
use crate::worker::server::{Answer, Answers, Fault, LIMIT, RunningWorker, ScriptedServer, run};
use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use steadfast_proto::temporal::enums::v1::{CommandType, EventType, QueryResultType};
use steadfast_proto::temporal::history::v1::MarkerRecordedEventAttributes;
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::workflow::{self as wf, Shared};
use steadfast_sdk::{Activity, ActivityContext, Result, WorkerOptions, workflow};
use tokio::sync::{Notify, Semaphore};
use tokio::time::timeout;
use tonic::Code;

const DAY: Duration = Duration::from_secs(86_400);
const TASK_TIMEOUT: Duration = Duration::from_secs(10);
/// With this time-out, the worker sends a heartbeat of the workflow task every 0.4 s.
const SHORT_TASK_TIMEOUT: Duration = Duration::from_millis(500);
const CHARGE: Activity<(), u8> = Activity::named("Charge");
/// Ends when a charge has begun.
const WATCH: Activity<(), u8> = Activity::named("Watch");

/// Starts a timer, charges with a local activity, and ends.
#[derive(Default)]
struct Sale {
    charged: bool,
}

#[workflow]
impl Sale {
    #[run]
    async fn run(state: Shared<Self>) -> Result<()> {
        let _timer = wf::spawn(wf::sleep(DAY));
        wf::local_activity(CHARGE, ()).start_to_close(DAY).await?;
        state.write(|sale| sale.charged = true);
        Ok(())
    }

    #[query]
    fn state(&self) -> bool {
        self.charged
    }
}

/// Ends when it is approved.
#[derive(Default)]
struct Approval {
    approved: bool,
}

#[workflow]
impl Approval {
    #[run]
    async fn run(state: Shared<Self>) -> Result<()> {
        state.wait_until(|approval| approval.approved).await
    }

    #[signal]
    fn approve(&mut self) {
        self.approved = true;
    }

    #[query]
    fn state(&self) -> bool {
        self.approved
    }
}

/// Ends while its local activity is still running.
#[workflow]
async fn hasty() -> Result<()> {
    let _charge = wf::spawn(wf::local_activity(CHARGE, ()).start_to_close(DAY));
    wf::local_activity(WATCH, ()).start_to_close(DAY).await?;
    Ok(())
}

/// Blocks its thread for longer than workflow code may.
#[workflow]
async fn slow() -> Result<()> {
    std::thread::sleep(Duration::from_millis(1_300));
    SLOW_ENDED.fetch_add(1, Ordering::SeqCst);
    Ok(())
}

static SLOW_ENDED: AtomicUsize = AtomicUsize::new(0);

#[workflow]
async fn quick() -> Result<()> {
    Ok(())
}

/// Counts the charges that have begun, and holds them until the test lets them end.
#[derive(Clone)]
struct Charges {
    begun: Arc<AtomicUsize>,
    begins: Arc<Notify>,
    may_end: Arc<Semaphore>,
}

impl Charges {
    fn new() -> Self {
        Self {
            begun: Arc::default(),
            begins: Arc::default(),
            may_end: Arc::new(Semaphore::new(0)),
        }
    }

    fn begun(&self) -> usize {
        self.begun.load(Ordering::SeqCst)
    }

    async fn charge(self, context: ActivityContext) -> Result<u8> {
        self.begun.fetch_add(1, Ordering::SeqCst);
        self.begins.notify_one();
        tokio::select! {
            ended = self.may_end.acquire() => ended?.forget(),
            _ = context.canceled() => {}
        }
        Ok(1)
    }
}

/// Starts a worker with all workflows of this file. Its charges end when the test lets them.
fn work(address: &str, charges: &Charges, options: WorkerOptions) -> RunningWorker {
    let (charges, begins) = (charges.clone(), charges.begins.clone());
    run(&[address.to_string()], |worker| {
        worker
            .options(options)
            .workflow::<Sale>()
            .workflow::<Approval>()
            .workflow::<Hasty>()
            .workflow::<Slow>()
            .workflow::<Quick>()
            .activity(CHARGE, move |context: ActivityContext| {
                charges.clone().charge(context)
            })
            .activity(WATCH, move || {
                let begins = begins.clone();
                async move {
                    begins.notified().await;
                    Ok(1)
                }
            })
    })
}

async fn begin(options: WorkerOptions) -> (ScriptedServer, Answers, Charges, RunningWorker) {
    let (server, answers, address) = ScriptedServer::serve().await;
    let charges = Charges::new();
    let worker = work(&address, &charges, options);
    (server, answers, charges, worker)
}

fn command_types(answer: &wire::RespondWorkflowTaskCompletedRequest) -> Vec<CommandType> {
    let commands = answer.commands.iter();
    commands.map(|command| command.command_type()).collect()
}

async fn wait_for(is_so: impl Fn() -> bool) {
    let waiting = async {
        while !is_so() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    timeout(LIMIT, waiting).await.expect("it becomes so");
}

#[tokio::test]
async fn a_query_waits_for_the_workflow_task_that_is_under_way() {
    let (server, mut answers, charges, _worker) = begin(WorkerOptions::default()).await;
    let events = Events::begin(TASK_TIMEOUT);
    server.give(events.of("Sale", "r"));
    wait_for(|| charges.begun() == 1).await;
    // The worker has the run in its cache, so the query brings no events.
    server.give(events.since(events.last()).query("Sale", "r"));
    // A task of a run waits until the one before it has its answer.
    answers.none_within(Duration::from_millis(200)).await;
    charges.may_end.add_permits(1);
    let answer = answers.workflow().await;
    let expected = [
        CommandType::StartTimer,
        CommandType::RecordMarker,
        CommandType::CompleteWorkflowExecution,
    ];
    assert_eq!(command_types(&answer), expected);
    let answer = answers.query().await;
    assert_eq!(answer.completed_type(), QueryResultType::Answered);
    assert_eq!(charges.begun(), 1, "the query runs nothing");
}

#[tokio::test]
async fn a_query_that_meets_a_workflow_task_takes_nothing_of_its_answer() {
    let (server, mut answers, _charges, _worker) = begin(WorkerOptions::default()).await;
    for run in 0..50 {
        let run_id = run.to_string();
        let first = Events::begin(TASK_TIMEOUT);
        server.give(first.of("Approval", &run_id));
        assert_eq!(command_types(&answers.workflow().await), []);
        let second = first.clone().completed().signaled("approve").task();
        let second = second.since(first.last());
        server.give(second.since(second.last()).query("Approval", &run_id));
        server.give(second.of("Approval", &run_id));
        for _ in 0..2 {
            match answers.next().await {
                Answer::Workflow(answer) => {
                    assert_eq!(
                        command_types(&answer),
                        [CommandType::CompleteWorkflowExecution]
                    );
                }
                Answer::Query(answer) => {
                    assert_eq!(answer.completed_type(), QueryResultType::Answered);
                }
                other => panic!("{other:?}"),
            }
        }
    }
}

#[tokio::test]
async fn a_query_of_a_terminated_run_does_not_charge_again() {
    let (server, mut answers, charges, _worker) = begin(WorkerOptions::default()).await;
    let events = Events::begin(TASK_TIMEOUT).completed().timer_started();
    let events = events
        .task()
        .and(EventType::WorkflowExecutionTerminated, None);
    for _ in 0..2 {
        server.give(events.query("Sale", "r"));
        let answer = answers.query().await;
        assert_eq!(answer.completed_type(), QueryResultType::Answered);
    }
    assert_eq!(charges.begun(), 0);
}

#[tokio::test]
async fn a_query_whose_replay_fails_is_answered_with_the_reason() {
    let (server, mut answers, _charges, _worker) = begin(WorkerOptions::default()).await;
    let marker = Attributes::MarkerRecordedEventAttributes(MarkerRecordedEventAttributes {
        marker_name: "of another code".to_string(),
        ..Default::default()
    });
    let events = Events::begin(TASK_TIMEOUT).completed();
    let events = events.and(EventType::MarkerRecorded, Some(marker));
    server.give(events.query("Sale", "r"));
    let answer = answers.query().await;
    assert_eq!(answer.completed_type(), QueryResultType::Failed);
    assert!(answer.error_message.contains("TMPRL1100"), "{answer:?}");
}

/// The tasks that prevent a time-out carry the whole history if the worker has no sticky queue, and only new
/// events if it has one.
#[tokio::test]
async fn a_long_local_activity_goes_on_over_the_tasks_of_its_run() {
    for max_cached_workflows in [0, 1] {
        let options = WorkerOptions {
            max_cached_workflows,
            ..WorkerOptions::default()
        };
        let (server, mut answers, charges, _worker) = begin(options).await;
        // The worker has handled another run before.
        server.give(Events::begin(SHORT_TASK_TIMEOUT).of("Quick", "q"));
        answers.workflow().await;
        let first = Events::begin(SHORT_TASK_TIMEOUT);
        let second = first.clone().completed().timer_started().task();
        let third = second.clone().completed().task();
        for (events, known) in [(&second, first.last()), (&third, second.last())] {
            server.give_next(match max_cached_workflows {
                0 => events.of("Sale", "r"),
                _ => events.since(known).of("Sale", "r"),
            });
        }
        server.give(first.of("Sale", "r"));
        let begun = Instant::now();
        let answer = answers.workflow().await;
        assert_eq!(command_types(&answer), [CommandType::StartTimer]);
        assert!(answer.force_create_new_workflow_task);
        let answer = answers.workflow().await;
        assert_eq!(command_types(&answer), []);
        assert!(answer.force_create_new_workflow_task);
        assert!(begun.elapsed() < Duration::from_secs(5), "in time");
        charges.may_end.add_permits(1);
        let answer = answers.workflow().await;
        let expected = [
            CommandType::RecordMarker,
            CommandType::CompleteWorkflowExecution,
        ];
        assert_eq!(command_types(&answer), expected);
        assert_eq!(charges.begun(), 1);
    }
}

#[tokio::test]
async fn local_activities_of_a_run_that_has_ended_leave_their_room_to_others() {
    let options = WorkerOptions {
        max_concurrent_local_activities: 2,
        ..WorkerOptions::default()
    };
    let (server, mut answers, charges, _worker) = begin(options).await;
    for run_id in ["a", "b", "c"] {
        server.give(Events::begin(TASK_TIMEOUT).of("Hasty", run_id));
        let answer = answers.workflow().await;
        assert!(command_types(&answer).contains(&CommandType::CompleteWorkflowExecution));
    }
    assert_eq!(charges.begun(), 3);
}

#[tokio::test]
async fn code_that_was_too_slow_and_has_ended_is_forgiven() {
    let options = WorkerOptions {
        workflow_threads: 64,
        ..WorkerOptions::default()
    };
    let (server, mut answers, _charges, worker) = begin(options).await;
    for round in 1..=2 {
        // With 16 stuck threads at a time, a worker would take no more tasks.
        for run in 0..10 {
            let run_id = format!("slow-{round}-{run}");
            server.give(Events::begin(TASK_TIMEOUT).of("Slow", &run_id));
        }
        for _ in 0..10 {
            let Answer::WorkflowFailed(failed) = answers.next().await else {
                panic!("the code was too slow");
            };
            let failure = failed.failure.unwrap_or_default();
            assert!(failure.message.contains("TMPRL1101"), "{failure:?}");
        }
        wait_for(|| SLOW_ENDED.load(Ordering::SeqCst) == round * 10).await;
    }
    // More tasks than pollers, since each poller checks whether the worker should go on.
    for run in 0..10 {
        server.give(Events::begin(TASK_TIMEOUT).of("Quick", &run.to_string()));
        answers.workflow().await;
    }
    assert!(!worker.ended.is_finished());
}

/// Collects the log.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn the_log_says_why_the_answer_to_a_workflow_task_was_refused() {
    let log = Log::default();
    let written = log.clone();
    let subscriber = tracing_subscriber::fmt().with_ansi(false);
    let subscriber = subscriber.with_writer(move || written.clone()).finish();
    let _logging = tracing::subscriber::set_default(subscriber);
    let (server, _answers, _charges, _worker) = begin(WorkerOptions::default()).await;
    server.inject_faults(&[Fault::Fails(Code::InvalidArgument)]);
    server.give(Events::begin(TASK_TIMEOUT).of("Quick", "r"));
    let lines = || String::from_utf8(log.0.lock().unwrap().clone()).unwrap();
    wait_for(|| lines().contains("as told")).await;
    let line = lines();
    assert!(
        line.contains("WARN") && line.contains("run_id=\"r\""),
        "{line}"
    );
}
