//! Notifications in the form of the Standard Webhooks specification: their secrets and their content.
//! `leader/notifications.rs` sends them.

mod secrets;

pub use secrets::Secrets;

use crate::leader::outgoing::http::allowed_addresses;
use crate::shard::Shard;
use prost::Message;
use serde_json::Value;
use steadfast_engine::notification::{self, KEY, Receiver};
use steadfast_engine::outgoing::SignedPost;
use steadfast_engine::{Fault, Timestamp};
use steadfast_gateway::{Payloads, to_text};
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;

const INFO: &str = "temporal.api.workflow.v1.WorkflowExecutionInfo";
pub(crate) const NO_SECRET: &str = "the leader has no secret to sign notifications; start each node \
     with --notification-secret-file FILE, where FILE holds whsec_ and 32 random bytes in Base64";

/// Returns the request for one attempt.
pub(crate) fn signed_post(
    secrets: &Secrets,
    receiver: &Receiver,
    workflow: &WorkflowExecutionInfo,
    now: Timestamp,
) -> Result<SignedPost, String> {
    // The long form of payloads is the one that the parsers of protobuf's JSON read.
    let json = to_text(INFO, &workflow.encode_to_vec(), Payloads::Long);
    let json = json.map_err(|error| format!("the run has no JSON form: {error}"))?;
    let head = format!(
        r#"{{"type":"workflow.closed","timestamp":"{}","data":{{"namespace":{},"rule":{},"workflow":"#,
        workflow.close_time.unwrap_or_default(),
        Value::from(receiver.namespace.as_str()),
        Value::from(receiver.rule.as_str()),
    );
    let body = [head.as_bytes(), &json, b"}}"].concat();
    let run_id = workflow.execution.as_ref().map_or("", |it| &it.run_id);
    // A full stop divides the signed parts, so the specification forbids it in the id.
    let id = format!("{run_id}_{}", receiver.rule).replace('.', "%2E");
    let timestamp = now.to_proto().seconds;
    Ok(SignedPost {
        signature: secrets.sign(&id, timestamp, &body),
        id,
        timestamp,
        body: body.into(),
    })
}

/// Returns why this node could not send the notifications of a value of the configuration. The engine
/// knows neither the secrets nor the patterns of addresses.
pub(crate) fn find_obstacle(shard: &Shard, key: &str, json: &str) -> Result<Option<String>, Fault> {
    let view = shard.view();
    let receivers = notification::receivers_of_value(&view, key, json)?;
    for receiver in &receivers {
        let (namespace, rule) = (&receiver.namespace, &receiver.rule);
        if let Err(why) = allowed_addresses(&view, namespace)?.check(&receiver.url) {
            let place = match namespace.as_str() {
                "" => String::new(),
                name => format!(" of the namespace {name}"),
            };
            return Ok(Some(format!(
                "{KEY}: {rule}.url: {why}; see callback.allowedAddresses{place}"
            )));
        }
    }
    let lacks_secret = !receivers.is_empty() && shard.notification_secrets().load().is_none();
    Ok(lacks_secret.then(|| format!("{KEY}: {NO_SECRET}")))
}
