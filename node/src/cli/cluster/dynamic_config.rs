//! `steadfast cluster config`: the dynamic configuration of a running cluster.

use super::{Admin, change, done, leader_of};
use crate::cli::{Failure, Output, complain, say};
use serde_json::Value;
use std::collections::BTreeMap;
use steadfast_engine::limits::{is_used, used_keys};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_server::config::did_you_mean;

/// Limits that terminate workflows, and the values below which some zeros were probably lost.
const TERMINATING: [(&str, u64); 2] = [
    ("limit.historyCount.error", 1_000),
    ("limit.historySize.error", 1 << 20),
];

/// What to do with the dynamic configuration.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum ConfigAction {
    /// List the keys that are set, with their values
    List,
    /// Show the value of a key
    Get {
        /// Temporal's name of the key, for example limit.historyCount.error
        key: String,
    },
    /// Set a key; all nodes use the new value at once
    Set {
        /// Temporal's name of the key, for example limit.historyCount.error
        key: String,
        /// A JSON value; text without quotes is taken as a string
        value: String,
    },
    /// Remove a key, so that its default is in force again
    Unset {
        /// Temporal's name of the key
        key: String,
    },
}

pub(super) async fn act(
    action: ConfigAction,
    near: &mut Admin,
    status: &admin::StatusResponse,
    output: Output,
) -> Result<(), Failure> {
    match action {
        ConfigAction::List => {
            list(&read(near, status).await?, output);
            Ok(())
        }
        ConfigAction::Get { key } => {
            let values = read(near, status).await?;
            let found = values
                .into_iter()
                .find(|(known, _)| known.eq_ignore_ascii_case(&key));
            let Some((key, value)) = found else {
                let text = format!("{key} is not set, so its default is in force");
                return done(output, &text, &serde_json::json!({ key: null }));
            };
            done(
                output,
                &value.to_string(),
                &serde_json::json!({ key: value }),
            )
        }
        ConfigAction::Set { key, value } => {
            let value = serde_json::from_str(&value).unwrap_or(Value::String(value));
            set(near, status, &key, Some(value.to_string())).await?;
            let mut text = format!("{key} is {value}");
            if !is_used(&key) {
                text.push_str(", but this program does not use this key");
                text.push_str(&did_you_mean(&key, used_keys()));
            }
            warn_of_small_limit(&key, &value);
            done(output, &text, &serde_json::json!({ key: value }))
        }
        ConfigAction::Unset { key } => {
            set(near, status, &key, None).await?;
            let text = format!("{key} has its default again");
            done(output, &text, &serde_json::json!({ key: null }))
        }
    }
}

fn warn_of_small_limit(key: &str, value: &Value) {
    let limit = TERMINATING
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(key));
    if limit
        .zip(value.as_u64())
        .is_some_and(|((_, usual), value)| value < *usual)
    {
        complain(&format!(
            "this limit is small, and it terminates each running workflow above it at its next \
             event; if it is a mistake, run `steadfast cluster config unset {key}` now"
        ));
    }
}

async fn read(
    near: &mut Admin,
    status: &admin::StatusResponse,
) -> Result<BTreeMap<String, Value>, Failure> {
    let mut leader = leader_of(near, status).await?;
    let answer = change(leader.get_config(admin::GetConfigRequest {})).await?;
    let values = answer.values.into_iter();
    // A value that is no JSON comes from an old cluster, and is shown as it is.
    let parse = |json: String| serde_json::from_str(&json).unwrap_or(Value::String(json));
    Ok(values.map(|(key, json)| (key, parse(json))).collect())
}

async fn set(
    near: &mut Admin,
    status: &admin::StatusResponse,
    key: &str,
    value: Option<String>,
) -> Result<(), Failure> {
    let mut leader = leader_of(near, status).await?;
    let key = key.to_owned();
    change(leader.set_config(admin::SetConfigRequest { key, value })).await?;
    Ok(())
}

fn list(values: &BTreeMap<String, Value>, output: Output) {
    match output {
        Output::Json => say(&serde_json::json!(values).to_string()),
        Output::Text if values.is_empty() => say("no key is set, so all defaults are in force"),
        Output::Text => {
            for (key, value) in values {
                let mark = if is_used(key) { "" } else { "  (no effect)" };
                say(&format!("{key} = {value}{mark}"));
            }
        }
    }
}
