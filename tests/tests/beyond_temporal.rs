//! The official SDKs and Temporal's command line use the features that Temporal lacks, side by side on
//! one cluster, while leaders are killed.
//!
//! Each SDK repeats these stories in rounds, and checks what its user sees:
//!
//! * Four runs of one fairness key ask for two places. Another key does not wait. A waiting run takes
//!   a signal and refuses an update. A waiting run and a waiting child are cancelled.
//! * Three queued starts get their signals in reverse order, and end in the order of their starts.
//! * Six activities ask for two places, of a queue with a configured limit and of one with a limit by
//!   UpdateTaskQueueConfig.
//! * A completed run expires, and an older failed run stays. Both ends are notified.
//! * A standalone activity starts eagerly.
//!
//! The command line plays one round, with the kills between its commands. At the end, the histories
//! must show the limits.

mod command_line;
mod histories;

use crate::temporal_command::Temporal;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;
use steadfast_tests::command::steadfast_until_done;
use steadfast_tests::everything::{Everything, print_line};
use steadfast_tests::front_door::FrontDoor;
use steadfast_tests::program::Program;
use steadfast_tests::{Error, sdk, wait_for};

const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
const LIMIT: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_client_uses_each_feature_while_leaders_die() -> Result<(), Error> {
    let secret = tempfile::NamedTempFile::new()?;
    std::fs::write(&secret, format!("{SECRET}\n"))?;
    let secret = format!("--notification-secret-file={}", secret.path().display());
    let Some((mut cluster, mut temporal)) = Temporal::with_options("default", &[&secret]).await
    else {
        return Ok(());
    };
    let mut receiver = sdk::python("notified.py")?;
    let mut receiver = Program::start("receiver", receiver.env("SECRET", SECRET))?;
    let ready = receiver.wait_for_line("READY", LIMIT).await?;
    let door = FrontDoor::open(&cluster).await?;
    temporal.address.clone_from(&door.address);
    for (key, value) in rules(ready.trim_start_matches("READY ")) {
        let (value, address) = (value.to_string(), format!("--address={}", door.address));
        steadfast_until_done(&["cluster", "config", "set", key, &value, &address], LIMIT).await?;
    }

    let (mut go, mut python) = (sdk::go("everything")?, sdk::python("beyond.py")?);
    let mut typescript = sdk::typescript("beyond/out/main.js")?;
    let (go, python, typescript) = tokio::try_join!(
        Everything::start(&cluster, go.arg("beyond")),
        Everything::start(&cluster, &mut python),
        Everything::start(&cluster, &mut typescript),
    )?;
    command_line::play(&mut cluster, &temporal).await;
    let ended = tokio::try_join!(go.end(), python.end(), typescript.end())?;
    let mut rounds = vec![command_line::ROUND.to_owned()];
    for (name, ended) in ["go", "python", "typescript"]
        .iter()
        .zip(<[_; 3]>::from(ended))
    {
        assert!(
            ended.is_well(),
            "{name}: {:?}\n{}",
            ended.status,
            ended.lines
        );
        let count: u32 = ended.done[0].trim_start_matches("DONE ").parse().unwrap();
        print_line(&format!("{name} has played {count} rounds"));
        rounds.extend((0..count).map(|round| format!("{name}-{round}")));
    }

    histories::check(&door.address, &rounds).await;
    each_end_is_notified(&receiver, &rounds).await
}

/// Returns the dynamic configuration. A value may need those before it.
fn rules(receiver: &str) -> [(&'static str, Value); 6] {
    let url = format!("http://{receiver}/ends");
    let queue = json!({ "running": 2, "perFairnessKey": 1 });
    let workflows = json!({
        "sync": { "workflowType": "Sync", "per": "fairnessKey", "running": 2 },
        "steps": { "workflowType": "Step", "per": "idPrefix:/", "running": 1 },
    });
    let activities = json!({ "go": queue, "python": queue, "typescript": queue });
    // Only a `Report` may expire. `Work` is the type of the standalone activities.
    let kept = json!({ "Completed": "1d" });
    let retention = json!({
        "status": { "Completed": "1s", "Failed": "30d" },
        "type": { "Sync": kept, "Step": kept, "Parent": kept, "Fan": kept, "Work": kept },
    });
    let allowed = json!([{ "Pattern": receiver, "AllowInsecure": true }]);
    let notifications = json!({
        "reports": { "url": url, "workflowType": "Report", "status": ["Completed", "Failed"] },
        "cancelled": { "url": url, "status": ["Canceled"] },
    });
    [
        ("steadfast.workflowLimits", workflows),
        ("steadfast.queueConcurrency", activities),
        ("system.namespaceMinRetentionLocal", json!("1s")),
        ("steadfast.retention", retention),
        ("callback.allowedAddresses", allowed),
        ("steadfast.notifications", notifications),
    ]
}

/// Also the runs that have expired meanwhile are notified, and no others than the rules select.
async fn each_end_is_notified(receiver: &Program, rounds: &[String]) -> Result<(), Error> {
    let ends = [
        ("reports", "-report/completed", "COMPLETED"),
        ("reports", "-report/failed", "FAILED"),
        ("cancelled", "/cancelled", "CANCELED"),
        ("cancelled", "/child", "CANCELED"),
    ];
    let lines = rounds.iter().flat_map(|round| {
        ends.map(|(rule, suffix, status)| {
            let run = format!("{round}{suffix} WORKFLOW_EXECUTION_STATUS_{status}");
            format!("NOTIFIED workflow.closed default {rule} {run}")
        })
    });
    let expected: BTreeSet<String> = lines.collect();
    wait_for(LIMIT, async || {
        assert_eq!(receiver.lines_with("WRONG"), [""; 0]);
        let found = BTreeSet::from_iter(receiver.lines_with("NOTIFIED"));
        assert_eq!(found.difference(&expected).next(), None);
        let missing: Vec<_> = expected.difference(&found).collect();
        match missing.is_empty() {
            true => Ok(()),
            false => Err(Error::TimedOut(format!("missing: {missing:#?}"))),
        }
    })
    .await
}
