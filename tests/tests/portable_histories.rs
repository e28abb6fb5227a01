//! Runs the same programs with the official Python and TypeScript SDKs and with the Rust SDK, on one
//! cluster of three nodes. Each program is written once in each language. The histories must be
//! equal, so that a worker in another language can read, replay and continue a workflow.
//!
//! `tests/sdk/portable.json` describes the programs: which workflows are started, signalled, updated
//! and cancelled, and what must have happened before each step. Each SDK plays them with its own
//! client in its own namespace, so that all ids and names are the same.

mod activities;
mod messages;
mod normal;
mod player;
mod suite;
mod workflows;

use normal::{Normaliser, differences};
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_sdk::{Client, History, RawPayload, ReplayError, Replayer};
use steadfast_tests::cluster::Cluster;
use steadfast_tests::program::Program;
use steadfast_tests::sdk;

/// The SDKs. Their namespaces have the same names.
const SDKS: [&str; 3] = ["rust", "python", "typescript"];
/// The variable with the address of another server, which is tested instead of Steadfast.
const SERVER_ADDRESS_VARIABLE: &str = "XTASK_REAL_SERVER";
/// Limit for all programs of one SDK. They take a few seconds.
const LIMIT: Duration = Duration::from_secs(120);

/// Events that do not occur in the programs, with the tests of the Rust SDK in which they occur.
const EVENTS_OF_OTHER_TESTS: [EventType; 9] = [
    // `sdk/testing/tests/virtual_time/bad_ends.rs`
    EventType::ChildWorkflowExecutionTimedOut,
    EventType::ChildWorkflowExecutionTerminated,
    EventType::StartChildWorkflowExecutionFailed,
    EventType::RequestCancelExternalWorkflowExecutionFailed,
    // `sdk/testing/tests/virtual_time/runs.rs` and `faults.rs`
    EventType::WorkflowExecutionTimedOut,
    EventType::WorkflowTaskTimedOut,
    // `tests/tests/sdk_faults.rs` and `sdk/tests/worker/runs.rs`
    EventType::WorkflowTaskFailed,
    EventType::WorkflowExecutionTerminated,
    // `sdk/tests/runs/messages.rs`
    EventType::WorkflowExecutionUpdateAdmitted,
];
/// Events that workflow code of the Rust SDK does not see.
const NOT_SUPPORTED: [EventType; 16] = [
    // No server writes the first three.
    EventType::WorkflowExecutionUpdateRejected,
    EventType::WorkflowPropertiesModifiedExternally,
    EventType::ActivityPropertiesModifiedExternally,
    EventType::NexusOperationScheduled,
    EventType::NexusOperationStarted,
    EventType::NexusOperationCompleted,
    EventType::NexusOperationFailed,
    EventType::NexusOperationCanceled,
    EventType::NexusOperationTimedOut,
    EventType::NexusOperationCancelRequested,
    EventType::WorkflowExecutionOptionsUpdated,
    EventType::NexusOperationCancelRequestCompleted,
    EventType::NexusOperationCancelRequestFailed,
    EventType::WorkflowExecutionPaused,
    EventType::WorkflowExecutionUnpaused,
    EventType::WorkflowExecutionTimeSkippingTransitioned,
];

/// The history of one run.
struct Recorded {
    /// The workflow id and the number of the run.
    name: String,
    history: History,
}

/// All histories by program, SDK and run.
type Played = [Vec<Vec<Recorded>>];

fn script_path() -> String {
    concat!(env!("CARGO_MANIFEST_DIR"), "/sdk/portable.json").to_string()
}

fn python(address: &str) -> Command {
    let mut command = sdk::python("portable.py").unwrap();
    command
        .args(["--address", address, "--namespace", "python"])
        .args(["--script", &script_path()]);
    command
}

