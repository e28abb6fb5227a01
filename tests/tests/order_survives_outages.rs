//! An order of `examples/order_typescript` completes after the loss of its worker or an outage of the
//! cluster, and every node has its history.

use prost::Message;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use steadfast_proto::internal::admin::v1::{DigestRequest, LocalHistoryRequest};
use steadfast_proto::temporal::history::v1::History;
use steadfast_tests::shop::{self, Shop, workflow_task_identities};
use steadfast_tests::{Error, wait_for};

/// Completed activities are not repeated when another worker continues the workflow.
#[tokio::test]
async fn another_worker_does_not_repeat_a_completed_activity() -> Result<(), Error> {
    let shop = Shop::open().await?;
    let mut first = shop.worker(1, "worker-1").await?;
    shop.payments.delay(Duration::from_secs(3));
    let order = shop.order("replayed").await?;
    // The worker is killed after the first activity has begun. The second activity may have finished
    // or not.
    first
        .wait_for_line("confirming replayed", Duration::from_secs(60))
        .await?;
    first.kill()?;
    let second = shop.worker(2, "worker-2").await?;
    shop.completed(&order).await?;
    assert_eq!(
        second.lines_with("collecting replayed").len(),
        0,
        "{:?}",
        second.lines()
    );
    assert_eq!(shop.payments.charges("replayed").calls.len(), 1);
    Ok(())
}

/// The cluster is down while an activity finishes. The worker repeats its answer.
#[tokio::test]
async fn completion_is_retried_until_the_cluster_is_back() -> Result<(), Error> {
    let mut shop = Shop::open().await?;
    shop.payments.delay(Duration::from_secs(2));
    let worker = shop.worker(1, "worker-1").await?;
    let order = shop.order("outage").await?;
    shop.payments.wait_for_calls("outage", 1).await?;
    shop.cluster.restart_all(Duration::from_secs(4)).await?;
    shop.completed(&order).await?;
    let charges = shop.payments.charges("outage");
    assert_eq!(
        (charges.calls.len(), charges.charged),
        (1, 1),
        "{:?}",
        worker.lines()
    );
    Ok(())
}

/// The outage lasts longer than SDKs retry: the activity times out, and the idempotency key
/// prevents a second charge.
#[tokio::test]
async fn outage_of_thirty_seconds_ends_with_the_time_out_and_one_charge() -> Result<(), Error> {
    let mut shop = Shop::open().await?;
    shop.payments.delay(Duration::from_secs(2));
    let _worker = shop.worker(1, "worker-1").await?;
    let order = shop.order("long-outage").await?;
    shop.payments.wait_for_calls("long-outage", 1).await?;
    shop.cluster
        .restart_all(Duration::from_millis(30_000))
        .await?;
    shop.completed(&order).await?;
    let charges = shop.payments.charges("long-outage");
    assert!(
        charges.calls.len() <= 2,
        "one more call at most: {charges:?}"
    );
    assert_eq!(charges.charged, 1, "the customer pays once");
    Ok(())
}

/// The worker dies during an activity. The start-to-close time-out queues the
/// activity again, and the idempotency key makes the second call harmless.
#[tokio::test]
async fn the_activity_of_a_dead_worker_runs_again_and_charges_once() -> Result<(), Error> {
    let shop = Shop::open().await?;
    shop.payments.delay(Duration::from_secs(2));
    let mut first = shop.worker(1, "worker-1").await?;
    let order = shop.order("lost-worker").await?;
    shop.payments.wait_for_calls("lost-worker", 1).await?;
    first.kill()?;
    let began = Instant::now();
    let _second = shop.worker(2, "worker-2").await?;
    let history = shop.completed(&order).await?;
    assert!(
        began.elapsed() > Duration::from_secs(50),
        "the time-out of a minute was waited for"
    );
    let charges = shop.payments.charges("lost-worker");
    assert_eq!((charges.calls.len(), charges.charged), (2, 1));
    assert_eq!(shop::started_attempts(&history), [2, 1]);
    Ok(())
}

