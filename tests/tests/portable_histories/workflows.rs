//! Portable programs that start activities, timers or children, as in
//! `tests/sdk/python/portable_workflows.py`.

use crate::portable_histories::activities::{DOUBLE, FLAKY, Gates, REFUSE, RESUME};
use std::time::Duration;
use steadfast_sdk::workflow::{self as wf, CancellationType, Shared};
use steadfast_sdk::{Args, Failure, FailureKind, Result, RetryPolicy, workflow};

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
pub(crate) const HOUR: Duration = Duration::from_secs(3600);

fn patient() -> RetryPolicy {
    RetryPolicy {
        initial_interval: Duration::from_millis(100),
        backoff_coefficient: 1.5,
        maximum_interval: Some(Duration::from_secs(1)),
        ..RetryPolicy::attempts(3)
    }
}

/// Returns the type of the application failure behind an error; empty if there is none.
pub(crate) fn type_of<T>(result: Result<T>) -> String {
    let failure = result.err();
    let found = failure.as_ref().and_then(Failure::error_type);
    found.unwrap_or_default().to_string()
}

#[workflow(name = "ActivityRetried")]
pub(crate) async fn activity_retried(number: i64) -> Result<(i64, String)> {
    let doubled = wf::activity(FLAKY, number)
        .start_to_close(MINUTE)
        .retry(patient())
        .await?;
    let refused = wf::activity(REFUSE, ())
        .start_to_close(MINUTE)
        .summary("refused at once")
        .await;
    Ok((doubled, type_of(refused)))
}

#[workflow(name = "ParallelActivities")]
pub(crate) async fn parallel_activities() -> Result<Vec<String>> {
    let gates = ["parallel-a", "parallel-b", "parallel-c"];
    let calls =
        gates.map(|gate| wf::activity(Gates::GATED, gate.to_string()).start_to_close(MINUTE));
    wf::try_join_all(calls).await
}

#[workflow(name = "TimersRaced")]
pub(crate) async fn timers_raced() -> Result<String> {
    let first = wf::select! {
        _ = wf::sleep(HOUR) => "long",
        _ = wf::sleep(Duration::from_millis(50)) => "short",
    };
    if first == "short" {
        wf::sleep_with_summary(Duration::from_millis(20), "a short rest").await?;
    }
    Ok(first.to_string())
}

#[workflow(name = "LocalActivities")]
pub(crate) async fn local_activities(number: i64) -> Result<(i64, String)> {
    let doubled = wf::local_activity(DOUBLE, number)
        .start_to_close(MINUTE)
        .await?;
    let again = wf::local_activity(FLAKY, doubled)
        .start_to_close(MINUTE)
        .retry(patient())
        .await?;
    let refused = wf::local_activity(REFUSE, ()).start_to_close(MINUTE).await;
    Ok((again, type_of(refused)))
}

#[workflow(name = "Continued")]
pub(crate) async fn continued(left: i64) -> Result<String> {
    if left == 0 {
        return Ok("done".to_string());
    }
    wf::continue_as_new(left - 1)
}

#[workflow(name = "Patched")]
pub(crate) async fn patched() -> Result<(bool, i64, bool, bool)> {
    let first = wf::patched("slow-lane");
    let doubled = wf::activity(DOUBLE, 1).start_to_close(MINUTE).await?;
    let second = wf::patched("fast-lane");
    wf::deprecate_patch("old-lane");
    Ok((first, doubled, second, wf::patched("slow-lane")))
}

#[workflow(name = "Trip")]
pub(crate) async fn trip(number: i64) -> Result<i64> {
    let booked = wf::activity(DOUBLE, number).start_to_close(MINUTE).await?;
    if let Err(canceled) = wf::sleep(HOUR).await {
        let cleanup = async { wf::activity(DOUBLE, -number).start_to_close(MINUTE).await };
        wf::shielded(cleanup).await?;
        return Err(canceled);
    }
    Ok(booked)
}

#[workflow(name = "Failing")]
pub(crate) async fn failing() -> Result<()> {
    let cause = Failure::application("Disk", "the disk is full");
    let details = Args((serde_json::json!({"order": 7}), "lost".to_string()));
    let lost = Failure::non_retryable("Lost", "the order is lost").with_details(details)?;
    Err(lost.with_cause(cause))
}

#[workflow(name = "FailedByActivity")]
pub(crate) async fn failed_by_activity() -> Result<()> {
    wf::activity(REFUSE, ()).start_to_close(MINUTE).await
}

#[workflow(name = "Slow")]
pub(crate) async fn slow() -> Result<String> {
    let gated = wf::activity(Gates::GATED, "slow".to_string())
        .start_to_close(Duration::from_secs(1))
        .retry(RetryPolicy::attempts(1))
        .await;
    let Err(failure) = gated else {
        return Ok("in time".to_string());
    };
    match failure.root_cause().kind() {
        FailureKind::Timeout { timeout_type, .. } => {
            let name = timeout_type.as_str_name();
            Ok(name.trim_start_matches("TIMEOUT_TYPE_").to_string())
        }
        _ => Err(failure),
    }
}

#[derive(Default)]
pub(crate) struct Beating {
    stopped: bool,
}

#[workflow]
impl Beating {
    #[run]
    pub(crate) async fn run(state: Shared<Self>) -> Result<String> {
        let resumed = wf::activity(RESUME, ())
            .start_to_close(MINUTE)
            .heartbeat(MINUTE)
            .retry(patient())
            .await?;
        let beating = wf::activity(Gates::BEAT, "beating".to_string())
            .start_to_close(MINUTE)
            .heartbeat(MINUTE)
            .cancellation(CancellationType::WaitCancellationCompleted)
            .start();
        state.wait_until(|beating| beating.stopped).await?;
        beating.cancel();
        match beating.await {
            Ok(()) => Ok("completed".to_string()),
            Err(failure) if failure.is_canceled() => Ok(format!("{resumed} cancelled")),
            Err(_) => Ok("failed".to_string()),
        }
    }

    #[signal]
    pub(crate) fn stop(&mut self) {
        self.stopped = true;
    }
}

/// `ActivityRetried` after an incompatible change. Replays of its old histories must fail.
#[workflow(name = "ActivityRetried")]
pub(crate) async fn changed(number: i64) -> Result<(i64, String)> {
    wf::sleep(MINUTE).await?;
    activity_retried(number).await
}
