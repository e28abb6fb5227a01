//! `steadfast restore`: creates the data directories of a new cluster from a backup, or from the data
//! directory of a surviving node.

mod from_store;
mod protection;
mod start_command;

use crate::cli::backup::stored::{self, StoreArgs};
use crate::cli::server::host_with_port_of;
use crate::cli::{Failure, Output, backup, released, say};
use protection::Protection;
use start_command::start_command;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use steadfast_engine::{ENGINE_VERSION, Timestamp, hold};
use steadfast_raft::Peer;
use steadfast_server::config::{self, ConfigError};
use steadfast_server::node::Environment;
use steadfast_server::restore::{
    Beginning, Outcome, RestoreOptions, restore_survivor, restore_with_log, timeline,
};
use steadfast_storage::directory::IDENTITY;

/// The addresses on which a node listens by default.
const GRPC_ADDRESS: &str = "0.0.0.0:7233";
const RAFT_ADDRESS: &str = "0.0.0.0:7234";
const HTTP_ADDRESS: &str = "0.0.0.0:8233";

/// Options of `steadfast restore`.
#[derive(Debug, Clone, clap::Args)]
pub struct RestoreArgs {
    /// Read the backup in this folder, or the series at this URL
    #[arg(long, env = "STEADFAST_BACKUP", value_name = "DIR|URL", default_value = "",
          hide_env_values = true,
          hide_default_value = true, value_parser = released::optional_path())]
    pub backup: PathBuf,
    /// Write the data directories node-1, node-2, … into this folder; copy each to its machine
    #[arg(long, env = "STEADFAST_OUT", value_name = "DIR")]
    pub out: PathBuf,
    /// Create a cluster of these members, with their Raft addresses
    #[arg(
        long,
        env = "STEADFAST_INITIAL_MEMBERS",
        value_delimiter = ',',
        required = true,
        value_name = "1=HOST:PORT,2=…,3=…"
    )]
    pub initial_members: Vec<String>,
    /// Set the members' gRPC addresses, if they are not port 7233 of the same hosts
    #[arg(
        long,
        env = "STEADFAST_MEMBER_GRPC_ADDRESSES",
        value_delimiter = ',',
        value_name = "1=HOST:PORT,2=…,3=…"
    )]
    pub member_grpc_addresses: Vec<String>,
    /// Set the members' HTTP addresses, if they are not port 8233 of the same hosts
    #[arg(
        long,
        env = "STEADFAST_MEMBER_HTTP_ADDRESSES",
        value_delimiter = ',',
        value_name = "1=HOST:PORT,2=…,3=…"
    )]
    pub member_http_addresses: Vec<String>,
    /// Give the new cluster this name
    #[arg(
        long,
        env = "STEADFAST_CLUSTER_NAME",
        default_value = "steadfast",
        value_name = "NAME"
    )]
    pub cluster_name: String,
    /// The newest engine version that the new nodes know
    #[arg(long, hide = true, env = "STEADFAST_TEST_ENGINE_VERSION")]
    pub test_engine_version: Option<u32>,
    /// Print the result as text or json
    #[arg(long, env = "STEADFAST_OUTPUT", default_value = "text")]
    pub output: Output,
}

/// More options of `steadfast restore`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct MoreArgs {
    /// Instead of a backup, read the state and the whole log of a stopped node; they do not change
    #[arg(long, env = "STEADFAST_FROM_DATA_DIR", value_name = "DIR")]
    from_data_dir: Option<PathBuf>,
    /// With --from-data-dir: confirm that the other members of the old cluster never start again
    #[arg(
        long,
        env = "STEADFAST_I_HAVE_FENCED",
        value_delimiter = ',',
        value_name = "ID,ID"
    )]
    i_have_fenced: Vec<u64>,
    /// Restore a series of `backup --follow` to this time, such as 2026-12-28T09:14:00Z, instead of
    /// its end
    #[arg(long, env = "STEADFAST_UNTIL", value_name = "TIME", value_parser = timeline::parse_time)]
    until: Option<Timestamp>,
    /// Let the new cluster fire nothing and take only reads until `steadfast cluster release-hold`
    #[arg(long, env = "STEADFAST_HOLD")]
    hold: bool,
    #[command(flatten)]
    store: StoreArgs,
}

impl MoreArgs {
    fn beginning(&self) -> Beginning {
        match self.hold {
            true => Beginning::Held,
            false => Beginning::AtOnce,
        }
    }
}

impl RestoreArgs {
    fn members(&self) -> Result<BTreeMap<u64, Peer>, ConfigError> {
        let raft = config::initial_members(&self.initial_members)?;
        let grpc =
            config::member_addresses("--member-grpc-addresses", &self.member_grpc_addresses)?;
        let http =
            config::member_addresses("--member-http-addresses", &self.member_http_addresses)?;
        for (option, given) in [
            ("--member-grpc-addresses", &grpc),
            ("--member-http-addresses", &http),
        ] {
            if let Some(id) = given.keys().find(|id| !raft.contains_key(id)) {
                return Err(ConfigError::Contradiction(format!(
                    "{option} names node {id}, which is not one of --initial-members"
                )));
            }
        }
        let member = |(id, raft_address): (u64, String)| {
            let or_usual = |given: &BTreeMap<u64, String>, usual| {
                given
                    .get(&id)
                    .cloned()
                    .unwrap_or_else(|| host_with_port_of(&raft_address, usual))
            };
            let peer = Peer {
                grpc_address: or_usual(&grpc, GRPC_ADDRESS),
                http_address: or_usual(&http, HTTP_ADDRESS),
                raft_address,
                ..Peer::default()
            };
            (id, peer)
        };
        Ok(raft.into_iter().map(member).collect())
    }
}