/// No workflow belongs to a worker. Two workers on two nodes share a queue, and either continues any
/// workflow.
#[tokio::test]
async fn workers_on_two_nodes_share_a_queue() -> Result<(), Error> {
    let shop = Shop::open().await?;
    let (mut one, mut two) =
        tokio::try_join!(shop.worker(1, "worker-1"), shop.worker(2, "worker-2"))?;
    let mut orders = Vec::new();
    for number in 0..40 {
        orders.push(shop.order(&format!("shared-{number}")).await?);
    }
    let mut seen = BTreeSet::new();
    for order in &orders {
        let history = shop.completed(order).await?;
        seen.extend(workflow_task_identities(&history));
    }
    assert_eq!(
        seen,
        BTreeSet::from(["worker-1".to_owned(), "worker-2".to_owned()])
    );
    // One worker also continues what the other has begun.
    shop.payments.delay(Duration::from_secs(3));
    let order = shop.order("shared-last").await?;
    shop.payments.wait_for_calls("shared-last", 1).await?;
    let began_by_one = !one.lines_with("collecting shared-last").is_empty();
    let (runs, other) = if began_by_one {
        (&mut one, &two)
    } else {
        (&mut two, &one)
    };
    runs.wait_for_line("collected shared-last", Duration::from_secs(20))
        .await?;
    tokio::time::sleep(Duration::from_millis(500)).await;
    runs.kill()?;
    shop.completed(&order).await?;
    assert_eq!(
        shop.payments.charges("shared-last").calls.len(),
        1,
        "{:?}",
        other.lines()
    );
    Ok(())
}

/// All nodes have the same histories, byte for byte, and the same digests.
#[tokio::test]
async fn histories_and_digests_of_all_nodes_are_equal() -> Result<(), Error> {
    let shop = Shop::open().await?;
    let _worker = shop.worker(1, "worker-1").await?;
    let mut orders = Vec::new();
    for number in 0..10 {
        orders.push(shop.order(&format!("copied-{number}")).await?);
    }
    for order in &orders {
        let events = shop.closed(order).await?;
        let mut copies = Vec::new();
        for node in shop.cluster.ids() {
            copies.push(local_history(&shop, node, order, events.len()).await?);
        }
        assert!(
            copies.iter().all(|copy| *copy == copies[0]),
            "histories differ"
        );
    }
    let mut digests = Vec::new();
    for node in shop.cluster.ids() {
        let answer = shop
            .cluster
            .admin(node)
            .await?
            .digest(DigestRequest {})
            .await?;
        digests.push(answer.into_inner().digests);
    }
    for index in digests[0].iter().map(|digest| digest.index) {
        let of = |node: &Vec<_>| -> Option<Vec<u8>> {
            node.iter()
                .find(
                    |digest: &&steadfast_proto::internal::admin::v1::MarkDigest| {
                        digest.index == index
                    },
                )
                .map(|digest| digest.digest.to_vec())
        };
        let first = of(&digests[0]);
        assert!(
            digests
                .iter()
                .all(|node| of(node).is_none() || of(node) == first)
        );
    }
    Ok(())
}

async fn local_history(
    shop: &Shop,
    node: u64,
    order: &shop::Order,
    events: usize,
) -> Result<Vec<u8>, Error> {
    wait_for(Duration::from_secs(10), async || {
        let request = LocalHistoryRequest {
            namespace: "default".to_owned(),
            workflow_id: order.workflow_id.clone(),
            run_id: order.run_id.clone(),
        };
        let mut admin = shop.cluster.admin(node).await?;
        let copy = admin.local_history(request).await?.into_inner().history;
        match History::decode(copy.clone()) {
            Ok(decoded) if decoded.events.len() == events => Ok(copy.to_vec()),
            Ok(_) => Err(Error::TimedOut(format!("node {node} lags"))),
            Err(error) => Err(Error::Program(error.to_string())),
        }
    })
    .await
}
