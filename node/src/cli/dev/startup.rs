//! Waits until the nodes of `steadfast dev` serve.

use super::DevError;
use super::file::DevNode;
use crate::cli::remote::{self, Admin};
use std::time::Duration;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_raft::Watchdog;
use steadfast_sdk::client::ConnectOptions;
use tokio::time::{Instant, timeout_at};

/// The start fails when a node does not serve within this time.
pub(super) const START_LIMIT: Duration = Duration::from_secs(60);
/// The pause between two checks whether a node serves.
const START_POLL: Duration = Duration::from_millis(50);

/// Waits until every node serves linearizable reads, and returns the cluster's id.
pub(super) async fn serving(
    nodes: Vec<DevNode>,
    client: ConnectOptions,
) -> Result<String, DevError> {
    let deadline = Instant::now() + START_LIMIT;
    for node in &nodes {
        let ready = async {
            loop {
                if let Ok(mut http) = remote::http(&client, &node.http, START_LIMIT).await
                    && let Ok((200, _)) = http.get("/health/ready", START_LIMIT).await
                {
                    return;
                }
                tokio::time::sleep(START_POLL).await;
            }
        };
        timeout_at(deadline, ready)
            .await
            .map_err(|_| DevError::NotReady { id: node.id })?;
    }
    let Some(first) = nodes.first() else {
        return Ok(String::new());
    };
    let cluster_id = timeout_at(deadline, cluster_id(first, &client))
        .await
        .map_err(|_| DevError::NotReady { id: first.id })?;
    Watchdog::current().task(
        "engine version",
        enable_newest_engine_version(nodes, client),
    );
    Ok(cluster_id)
}

/// Raises the engine version to the newest. This is safe because all nodes run this program.
async fn enable_newest_engine_version(nodes: Vec<DevNode>, client: ConnectOptions) {
    const TRIES: u32 = 20;
    for _ in 0..TRIES {
        for node in &nodes {
            let newest = admin::RaiseEngineVersionRequest { to: 0 };
            // Only the leader accepts this, once it knows which versions the other nodes support.
            if let Ok(mut client) = Admin::new(&client, &node.grpc)
                && client.raise_engine_version(newest).await.is_ok()
            {
                return;
            }
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

async fn cluster_id(node: &DevNode, client: &ConnectOptions) -> String {
    loop {
        if let Ok(mut client) = Admin::new(client, &node.grpc)
            && let Ok(answer) = client.status(admin::StatusRequest {}).await
            && !answer.get_ref().cluster_id.is_empty()
        {
            return answer.into_inner().cluster_id;
        }
        tokio::time::sleep(START_POLL).await;
    }
}
