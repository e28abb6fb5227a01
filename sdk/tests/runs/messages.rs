//! Tests of signals and updates that come at unusual times or are invalid.

use crate::runs::played::{ScriptedRun, encode_payloads, request, types, update_message_ids};
use prost::Message as _;
use std::time::Duration;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::common::v1::Payloads;
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_proto::temporal::failure::v1::Failure as WireFailure;
use steadfast_proto::temporal::history::v1::WorkflowExecutionUpdateAdmittedEventAttributes;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::update::v1::{Rejection, Response, outcome};
use steadfast_sdk::executor::Completion;
use steadfast_sdk::workflow::{self as wf, Shared};
use steadfast_sdk::{Failure, RawPayload, Result, workflow};

const HOUR: Duration = Duration::from_secs(3_600);

#[workflow]
async fn deaf() -> Result<()> {
    wf::sleep(HOUR).await
}

#[test]
fn messages_before_the_first_task_do_not_disturb_a_workflow_without_handlers() {
    let mut run = ScriptedRun::start::<Deaf>(());
    run.signal("approve", ());
    run.update("first", "approve", ());
    let answer = run.task().unwrap();
    assert_eq!(types(&answer), [CommandType::StartTimer]);
    assert_eq!(update_message_ids(&answer), ["first/reject"]);
    run.replay();
}

/// Accepts deposits up to a balance of ten, and ends at ten.
#[derive(Default)]
struct Account {
    balance: u64,
}

#[workflow]
impl Account {
    #[run]
    async fn run(state: Shared<Self>) -> Result<u64> {
        state.wait_until(|account| account.balance >= 10).await?;
        Ok(state.read(|account| account.balance))
    }

    #[signal]
    fn pay(&mut self, amount: u64) {
        self.balance += amount;
    }

    #[update(validator = may_deposit)]
    fn deposit(&mut self, amount: u64) -> Result<u64> {
        self.balance += amount;
        Ok(self.balance)
    }

    fn may_deposit(&self, amount: &u64) -> Result<()> {
        assert!(*amount != 13, "thirteen is never right");
        assert!(*amount != 14 || wf::patched("fourteen"), "not reached");
        match self.balance + amount {
            0..=10 => Ok(()),
            _ => Err(Failure::application("TooMuch", "ten at most")),
        }
    }

    #[update]
    async fn restart(_: Shared<Self>) -> Result<()> {
        wf::continue_as_new(())
    }
}

/// Returns the results of the completed updates.
fn results(answer: &Completion) -> Vec<Option<Payloads>> {
    let messages = answer.messages.iter();
    let completed = messages.filter(|message| message.id.ends_with("/complete"));
    let responses = completed.map(|message| {
        let body = message.body.clone().unwrap();
        Response::decode(&body.value[..]).unwrap()
    });
    let outcomes = responses.map(|response| match response.outcome.unwrap().value {
        Some(outcome::Value::Success(payloads)) => Some(payloads),
        Some(outcome::Value::Failure(_)) | None => None,
    });
    outcomes.collect()
}

#[test]
fn an_update_that_a_reset_brought_along_is_run() {
    let mut run = ScriptedRun::start::<Account>(());
    for (update_id, amount) in [("first", 1_u64), ("refused", 11), ("second", 2)] {
        run.add_event(Event::WorkflowExecutionUpdateAdmittedEventAttributes(
            WorkflowExecutionUpdateAdmittedEventAttributes {
                request: Some(request(update_id, "deposit", amount)),
                ..Default::default()
            },
        ));
        run.signal("pay", 1_u64);
    }
    run.update("third", "deposit", 3_u64);
    let answer = run.task().unwrap();
    let expected = [
        "first/accept",
        "first/complete",
        "refused/reject",
        "second/accept",
        "second/complete",
        "third/accept",
        "third/complete",
    ];
    assert_eq!(update_message_ids(&answer), expected);
    // Each update runs after the signals that came before it.
    assert_eq!(results(&answer), [1_u64, 5, 9].map(encode_payloads));
    run.replay();
    run.signal("pay", 1_u64);
    let answer = run.task().unwrap();
    assert_eq!(types(&answer), [CommandType::CompleteWorkflowExecution]);
    run.replay();
}

fn rejection_failure(answer: &Completion) -> WireFailure {
    let body = answer.messages[0].body.clone().unwrap();
    Rejection::decode(&body.value[..]).unwrap().failure.unwrap()
}

#[test]
fn an_update_that_was_rejected_may_be_asked_for_again() {
    let mut run = ScriptedRun::start::<Account>(());
    run.update("deposit", "deposit", 11_u64);
    let answer = run.task().unwrap();
    assert_eq!(update_message_ids(&answer), ["deposit/reject"]);
    assert_eq!(rejection_failure(&answer).message, "ten at most");
    run.update("deposit", "deposit", 9_u64);
    let answer = run.task().unwrap();
    assert_eq!(
        update_message_ids(&answer),
        ["deposit/accept", "deposit/complete"]
    );
    // The update is complete, so the server itself answers a repeated request.
    run.update("deposit", "deposit", 1_u64);
    assert!(update_message_ids(&run.task().unwrap()).is_empty());
    run.replay();
}

