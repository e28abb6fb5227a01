//! Keeps a series of backups in an object store.

use rand::distr::{Alphanumeric, SampleString};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};
use steadfast_objects::{Options, list_all, open};
use steadfast_proto::internal::admin::v1::TakeMarkRequest;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_test_nodes::{S3Server, restore};
use steadfast_tests::client::Client;
use steadfast_tests::cluster::{Cluster, binary, connect};
use steadfast_tests::command::Answer;
use steadfast_tests::skipped::report_skipped;
use steadfast_tests::{Error, wait_for};

const KEY: &str = "e0e1e2e3e4e5e6e7e8e9eaebecedeeeff0f1f2f3f4f5f6f7f8f9fafbfcfdfeff\n";
const CHUNK_BYTES: u64 = 4 << 20;

/// The commands for one series.
#[derive(Clone)]
struct Series {
    url: String,
    variables: Vec<(String, String)>,
}

impl Series {
    fn in_folder(dir: &Path) -> Self {
        Self {
            url: format!("file://{}", dir.display()),
            variables: Vec::new(),
        }
    }

    fn with(&self, variable: &str, value: &str) -> Self {
        let mut other = self.clone();
        other.variables.push((variable.into(), value.into()));
        other
    }

    fn with_key(&self, file: &Path, key: &str) -> Self {
        fs::write(file, key).unwrap();
        self.with("STEADFAST_ENCRYPTION_KEY_FILE", file.to_str().unwrap())
    }

    async fn run(&self, words: &[&str]) -> Answer {
        let mut command = Command::new(binary().unwrap());
        command.args(words).envs(self.variables.clone());
        let output = tokio::process::Command::from(command).output().await;
        let output = output.unwrap();
        Answer {
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
            code: output.status.code(),
        }
    }

    async fn back_up(&self, cluster: &Cluster, id: u64, option: &str) -> Answer {
        let address = format!("--address={}", cluster.addresses(id).grpc);
        let into = format!("--into={}", self.url);
        self.run(&["backup", "--output=json", &into, &address, option])
            .await
    }

    async fn backed_up(&self, cluster: &Cluster, keep: u32) -> Value {
        let keep = format!("--keep-last={keep}");
        let answer = self.back_up(cluster, 1, &keep).await;
        answer.succeeded().unwrap().json().unwrap()
    }

    async fn verify(&self) -> Answer {
        self.run(&["verify-backup", &self.url]).await
    }

    /// Replaces the only node of a cluster.
    async fn restore(&self, cluster: &mut Cluster) -> Result<(), Error> {
        cluster.kill(1)?;
        let out = cluster.folder().join("restored");
        let nodes: Vec<_> = cluster.nodes().collect();
        let words = restore("test", Path::new(&self.url), &out, &nodes);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        self.run(&words).await.succeeded()?;
        cluster.move_data_dir(1, out.join("node-1"));
        cluster.restart(1)?;
        cluster.wait_ready(1).await
    }
}

fn client(cluster: &Cluster) -> Client {
    Client::new(&[&cluster.addresses(1).grpc])
}

/// Starts workflows that each add a megabyte to the state files. Waits for the merge of
/// these files, because it gives them new names. Returns the last run's id.
async fn fill(cluster: &Cluster, megabytes: usize) -> Result<String, Error> {
    let (client, mut run_id) = (client(cluster), String::new());
    let long = Alphanumeric.sample_string(&mut rand::rng(), 1_400_000);
    let mut admin = AdminServiceClient::new(connect(&cluster.addresses(1).grpc).await?);
    // The oldest layer does not count towards a merge, so it must have none of the payloads.
    admin.take_mark(TakeMarkRequest {}).await?;
    for left in (0..megabytes).rev() {
        let (id, input) = (format!("large-{left}"), [long[left..].into()]);
        run_id = client.start("load", &id, "nobody", &input).await?;
    }
    admin.take_mark(TakeMarkRequest {}).await?;
    let bytes_of = |kind: &str| -> u64 {
        let mut found = files(&cluster.data_dir(1));
        found.retain(|path| {
            path.file_name()
                .unwrap()
                .to_string_lossy()
                .starts_with(kind)
        });
        found
            .iter()
            .filter_map(|path| Some(path.metadata().ok()?.len()))
            .sum()
    };
    let is_merged = async || bytes_of("base-") > CHUNK_BYTES && bytes_of("delta-") < CHUNK_BYTES;
    until("the state files are merged", is_merged).await?;
    Ok(run_id)
}

