//! Moved histories, and a store that fails.

use super::bucket::Bucket;
use super::site::{Site, secret};
use super::{LIMIT, until};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_test_nodes::{S3Server, Signal};
use steadfast_tests::cluster::Cluster;
use steadfast_tests::program::Program;
use steadfast_tests::sdk;
use tonic::Code;

const BACKLOG: &str = "steadfast_pack_backlog_age_seconds";

async fn python(site: &Site, script: &str, words: &[&str]) -> Program {
    let mut command = sdk::python(script).unwrap();
    command.args(["--address", site.address()]).args(words);
    let mut program = Program::start(script, &mut command).unwrap();
    program.wait_for_line("DONE", LIMIT).await.unwrap();
    program
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moved_run_works_as_before_and_no_workflow_waits_for_the_store() {
    let Some(mut bucket) = Bucket::start() else {
        return;
    };
    let site = Site::new(3, &bucket).start().await;
    let printed = python(&site, "stored.py", &["--step", "run"]).await;
    let run = WorkflowExecution {
        workflow_id: "stored".into(),
        run_id: printed.lines_with("RUN ")[0].replace("RUN ", ""),
    };
    let before = site.history(&run).await.unwrap();
    assert!(bucket.packs().await.is_empty());

    site.set("steadfast.historyLocalRetention", "0s").await;
    site.comes_to_move(&run).await;
    assert_eq!(site.history(&run).await.unwrap(), before);
    python(&site, "stored.py", &["--step", "use"]).await;
    assert!(site.metric("steadfast_recalled_runs_total").await >= 1.0);
    assert_eq!(site.history(&run).await.unwrap(), before);

    // A stopped process accepts connections, and answers nothing.
    bucket.server.signal(Signal::STOP).unwrap();
    let waiting = site.close("waiting").await;
    let local = site.history(&waiting).await.unwrap();
    python(&site, "hello.py", &["--task-queue", "q", "--count", "10"]).await;
    until("no backlog", async || site.metric(BACKLOG).await > 0.0).await;
    assert_eq!(site.history(&waiting).await.unwrap(), local);
    bucket.server.signal(Signal::CONT).unwrap();
    until("a backlog", async || site.metric(BACKLOG).await == 0.0).await;
    bucket.comes_to_hold(&secret("waiting")).await;
    bucket.comes_to_hold("Hello, number 9!").await;
    site.comes_to_move(&waiting).await;
    assert_eq!(site.history(&waiting).await.unwrap(), local);

    site.delete(&waiting).await.unwrap();
    assert_eq!(site.refusal(&waiting).await, Code::NotFound);
    bucket.comes_to_lose(&secret("waiting")).await;
    bucket.comes_to_hold("Hello, number 9!").await;

    a_wrong_bucket_or_key_is_named_at_the_start(&bucket).await;
}

async fn a_wrong_bucket_or_key_is_named_at_the_start(bucket: &Bucket) {
    let wrong_secret = "a-wrong-secret";
    for (url, secret, named) in [
        (
            "s3://misspelt/shop",
            S3Server::SECRET,
            "bucket does not exist",
        ),
        (&bucket.url, wrong_secret, "secret access key is wrong"),
    ] {
        let mut cluster = Cluster::new(1, &["--object-store", url]).unwrap();
        let mut variables = bucket.server.variables();
        variables.push(("AWS_SECRET_ACCESS_KEY".into(), secret.into()));
        cluster.set_variables(variables);
        cluster.restart(1).unwrap();
        let (code, output) = cluster.wait_for_end(1).await.unwrap();
        assert_eq!(code, Some(1), "{output}");
        assert!(output.contains(url) && output.contains(named), "{output}");
        assert!(!output.contains(secret), "{output}");
    }
}
