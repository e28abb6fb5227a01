//! Measures the views of the web page beside a million executions and a very long history.

use super::cluster::{self, Cluster};
use super::sampled::get;
use super::{To, lists};
use crate::program::run_in;
use crate::{document, say};
use serde_json::Value;
use std::path::Path;
use std::time::Instant;

const EXECUTIONS: u64 = 1_000_000;
/// Each is an event of the long history, and its workflow tasks add more.
const SIGNALS: &str = "50000";
/// By default, these limits stop such a history.
const RAISED_LIMITS: [&str; 2] = [
    "history.maximumSignalsPerExecution",
    "limit.historyCount.error",
];
/// Limit of the median time of a view, in milliseconds.
const P50_MS_MAX: f64 = 100.0;
const TRIES: usize = 20;
/// A history with more pages has a loop in its links.
const PAGES_MAX: usize = 10_000;

const VIEWS: [(&str, &str); 9] = [
    ("cluster", "/"),
    ("workflows", "/ui/workflows"),
    (
        "running workflows",
        "/ui/workflows?query=ExecutionStatus%3D%27Running%27",
    ),
    (
        "workflows of a rare type",
        "/ui/workflows?query=WorkflowType%3D%27Rare%27",
    ),
    ("task queues", "/ui/task-queues"),
    ("schedules", "/ui/schedules"),
    ("batch jobs", "/ui/batch-jobs"),
    ("workers", "/ui/workers"),
    ("configuration", "/ui/configuration"),
];

/// The times of some requests, in their order.
struct Measured {
    name: String,
    times_ms: Vec<f64>,
    largest_bytes: usize,
}

pub(crate) fn run(nodes: u32, executions: Option<u64>, keep: Option<&Path>) -> Result<(), String> {
    cluster::build()?;
    let count = executions.unwrap_or(EXECUTIONS);
    let (cluster, _) = lists::filled(nodes, count, keep)?;
    write_long_history(&cluster)?;
    let address = cluster.nodes()?.swap_remove(0).http;
    let measured = measure_views(&address)?;
    let mut text = format!(
        "{}\n`steadfast dev --nodes {nodes}` with {count} executions, of which a third are open.\n\n\
         | view | first ms | p50 ms | longest ms | largest KiB |\n|---|---|---|---|---|\n",
        document::setting(&cluster::program()),
    );
    text.extend(measured.iter().map(Measured::row));
    say(&text);
    if count >= EXECUTIONS {
        document::replace(super::DOCUMENT, "bench --page", &text)?;
    }
    match measured.iter().find(|view| view.p50_ms() > P50_MS_MAX) {
        Some(slow) => Err(format!("{} takes more than {P50_MS_MAX} ms", slow.name)),
        None => Ok(()),
    }
}

fn write_long_history(cluster: &Cluster) -> Result<(), String> {
    let (program, leader) = (cluster::program(), cluster.address(To::Leader)?);
    for key in RAISED_LIMITS {
        let set = [
            "cluster",
            "config",
            "set",
            key,
            "200000",
            "--address",
            &leader,
        ];
        run_in(Path::new("."), &program.to_string_lossy(), &set)?;
    }
    let report = cluster.measure(To::Leader, &["--signals", SIGNALS])?;
    match report["failed"].as_u64() {
        Some(0) => Ok(()),
        _ => Err(format!("the long history lacks signals: {report}")),
    }
}

fn measure_views(address: &str) -> Result<Vec<Measured>, String> {
    let mut measured = Vec::new();
    let mut repeat = |name: &str, path: &str| {
        let mut view = Measured::new(name);
        (0..TRIES).try_for_each(|_| view.fetch(address, path).map(drop))?;
        measured.push(view);
        Ok::<(), String>(())
    };
    for (name, path) in VIEWS {
        repeat(name, path)?;
    }
    let (waiting, _) = newest(address, "WorkflowType%3D%27Type+3%27")?;
    repeat("a workflow with a short history", &waiting)?;
    let (long, events) = newest(address, "WorkflowType%3D%27bench%27")?;
    repeat(&format!("a workflow with {events} events"), &long)?;
    measured.push(walk_pages(address, long)?);
    Ok(measured)
}

/// Returns the view of the newest workflow that matches a filter, and the length of its history.
fn newest(address: &str, query: &str) -> Result<(String, String), String> {
    let text_at = |rest: &str, pointer: &str| {
        let path = format!("/api/v1/namespaces/default/workflows{rest}");
        let body = get(address, &path).map_err(|error| format!("{path}: {error}"))?;
        let json: Value = serde_json::from_str(&body).unwrap_or_default();
        let found = json.pointer(pointer).and_then(Value::as_str);
        let missing = || format!("{path} has no {pointer}");
        found.map(str::to_owned).ok_or_else(missing)
    };
    let list = format!("?pageSize=1&query={query}");
    let id = text_at(&list, "/executions/0/execution/workflowId")?;
    let events = text_at(&format!("/{id}"), "/workflowExecutionInfo/historyLength")?;
    Ok((format!("/ui/workflow?id={id}"), events))
}

/// Follows the links to the next page of a history, to its end.
fn walk_pages(address: &str, first: String) -> Result<Measured, String> {
    let mut pages = Measured::new("");
    let mut path = first;
    for count in 1..=PAGES_MAX {
        let Some(next) = next_page(&pages.fetch(address, &path)?) else {
            pages.name = format!("each of its {count} pages");
            return Ok(pages);
        };
        path = next;
    }
    Err(format!("the history has more than {PAGES_MAX} pages"))
}

/// Returns the target of the link with `rel="next"`.
fn next_page(html: &str) -> Option<String> {
    let tags = html.split('<').filter_map(|rest| rest.split('>').next());
    let mut links = tags.filter(|tag| tag.contains(" rel=\"next\""));
    let target = links
        .next()?
        .split_once("href=\"")?
        .1
        .split(['"', '#'])
        .next()?;
    Some(target.replace("&amp;", "&"))
}

impl Measured {
    fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            times_ms: Vec::new(),
            largest_bytes: 0,
        }
    }

    /// Gets a view over a new connection, and notes the time until its last byte.
    fn fetch(&mut self, address: &str, path: &str) -> Result<String, String> {
        let begun = Instant::now();
        let body = get(address, path).map_err(|error| format!("{path}: {error}"))?;
        self.times_ms.push(begun.elapsed().as_secs_f64() * 1_000.0);
        self.largest_bytes = self.largest_bytes.max(body.len());
        Ok(body)
    }

    fn p50_ms(&self) -> f64 {
        let mut sorted = self.times_ms.clone();
        sorted.sort_unstable_by(f64::total_cmp);
        sorted[sorted.len() / 2]
    }

    fn row(&self) -> String {
        let (name, first, p50) = (&self.name, self.times_ms[0], self.p50_ms());
        let longest = self.times_ms.iter().copied().fold(0.0, f64::max);
        let kib = self.largest_bytes.div_ceil(1024);
        format!("| {name} | {first:.1} | {p50:.1} | {longest:.1} | {kib} |\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_link_to_the_next_page_is_followed() {
        let last = r#"<a href="/first">First</a><p>text with rel="next"</p>"#;
        assert_eq!(next_page(last), None);
        let more = format!(r#"{last}<a rel="next" href="/w?id=a&amp;page=2#events">Next</a>"#);
        assert_eq!(next_page(&more).as_deref(), Some("/w?id=a&page=2"));
    }
}
