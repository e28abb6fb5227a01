//! `steadfast cluster`: shows a running cluster, and changes its members.

mod args;
mod digest;
mod dynamic_config;
mod quarantine;
mod status;
mod survey;

pub(crate) use args::AllArgs;
pub use args::{Action, AddArgs, ClusterArgs, MemberArgs, RaiseArgs, TransferArgs};
pub use dynamic_config::ConfigAction;

use crate::cli::{Failure, Output, complain, one_thread_runtime, released, remote, say};
use args::{AnyAction, UpdateArgs};
use std::time::Duration;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_sdk::client::ConnectOptions;
use survey::Survey;
use tokio::time::{Instant, sleep, timeout};

/// A node that does not answer within this time is shown as unreachable.
pub(super) const ASK_LIMIT: Duration = Duration::from_secs(3);
/// A change of membership has to be committed twice and may wait for an election.
const CHANGE_LIMIT: Duration = Duration::from_secs(30);
/// A command that needs the leader waits this long for an election.
const ELECTION_LIMIT: Duration = Duration::from_secs(5);
const ELECTION_POLL: Duration = Duration::from_millis(200);

/// The shape of `cluster status --output json`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct StatusAnswer {
    pub cluster_id: String,
    /// The leader's node id; 0 when there is no leader.
    pub leader: u64,
    pub term: u64,
    /// The version of the rules by which nodes apply log entries.
    pub engine_version: u32,
    pub nodes: Vec<NodeAnswer>,
}

/// One node in [`StatusAnswer`].
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct NodeAnswer {
    pub id: u64,
    /// leader, follower, learner or candidate.
    pub role: String,
    /// Log index applied.
    pub applied: u64,
    /// Log index committed.
    pub committed: u64,
    pub reachable: bool,
    pub version: String,
    /// The newest engine version that the node supports.
    pub newest_engine_version: u32,
}

pub(crate) use crate::cli::remote::Admin;

/// Runs one action.
pub fn run(args: ClusterArgs) -> Result<(), Failure> {
    run_with(AllArgs {
        address: args.address,
        output: args.output,
        action: AnyAction::Released(args.action),
        remote: released::without_flags()?,
    })
}

pub(super) fn run_with(args: AllArgs) -> Result<(), Failure> {
    one_thread_runtime()?.block_on(act(args))
}

async fn act(args: AllArgs) -> Result<(), Failure> {
    let profile = args.remote.resolve(&args.address)?;
    let (mut near, status) = ask_any(&profile.connection, &profile.addresses).await?;
    let action = match args.action {
        AnyAction::Released(action) => action,
        AnyAction::Health { strict } => {
            return status::check(&Survey::take(near, status).await, strict, args.output);
        }
        AnyAction::Quarantine(action) => {
            let leader = leader_of(&mut near, &status).await?;
            return quarantine::act(action, leader, args.output).await;
        }
        AnyAction::ReleaseHold => {
            return release_hold(leader_of(&mut near, &status).await?, args.output).await;
        }
        AnyAction::UpdateMember(update) => {
            return update_member(leader_of(&mut near, &status).await?, update, args.output).await;
        }
    };
    match action {
        Action::Status => status::show(&Survey::take(near, status).await, args.output),
        Action::Members => show_members(&status, args.output),
        Action::Digest => digest::compare_all(&near.options, &status, args.output).await,
        Action::Config(action) => {
            dynamic_config::act(action, &mut near, &status, args.output).await
        }
        Action::Add(add) => {
            add_member(leader_of(&mut near, &status).await?, add, args.output).await
        }
        Action::Promote(MemberArgs { member }) => {
            let mut leader = leader_of(&mut near, &status).await?;
            change(leader.promote_member(admin::PromoteMemberRequest { id: member })).await?;
            done(
                args.output,
                &format!("node {member} is a voter"),
                &serde_json::json!({"id": member, "role": "voter"}),
            )
        }
        Action::Remove(MemberArgs { member }) => {
            let mut leader = leader_of(&mut near, &status).await?;
            change(leader.remove_member(admin::RemoveMemberRequest { id: member })).await?;
            done(
                args.output,
                &format!("node {member} is no member any more; its process ends"),
                &serde_json::json!({"id": member, "removed": true}),
            )
        }
        Action::RaiseEngineVersion(RaiseArgs { to }) => {
            let leader = leader_of(&mut near, &status).await?;
            raise_engine_version(leader, to.unwrap_or(0), &status, args.output).await
        }
        Action::TransferLeader(TransferArgs { to }) => {
            let to = to.unwrap_or(0);
            let mut leader = leader_of(&mut near, &status).await?;
            transfer_leader(&mut leader, to, to == status.leader, args.output).await
        }
    }
}

