//! Portable programs that take or send messages, as in `tests/sdk/python/portable_workflows.py`.

use crate::portable_histories::activities::DOUBLE;
use crate::portable_histories::workflows::{HOUR, MINUTE, type_of};
use std::time::Duration;
use steadfast_sdk::workflow::{self as wf, ChildCancellationType, Shared};
use steadfast_sdk::{Failure, Result, SearchAttributes, workflow};

#[derive(Default)]
pub(crate) struct Approval {
    approved: Vec<String>,
}

#[workflow]
impl Approval {
    #[run]
    pub(crate) async fn run(state: Shared<Self>) -> Result<Vec<String>> {
        wf::timeout(HOUR, state.wait_until(|found| found.approved.len() == 2)).await??;
        let third = state.wait_until(|found| found.approved.len() == 3);
        if let Err(late) = wf::timeout(Duration::from_millis(50), third).await {
            assert!(late.is_timeout());
            state.write(|found| found.approved.push("nobody".to_string()));
        }
        Ok(state.read(|found| found.approved.clone()))
    }

    #[signal]
    pub(crate) fn approve(&mut self, by: String) {
        self.approved.push(by);
    }
}

#[derive(Default)]
pub(crate) struct Account {
    balance: i64,
    finished: bool,
}

#[workflow]
impl Account {
    #[run]
    pub(crate) async fn run(state: Shared<Self>) -> Result<i64> {
        state.wait_until(|account| account.finished).await?;
        Ok(state.read(|account| account.balance))
    }

    #[update(validator = check)]
    pub(crate) async fn deposit(state: Shared<Self>, amount: i64) -> Result<i64> {
        if amount == 13 {
            return Err(Failure::application("Unlucky", "thirteen").with_details(amount)?);
        }
        let doubled = wf::activity(DOUBLE, amount).start_to_close(MINUTE).await?;
        state.write(|account| account.balance += doubled);
        Ok(state.read(|account| account.balance))
    }

    fn check(&self, amount: &i64) -> Result<()> {
        match *amount {
            ..=0 => Err(Failure::application("Invalid", "nothing to deposit")),
            1.. => Ok(()),
        }
    }

    #[update]
    pub(crate) fn name(&mut self, name: String) -> String {
        format!("account of {name}")
    }

    #[signal]
    pub(crate) fn finish(&mut self) {
        self.finished = true;
    }
}

/// Its signal handler starts an activity and a timer, which the history marks as the handler's.
#[derive(Default)]
pub(crate) struct Handled {
    sum: i64,
}

#[workflow]
impl Handled {
    #[run]
    pub(crate) async fn run(state: Shared<Self>) -> Result<i64> {
        state.wait_until(|found| found.sum > 0).await?;
        Ok(state.read(|found| found.sum))
    }

    #[signal]
    pub(crate) async fn add(state: Shared<Self>, number: i64) {
        let doubled = wf::activity(DOUBLE, number).start_to_close(MINUTE).await;
        let slept = wf::sleep(Duration::from_millis(20)).await;
        if let (Ok(doubled), Ok(())) = (doubled, slept) {
            state.write(|found| found.sum += doubled);
        }
    }
}

#[derive(Default)]
pub(crate) struct Child {
    goes: bool,
}

#[workflow]
impl Child {
    #[run]
    pub(crate) async fn run(state: Shared<Self>, number: i64) -> Result<i64> {
        state.wait_until(|child| child.goes).await?;
        match number {
            ..0 => Err(Failure::application("Negative", "no negative numbers")),
            0.. => Ok(number * number),
        }
    }

    #[signal]
    pub(crate) fn go(&mut self) {
        self.goes = true;
    }
}

#[workflow(name = "Parent")]
pub(crate) async fn parent() -> Result<(i64, String)> {
    let squared = wf::child(Child::RUN, 4).id("parent-child-1").await?;
    let failed = wf::child(Child::RUN, -1).id("parent-child-2").await;
    Ok((squared, type_of(failed)))
}

#[derive(Default)]
pub(crate) struct Stubborn {
    goes: bool,
}

#[workflow]
impl Stubborn {
    #[run]
    pub(crate) async fn run(state: Shared<Self>) -> Result<()> {
        if let Err(canceled) = wf::sleep(HOUR).await {
            let goes = async move { state.wait_until(|stubborn| stubborn.goes).await };
            wf::shielded(goes).await?;
            return Err(canceled);
        }
        Ok(())
    }

    #[signal]
    pub(crate) fn go(&mut self) {
        self.goes = true;
    }
}

#[derive(Default)]
pub(crate) struct ChildCancelled {
    goes: bool,
}

#[workflow]
impl ChildCancelled {
    #[run]
    pub(crate) async fn run(state: Shared<Self>) -> Result<String> {
        let child = wf::child(Stubborn::RUN, ())
            .id("child-cancelled-child")
            .cancellation(ChildCancellationType::WaitCancellationCompleted)
            .start()
            .await?;
        state.wait_until(|parent| parent.goes).await?;
        child.cancel();
        let ended = match child.await {
            Ok(()) => "completed",
            Err(failure) if failure.is_canceled() => "cancelled",
            Err(_) => "failed",
        };
        Ok(ended.to_string())
    }

    #[signal]
    pub(crate) fn go(&mut self) {
        self.goes = true;
    }
}

#[derive(Default)]
pub(crate) struct Receiver {
    notes: Vec<String>,
}

#[workflow]
impl Receiver {
    #[run]
    pub(crate) async fn run(state: Shared<Self>) -> Result<()> {
        state.wait_until(|found| !found.notes.is_empty()).await?;
        wf::sleep(HOUR).await
    }

    #[signal]
    pub(crate) fn note(&mut self, text: String) {
        self.notes.push(text);
    }
}

#[derive(Default)]
pub(crate) struct Messenger {
    goes: bool,
}

#[workflow]
impl Messenger {
    #[run]
    pub(crate) async fn run(state: Shared<Self>, receiver: String) -> Result<String> {
        let receiver = wf::external::<Receiver>(receiver);
        receiver.signal(Receiver::NOTE, "hello".to_string()).await?;
        state.wait_until(|messenger| messenger.goes).await?;
        receiver.cancel("").await?;
        let nobody = wf::external::<Receiver>("nobody");
        let sent = nobody.signal(Receiver::NOTE, "hello".to_string()).await;
        let found = sent.map_or("nobody", |()| "somebody");
        Ok(format!("there is {found}"))
    }

    #[signal]
    pub(crate) fn go(&mut self) {
        self.goes = true;
    }
}

#[derive(Default)]
pub(crate) struct Searchable {
    goes: bool,
}

#[workflow]
impl Searchable {
    #[run]
    pub(crate) async fn run(state: Shared<Self>) -> Result<()> {
        wf::upsert_search_attributes(SearchAttributes::new().keyword("Customer", "c7"));
        wf::upsert_memo("note", &"one".to_string())?;
        state.wait_until(|found| found.goes).await?;
        wf::upsert_search_attributes(SearchAttributes::new().unset("Customer"));
        wf::upsert_memo("note", &None::<String>)
    }

    #[signal]
    pub(crate) fn go(&mut self) {
        self.goes = true;
    }
}
