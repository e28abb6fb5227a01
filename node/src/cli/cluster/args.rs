//! The options of `steadfast cluster`.

use super::ConfigAction;
use super::quarantine::QuarantineAction;
use crate::cli::Output;
use crate::cli::remote::RemoteArgs;
use steadfast_server::config;

const SHARED_OPTIONS: &str = "Options of all cluster commands";

/// Options of `steadfast cluster`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct AllArgs {
    /// Ask the first of these nodes that answers; gRPC addresses, separated by commas. Without this
    /// option: TEMPORAL_ADDRESS, or 127.0.0.1:7233
    #[arg(long, global = true, env = "STEADFAST_ADDRESS", value_delimiter = ',',
          value_name = "HOST:PORT",
          value_parser = config::peer_address, help_heading = SHARED_OPTIONS)]
    pub(super) address: Vec<String>,
    /// Print the result as text or json
    #[arg(long, global = true, env = "STEADFAST_OUTPUT", default_value = "text",
          help_heading = SHARED_OPTIONS)]
    pub(super) output: Output,
    #[command(subcommand)]
    pub(super) action: AnyAction,
    #[command(flatten)]
    pub(super) remote: RemoteArgs,
}

/// The options of `steadfast cluster` in version 0.1.0.
#[derive(Debug, Clone, clap::Args)]
pub struct ClusterArgs {
    /// Ask the first of these nodes that answers
    #[arg(long, global = true, env = "STEADFAST_ADDRESS", value_delimiter = ',',
          default_value = "127.0.0.1:7233", value_parser = config::peer_address)]
    pub address: Vec<String>,
    /// Print the result as text or json
    #[arg(long, global = true, env = "STEADFAST_OUTPUT", default_value = "text")]
    pub output: Output,
    #[command(subcommand)]
    pub action: Action,
}

/// What to do with a cluster.
#[derive(Debug, Clone, clap::Subcommand)]
pub(super) enum AnyAction {
    #[command(flatten)]
    Released(Action),
    /// Check whether the cluster serves; the exit code is 1 if it does not
    Health {
        /// Also fail if the cluster serves but has a problem, such as an unreachable node
        #[arg(long, env = "STEADFAST_STRICT")]
        strict: bool,
    },
    /// Tell the cluster the new addresses of a member, after the node has started there
    UpdateMember(UpdateArgs),
    /// List or release executions that were set aside because they met a bug
    #[command(subcommand)]
    Quarantine(QuarantineAction),
    /// Let a cluster go on that `steadfast restore --hold` has made; this cannot be undone
    ReleaseHold,
}

/// The actions of version 0.1.0.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum Action {
    /// Show the leader, the term, and the progress of each node
    Status,
    /// List the members and their addresses
    Members,
    /// Add a new node as a learner, if the node itself cannot reach the cluster with --join
    Add(AddArgs),
    /// Make a learner that has caught up a voter
    Promote(MemberArgs),
    /// Remove a node for good; no node can use its id again
    Remove(MemberArgs),
    /// Transfer the leadership to a voter
    TransferLeader(TransferArgs),
    /// Enable a new engine version, once every node runs the new program; this cannot be undone
    RaiseEngineVersion(RaiseArgs),
    /// Show or change the dynamic configuration of the running cluster
    #[command(subcommand)]
    Config(ConfigAction),
    /// Check that all nodes hold the same state
    Digest,
}

/// A new member.
#[derive(Debug, Clone, clap::Args)]
pub struct AddArgs {
    /// Add the node with this id, which no node had before
    #[arg(long, env = "STEADFAST_MEMBER", value_name = "ID",
          value_parser = clap::value_parser!(u64).range(1..))]
    pub member: u64,
    /// Connect to the node's Raft port at this address
    #[arg(long, env = "STEADFAST_MEMBER_RAFT_ADDRESS", value_name = "HOST:PORT",
          value_parser = config::peer_address)]
    pub member_raft_address: String,
}

/// A member that has moved.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct UpdateArgs {
    #[command(flatten)]
    pub(super) member: MemberArgs,
    /// Ask the node at this new Raft address for all its addresses
    #[arg(long, env = "STEADFAST_MEMBER_RAFT_ADDRESS", value_name = "HOST:PORT",
          value_parser = config::peer_address)]
    pub(super) member_raft_address: String,
}

/// A member.
#[derive(Debug, Clone, clap::Args)]
pub struct MemberArgs {
    /// Choose the member with this id
    #[arg(long, env = "STEADFAST_MEMBER", value_name = "ID",
          value_parser = clap::value_parser!(u64).range(1..))]
    pub member: u64,
}

/// The next leader.
#[derive(Debug, Clone, clap::Args)]
pub struct TransferArgs {
    /// Choose the voter with this id instead of the most up-to-date one
    #[arg(long, env = "STEADFAST_TO", value_name = "ID",
          value_parser = clap::value_parser!(u64).range(1..))]
    pub to: Option<u64>,
}

/// The next engine version.
#[derive(Debug, Clone, clap::Args)]
pub struct RaiseArgs {
    /// Enable this version instead of the newest that all members support
    #[arg(long, env = "STEADFAST_TO", value_name = "VERSION",
          value_parser = clap::value_parser!(u32).range(1..))]
    pub to: Option<u32>,
}
