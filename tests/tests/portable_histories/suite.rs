//! Compares the histories with the normalisation of the recorded suite.

use crate::portable_histories::{Recorded, SDKS};
use std::time::Duration;
use steadfast_tests::program::Program;
use steadfast_tests::sdk;

const LIMIT: Duration = Duration::from_secs(60);
/// The folder of `normalise.py`.
const SUITE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/golden/histories");

/// Removes the run id of a cancelled child from a line; `normal.rs` gives the reason.
fn without_child(line: &str) -> String {
    let cancels = line.contains("_CANCEL_REQUESTED ") || line.contains(" REQUEST_CANCEL_");
    let words = line.split(' ').map(|word| match word.split_once('/') {
        Some((child, _)) if cancels && child.starts_with("workflow_execution=") => child,
        Some(_) | None => word,
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Returns the differences between Python's histories and the others in the suite's normalised text.
/// The histories are ordered by program, then by SDK.
pub(crate) async fn differences(programs: &[Vec<Vec<Recorded>>]) -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    for (number, all) in programs.iter().enumerate() {
        for (name, recorded) in SDKS.iter().zip(all) {
            let of_program = folder.path().join(name).join(format!("{number:02}"));
            std::fs::create_dir_all(&of_program).unwrap();
            for one in recorded {
                let path = of_program.join(format!("{}.binpb", one.name));
                std::fs::write(path, one.history.to_protobuf()).unwrap();
            }
        }
    }
    let mut command = sdk::python("portable_suite.py").unwrap();
    command.arg(SUITE).arg(folder.path());
    let mut program = Program::start("portable_suite", &mut command).unwrap();
    program.wait_for_line("DONE 3", LIMIT).await.unwrap();
    let [ours, python, typescript] = SDKS.map(|name| {
        let text = std::fs::read_to_string(folder.path().join(format!("{name}.txt"))).unwrap();
        text.lines().map(str::to_owned).collect::<Vec<_>>()
    });
    assert!(python.len() > 200, "{python:?}");
    let mut found = Vec::new();
    for (name, other) in [(SDKS[0], ours), (SDKS[2], typescript)] {
        assert_eq!(other.len(), python.len(), "{other:?}");
        let pairs = python
            .iter()
            .zip(&other)
            .filter(|(expected, actual)| without_child(expected) != without_child(actual));
        found.extend(pairs.map(|(expected, actual)| {
            format!("{name} by the suite:\n  expected {expected}\n  got      {actual}")
        }));
    }
    found
}
