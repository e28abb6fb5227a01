//! The proxy follows the members.

use super::{LIMIT, until_done};
use std::process::Command;
use steadfast_test_nodes::proxy;
use steadfast_tests::cluster::{Cluster, binary};
use steadfast_tests::command::steadfast_until_done;
use steadfast_tests::program::Program;
use steadfast_tests::{Error, wait_for};

#[tokio::test]
async fn the_proxy_outlives_the_only_node_that_it_was_given() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let mut command = Command::new(binary()?);
    let address = proxy(&mut command, [cluster.addresses(1)])?;
    let program = Program::start("proxy", &mut command)?;
    let logs = async |text: &str| match program.lines().join("\n") {
        lines if lines.contains(text) => Ok(()),
        lines => Err(Error::TimedOut(format!("{text} in {lines}"))),
    };
    for text in ["learned of node 2", "learned of node 3"] {
        wait_for(LIMIT, async || logs(text).await).await?;
    }
    until_done(&cluster, 2, &["transfer-leader", "--to", "2"]).await?;
    until_done(&cluster, 2, &["remove", "--member", "1"]).await?;
    cluster.wait_for_end(1).await?;
    steadfast_until_done(&["cluster", "health", "--address", &address], LIMIT).await?;
    let warning = format!("{} is no member any more", cluster.addresses(1).http);
    wait_for(LIMIT, async || logs(&warning).await).await
}