fn typescript(address: &str) -> Command {
    let mut command = sdk::typescript("portable.js").unwrap();
    command
        .env("ADDRESS", address)
        .env("NAMESPACE", "typescript")
        .env("SCRIPT", script_path());
    command
}

async fn wait_for_done(mut program: Program, count: usize) {
    let line = program.wait_for_line("DONE", LIMIT).await.unwrap();
    assert_eq!(line, format!("DONE {count}"));
}

/// Starts three nodes, or uses the server at `XTASK_REAL_SERVER`, where `cargo xtask temporal` starts
/// a real Temporal server.
async fn start_server() -> (Option<Cluster>, Vec<String>) {
    if let Ok(elsewhere) = std::env::var(SERVER_ADDRESS_VARIABLE) {
        return (None, vec![elsewhere; SDKS.len()]);
    }
    let mut options = vec!["--search-attribute", "Customer=Keyword"];
    options.extend(SDKS.iter().flat_map(|name| ["--namespace", *name]));
    let cluster = Cluster::start_with(3, &options).await.unwrap();
    let addresses = cluster.ids().into_iter().map(|id| cluster.addresses(id));
    let addresses = addresses.map(|node| node.grpc.clone()).collect();
    (Some(cluster), addresses)
}

/// Plays all programs with all SDKs.
async fn play() -> Vec<Vec<Vec<Recorded>>> {
    let (_cluster, addresses) = start_server().await;
    let script: Value = serde_json::from_slice(&std::fs::read(script_path()).unwrap()).unwrap();
    let programs = script.as_array().unwrap();
    let others = [
        Program::start("python", &mut python(&addresses[1])).unwrap(),
        Program::start("typescript", &mut typescript(&addresses[2])).unwrap(),
    ];
    let played = tokio::time::timeout(LIMIT, player::play(&addresses, SDKS[0], &script));
    played.await.unwrap();
    for other in others {
        wait_for_done(other, programs.len()).await;
    }
    let mut clients = Vec::new();
    for name in SDKS {
        clients.push(Client::connect(&addresses, name).await.unwrap());
    }
    let mut found = Vec::new();
    for program in programs {
        let mut all = Vec::new();
        for client in &clients {
            all.push(read_histories(client, program).await);
        }
        found.push(all);
    }
    found
}

/// Returns the histories of a program, by workflow id and in the order of the runs.
async fn read_histories(client: &Client, program: &Value) -> Vec<Recorded> {
    let mut found = Vec::new();
    for id in program["ids"].as_array().unwrap() {
        let id = id.as_str().unwrap();
        let workflow = || client.workflow::<(), RawPayload>(id);
        let mut next = first_run(&workflow().history().await.unwrap());
        while let Some(run_id) = next {
            let events = workflow().of_run(run_id).history().await.unwrap();
            let history = History::from_events(events).unwrap();
            next = following_run(&history);
            let name = format!("{id}-{}", found.len());
            found.push(Recorded { name, history });
        }
    }
    found
}

fn first_run(events: &[HistoryEvent]) -> Option<String> {
    match events.first()?.attributes.as_ref()? {
        Event::WorkflowExecutionStartedEventAttributes(found) => {
            Some(found.first_execution_run_id.clone())
        }
        _ => None,
    }
}

fn following_run(history: &History) -> Option<String> {
    match history.events.last()?.attributes.as_ref()? {
        Event::WorkflowExecutionContinuedAsNewEventAttributes(found) => {
            Some(found.new_execution_run_id.clone())
        }
        _ => None,
    }
}

/// One test, because the programs take long to play.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_histories_of_all_sdks_are_portable() {
    let played = &play().await;
    all_sdks_write_the_same_histories(played);
    every_event_is_met(played);
    the_recorded_suites_normalisation_finds_no_difference(played).await;
    this_sdk_replays_what_the_others_wrote(played).await;
    a_change_that_a_history_of_another_sdk_does_not_survive_is_found(played).await;
    the_others_replay_what_this_sdk_wrote(played).await;
}

