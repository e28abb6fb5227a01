//! Temporal's archival, with Temporal's command line.

use super::bucket::Bucket;
use super::site::{Site, call, secret};
use super::until;
use crate::manual::pages;
use crate::temporal_command::Temporal;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Code, Status};

const UPDATE: &str = "operator namespace update";
const STATE: &str = "--history-archival-state";

/// Returns the ids of all pages.
async fn archived(site: &Site, query: &str) -> Result<Vec<String>, Status> {
    let mut request = wire::ListArchivedWorkflowExecutionsRequest {
        namespace: site.namespace.into(),
        page_size: 2,
        query: query.into(),
        ..Default::default()
    };
    let mut ids = Vec::new();
    loop {
        let page = call!(site, list_archived_workflow_executions, request.clone())?;
        assert!(page.executions.len() <= 2);
        let runs = page.executions.into_iter();
        ids.extend(runs.map(|run| run.execution.unwrap().workflow_id));
        if page.next_page_token.is_empty() {
            return Ok(ids);
        }
        request.next_page_token = page.next_page_token;
    }
}

async fn retention_ends(site: &Site) {
    let request = wire::CountWorkflowExecutionsRequest {
        namespace: site.namespace.into(),
        query: "ExecutionStatus != 'Running'".into(),
    };
    until("a closed run is left", async || {
        let counted = call!(site, count_workflow_executions, request.clone());
        counted.unwrap().count == 0
    })
    .await;
}

