//! What each node knows of the members, the load and the leaders.

use super::LIMIT;
use steadfast_proto::internal::admin::v1::{OverviewRequest, OverviewResponse};
use steadfast_tests::client::Client;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::steadfast_until_done;
use steadfast_tests::{Error, wait_for};

async fn overview_when(
    cluster: &Cluster,
    node: u64,
    holds: impl Fn(&OverviewResponse) -> bool,
) -> Result<OverviewResponse, Error> {
    let mut admin = cluster.admin(node).await?;
    wait_for(LIMIT, async || {
        let overview = admin.overview(OverviewRequest {}).await?.into_inner();
        match holds(&overview) {
            true => Ok(overview),
            false => Err(Error::TimedOut(format!("node {node}: {overview:#?}"))),
        }
    })
    .await
}

async fn start_orders(cluster: &Cluster, node: u64, name: &str) -> Result<(), Error> {
    let client = Client::new(&[&cluster.addresses(node).grpc]);
    for number in 0..20 {
        let id = format!("{name}-{number}");
        client.start("Order", &id, "orders", &[]).await?;
    }
    Ok(())
}

fn ids(overview: &OverviewResponse) -> Vec<u64> {
    overview.members.iter().map(|member| member.id).collect()
}

#[tokio::test]
async fn each_node_shows_all_members_and_the_same_load_also_after_a_change_of_leader()
-> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let leader = cluster.leader().await?;
    let (follower, third) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    for node in cluster.ids() {
        let is_measured = |overview: &OverviewResponse| {
            let mut members = overview.members.iter();
            ids(overview) == [1, 2, 3] && members.all(|it| it.memory_bytes > 0 && it.lag == 0)
        };
        for member in overview_when(&cluster, node, is_measured).await?.members {
            assert!((1..=member.disk_total_bytes).contains(&member.disk_free_bytes));
            assert!(!member.version.is_empty());
        }
    }
    // Only the follower counts these calls, and the others must show them too.
    start_orders(&cluster, follower, "before").await?;
    let busy = |overview: &OverviewResponse| {
        let mut samples = overview.samples.iter().copied();
        samples.find(|sample| sample.calls_per_second > 0.0)
    };
    let before = overview_when(&cluster, leader, |it| busy(it).is_some()).await?;
    let sample = busy(&before).unwrap();
    assert!(0.0 < sample.latency_p50_ms && sample.latency_p50_ms <= sample.latency_p99_ms);
    assert!(sample.end_ms <= before.now_ms);
    for node in [follower, third] {
        overview_when(&cluster, node, |it| it.samples.contains(&sample)).await?;
    }

    let leader = cluster.leader().await?;
    let (stays, term) = (leader % 3 + 1, before.leader_changes.last().unwrap().term);
    cluster.kill(leader)?;
    start_orders(&cluster, stays, "after").await?;
    let after = overview_when(&cluster, stays, |overview| {
        let mut members = overview.members.iter();
        members.all(|it| {
            if it.id == leader {
                it.lag >= 20
            } else {
                it.lag == 0
            }
        })
    });
    let after = after.await?;
    assert_eq!(ids(&after), [1, 2, 3]);
    assert!(after.samples.contains(&sample));
    let change = after.leader_changes.last().unwrap();
    assert!(change.term > term && change.leader != leader, "{change:?}");

    let member = format!("--member={leader}");
    let address = format!("--address={}", cluster.addresses(stays).grpc);
    steadfast_until_done(&["cluster", "remove", &member, &address], LIMIT).await?;
    overview_when(&cluster, stays, |it| !ids(it).contains(&leader)).await?;
    Ok(())
}
