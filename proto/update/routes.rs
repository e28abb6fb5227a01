//! Reads the HTTP routes from Temporal's `.proto` files. The crate's descriptor set lacks them,
//! because `prost-types` keeps no extensions.

use protox::prost_reflect::{DynamicMessage, MethodDescriptor, Value};
use std::error::Error;
use std::path::Path;

const SERVICES: [&str; 2] = [
    "temporal/api/workflowservice/v1/service.proto",
    "temporal/api/operatorservice/v1/service.proto",
];
const VERBS: [&str; 5] = ["get", "post", "put", "patch", "delete"];
/// Each route exists a second time without this prefix.
const PREFIX: &str = "/api/v1/";
const HEAD: &str = "# Written by proto/update. Columns: path, verb, body field or `-`, RPC.\n";

/// Returns a line for each route, sorted. `protos` is the crate's folder of that name.
pub fn table(protos: &Path) -> Result<String, Box<dyn Error>> {
    let mut compiler = protox::Compiler::new([protos.join("api_upstream"), protos.to_owned()])?;
    let pool = compiler.open_files(SERVICES)?.descriptor_pool();
    let http = pool.get_extension_by_name("google.api.http");
    let http = http.ok_or("google.api.http is not defined")?;
    let mut lines = Vec::new();
    for service in pool.services() {
        for method in service.methods() {
            if let Value::Message(rule) = &*method.options().get_extension(&http) {
                add(&mut lines, &method, rule)?;
            }
        }
    }
    lines.sort();
    Ok(HEAD.to_owned() + &lines.concat())
}

fn add(
    lines: &mut Vec<String>,
    method: &MethodDescriptor,
    rule: &DynamicMessage,
) -> Result<(), Box<dyn Error>> {
    let text = |name| {
        let value = rule.get_field_by_name(name)?;
        Some(value.as_str()?.to_owned()).filter(|text| !text.is_empty())
    };
    let rpc = method.full_name();
    if text("response_body").is_some() || rule.has_field_by_name("custom") {
        return Err(format!("{rpc} has a kind of route that node/gateway cannot serve").into());
    }
    for verb in VERBS {
        if let Some(path) = text(verb).filter(|path| path.starts_with(PREFIX)) {
            let (verb, body) = (verb.to_uppercase(), text("body").unwrap_or("-".into()));
            lines.push(format!("{path} {verb} {body} {rpc}\n"));
        }
    }
    let more = rule.get_field_by_name("additional_bindings");
    let more = more.as_deref().and_then(Value::as_list).unwrap_or_default();
    more.iter()
        .filter_map(Value::as_message)
        .try_for_each(|rule| add(lines, method, rule))
}
