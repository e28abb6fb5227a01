//! Tests the examples in virtual time, where a year takes a second. Workers die and answers are lost, but
//! nothing may happen twice.

#![expect(clippy::unwrap_used, reason = "a failing step of a test ends it")]

#[path = "../encryption/tests.rs"]
mod encryption;
#[path = "../massive_cron/tests.rs"]
mod massive_cron;
#[path = "../order/tests.rs"]
mod order;
#[path = "../other_team/tests.rs"]
mod other_team;
#[path = "../provisioning/tests.rs"]
mod provisioning;
#[path = "../subscription_billing/tests.rs"]
mod subscription_billing;
#[path = "../travel_saga/tests.rs"]
mod travel_saga;
#[path = "../versions/tests.rs"]
mod versions;

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use steadfast_examples::encryption::workflows::Examine;
use steadfast_examples::ledger::{Entry, Ledger};
use steadfast_examples::massive_cron::workflows::Job;
use steadfast_examples::order::workflows::ProcessOrder;
use steadfast_examples::other_team::workflows::Checkout;
use steadfast_examples::provisioning::workflows::Provisioning;
use steadfast_examples::subscription_billing::workflows::Billing;
use steadfast_examples::travel_saga::workflows::BookTrip;
use steadfast_examples::versions::workflows::Parcel;
use steadfast_sdk::{History, Replayer, WorkflowHandle};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(60 * 60);
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Returns the actions in a ledger.
fn done(ledger: &Ledger) -> Vec<String> {
    let entries = ledger.entries().unwrap();
    entries.into_iter().map(|entry| entry.what).collect()
}

/// Returns the time between `begin` and an entry.
fn after(begin: SystemTime, entry: &Entry) -> Duration {
    let at = SystemTime::UNIX_EPOCH + Duration::from_secs(entry.at);
    at.duration_since(begin).unwrap()
}

fn replayer() -> Replayer {
    Replayer::new()
        .workflow::<BookTrip>()
        .workflow::<Billing>()
        .workflow::<Checkout>()
        .workflow::<Examine>()
        .workflow::<Job>()
        .workflow::<Parcel>()
        .workflow::<ProcessOrder>()
        .workflow::<Provisioning>()
}

fn histories(example: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(example);
    folder.join("histories")
}

/// Replays the history of a workflow. With `UPDATE=1`, also stores the history, to test later versions
/// against it.
async fn replays<W, O>(workflow: &WorkflowHandle<W, O>, example: &str, name: &str) {
    let history = History::from_events(workflow.history().await.unwrap()).unwrap();
    replayer().replay(&history).await.unwrap();
    if std::env::var_os("UPDATE").is_some() {
        std::fs::create_dir_all(histories(example)).unwrap();
        let path = histories(example).join(format!("{name}.json"));
        let new = path.with_extension("new");
        std::fs::write(&new, history.to_json().unwrap() + "\n").unwrap();
        std::fs::rename(new, path).unwrap();
    }
}

/// Workflows that began with an earlier version of the code or of the SDK must be able to continue.
#[tokio::test]
async fn histories_of_before_are_replayed() {
    for example in [
        "encryption",
        "massive_cron",
        "order",
        "other_team",
        "provisioning",
        "subscription_billing",
        "travel_saga",
        "versions",
    ] {
        let mut replayed = 0;
        for file in std::fs::read_dir(histories(example)).unwrap() {
            let path = file.unwrap().path();
            if path.extension().is_none_or(|extension| extension != "json") {
                continue;
            }
            let history = History::read(&path).unwrap();
            let told = replayer().replay(&history).await;
            assert!(told.is_ok(), "{}: {told:?}", path.display());
            replayed += 1;
        }
        assert!(replayed > 0, "{example} has no histories");
    }
}
