//! Asks all nodes for their status and their health, and judges the cluster by the answers.

use super::{Admin, ask};
use futures::future::join_all;
use std::time::Duration;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_sdk::client::ConnectOptions;
use tokio::time::timeout;

/// A node needs up to two seconds to probe the others.
const HEALTH_LIMIT: Duration = Duration::from_secs(6);

/// The condition of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Healthy,
    /// The cluster serves, but has a problem.
    Degraded,
    Unavailable,
}

impl Verdict {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Degraded => "degraded",
            Self::Unavailable => "unavailable",
        }
    }
}

/// The answers of one node.
#[derive(Debug)]
pub(super) struct Report {
    pub(super) status: admin::StatusResponse,
    pub(super) health: admin::HealthResponse,
}

/// The answers of all nodes that this command reaches.
#[derive(Debug)]
pub(super) struct Survey {
    /// The node that the operator has named.
    near: Report,
    others: Vec<Report>,
}

impl Survey {
    /// Asks the node `near`, and all members in its `status`.
    pub(super) async fn take(mut near: Admin, status: admin::StatusResponse) -> Self {
        let members = status.nodes.iter().filter_map(|node| node.member.as_ref());
        let others = members.filter(|member| member.id != status.node_id);
        let options = near.options.clone();
        let others = join_all(others.map(|member| report_of(&options, member, &status.cluster_id)));
        let (health, others) = tokio::join!(health_of(&mut near, &status), others);
        Self {
            near: Report { status, health },
            others: others.into_iter().flatten().collect(),
        }
    }

    pub(super) fn reports(&self) -> impl Iterator<Item = &Report> {
        self.others.iter().chain([&self.near])
    }

    /// Returns the report that decides. A leader with a majority knows best, because it has tried a
    /// read. The nodes may reach a leader that this command does not reach.
    pub(super) fn witness(&self) -> &Report {
        let best = self.reports().max_by_key(|Report { status, health }| {
            let leads = health.has_majority && status.leader == status.node_id;
            (leads, health.ready, health.has_majority)
        });
        best.unwrap_or(&self.near)
    }

    /// Returns each problem once. Leaves out the view of nodes that are cut off from the witness.
    pub(super) fn problems(&self) -> Vec<String> {
        let witness = &self.witness().health;
        let mut problems = witness.problems.clone();
        let healths = self.reports().map(|report| &report.health);
        let reached = healths.filter(|health| !witness.unreachable.contains(&health.node_id));
        for problem in reached.flat_map(|health| &health.problems) {
            let name = problem.split(": ").next();
            if !problems
                .iter()
                .any(|known| known.split(": ").next() == name)
            {
                problems.push(problem.clone());
            }
        }
        problems
    }

    pub(super) fn verdict(&self) -> Verdict {
        match (self.witness().health.ready, self.problems().is_empty()) {
            (true, true) => Verdict::Healthy,
            (true, false) => Verdict::Degraded,
            (false, _) => Verdict::Unavailable,
        }
    }
}

/// Returns `None` if the member does not answer, or if another node has its address.
async fn report_of(
    options: &ConnectOptions,
    member: &admin::Member,
    cluster_id: &str,
) -> Option<Report> {
    let (mut client, status) = ask(options, &member.grpc_address).await.ok()?;
    let ids = [cluster_id, &status.cluster_id];
    let same_cluster = ids[0] == ids[1] || ids.contains(&"");
    if status.node_id != member.id || !same_cluster {
        return None;
    }
    let health = health_of(&mut client, &status).await;
    Some(Report { status, health })
}

/// Asks a node for its health.
pub(super) async fn health_of(
    node: &mut Admin,
    status: &admin::StatusResponse,
) -> admin::HealthResponse {
    match timeout(HEALTH_LIMIT, node.health(admin::HealthRequest {})).await {
        Ok(Ok(health)) => health.into_inner(),
        Ok(Err(error)) if error.code() == tonic::Code::Unimplemented => estimate_health(status),
        Ok(Err(_)) | Err(_) => admin::HealthResponse {
            node_id: status.node_id,
            problems: vec![format!(
                "node {} does not report its health",
                status.node_id
            )],
            ..admin::HealthResponse::default()
        },
    }
}

/// Derives the health from the last contacts, for a node whose older program lacks the call.
fn estimate_health(status: &admin::StatusResponse) -> admin::HealthResponse {
    let mut health = admin::HealthResponse {
        node_id: status.node_id,
        ..admin::HealthResponse::default()
    };
    let mut reached_voters = 0;
    for node in &status.nodes {
        let admin::Member {
            id, raft_address, ..
        } = node.member.clone().unwrap_or_default();
        if node.role != "learner" {
            health.voters.push(id);
            reached_voters += usize::from(node.reachable);
        }
        if !node.reachable {
            health.unreachable.push(id);
            health
                .problems
                .push(format!("node {id} at {raft_address} is unreachable"));
        }
    }
    health.begun = !health.voters.is_empty();
    health.has_majority = 2 * reached_voters > health.voters.len();
    let has_leader = status.leader != 0 && !health.unreachable.contains(&status.leader);
    health.ready = health.has_majority && has_leader;
    if !health.ready {
        let id = status.node_id;
        health
            .problems
            .push(format!("node {id} knows no leader with a majority"));
    }
    health
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the report of one of three nodes that run an older program.
    fn report(node_id: u64, leader: u64, unreachable: &[u64]) -> Report {
        let node = |id| admin::NodeStatus {
            member: Some(admin::Member {
                id,
                raft_address: "a:1".to_owned(),
                ..admin::Member::default()
            }),
            role: "follower".to_owned(),
            reachable: !unreachable.contains(&id),
            ..admin::NodeStatus::default()
        };
        let status = admin::StatusResponse {
            node_id,
            leader,
            nodes: (1..=3).map(node).collect(),
            ..admin::StatusResponse::default()
        };
        let health = estimate_health(&status);
        Report { status, health }
    }

    #[test]
    fn the_majority_decides_when_the_named_node_is_cut_off() {
        let mut survey = Survey {
            near: report(1, 1, &[2, 3]),
            others: vec![report(2, 2, &[1]), report(3, 2, &[1])],
        };
        assert_eq!(survey.verdict(), Verdict::Degraded);
        assert_eq!(survey.problems(), ["node 1 at a:1 is unreachable"]);
        survey.others.clear();
        assert_eq!(survey.verdict(), Verdict::Unavailable);
    }

    #[test]
    fn one_node_suffices_when_the_command_reaches_no_other() {
        let survey = Survey {
            near: report(1, 2, &[]),
            others: Vec::new(),
        };
        assert_eq!(survey.verdict(), Verdict::Healthy);
    }
}