fn named(run: &WorkflowExecution) -> String {
    format!("--workflow-id {} --run-id {}", run.workflow_id, run.run_id)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_archive_lists_shows_and_deletes_runs_after_their_retention() {
    let Some(mut bucket) = Bucket::start() else {
        return;
    };
    let mut site = Site::new(3, &bucket).start().await;
    site.namespace = "shop";
    let Some(temporal) = Temporal::at(site.address(), site.namespace) else {
        return;
    };
    enable(&temporal, &bucket.url);
    let mut runs = Vec::new();
    for id in ["a", "b", "c", "d", "e"] {
        runs.push(site.close(id).await);
    }
    let history = site.history(&runs[0]).await.unwrap();
    retention_ends(&site).await;

    assert_eq!(site.history(&runs[0]).await.unwrap(), history);
    let first = named(&runs[0]);
    let shown = temporal.run(&format!("workflow show {first} --detailed"));
    assert!(shown.contains(&secret("a")), "{shown}");
    let described = temporal.run(&format!("workflow describe {first}"));
    assert!(described.contains("orders"), "{described}");
    let listed = temporal.run("workflow list --archived --page-size 2");
    assert_eq!(listed.matches("Terminated").count(), 5, "{listed}");
    filters_select_runs(&site, &runs[1]).await;

    let deleted = named(&runs[1]);
    temporal.run(&format!("workflow delete {deleted}"));
    temporal.fails(&format!("workflow show {deleted}"), "not found");
    let again = site.delete(&runs[1]).await.unwrap_err();
    assert_eq!(again.code(), Code::NotFound);
    assert_eq!(archived(&site, "").await.unwrap(), ["e", "d", "c", "a"]);
    the_manual_works(&site, &temporal).await;
    a_deletion_removes_each_copy(&site, &temporal).await;
    bucket.comes_to_lose(&secret("b")).await;
    bucket.comes_to_lose(&secret("order-7")).await;

    site.restart().await;
    bucket.server.kill().unwrap();
    only_archived_runs_need_the_store(&site, &runs[0]).await;
    // The operator ends the wait of the retention.
    temporal.run(&format!("{UPDATE} {STATE} disabled"));
    retention_ends(&site).await;
    bucket.server.restart().unwrap();
    assert_eq!(site.history(&runs[0]).await.unwrap(), history);
    assert_eq!(archived(&site, "").await.unwrap(), ["e", "d", "c", "a"]);

    site.set("steadfast.archiveRetention", "1s").await;
    until("an object", async || bucket.packs().await.is_empty()).await;
    assert_eq!(site.refusal(&runs[0]).await, Code::NotFound);
    assert!(archived(&site, "").await.unwrap().is_empty());

    site.set("steadfast.archiveRetention", "forever").await;
    temporal.run(&format!("{UPDATE} {STATE} enabled"));
    site.close("last").await;
    retention_ends(&site).await;
    bucket.comes_to_hold(&secret("last")).await;
    temporal.run("operator namespace delete --yes");
    until("an object", async || bucket.packs().await.is_empty()).await;
}

/// Runs the commands of the manual, in this test's namespace.
async fn the_manual_works(site: &Site, temporal: &Temporal) {
    let run = site.close("order-7").await;
    retention_ends(site).await;
    for command in pages::commands_in(&pages::read("docs/operate/archive.md")) {
        let command = command.replace("RUN_ID", &run.run_id);
        let mut parts = command.split('"');
        let words = parts.next().unwrap().split_whitespace().skip(1);
        let (succeeded, text) = temporal.output_of(&words.chain(parts.next()).collect::<Vec<_>>());
        assert!(succeeded, "{command}: {text}");
        assert_eq!(
            text.contains("Terminated  order-7"),
            command.contains(" list "),
            "{text}"
        );
    }
    assert_eq!(site.refusal(&run).await, Code::NotFound);
}

/// Imports an archived run from a file, so that the state and the archive both have it.
async fn a_deletion_removes_each_copy(site: &Site, temporal: &Temporal) {
    let run = site.close("twice").await;
    retention_ends(site).await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let history = temporal.run(&format!("workflow show {} --output json", named(&run)));
    std::fs::write(&file, history).unwrap();
    let path = file.path().to_str().unwrap();
    temporal.run(&format!("{UPDATE} --retention 1h"));
    site.run(&["import", "--file", path, "--namespace", site.namespace])
        .await;
    site.delete(&run).await.unwrap();
    assert_eq!(site.refusal(&run).await, Code::NotFound);
    let listed = archived(site, "WorkflowId = 'twice'").await;
    assert!(listed.unwrap().is_empty());
    temporal.run(&format!("{UPDATE} --retention 1s"));
}

fn enable(temporal: &Temporal, url: &str) {
    let create = format!("operator namespace create --retention 1s {STATE} enabled");
    temporal.fails(&format!("{create} --history-uri s3://other/shop"), url);
    temporal.run(&format!(
        "{create} --history-uri {url}/ --visibility-archival-state enabled"
    ));
    let described = temporal.run("operator namespace describe");
    let counts = ["Enabled", url].map(|text| described.matches(text).count());
    assert_eq!(counts, [2, 2], "{described}");
}

async fn filters_select_runs(site: &Site, second: &WorkflowExecution) {
    let by_run = format!("RunId = '{}'", second.run_id);
    for (query, ids) in [
        ("", "edcba"),
        ("WorkflowId IN ('a', 'd', 'x')", "da"),
        ("WorkflowId != 'a' AND WorkflowType = 'Order'", "edcb"),
        ("CloseTime > '2020-01-01T00:00:00Z'", "edcba"),
        ("ExecutionStatus = 'Completed' OR WorkflowId = 'c'", "c"),
        (&by_run, "b"),
    ] {
        assert_eq!(
            archived(site, query).await.unwrap().concat(),
            ids,
            "{query}"
        );
    }
    for query in [
        "Nothing = 1",
        "ORDER BY StartTime",
        "GROUP BY ExecutionStatus",
    ] {
        let refusal = archived(site, query).await.unwrap_err();
        assert_eq!(refusal.code(), Code::InvalidArgument, "{query}");
    }
}

async fn only_archived_runs_need_the_store(site: &Site, run: &WorkflowExecution) {
    let waiting = site.close("waiting").await;
    assert_eq!(site.refusal(run).await, Code::Unavailable);
    let refusal = archived(site, "").await.unwrap_err();
    assert_eq!(refusal.code(), Code::Unavailable);
    let early = archived(site, "CloseTime < '2020-01-01T00:00:00Z'").await;
    assert!(early.unwrap().is_empty());
    let deleted = site.open("deleted").await;
    site.delete(&deleted).await.unwrap();
    assert_eq!(site.refusal(&deleted).await, Code::NotFound);
    for run_id in [String::new(), uuid::Uuid::new_v4().to_string()] {
        let workflow_id = run.workflow_id.clone();
        let unknown = WorkflowExecution {
            workflow_id,
            run_id,
        };
        assert_eq!(site.refusal(&unknown).await, Code::NotFound);
    }
    let mut request = site.history_request(run);
    request.skip_archival = true;
    let skipped = call!(site, get_workflow_execution_history, request);
    assert_eq!(skipped.unwrap_err().code(), Code::NotFound);
    assert_eq!(site.history(&waiting).await.unwrap().len(), 3);
}