fn all_sdks_write_the_same_histories(played: &Played) {
    assert!(played.len() >= 12);
    let mut used = BTreeSet::new();
    let mut found = Vec::new();
    for all in played {
        found.extend(compare_histories(all, &mut used));
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
    // Each exception must still be needed.
    if std::env::var_os(SERVER_ADDRESS_VARIABLE).is_none() {
        assert_eq!(used, normal::names());
    }
}

/// Returns the differences between Python's histories of a program and those of the other SDKs.
fn compare_histories(all: &[Vec<Recorded>], used: &mut BTreeSet<&'static str>) -> Vec<String> {
    let mut tidied = Vec::new();
    for (name, recorded) in SDKS.iter().zip(all) {
        let mut normaliser = Normaliser::new(name, used);
        let events = recorded
            .iter()
            .map(|one| (one.name.as_str(), normaliser.events(&one.history)));
        tidied.push(events.collect::<Vec<_>>());
    }
    let [ours, python, typescript] = &tidied[..] else {
        panic!("three SDKs");
    };
    let mut found = Vec::new();
    for (name, other) in [(SDKS[0], ours), (SDKS[2], typescript)] {
        assert_eq!(other.len(), python.len(), "{name}: {other:?}");
        for ((run, expected), (_, actual)) in python.iter().zip(other) {
            let lines = differences(expected, actual);
            found.extend(lines.iter().map(|line| format!("{name} {run} {line}")));
        }
    }
    found
}

/// Checks that every possible event occurs in one of these programs or in another test.
fn every_event_is_met(played: &Played) {
    let played = played.iter().flatten().flatten();
    let mut met: BTreeSet<_> = played
        .flat_map(|one| one.history.events.iter().map(HistoryEvent::event_type))
        .collect();
    met.extend(EVENTS_OF_OTHER_TESTS);
    let all = (1..1_000).filter_map(|number| EventType::try_from(number).ok());
    let unmet: Vec<_> = all.filter(|event| !met.contains(event)).collect();
    assert_eq!(unmet, NOT_SUPPORTED);
}

async fn the_recorded_suites_normalisation_finds_no_difference(played: &Played) {
    let found = suite::differences(played).await;
    assert!(found.is_empty(), "{}", found.join("\n"));
}

async fn this_sdk_replays_what_the_others_wrote(played: &Played) {
    let mut found = Vec::new();
    for all in played {
        for (name, recorded) in SDKS.iter().zip(all) {
            for one in recorded {
                if let Err(error) = player::replayer().replay(&one.history).await {
                    found.push(format!("{name} {}: {error}", one.name));
                }
            }
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

async fn a_change_that_a_history_of_another_sdk_does_not_survive_is_found(played: &Played) {
    for recorded in &played[0] {
        let changed = Replayer::new().workflow::<workflows::Changed>();
        let told = changed.replay(&recorded[0].history).await.unwrap_err();
        assert!(matches!(told, ReplayError::Different(_)), "{told:?}");
        let told = told.to_string();
        assert!(
            told.contains("event 5") && told.contains("`flaky`"),
            "{told}"
        );
    }
}

async fn the_others_replay_what_this_sdk_wrote(played: &Played) {
    let folder = tempfile::tempdir().unwrap();
    let mut count = 0;
    for all in played {
        for one in &all[0] {
            let path = folder.path().join(format!("{}.binpb", one.name));
            std::fs::write(path, one.history.to_protobuf()).unwrap();
            count += 1;
        }
    }
    let mut python = sdk::python("portable.py").unwrap();
    python.arg("--replay").arg(folder.path());
    let mut typescript = sdk::typescript("portable.js").unwrap();
    typescript.env("REPLAY", folder.path());
    let python = Program::start("python", &mut python).unwrap();
    let typescript = Program::start("typescript", &mut typescript).unwrap();
    wait_for_done(python, count).await;
    wait_for_done(typescript, count).await;
}
