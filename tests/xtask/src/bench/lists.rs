//! Fills a cluster with millions of workflows. Measures lists and counts of them, and the CPU of
//! further workflows beside that of an empty cluster.

use super::To;
use super::cluster::{self, Cluster};
use crate::{document, say, target_dir};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use steadfast_test_nodes::cpu_ms;

/// A third of them stays open.
const EXECUTIONS: u64 = 3_000_000;
/// Limit of the median time of a page, in milliseconds.
const P50_MS_MAX: f64 = 10.0;
/// The same for a sorted page.
const SORTED_P50_MS_MAX: f64 = 500.0;
/// Limit of the CPU of a workflow, relative to the empty cluster.
const CPU_FACTOR_MAX: f64 = 1.2;
const TURNS: usize = 5;
const TURN_WORKFLOWS: u32 = 20_000;
/// After the last turn, the nodes get this time to write their files.
const SETTLE: Duration = Duration::from_secs(35);

fn options(nodes: u32) -> [String; 2] {
    let attribute = "--search-attribute=BenchCustomer=Keyword";
    [format!("--nodes={nodes}"), attribute.to_owned()]
}

/// Returns a cluster with this many executions, and the measurements of its lists. The executions
/// that the folder `keep` has are used again.
pub(super) fn filled(
    nodes: u32,
    count: u64,
    keep: Option<&Path>,
) -> Result<(Cluster, Value), String> {
    let options = options(nodes);
    let options = options.each_ref().map(String::as_str);
    let full = match keep {
        Some(dir) => Cluster::on_data(cluster::program(), dir.to_owned(), &options, true)?,
        None => Cluster::start_with(&options)?,
    };
    let (all, open) = (count.to_string(), count.div_ceil(3).to_string());
    let report = full.measure(
        To::Leader,
        &["--executions", &all, "--open", &open, "--reuse"],
    )?;
    Ok((full, report))
}

pub(crate) fn run(nodes: u32, executions: Option<u64>, keep: Option<&Path>) -> Result<(), String> {
    cluster::build()?;
    let all = executions.unwrap_or(EXECUTIONS);
    let (full, report) = filled(nodes, all, keep)?;
    let open = all.div_ceil(3);
    let memory = report["rss_mib"].as_array().into_iter().flatten();
    let memory: Vec<String> = memory.map(ToString::to_string).collect();
    let mut text = format!(
        "{}\n`steadfast dev --nodes {nodes}` with {all} executions, of which {open} are open; \
         {:.0} started a second. Memory: {} MiB. A page has up to 100 executions.\n",
        document::setting(&cluster::program()),
        report["started_per_second"].as_f64().unwrap_or_default(),
        memory.join(" + "),
    );
    let measured = |key: &str| report[key].as_array().into_iter().flatten();
    for (key, name) in [("lists", "filter"), ("counts", "count")] {
        text += &format!("\n| {name} | found | p50 ms | longest of 20 ms |\n|---|---|---|---|\n");
        text.extend(measured(key).map(row));
    }
    say(&text);
    let empty = target_dir().join("bench-other");
    let options = options(nodes);
    let options = options.each_ref().map(String::as_str);
    let empty = Cluster::with_options(cluster::program(), empty, &options)?;
    let [empty_ms, full_ms] = cpu_of_a_workflow([&empty, &full])?;
    let factor = full_ms / empty_ms;
    let cpu = format!(
        "\nServer CPU of a further workflow: {full_ms:.3} ms, and {empty_ms:.3} ms on an empty \
         cluster. The ratio is {factor:.2}."
    );
    say(&cpu);
    if executions.is_none() {
        document::replace(super::DOCUMENT, "bench --lists", &(text + &cpu))?;
    }
    let missed = missed(&report["lists"], factor);
    match missed.is_empty() {
        true => Ok(()),
        false => Err(missed.join("; ")),
    }
}

/// Returns the limits that the lists and the ratio of the CPU break.
fn missed(lists: &Value, factor: f64) -> Vec<String> {
    let slow = lists.as_array().into_iter().flatten().filter_map(|list| {
        let query = list["query"].as_str().unwrap_or_default();
        let most = match query.contains("ORDER BY") {
            true => SORTED_P50_MS_MAX,
            false => P50_MS_MAX,
        };
        let is_slow = list["p50_ms"].as_f64().is_none_or(|p50| p50 > most);
        is_slow.then(|| format!("{query} takes more than {most} ms"))
    });
    let costly = format!("the ratio of the CPU is above {CPU_FACTOR_MAX}");
    slow.chain((factor > CPU_FACTOR_MAX).then_some(costly))
        .collect()
}

/// Runs the same load on both clusters in turns. Returns the CPU milliseconds of each for a
/// workflow. The time between the turns counts too, because the nodes merge files in it.
fn cpu_of_a_workflow(clusters: [&Cluster; 2]) -> Result<[f64; 2], String> {
    let workflows = TURN_WORKFLOWS.to_string();
    let load = ["--warmup", "0", "--workflows", &workflows];
    let before = [cpu_of(clusters[0])?, cpu_of(clusters[1])?];
    for turn in 0..TURNS {
        for index in [turn % 2, (turn + 1) % 2] {
            let report = clusters[index].measure(To::Leader, &load)?;
            let (speed, cpu) = (&report["per_second"], &report["servers"]["cpu"]);
            let name = ["empty", "full"][index];
            say(&format!("{name}: {speed} a second, {cpu} ms"));
        }
    }
    std::thread::sleep(SETTLE);
    let after = [cpu_of(clusters[0])?, cpu_of(clusters[1])?];
    let workflows = TURNS as f64 * f64::from(TURN_WORKFLOWS);
    Ok([0, 1].map(|index| (after[index] - before[index]) as f64 / workflows))
}

fn cpu_of(cluster: &Cluster) -> Result<u64, String> {
    let each = cluster.nodes()?.into_iter().map(|node| cpu_ms(node.pid));
    each.sum::<Result<u64, _>>()
        .map_err(|error| error.to_string())
}

/// Returns the row of a list or a count.
fn row(measured: &Value) -> String {
    let time = |name: &str| measured[name].as_f64().unwrap_or(f64::MAX);
    let query = measured["query"].as_str().filter(|it| !it.is_empty());
    let query = query.unwrap_or("(all)");
    // The random beginning of a workflow id would look like a commit in the manual.
    let id = query.strip_prefix("WorkflowId = '");
    let query = match id.and_then(|id| id.rsplit_once('-')) {
        Some((random, _)) => query.replace(random, "…"),
        None => query.to_owned(),
    };
    let (found, p50, longest) = (&measured["found"], time("p50_ms"), time("max_ms"));
    format!("| `{query}` | {found} | {p50:.1} | {longest:.1} |\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_leaves_out_the_random_part_of_an_id() {
        let shown = |query: &str| row(&serde_json::json!({ "query": query }));
        assert!(shown("WorkflowId = 'e5073d1a-7'").starts_with("| `WorkflowId = '…-7'` |"));
        assert!(shown("StartTime > '2026-01-01'").contains("'2026-01-01'"));
    }
}
