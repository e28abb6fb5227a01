//! `steadfast cluster digest`: checks that all nodes hold the same state.

use super::{ASK_LIMIT, Admin};
use crate::cli::{Failure, Output, remote, say};
use std::collections::BTreeMap;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_sdk::client::ConnectOptions;
use tokio::time::timeout;

/// Digests by the log index of their mark, then by node id.
type Marks = BTreeMap<u64, BTreeMap<u64, String>>;

/// Compares the digests of all nodes: nodes with the same mark must have the same digest. Nodes
/// that do not answer are left out.
pub(super) async fn compare_all(
    options: &ConnectOptions,
    status: &admin::StatusResponse,
    output: Output,
) -> Result<(), Failure> {
    let mut marks = Marks::new();
    let mut silent = Vec::new();
    let members = status.nodes.iter().filter_map(|node| node.member.as_ref());
    for member in members.clone() {
        match digests_of(options, member).await {
            Ok(digests) => {
                for mark in digests {
                    let hex = mark.digest.iter().map(|byte| format!("{byte:02x}"));
                    let of_nodes = marks.entry(mark.index).or_default();
                    of_nodes.insert(member.id, hex.collect());
                }
            }
            Err(failure) => silent.push(format!("cannot compare node {}: {failure}", member.id)),
        }
    }
    if output == Output::Json {
        say(&serde_json::to_string(&marks).map_err(Failure::failed)?);
    } else {
        for (index, digests) in &marks {
            for (node, hex) in digests {
                say(&format!("mark {index}  node {node}  {hex}"));
            }
        }
    }
    for line in &silent {
        tracing::warn!("{line}");
    }
    compare(&marks, members.clone().count()).map_err(Failure::Failed)?;
    // Of the marks that most nodes have, this is the newest.
    let widest = marks.iter().max_by_key(|(_, digests)| digests.len());
    if let (Output::Text, Some((index, digests))) = (output, widest) {
        say(&match digests.len() {
            1 => format!("the only node has a digest at entry {index}"),
            count => format!("{count} nodes hold the same state at entry {index}"),
        });
        for member in members.filter(|member| !digests.contains_key(&member.id)) {
            tracing::warn!("node {} has no digest at entry {index}", member.id);
        }
    }
    Ok(())
}

async fn digests_of(
    options: &ConnectOptions,
    member: &admin::Member,
) -> Result<Vec<admin::MarkDigest>, Failure> {
    let mut client = Admin::new(options, &member.grpc_address)?;
    match timeout(ASK_LIMIT, client.digest(admin::DigestRequest {})).await {
        Ok(Ok(answer)) => Ok(answer.into_inner().digests),
        Ok(Err(status)) => Err(remote::failure(&member.grpc_address, &status)),
        Err(_) => Err(Failure::failed("the node does not answer")),
    }
}

/// Fails when digests of the same mark differ, or when no two nodes have the same mark, since
/// nothing was compared then. A single node needs only one mark.
fn compare(marks: &Marks, members: usize) -> Result<(), String> {
    let differs = |digests: &BTreeMap<u64, String>| {
        let mut values = digests.values();
        let first = values.next();
        values.any(|other| Some(other) != first)
    };
    if let Some((index, _)) = marks.iter().find(|(_, digests)| differs(digests)) {
        return Err(format!(
            "the nodes' states differ at mark {index}: a node in the minority repairs itself from \
             the others; if it does not, replace it"
        ));
    }
    let compared = marks.values().any(|digests| digests.len() > 1);
    if compared || (members == 1 && !marks.is_empty()) {
        return Ok(());
    }
    Err(
        "nothing was compared: no two nodes have the digest of the same mark. Nodes write a mark \
         every 30 s while the state changes, so try again later"
            .to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_count_only_when_something_was_compared() {
        let marks = |of: &[(u64, u64, &str)]| {
            let mut marks = Marks::new();
            for (index, node, hex) in of {
                let of_nodes = marks.entry(*index).or_default();
                of_nodes.insert(*node, (*hex).to_owned());
            }
            marks
        };
        let equal = marks(&[(5, 1, "a"), (5, 2, "a"), (9, 1, "b")]);
        assert_eq!(compare(&equal, 3), Ok(()));
        let apart = compare(&marks(&[(5, 1, "a"), (9, 2, "b")]), 3).unwrap_err();
        assert!(apart.contains("nothing was compared"), "{apart}");
        assert!(compare(&Marks::new(), 1).is_err());
        assert_eq!(compare(&marks(&[(5, 1, "a")]), 1), Ok(()));
        let other = compare(&marks(&[(5, 1, "a"), (5, 3, "b")]), 3).unwrap_err();
        assert!(other.contains("differ at mark 5"), "{other}");
    }
}