async fn raise_engine_version(
    mut leader: Admin,
    to: u32,
    status: &admin::StatusResponse,
    output: Output,
) -> Result<(), Failure> {
    let request = admin::RaiseEngineVersionRequest { to };
    let version = change(leader.raise_engine_version(request))
        .await?
        .engine_version;
    if to == 0 {
        warn_of_older_nodes(status, version);
    }
    done(
        output,
        &format!("the engine version is {version}"),
        &serde_json::json!({"engine_version": version}),
    )
}

async fn release_hold(mut leader: Admin, output: Output) -> Result<(), Failure> {
    let was_held = change(leader.release_hold(admin::ReleaseHoldRequest {}))
        .await?
        .was_held;
    let text = match was_held {
        true => "the hold is released; overdue timers fire now, and workers get their tasks",
        false => "the cluster is not held",
    };
    done(output, text, &serde_json::json!({"was_held": was_held}))
}

async fn update_member(mut leader: Admin, args: UpdateArgs, output: Output) -> Result<(), Failure> {
    let (id, raft_address) = (args.member.member, args.member_raft_address);
    let text = format!("node {id} has the Raft address {raft_address}");
    let json = serde_json::json!({"id": id, "raft": raft_address});
    change(leader.update_member(admin::UpdateMemberRequest { id, raft_address })).await?;
    done(output, &text, &json)
}

/// Says which nodes keep the cluster at an engine version although others know a newer one.
fn warn_of_older_nodes(status: &admin::StatusResponse, version: u32) {
    let (newer, older): (Vec<_>, Vec<_>) = status
        .nodes
        .iter()
        .partition(|node| node.newest_engine_version > version);
    if newer.is_empty() {
        return;
    }
    for member in older.iter().filter_map(|node| node.member.as_ref()) {
        complain(&format!(
            "node {} knows no newer engine version; upgrade it, then run this command again",
            member.id
        ));
    }
}

async fn add_member(mut leader: Admin, add: AddArgs, output: Output) -> Result<(), Failure> {
    let member = admin::Member {
        id: add.member,
        raft_address: add.member_raft_address,
        ..admin::Member::default()
    };
    let request = admin::AddMemberRequest {
        member: Some(member),
    };
    change(leader.add_member(request)).await?;
    let id = add.member;
    done(
        output,
        &format!("node {id} is a learner; next: steadfast cluster promote --member {id}"),
        &serde_json::json!({"id": id, "role": "learner"}),
    )
}

async fn transfer_leader(
    leader: &mut Admin,
    to: u64,
    leads_already: bool,
    output: Output,
) -> Result<(), Failure> {
    change(leader.transfer_leader(admin::TransferLeaderRequest { to })).await?;
    let text = if to != 0 && leads_already {
        "the node is already the leader"
    } else {
        "leadership was handed over"
    };
    done(output, text, &serde_json::json!({"transferred": true}))
}

fn done(output: Output, text: &str, json: &serde_json::Value) -> Result<(), Failure> {
    match output {
        Output::Text => say(text),
        Output::Json => say(&json.to_string()),
    }
    Ok(())
}

async fn ask(
    options: &ConnectOptions,
    address: &str,
) -> Result<(Admin, admin::StatusResponse), Failure> {
    let mut client = Admin::new(options, address)?;
    let asked = timeout(ASK_LIMIT, client.status(admin::StatusRequest {})).await;
    match asked {
        Ok(Ok(answer)) => Ok((client, answer.into_inner())),
        Ok(Err(status)) => Err(remote::failure(address, &status)),
        Err(_) => Err(Failure::failed(format!("{address} does not answer"))),
    }
}