/// Returns the files below a folder, in order.
fn files(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut found: Vec<PathBuf> = paths
        .flat_map(|entry| match entry.path() {
            path if path.is_dir() => files(&path),
            path => vec![path],
        })
        .collect();
    found.sort();
    found
}

fn bytes(summary: &Value) -> (u64, u64) {
    let number = |key: &str| summary[key].as_u64().unwrap();
    (number("sent_bytes"), number("bytes"))
}

async fn until(what: &str, is_true: impl AsyncFn() -> bool) -> Result<(), Error> {
    let late = || Error::TimedOut(what.to_owned());
    wait_for(super::LIMIT, async || {
        is_true().await.then_some(()).ok_or_else(late)
    })
    .await
}

#[track_caller]
fn assert_refused(answer: Answer, expected: &str) {
    assert!(!format!("{answer:?}").contains("hidden"), "{answer:?}");
    let line = answer.refused().unwrap();
    assert!(line.contains(expected), "{line}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_into_s3_continues_after_the_store_was_killed() -> Result<(), Error> {
    if !S3Server::is_installed() {
        report_skipped(S3Server::MISSING);
        return Ok(());
    }
    let mut cluster = Cluster::start(1).await?;
    let mut server = S3Server::start(cluster.folder())?;
    let without_key = Series {
        url: server.url("prod"),
        variables: server.variables(),
    };
    let series = without_key.with_key(&cluster.folder().join("key"), KEY);
    let options = Options {
        instance_credentials: false,
        variables: server.variables().into_iter().collect(),
    };
    let raw = open(&series.url, &options).unwrap();
    let run_id = fill(&cluster, 10).await?;

    let kill = async {
        until("a whole chunk is stored", async || {
            let chunks = list_all(&*raw, "files").await.unwrap();
            chunks.iter().any(|chunk| chunk.bytes > CHUNK_BYTES)
        })
        .await?;
        Ok::<_, Error>(server.kill()?)
    };
    let (broken, killed) = tokio::join!(series.back_up(&cluster, 1, "--mib-per-second=2"), kill);
    killed?;
    assert_refused(broken, "run the command again");
    server.restart()?;
    assert_refused(series.verify().await, "has no complete backup");
    let (sent, whole) = bytes(&series.backed_up(&cluster, 7).await);
    assert!(sent > 0 && sent + CHUNK_BYTES <= whole, "{sent} of {whole}");

    let late = client(&cluster)
        .start("load", "late", "nobody", &[])
        .await?;
    let (sent, whole) = bytes(&series.backed_up(&cluster, 7).await);
    assert!(sent > 0 && sent < whole / 100, "{sent} of {whole}");
    let listed = series.verify().await.succeeded()?.out;
    assert_eq!(listed.matches("/prod/backups/").count(), 2, "{listed}");
    for object in list_all(&*raw, "").await.unwrap() {
        let head = raw.get(&object.name, Some(0..8)).await.unwrap();
        assert!(steadfast_objects::is_encrypted(&head), "{object:?}");
    }

    assert_refused(without_key.verify().await, "give --encryption-key-file");
    let other = series.with_key(&cluster.folder().join("other"), &KEY.replace('e', "1"));
    assert_refused(other.back_up(&cluster, 1, "--update").await, "another key");
    let wrong = series.with("AWS_SECRET_ACCESS_KEY", "hidden");
    assert_refused(wrong.verify().await, "the secret access key is wrong");
    for (url, expected) in [
        ("s3://mistyped/prod", "the bucket does not exist"),
        ("s3://bucket/mistyped", "holds no series"),
        ("s3://id:hidden@bucket/prod", "must not contain"),
        ("s3:/bucket/prod", "must begin with s3://"),
        ("s3//bucket/prod", "must begin with s3://"),
    ] {
        assert_refused(series.run(&["verify-backup", url]).await, expected);
    }

    let before = client(&cluster).history("large-0", &run_id).await?;
    series.restore(&mut cluster).await?;
    assert!(client(&cluster).history("large-0", &run_id).await? == before);
    client(&cluster).history("late", &late).await?;
    let answer = series.back_up(&cluster, 1, "--keep-last=1").await;
    assert_refused(answer, "the backups of another cluster");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damage_in_a_series_is_found_and_the_next_backup_mends_it() -> Result<(), Error> {
    let mut cluster = Cluster::start(1).await?;
    let dir = cluster.folder().join("series");
    let series = Series::in_folder(&dir);
    let run_id = fill(&cluster, 5).await?;
    series.backed_up(&cluster, 7).await;
    let mut chunks = files(&dir.join("files")).into_iter();
    let last = chunks.find(|path| path.extension().unwrap() == "000001");
    let last = last.expect("a file has two chunks");
    let first = last.with_extension("000000");

    let mut damaged = fs::read(&first)?;
    damaged[1_000] ^= 1;
    fs::write(&first, damaged)?;
    assert_refused(series.verify().await, "the checksum of");
    fs::remove_file(&last)?;
    assert_refused(series.verify().await, "does not exist");
    let (sent, whole) = bytes(&series.backed_up(&cluster, 7).await);
    assert!(sent > CHUNK_BYTES, "{sent} of {whole}");
    series.verify().await.succeeded()?;

    let backups = files(&dir.join("backups"));
    fs::write(&backups[1], &fs::read(&backups[1])?[..100])?;
    assert_refused(series.verify().await, "is damaged");
    series.backed_up(&cluster, 7).await;
    let keyed = series.with_key(&cluster.folder().join("key"), KEY);
    assert_refused(keyed.verify().await, "is not encrypted");
    let folder = cluster.folder().to_str().unwrap();
    assert_refused(keyed.run(&["backup", "--into", folder]).await, "give a URL");
    let foreign = cluster.folder().join("foreign");
    fs::create_dir_all(foreign.join("log"))?;
    fs::write(foreign.join("log/1"), "theirs")?;
    let foreign = Series::in_folder(&foreign);
    let answer = foreign.back_up(&cluster, 1, "--keep-last=1").await;
    assert_refused(answer, "other objects, such as log/1");

    // No name and no content of a stray object ends a command with a panic.
    let mut random = StdRng::seed_from_u64(1);
    let record = fs::read(&backups[0])?;
    for sample in [
        "files/delta-1.18446744073709551615.4398046511103",
        "backups/2001-01-01T00-00-00Z-1",
    ]
    .repeat(200)
    {
        let mut name = sample.to_owned();
        let at = random.random_range("backups/".len()..name.len());
        name.replace_range(
            at..=at,
            ["", "9", "99", ".", "-", "Z"][random.random_range(0..6)],
        );
        fs::write(
            dir.join(name),
            &record[..random.random_range(0..record.len())],
        )?;
    }
    series.verify().await.refused()?;
    series.backed_up(&cluster, 1_000).await;

    Series::in_folder(&backups[0]).restore(&mut cluster).await?;
    client(&cluster).history("large-0", &run_id).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rotation_deletes_only_what_no_backup_and_no_other_writer_needs() -> Result<(), Error> {
    let cluster = Cluster::start(3).await?;
    let dir = cluster.folder().join("series");
    let series = Series::in_folder(&dir);
    for round in 0..3 {
        let id = format!("round-{round}");
        client(&cluster).start("load", &id, "nobody", &[]).await?;
        let writers = [1, 2, 3].map(|id| series.back_up(&cluster, id, "--keep-last=1"));
        for answer in futures::future::join_all(writers).await {
            answer.succeeded()?;
        }
        series.verify().await.succeeded()?;
    }

    let unused = dir.join("files/delta-1-0.5.000000");
    let (old_piece, new_piece) = (format!("log/{:020}-a", 1), format!("log/{:020}-a", 1 << 30));
    fs::create_dir(dir.join("log"))?;
    for name in [
        "files/delta-1-0.5.000000",
        "files/notes",
        &old_piece,
        &new_piece,
    ] {
        fs::write(dir.join(name), "bytes")?;
    }
    let lease = fs::File::create(dir.join("writers/other.adds"))?;
    series.backed_up(&cluster, 2).await;
    assert!(unused.exists());
    assert_eq!(files(&dir.join("backups")).len(), 2);
    assert_eq!(files(&dir.join("log")), [dir.join(&new_piece)]);
    fs::remove_file(dir.join(new_piece))?;

    lease.set_modified(SystemTime::now() - Duration::from_secs(301))?;
    let summary = series.backed_up(&cluster, 1).await;
    assert!(!unused.exists() && dir.join("files/notes").exists());
    assert_eq!(files(&dir.join("files")).len() - 1, summary["files"]);
    assert_eq!(files(&dir.join("backups")).len(), 1);
    assert_eq!(files(&dir.join("writers")).len(), 0);
    series.verify().await.succeeded()?;

    // A backup waits for a rotation, and only then looks which files it can count on.
    fs::write(dir.join("writers/other.deletes"), "")?;
    let rotation = async {
        let has_begun = async || files(&dir.join("writers")).len() == 2;
        until("the backup has a lease", has_begun).await?;
        fs::remove_dir_all(dir.join("files"))?;
        Ok::<_, Error>(fs::remove_file(dir.join("writers/other.deletes"))?)
    };
    let (summary, rotated) = tokio::join!(series.backed_up(&cluster, 1), rotation);
    rotated?;
    assert_eq!(summary["sent_bytes"], summary["bytes"]);
    series.verify().await.succeeded().map(drop)
}

async fn a_pack_stays_as_long_as_its_backup(scheme: &str) -> Result<(), Error> {
    let dir = tempfile::tempdir()?;
    let store = dir.path().join("store");
    fs::create_dir(&store)?;
    let options = [
        &format!("--object-store=file://{}", store.display()),
        r#"--dynamic-config-value=steadfast.packInterval="0s""#,
        r#"--dynamic-config-value=steadfast.historyLocalRetention="0s""#,
    ];
    let cluster = Cluster::start_with(1, &options).await?;
    let series = Series {
        url: format!("{scheme}{}/series", dir.path().display()),
        variables: Vec::new(),
    };
    let client = client(&cluster);
    let run = WorkflowExecution {
        workflow_id: "order".to_owned(),
        run_id: client.start("load", "order", "nobody", &[]).await?,
    };
    let mut service = client.service().await?;
    let terminate = wire::TerminateWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: Some(run.clone()),
        ..Default::default()
    };
    service.terminate_workflow_execution(terminate).await?;
    let http = &cluster.addresses(1).http;
    until("the run is in a pack", async || {
        let page = steadfast_net::http_get::get(http, "/metrics", super::LIMIT).await;
        String::from_utf8_lossy(&page.unwrap().1).contains("steadfast_packed_runs_total 1")
    })
    .await?;
    let pack = files(&store.join("packs")).remove(0);
    series.backed_up(&cluster, 7).await;

    let delete = wire::DeleteWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: Some(run),
    };
    service.delete_workflow_execution(delete).await?;
    for _ in 0..2 {
        series.backed_up(&cluster, 7).await;
    }
    assert!(pack.exists(), "the first backup needs the pack");
    until("rotation releases the pack", async || {
        series.backed_up(&cluster, 1).await;
        !pack.exists()
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_series_in_a_store_or_a_folder_holds_the_packs_of_its_backups() -> Result<(), Error> {
    let holds = ["file://", ""].map(a_pack_stays_as_long_as_its_backup);
    futures::future::try_join_all(holds).await.map(drop)
}
