//! The token of an operation that runs a workflow, in the format of Temporal's SDKs. So a worker in another
//! language can cancel an operation that this SDK has started.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;

/// The kind of token that names a workflow.
const WORKFLOW_RUN: u32 = 1;

#[derive(Deserialize)]
struct Token {
    #[serde(default, rename = "v")]
    version: u32,
    #[serde(rename = "t")]
    kind: u32,
    #[serde(rename = "ns")]
    namespace: String,
    #[serde(rename = "wid")]
    workflow_id: String,
}

pub(crate) fn encode(namespace: &str, workflow_id: &str) -> String {
    let [namespace, workflow_id] = [namespace, workflow_id].map(serde_json::Value::from);
    let json = format!(r#"{{"t":{WORKFLOW_RUN},"ns":{namespace},"wid":{workflow_id}}}"#);
    URL_SAFE_NO_PAD.encode(json)
}

/// Returns the workflow id of a token; `None` if the text is no token of a workflow in this namespace.
pub(crate) fn workflow_id(text: &str, namespace: &str) -> Option<String> {
    let token: Token = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()?;
    let known = token.version == 0 && token.kind == WORKFLOW_RUN;
    let valid = known && token.namespace == namespace && !token.workflow_id.is_empty();
    valid.then_some(token.workflow_id)
}