/// Asks the nodes in order. Returns a client for the first node that answers, and its status.
pub(crate) async fn ask_any(
    options: &ConnectOptions,
    addresses: &[String],
) -> Result<(Admin, admin::StatusResponse), Failure> {
    let mut last = Failure::Usage("--address names no node".into());
    for address in addresses {
        match ask(options, address).await {
            Ok(answer) => return Ok(answer),
            Err(failure) => last = failure,
        }
    }
    Err(last)
}

/// Returns a client for the leader. The status of another node gives the address. Waits for an
/// election if that node knows no leader, or one that does not answer.
pub(crate) async fn leader_of(
    near: &mut Admin,
    status: &admin::StatusResponse,
) -> Result<Admin, Failure> {
    let until = Instant::now() + ELECTION_LIMIT;
    let mut status = status.clone();
    loop {
        if status.leader == status.node_id {
            return Ok(near.clone());
        }
        let mut members = status.nodes.iter().filter_map(|node| node.member.as_ref());
        let why = match members.find(|member| member.id == status.leader) {
            Some(leader) => match ask(&near.options, &leader.grpc_address).await {
                Ok((client, _)) => return Ok(client),
                Err(why) => format!("the last leader, node {}, is unreachable: {why}", leader.id),
            },
            None => "the cluster has no leader now".to_owned(),
        };
        if Instant::now() >= until {
            let mut reasons = vec![why];
            reasons.extend(survey::health_of(near, &status).await.problems);
            return Err(Failure::failed(reasons.join("; ")));
        }
        sleep(ELECTION_POLL).await;
        if let Ok(Ok(newer)) = timeout(ASK_LIMIT, near.status(admin::StatusRequest {})).await {
            status = newer.into_inner();
        }
    }
}

pub(crate) async fn change<T>(
    call: impl Future<Output = Result<tonic::Response<T>, tonic::Status>>,
) -> Result<T, Failure> {
    match timeout(CHANGE_LIMIT, call).await {
        Ok(Ok(answer)) => Ok(answer.into_inner()),
        Ok(Err(status)) => Err(Failure::failed(status.message())),
        Err(_) => Err(Failure::failed(
            "no answer within 30 s; `steadfast cluster status` shows whether the change was made",
        )),
    }
}

fn show_members(status: &admin::StatusResponse, output: Output) -> Result<(), Failure> {
    let mut members: Vec<admin::Member> = status
        .nodes
        .iter()
        .filter_map(|node| node.member.clone())
        .collect();
    members.sort_by_key(|member| member.id);
    if output == Output::Json {
        let list: Vec<serde_json::Value> = members
            .iter()
            .map(|member| {
                serde_json::json!({
                    "id": member.id, "raft": member.raft_address, "grpc": member.grpc_address,
                    "http": member.http_address, "uuid": member.node_uuid,
                })
            })
            .collect();
        say(&serde_json::Value::from(list).to_string());
        return Ok(());
    }
    for member in members {
        say(&format!(
            "node {}  Raft {}  gRPC {}  HTTP {}  uuid {}",
            member.id,
            member.raft_address,
            member.grpc_address,
            member.http_address,
            member.node_uuid
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_shape_is_a_promise() {
        let answer = StatusAnswer {
            cluster_id: "c".into(),
            leader: 1,
            term: 2,
            engine_version: 1,
            nodes: vec![NodeAnswer {
                id: 1,
                role: "leader".into(),
                applied: 3,
                committed: 3,
                reachable: true,
                version: "0.1.0".into(),
                newest_engine_version: 2,
            }],
        };
        let want = serde_json::json!({
            "cluster_id": "c", "leader": 1, "term": 2, "engine_version": 1,
            "nodes": [{
                "id": 1, "role": "leader", "applied": 3, "committed": 3, "reachable": true,
                "version": "0.1.0", "newest_engine_version": 2,
            }],
        });
        assert_eq!(serde_json::to_value(&answer).unwrap(), want);
    }
}