/// Refuses an address that is used twice. The addresses of a member cannot be corrected later.
fn check_addresses(members: &BTreeMap<u64, Peer>) -> Result<(), ConfigError> {
    let mut used = BTreeSet::new();
    let mut addresses = members
        .values()
        .flat_map(|peer| [&peer.raft_address, &peer.grpc_address, &peer.http_address]);
    match addresses.find(|address| !used.insert(*address)) {
        None => Ok(()),
        Some(address) => Err(ConfigError::Contradiction(format!(
            "{address} would be used twice; give each member its own ports with \
             --member-grpc-addresses and --member-http-addresses"
        ))),
    }
}

/// Creates the data directories and prints how to start the nodes.
pub fn run(args: &RestoreArgs) -> Result<(), Failure> {
    run_with(args, &released::without_flags()?)
}

pub(super) fn run_with(args: &RestoreArgs, more: &MoreArgs) -> Result<(), Failure> {
    let source = match (released::given(&args.backup), more.from_data_dir.as_deref()) {
        (Some(backup), None) if backup.join(IDENTITY).exists() => {
            return Err(Failure::failed(format!(
                "{} is a node's data directory; use --from-data-dir instead of --backup",
                backup.display()
            )));
        }
        (Some(source), None) | (None, Some(source)) => source.to_owned(),
        (Some(_), Some(_)) | (None, None) => {
            let text = "give either --backup or --from-data-dir; see --help";
            return Err(Failure::Usage(text.to_owned()));
        }
    };
    let url = match more.from_data_dir {
        Some(_) => None,
        None => stored::url_of(&source)?,
    };
    if url.is_none() {
        backup::refuse_series(&source)?;
        more.store.refuse_key()?;
        if more.until.is_some() {
            return Err(Failure::Usage(format!(
                "--until needs a series of `steadfast backup --follow`, and {} is none; check the path",
                source.display()
            )));
        }
    }
    let members = args.members()?;
    check_addresses(&members)?;
    config::check_cluster_name(&args.cluster_name)?;
    let environment = Environment::real().map_err(Failure::failed)?;
    let access = backup::access_of(&source);
    let options = RestoreOptions {
        backup: source,
        out: args.out.clone(),
        cluster_name: args.cluster_name.clone(),
        members: members.clone(),
        engine_version: args.test_engine_version.unwrap_or(ENGINE_VERSION),
    };
    let (mut outcome, access, until) = if let Some(url) = url {
        from_store::restore(&url, more, &environment, options)?
    } else if more.from_data_dir.is_some() {
        let fenced = more.i_have_fenced.iter().copied().collect();
        let outcome = restore_survivor(&environment, options, &fenced, more.beginning());
        (outcome.map_err(Failure::failed)?, access, None)
    } else {
        let no_log = &mut std::iter::empty();
        let outcome = restore_with_log(&environment, options, no_log, more.beginning());
        (outcome.map_err(Failure::failed)?, access, None)
    };
    let keys = std::mem::take(&mut outcome.keys);
    let protection = Protection::new(access, keys, outcome.restored.time);
    print_result(args, more, &members, &outcome, until, &protection);
    Ok(())
}

fn print_result(
    args: &RestoreArgs,
    more: &MoreArgs,
    members: &BTreeMap<u64, Peer>,
    outcome: &Outcome,
    until: Option<Timestamp>,
    protection: &Protection,
) {
    let (restored, until) = (&outcome.restored, until.map(|it| it.to_proto().to_string()));
    if args.output == Output::Json {
        let dirs: BTreeMap<String, String> = restored
            .data_dirs
            .iter()
            .map(|(id, dir)| (id.to_string(), dir.display().to_string()))
            .collect();
        let json = serde_json::json!({
            "cluster_id": restored.cluster_id,
            "from_cluster_id": restored.from_cluster_id,
            "index": restored.position.index,
            "from_index": restored.backed_up_at.index,
            "open_runs": restored.open_runs,
            "data_dirs": dirs,
            "valid_api_keys": protection.key_ids(),
            "until": until,
            "held": outcome.is_held,
            "needs_object_store": outcome.has_packs,
        });
        return say(&json.to_string());
    }
    let source = match more.from_data_dir {
        Some(_) => "a node",
        None => "the backup",
    };
    say(&format!(
        "restored cluster {} from {source} of cluster {} at log entry {}; {} workflows continue",
        restored.cluster_id,
        restored.from_cluster_id,
        restored.backed_up_at.index,
        restored.open_runs
    ));
    if more.from_data_dir.is_some() {
        say("changes that the old cluster acknowledged without that node are missing");
    }
    if let Some(until) = until {
        say(&format!(
            "it has each call that was acknowledged before {until}"
        ));
    }
    if outcome.is_held {
        say(hold::TEXT);
    }
    if outcome.has_packs {
        say(
            "closed histories are in the old cluster's object store; start each node with that --object-store",
        );
    }
    protection.advice().iter().for_each(|line| say(line));
    say("copy each data directory to its machine, then start the nodes:");
    for (id, dir) in &restored.data_dirs {
        let command = start_command(*id, dir, &args.cluster_name, members);
        say(&format!("  {command}{}", protection.options()));
    }
}