#[test]
fn a_validator_that_panics_rejects_the_update() {
    let mut run = ScriptedRun::start::<Account>(());
    run.update("unlucky", "deposit", 13_u64);
    let answer = run.task().unwrap();
    assert_eq!(update_message_ids(&answer), ["unlucky/reject"]);
    let message = rejection_failure(&answer).message;
    assert!(message.contains("thirteen is never right"), "{message}");
    run.signal("pay", 10_u64);
    let answer = run.task().unwrap();
    assert_eq!(types(&answer), [CommandType::CompleteWorkflowExecution]);
    run.replay();
}

/// The run differs from its history then, so the worker must drop it.
#[test]
fn a_validator_that_changes_the_workflow_fails_the_task() {
    let mut run = ScriptedRun::start::<Account>(());
    run.update("fourteen", "deposit", 14_u64);
    let error = run.task().unwrap_err().to_string();
    assert!(error.contains("a validator may look"), "{error}");
}

#[test]
fn a_signal_that_cannot_be_read_is_left_out() {
    let mut run = ScriptedRun::start::<Account>(());
    run.signal("pay", "much".to_string());
    run.signal("pay", 10_u64);
    let answer = run.task().unwrap();
    assert_eq!(types(&answer), [CommandType::CompleteWorkflowExecution]);
    run.replay();
}

#[test]
fn an_update_cannot_end_the_run_and_says_so() {
    let mut run = ScriptedRun::start::<Account>(());
    run.update("restart", "restart", ());
    let answer = run.task().unwrap();
    assert_eq!(
        update_message_ids(&answer),
        ["restart/accept", "restart/complete"]
    );
    let body = answer.messages[1].body.clone().unwrap();
    let response = Response::decode(&body.value[..]).unwrap();
    let Some(outcome::Value::Failure(failure)) = response.outcome.unwrap().value else {
        panic!("it succeeded");
    };
    assert!(failure.message.contains("continue_as_new"), "{failure:?}");
    run.signal("pay", 10_u64);
    let answer = run.task().unwrap();
    assert_eq!(types(&answer), [CommandType::CompleteWorkflowExecution]);
    run.replay();
}

/// One task of this workflow holds the sender that another task waits for.
#[derive(Default)]
struct Relay {
    over: bool,
}

#[workflow]
impl Relay {
    #[run]
    async fn run(state: Shared<Self>) -> Result<()> {
        let (sender, receiver) = futures::channel::oneshot::channel::<()>();
        wf::spawn(async move {
            let slept = wf::sleep(HOUR).await;
            drop((slept, sender));
        });
        wf::spawn(async move { receiver.await.is_ok() });
        state.wait_until(|relay| relay.over).await
    }

    #[signal]
    fn end(&mut self) {
        self.over = true;
    }
}

#[test]
fn a_signal_ends_a_workflow_whose_tasks_wait_for_each_other() {
    let mut run = ScriptedRun::start::<Relay>(());
    run.task().unwrap();
    run.signal("end", ());
    let answer = run.task().unwrap();
    assert_eq!(types(&answer), [CommandType::CompleteWorkflowExecution]);
    run.replay();
}

/// Records all signals and updates, also those without a handler of their name.
#[derive(Default)]
struct Curious {
    heard: Vec<String>,
}

#[workflow]
impl Curious {
    #[run]
    async fn run(state: Shared<Self>) -> Result<Vec<String>> {
        state.wait_until(|curious| curious.heard.len() == 3).await?;
        Ok(state.read(|curious| curious.heard.clone()))
    }

    #[signal]
    fn known(&mut self, word: String) {
        self.heard.push(word);
    }

    #[signal(dynamic)]
    fn signaled(&mut self, name: String, input: Vec<RawPayload>) {
        self.heard.push(format!("{name} {}", input.len()));
    }

    #[update(dynamic)]
    fn updated(&mut self, name: String, input: Vec<RawPayload>) -> usize {
        self.heard.push(format!("update {name}"));
        input.len()
    }
}

#[test]
fn dynamic_handlers_take_what_no_other_handler_takes() {
    let mut run = ScriptedRun::start::<Curious>(());
    run.signal("known", "word".to_string());
    run.signal("unknown", 7_u64);
    run.update("first", "anything", "told".to_string());
    let answer = run.task().unwrap();
    assert_eq!(
        update_message_ids(&answer),
        ["first/accept", "first/complete"]
    );
    assert_eq!(results(&answer), [encode_payloads(1_u64)]);
    let Some(Attributes::CompleteWorkflowExecutionCommandAttributes(completed)) =
        answer.commands.last().unwrap().attributes.clone()
    else {
        panic!("{answer:?}");
    };
    let heard = ["word", "unknown 1", "update anything"].map(str::to_string);
    assert_eq!(completed.result, encode_payloads(heard.to_vec()));
    run.replay();
}
