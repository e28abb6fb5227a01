//! What a moved run costs: local bytes, and requests to write and to read it.

use super::super::cluster::{Cluster, json_output};
use super::super::{To, sampled};
use super::Finding;
use super::stage::{Stage, known, move_rest, text};
use std::thread::sleep;
use std::time::Duration;

const RUN_BYTES_MAX: u64 = 1_000;
/// The size of each input and result.
const PAYLOAD_BYTES: [u64; 2] = [100, 8_000];
/// Merges get this many pauses to free the space of the moved records.
const MERGE_PAUSES: u32 = 20;
const MERGE_PAUSE: Duration = Duration::from_secs(2);
/// The start, its workflow task and the termination add three events.
const SIGNALS: u64 = 97;

/// Runs workflows of one activity, moves them, and weighs the files of the state.
pub(super) fn local_bytes(stage: &Stage) -> Result<Finding, String> {
    let (s3, runs) = (stage.s3()?, stage.size(5_000, 500));
    let mut sizes = Vec::new();
    for payload_bytes in PAYLOAD_BYTES {
        let cluster = stage.moving(&format!("payloads-{payload_bytes}"), 1, &s3)?;
        run_workflows(&cluster, runs, payload_bytes)?;
        move_rest(&cluster, runs)?;
        let mut bytes = state_bytes(stage, &cluster)? / runs;
        for _ in 0..MERGE_PAUSES {
            if bytes <= RUN_BYTES_MAX {
                break;
            }
            sleep(MERGE_PAUSE);
            bytes = state_bytes(stage, &cluster)? / runs;
        }
        sizes.push(bytes);
    }
    let cases = PAYLOAD_BYTES.iter().zip(&sizes);
    let cases = cases.map(|(payload, bytes)| format!("{bytes} B with payloads of {payload} B"));
    Ok(Finding {
        what: "local bytes of a moved run".into(),
        target: "at most 1 KB, whatever its payloads",
        measured: cases.collect::<Vec<_>>().join(", "),
        is_met: sizes.iter().all(|bytes| *bytes <= RUN_BYTES_MAX),
        details: String::new(),
    })
}

/// Reads each of many moved histories once, so that no cache has it.
pub(super) fn history_requests(stage: &Stage) -> Result<Finding, String> {
    let (s3, runs) = (stage.s3()?, stage.size(200, 20));
    let cluster = stage.moving("histories", 1, &s3)?;
    let load = format!("--workflows {runs} --signals {SIGNALS}");
    json_output(&mut known(&cluster, "fill", &load)?)?;
    move_rest(&cluster, runs)?;
    let nodes = cluster.nodes()?;
    let bytes = |operation| {
        let name = format!("steadfast_object_bytes_total{{operation=\"{operation}\"}}");
        sampled::sum(&nodes, &name)
    };
    let (requests_before, read_before) = (requests(&cluster)?, bytes("get")?);
    json_output(&mut known(&cluster, "compare", &load)?)?;
    let requests = requests(&cluster)? - requests_before;
    if requests < runs {
        return Err(format!(
            "{requests} requests: not all {runs} runs had moved"
        ));
    }
    let (read, stored) = (bytes("get")? - read_before, bytes("put")?);
    Ok(Finding {
        what: "a moved history of 100 events".into(),
        target: "one ranged read",
        measured: format!(
            "{:.2} requests, for {} of the store's {stored} bytes",
            requests as f64 / runs as f64,
            read / runs
        ),
        is_met: requests == runs && read <= stored,
        details: String::new(),
    })
}

/// Counts each request after the start of a cluster with default packs.
pub(super) fn pack_requests(stage: &Stage) -> Result<Finding, String> {
    let (s3, runs) = (stage.s3()?, stage.size(20_000, 2_000));
    let cluster = stage.moving("small", 1, &s3)?;
    sampled::wait_until_idle(&cluster.leader()?)?;
    let before = requests(&cluster)?;
    run_workflows(&cluster, runs, PAYLOAD_BYTES[0])?;
    move_rest(&cluster, runs)?;
    let requests = requests(&cluster)? - before;
    Ok(Finding {
        what: "requests to the store".into(),
        target: "at most one for 1,000 small closed runs",
        measured: format!(
            "{:.2} ({requests} for {runs} runs)",
            requests as f64 * 1_000.0 / runs as f64
        ),
        is_met: requests > 0 && requests * 1_000 <= runs,
        details: String::new(),
    })
}

/// Returns the requests of all kinds that the nodes have sent to the store.
fn requests(cluster: &Cluster) -> Result<u64, String> {
    let nodes = cluster.nodes()?;
    let count = |operation| {
        let name = format!("steadfast_object_requests_total{{operation=\"{operation}\"}}");
        sampled::sum(&nodes, &name)
    };
    ["put", "get", "list", "delete"]
        .map(count)
        .into_iter()
        .sum()
}

fn run_workflows(cluster: &Cluster, runs: u64, payload_bytes: u64) -> Result<(), String> {
    let load = format!("--warmup=0 --workflows={runs} --payload-bytes={payload_bytes}");
    let report = cluster.measure(To::Leader, &load.split(' ').collect::<Vec<_>>())?;
    match report["completed"] == runs {
        true => Ok(()),
        false => Err(format!("a workflow failed: {}", report["last_error"])),
    }
}

/// A backup has the files of the state, with all changes and without the log.
fn state_bytes(stage: &Stage, cluster: &Cluster) -> Result<u64, String> {
    let (address, out) = (cluster.address(To::Leader)?, stage.path("backup"));
    let (address, to) = (format!("--address={address}"), out.to_string_lossy());
    let made = cluster.output(&["backup", "--output=json", &address, "--out", &to])?;
    std::fs::remove_dir_all(&out).map_err(text)?;
    let bytes = made["bytes"].as_u64();
    bytes.ok_or_else(|| "the backup has no size".into())
}
