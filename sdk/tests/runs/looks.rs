//! Tests of code that must not change the workflow: queries and validators.

use crate::runs::played::{ScriptedRun, update_message_ids};
use futures::FutureExt as _;
use std::time::Duration;
use steadfast_proto::temporal::command::v1::command::Attributes as Given;
use steadfast_proto::temporal::enums::v1::QueryResultType;
use steadfast_sdk::workflow::{self as wf, Shared};
use steadfast_sdk::{Activity, Failure, Result, workflow};

const SHIP: Activity<u64, ()> = Activity::named("ship");

/// Ships a random number once the lottery is open.
#[derive(Default)]
struct Lottery {
    open: bool,
}

#[workflow]
impl Lottery {
    #[run]
    async fn run(state: Shared<Self>) -> Result<()> {
        state.wait_until(|lottery| lottery.open).await?;
        wf::activity(SHIP, wf::random())
            .start_to_close(Duration::from_secs(1))
            .await
    }

    #[signal]
    fn open(&mut self) {
        self.open = true;
    }

    #[query]
    fn guess(&self) -> u64 {
        wf::random()
    }

    #[query]
    fn ship(&self) -> bool {
        wf::activity(SHIP, 0).now_or_never().is_some()
    }

    #[query]
    fn ship_later(&self) -> bool {
        drop(wf::spawn(wf::activity(SHIP, 0)));
        true
    }

    #[update(validator = never)]
    fn win(&mut self) -> Result<()> {
        Ok(())
    }

    fn never(&self) -> Result<()> {
        let number: u64 = wf::random();
        Err(Failure::application("Lost", format!("{number} loses")))
    }
}

/// A replay does not run queries and validators, so they must not use up activity ids or random numbers.
#[test]
fn what_only_looks_uses_nothing_up() {
    let mut run = ScriptedRun::start::<Lottery>(());
    run.update("first", "win", ());
    assert_eq!(update_message_ids(&run.task().unwrap()), ["first/reject"]);
    assert_eq!(run.query("guess").result_type(), QueryResultType::Answered);
    for refused in ["ship", "ship_later"] {
        assert_eq!(run.query(refused).result_type(), QueryResultType::Failed);
    }
    run.signal("open", ());
    let answer = run.task().unwrap();
    let Some(Given::ScheduleActivityTaskCommandAttributes(ship)) = &answer.commands[0].attributes
    else {
        panic!("{answer:?}");
    };
    assert_eq!(ship.activity_id, "1");
    run.replay();
}
