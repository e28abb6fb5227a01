//! Answers and events must have all fields that a real Temporal server sets, even empty messages.
//! Programs read them without checking that they exist.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::program::Program;
use steadfast_tests::sdk;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Compares the answers about one workflow with the recorded fields in this repository.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_about_a_workflow_have_all_fields_that_a_real_server_sets() {
    let cluster = Cluster::start(1).await.unwrap();
    let mut command = sdk::python("presence.py").unwrap();
    command.args(["--address", &cluster.addresses(1).grpc]);
    let mut program = Program::start("presence", &mut command).unwrap();
    let limit = Duration::from_secs(60);
    program.wait_for_line("DONE", limit).await.unwrap();
    let found: BTreeSet<String> = program.lines().into_iter().collect();
    let recorded = include_str!("../golden/presence.txt").lines();
    let missing: Vec<&str> = recorded
        .filter(|line| !line.starts_with('#') && !found.contains(*line))
        .collect();
    assert!(missing.is_empty(), "{missing:#?}");
}

/// Removes the count and the places from a difference.
fn kind(line: &str) -> Option<&str> {
    let (kind, places) = line.rsplit_once(" (")?;
    let (count, _) = places.split_once(':')?;
    count.parse::<u32>().is_ok().then_some(kind)
}

/// Compares 149 situations with a real server's answers.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_field_is_missing_in_any_recorded_situation() {
    let suite = root().join("tests/golden/presence/run.py");
    let cluster = Cluster::start(1).await.unwrap();
    let suite = suite.canonicalize().unwrap();
    let mut command = sdk::python(&suite.to_string_lossy()).unwrap();
    command
        .args(["--fold", "--address", &cluster.addresses(1).grpc])
        .env("PYTHONDONTWRITEBYTECODE", "1");
    let output = tokio::task::spawn_blocking(move || command.output());
    let output = output.await.unwrap().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(text.contains(" equal, "), "{output:?}");
    let list = root().join("tests/golden/presence_later.txt");
    let later = std::fs::read_to_string(list).unwrap();
    let known = |line: &&str| kind(line).is_some_and(|kind| !later.lines().any(|one| one == kind));
    let new: Vec<&str> = text.lines().filter(known).collect();
    assert!(new.is_empty(), "{new:#?}");
}
