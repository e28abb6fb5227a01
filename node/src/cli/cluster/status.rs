//! `steadfast cluster status` and `steadfast cluster health`.

use super::survey::{Report, Survey, Verdict};
use super::{NodeAnswer, StatusAnswer};
use crate::cli::{Failure, Output, complain, say};
use steadfast_proto::internal::admin::v1 as admin;

/// The bytes that a node has of a snapshot, and the bytes that it needs; 0 without a snapshot.
type Snapshot = (u64, u64);

/// Prints the nodes and the verdict. Succeeds also if the cluster does not serve.
pub(super) fn show(survey: &Survey, output: Output) -> Result<(), Failure> {
    let ((answer, snapshots), verdict) = (answer_of(survey), survey.verdict().name());
    if output == Output::Json {
        let mut json = serde_json::to_value(&answer).map_err(Failure::failed)?;
        for (index, (received, needed)) in snapshots.into_iter().enumerate() {
            json["nodes"][index]["snapshot_received_bytes"] = received.into();
            json["nodes"][index]["snapshot_needed_bytes"] = needed.into();
        }
        json["health"] = verdict.into();
        json["problems"] = survey.problems().into();
        say(&json.to_string());
        return Ok(());
    }
    let leader = match answer.leader {
        0 => "no leader".to_string(),
        id => format!("leader {id}"),
    };
    say(&format!(
        "cluster {}  {leader}  term {}  engine version {}  {verdict}",
        answer.cluster_id, answer.term, answer.engine_version
    ));
    say("node  role       applied   committed  reachable  version  engine up to");
    for node in &answer.nodes {
        // A zero would read like a lost disk.
        let shown = |value: &dyn ToString| match node.reachable {
            true => value.to_string(),
            false => "-".to_owned(),
        };
        let reachable = if node.reachable { "yes" } else { "no" };
        say(&format!(
            "{:<4}  {:<9}  {:<8}  {:<9}  {reachable:<9}  {:<7}  {}",
            node.id,
            node.role,
            shown(&node.applied),
            shown(&node.committed),
            shown(&node.version),
            shown(&node.newest_engine_version)
        ));
    }
    let transfers = answer.nodes.iter().zip(snapshots);
    let transfers = transfers.filter_map(|(node, snapshot)| snapshot_line(node.id, snapshot));
    transfers.for_each(|line| say(&line));
    survey.problems().iter().for_each(|problem| say(problem));
    Ok(())
}

/// Describes the progress of a node that receives a snapshot.
fn snapshot_line(id: u64, (received, needed): Snapshot) -> Option<String> {
    let percent = received.saturating_mul(100).checked_div(needed)?;
    Some(format!(
        "node {id} receives a snapshot: {received} of {needed} bytes ({percent} %)"
    ))
}

/// Prints the verdict. Fails if the cluster does not serve, and with `strict` at any problem.
pub(super) fn check(survey: &Survey, strict: bool, output: Output) -> Result<(), Failure> {
    let (verdict, problems) = (survey.verdict(), survey.problems());
    let witness = survey.witness();
    match output {
        Output::Json => {
            let json = serde_json::json!({
                "health": verdict.name(),
                "leader": leader(witness),
                "has_majority": witness.health.has_majority,
                "voters": witness.health.voters,
                "unreachable": witness.health.unreachable,
                "problems": problems,
            });
            say(&json.to_string());
        }
        Output::Text => {
            say(verdict.name());
            problems.iter().for_each(|problem| say(problem));
            // Scripts compare the standard output with the verdict.
            even_voters_note(witness.health.voters.len()).inspect(|note| complain(note));
        }
    }
    match verdict {
        Verdict::Unavailable => Err(Failure::failed("the cluster does not serve")),
        Verdict::Degraded if strict => {
            Err(Failure::failed("the cluster serves, but has a problem"))
        }
        Verdict::Healthy | Verdict::Degraded => Ok(()),
    }
}

fn even_voters_note(voters: usize) -> Option<String> {
    (voters > 0 && voters.is_multiple_of(2)).then(|| {
        format!(
            "{voters} voters survive no more failures than {}; add a voter",
            voters - 1
        )
    })
}

/// Returns the leader, or 0. A node remembers its last leader, even a dead one or one without a
/// majority.
fn leader(Report { status, health }: &Report) -> u64 {
    if health.has_majority && !health.unreachable.contains(&status.leader) {
        status.leader
    } else {
        0
    }
}

/// Takes each node's progress from its own report, because no node knows that of the others.
fn answer_of(survey: &Survey) -> (StatusAnswer, Vec<Snapshot>) {
    let (status, leader) = (&survey.witness().status, leader(survey.witness()));
    let id_of = |node: &admin::NodeStatus| node.member.as_ref().map_or(0, |member| member.id);
    let (mut nodes, mut snapshots) = (Vec::new(), Vec::new());
    for node in &status.nodes {
        let id = id_of(node);
        let report = survey.reports().find(|report| report.status.node_id == id);
        let own = report.and_then(|report| report.status.nodes.iter().find(|own| id_of(own) == id));
        let node = own.unwrap_or(node);
        let role = match node.role.as_str() {
            "leader" if id != leader => "follower",
            role => role,
        };
        nodes.push(NodeAnswer {
            id,
            role: role.to_owned(),
            applied: node.applied,
            committed: node.committed,
            reachable: own.is_some(),
            version: node.version.clone(),
            newest_engine_version: node.newest_engine_version,
        });
        snapshots.push((node.snapshot_received_bytes, node.snapshot_needed_bytes));
    }
    let answer = StatusAnswer {
        cluster_id: status.cluster_id.clone(),
        leader,
        term: status.term,
        engine_version: status.engine_version,
        nodes,
    };
    (answer, snapshots)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_even_number_of_voters_gets_a_note() {
        let note = "4 voters survive no more failures than 3; add a voter".to_owned();
        assert_eq!([0, 3, 4].map(even_voters_note), [None, None, Some(note)]);
    }

    #[test]
    fn only_a_node_that_receives_a_snapshot_gets_a_line() {
        assert_eq!(snapshot_line(3, (0, 0)), None);
        let line = "node 3 receives a snapshot: 50 of 200 bytes (25 %)";
        assert_eq!(snapshot_line(3, (50, 200)).as_deref(), Some(line));
    }
}
