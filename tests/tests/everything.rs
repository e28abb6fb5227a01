//! Official SDKs use all their features at once while leaders are killed. A Go program and a
//! TypeScript program use children, updates, signals, queries, timers, cancellation and
//! continue-as-new, through the front door. Each program checks that everything acknowledged
//! happened exactly once. A second Go program and a Python program roll out versions of workers, call
//! Nexus operations and pause workflows.
//!
//! `EVERYTHING_SECONDS` sets for how long leaders are killed: by default 20 s for the first two
//! programs and 9 s for the others, 60 s in the full run.

use std::process::Command;
use std::time::Duration;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::everything::{Everything, TEAM_OPTIONS, print_line};
use steadfast_tests::{Error, sdk};

/// How a kind of program is played.
struct Plan {
    options: &'static [&'static str],
    seconds: u64,
    /// Time between two kills of a leader.
    between: Duration,
    /// The workflows whose last events a failed test shows.
    shown: &'static [&'static str],
}

const EVERYTHING: Plan = Plan {
    options: &[],
    seconds: 20,
    between: Duration::from_secs(5),
    shown: &["player-0", "player-1", "player-2", "player-3", "ledger"],
};
const TEAMS: Plan = Plan {
    options: &TEAM_OPTIONS,
    seconds: 9,
    between: Duration::from_secs(3),
    shown: &["abcdef", "abcdefghij"],
};
/// Time from a kill to the restart, the same as in `steadfast dev`.
const DOWN: Duration = Duration::from_secs(1);
/// Limit of events that a failed test shows of one run.
const SHOWN_EVENTS: usize = 60;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_go_sdk_uses_everything_while_leaders_die() -> Result<(), Error> {
    play(sdk::go("everything")?, &EVERYTHING).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_typescript_sdk_uses_everything_while_leaders_die() -> Result<(), Error> {
    play(sdk::typescript("everything.js")?, &EVERYTHING).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_go_sdk_rolls_out_calls_and_pauses_while_leaders_die() -> Result<(), Error> {
    let mut command = sdk::go("everything")?;
    command.arg("teams");
    play(command, &TEAMS).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_python_sdk_rolls_out_calls_and_pauses_while_leaders_die() -> Result<(), Error> {
    play(sdk::python("teams.py")?, &TEAMS).await
}

async fn play(mut command: Command, plan: &Plan) -> Result<(), Error> {
    let mut cluster = Cluster::start_with(3, plan.options).await?;
    let program = Everything::start(&cluster, &mut command).await?;
    let kills = kill_leaders(&mut cluster, plan).await?;
    let ended = program.end().await?;
    let (status, lines) = (&ended.status, &ended.lines);
    if !ended.is_well() {
        let open = open_runs(&cluster, plan.shown).await;
        // CI shows only the end of the output, so the program's reason comes last.
        panic!("{open}\n{status:?} after {kills} kills:\n{lines}");
    }
    assert_eq!(ended.done.len(), 1, "{lines}");
    let (took, done) = (ended.took, &ended.done[0]);
    print_line(&format!("{kills} kills; ended within {took:?}; {done}"));
    Ok(())
}

fn seconds(plan: &Plan) -> Result<u64, Error> {
    let Ok(text) = std::env::var("EVERYTHING_SECONDS") else {
        return Ok(plan.seconds);
    };
    text.parse()
        .map_err(|error| Error::Program(format!("EVERYTHING_SECONDS={text}: {error}")))
}

/// Kills the leader again and again. Each node must serve again before the next kill.
async fn kill_leaders(cluster: &mut Cluster, plan: &Plan) -> Result<u64, Error> {
    let kills = seconds(plan)?.div_ceil(plan.between.as_secs());
    let mut ticks = tokio::time::interval(plan.between);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    ticks.tick().await;
    for _ in 0..kills {
        ticks.tick().await;
        let leader = cluster.leader().await?;
        cluster.kill(leader)?;
        tokio::time::sleep(DOWN).await;
        cluster.restart(leader)?;
        cluster.wait_ready(leader).await?;
    }
    Ok(kills)
}

/// Returns the last events of the runs that should have ended, to show what they wait for.
async fn open_runs(cluster: &Cluster, workflow_ids: &[&str]) -> String {
    let addresses = cluster.ids().into_iter().map(|id| cluster.addresses(id));
    let addresses: Vec<&str> = addresses.map(|node| node.grpc.as_str()).collect();
    let client = Client::new(&addresses);
    let mut text = String::new();
    for workflow_id in workflow_ids {
        text.push_str(&format!("{workflow_id}:\n"));
        match client.history(workflow_id, "").await {
            Ok(history) => {
                let first = history.len().saturating_sub(SHOWN_EVENTS);
                for event in &history[first..] {
                    text.push_str(&format!("  {event:?}\n"));
                }
            }
            Err(error) => text.push_str(&format!("  {error}\n")),
        }
    }
    text
}
