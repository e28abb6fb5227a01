//! Runs a million workflows, and measures the first page of filtered lists of them, and counts.

use super::To;
use super::cluster::{self, Cluster};
use crate::{document, say};
use serde_json::Value;

const EXECUTIONS: &str = "1000000";
/// Limit of the median time of a page, in milliseconds.
const P50_MS_MAX: f64 = 10.0;

pub(crate) fn run() -> Result<(), String> {
    cluster::build()?;
    let cluster = Cluster::start_with(&["--search-attribute", "BenchCustomer=Keyword"])?;
    let report = cluster.measure(To::Leader, &["--executions", EXECUTIONS])?;
    let memory = report["rss_mib"].as_array().into_iter().flatten();
    let memory: Vec<String> = memory.map(ToString::to_string).collect();
    let mut text = format!(
        "{}\nThree nodes of `steadfast dev`, with {EXECUTIONS} executions, {:.0} started a \
         second. Memory: {} MiB. A page has up to 100 executions.\n\n\
         | filter | found | p50 ms | longest of 20 ms |\n|---|---|---|---|\n",
        document::setting(&cluster::program()),
        report["started_per_second"].as_f64().unwrap_or_default(),
        memory.join(" + "),
    );
    let mut slow = Vec::new();
    for list in report["lists"].as_array().into_iter().flatten() {
        text.push_str(&row(list));
        if list["p50_ms"].as_f64().is_none_or(|p50| p50 > P50_MS_MAX) {
            slow.push(list["query"].as_str().unwrap_or_default());
        }
    }
    text.push_str("\n| count | found | p50 ms | longest of 20 ms |\n|---|---|---|---|\n");
    for count in report["counts"].as_array().into_iter().flatten() {
        text.push_str(&row(count));
    }
    say(&text);
    document::replace(super::DOCUMENT, "bench --lists", &text)?;
    if slow.is_empty() {
        return Ok(());
    }
    let slow = slow.join("; ");
    Err(format!(
        "these lists take more than {P50_MS_MAX} ms: {slow}"
    ))
}

/// Returns the row of a list or a count.
fn row(measured: &Value) -> String {
    let time = |name: &str| measured[name].as_f64().unwrap_or(f64::MAX);
    let query = measured["query"].as_str().unwrap_or_default();
    let (found, p50, longest) = (&measured["found"], time("p50_ms"), time("max_ms"));
    format!("| `{query}` | {found} | {p50:.1} | {longest:.1} |\n")
}
