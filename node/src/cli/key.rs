//! `steadfast key`: creates, lists and revokes the API keys of a cluster.

use crate::cli::cluster::{ask_any, change};
use crate::cli::remote::{Admin, RemoteArgs, lacks_namespace};
use crate::cli::{Failure, Output, complain, one_thread_runtime, say};
use serde_json::{Value, json};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_sdk::client::Service;
use steadfast_server::access::{Grant, api_key};
use steadfast_server::config;

const DAY_SECONDS: u32 = 24 * 3_600;

/// Options of `steadfast key`.
#[derive(Debug, Clone, clap::Args)]
pub struct KeyArgs {
    /// Ask the first of these nodes that answers, instead of TEMPORAL_ADDRESS or 127.0.0.1:7233
    #[arg(long, global = true, env = "STEADFAST_ADDRESS", value_delimiter = ',',
          value_name = "HOST:PORT", value_parser = config::peer_address)]
    address: Vec<String>,
    /// Print the result as text or json
    #[arg(long, global = true, env = "STEADFAST_OUTPUT", default_value = "text")]
    output: Output,
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    remote: RemoteArgs,
}

#[derive(Debug, Clone, clap::Subcommand)]
enum Action {
    /// Create a key and print it; the cluster stores only its hash
    Create {
        /// Say who uses the key; the audit log shows this
        #[arg(long, env = "STEADFAST_OWNER", value_name = "TEXT",
              value_parser = clap::builder::NonEmptyStringValueParser::new())]
        owner: String,
        /// Give the key this role: read, write, worker or admin. A role in the namespace
        /// temporal-system holds for the cluster and all namespaces; repeatable
        #[arg(
            long,
            env = "STEADFAST_ROLE",
            required = true,
            value_name = "NAMESPACE:ROLE",
            value_delimiter = ','
        )]
        role: Vec<Grant>,
        /// Let the key expire after this many days; 0 for never
        #[arg(long, env = "STEADFAST_DAYS", default_value_t = 90,
              value_parser = clap::value_parser!(u32).range(0..=36_500))]
        days: u32,
    },
    /// List the keys, without their secrets
    List,
    /// Revoke a key for good
    Revoke {
        /// The id that `steadfast key list` shows, or the key itself
        id: String,
    },
}

/// Runs one action.
pub fn run(args: KeyArgs) -> Result<(), Failure> {
    one_thread_runtime()?.block_on(async {
        let mut node = connect(&args).await?;
        match args.action {
            Action::Create { owner, role, days } => {
                if role.iter().any(|grant| grant.namespace == "*") {
                    let text = "* is no namespace; a role in temporal-system holds in all";
                    return Err(Failure::Usage(text.to_owned()));
                }
                warn_of_missing(&node, &role).await;
                let (id, key) = api_key::from_random(rand::random());
                let request = admin::CreateApiKeyRequest {
                    id,
                    secret_hash: api_key::hash(&key).to_vec().into(),
                    owner,
                    roles: role.iter().map(Grant::to_string).collect(),
                    lifetime_seconds: days * DAY_SECONDS,
                };
                let stored = change(node.create_api_key(request)).await?.key;
                show_new(&key, &stored.unwrap_or_default(), args.output);
            }
            Action::List => list(&mut node, args.output).await?,
            Action::Revoke { id } => {
                // Even a mistyped key must not reach the audit log.
                let id = id.split('_').nth(1).unwrap_or(&id).to_owned();
                let request = admin::RevokeApiKeyRequest { id: id.clone() };
                change(node.revoke_api_key(request)).await?;
                say(&match args.output {
                    Output::Text => format!("the key {id} is revoked"),
                    Output::Json => json!({"id": id, "revoked": true}).to_string(),
                });
            }
        }
        Ok(())
    })
}

/// Returns the first node that answers. Each node forwards these calls to the leader.
async fn connect(args: &KeyArgs) -> Result<Admin, Failure> {
    let profile = args.remote.resolve(&args.address)?;
    Ok(ask_any(&profile.connection, &profile.addresses).await?.0)
}

/// A key may come before its namespace, but more often the name has a typing mistake.
async fn warn_of_missing(node: &Admin, grants: &[Grant]) {
    let Ok(connection) = node.options.connection(&node.address) else {
        return;
    };
    let service = Service::new(connection);
    for Grant { namespace, .. } in grants {
        if lacks_namespace(service.clone(), namespace).await {
            complain(&format!("the namespace {namespace} does not exist yet"));
        }
    }
}

fn show_new(key: &str, stored: &admin::ApiKey, output: Output) {
    match output {
        Output::Text => {
            complain(&format!("{}; it is shown only once", as_text(stored)));
            say(key);
        }
        Output::Json => {
            let mut object = as_json(stored);
            object["key"] = key.into();
            say(&object.to_string());
        }
    }
}

async fn list(node: &mut Admin, output: Output) -> Result<(), Failure> {
    let (mut keys, mut request) = (Vec::new(), admin::ListApiKeysRequest::default());
    loop {
        let page = change(node.list_api_keys(request.clone())).await?;
        keys.extend(page.keys);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    keys.sort_by_key(|key| key.created);
    match output {
        Output::Json => say(&Value::from_iter(keys.iter().map(as_json)).to_string()),
        Output::Text if keys.is_empty() => say("the cluster has no API key"),
        Output::Text => keys.iter().for_each(|key| say(&as_text(key))),
    }
    Ok(())
}

fn time(seconds: i64) -> String {
    prost_types::Timestamp { seconds, nanos: 0 }.to_string()
}

fn as_text(key: &admin::ApiKey) -> String {
    let end = match (key.revoked, key.expires) {
        (Some(at), _) => format!("revoked at {}", time(at)),
        (None, Some(at)) => format!("valid until {}", time(at)),
        (None, None) => "valid for ever".to_owned(),
    };
    // The quotes escape control characters in users' text.
    format!(
        "key {} of {:?}, roles {:?}, {end}",
        key.id, key.owner, key.roles
    )
}

fn as_json(key: &admin::ApiKey) -> Value {
    json!({
        "id": key.id, "owner": key.owner, "roles": key.roles, "created": time(key.created),
        "expires": key.expires.map(time), "revoked": key.revoked.map(time),
    })
}
