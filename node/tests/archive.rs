//! What the archive reads from its store, at the limits of one call.

use crate::parts::options;
use std::sync::Arc;
use std::time::Duration;
use steadfast::node::Node;
use steadfast_objects::{MemoryStore, Store};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::ArchivalState;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_server::packs::{PackSizes, attach};
use tonic::{Code, Status};

type Channel = tonic::transport::Channel;
type Client = wire::workflow_service_client::WorkflowServiceClient<Channel>;
type Admin = admin::admin_service_client::AdminServiceClient<Channel>;

const PACKS_MAX: usize = 512;
const TAILS_MAX: usize = 32;
const PATIENCE: Duration = Duration::from_secs(90);

macro_rules! request {
    ($name:ident $(, $field:ident: $value:expr)*) => {
        wire::$name { namespace: "default".into(), $($field: $value,)* ..Default::default() }
    };
}

/// Archives one run more than a call can look at, each in a pack of its own.
async fn fill(client: &Client, admin: &mut Admin) -> Vec<WorkflowExecution> {
    for (key, value) in [
        ("system.namespaceMinRetentionLocal", r#""1s""#),
        ("steadfast.packInterval", r#""0s""#),
    ] {
        let (key, value) = (key.to_owned(), Some(value.to_owned()));
        let request = admin::SetConfigRequest { key, value };
        admin.set_config(request).await.unwrap();
    }
    let (mut client, mut update) = (client.clone(), request!(UpdateNamespaceRequest));
    let config = update.config.get_or_insert_default();
    config.set_history_archival_state(ArchivalState::Enabled);
    config.workflow_execution_retention_ttl = Duration::from_secs(1).try_into().ok();
    client.update_namespace(update).await.unwrap();
    let mut runs = Vec::new();
    for number in 0..=PACKS_MAX {
        let workflow_id = number.to_string();
        let mut start = request!(StartWorkflowExecutionRequest, workflow_id: workflow_id.clone());
        start.workflow_type.get_or_insert_default().name = "T".into();
        start.task_queue.get_or_insert_default().name = "q".into();
        let started = client.start_workflow_execution(start).await.unwrap();
        let run = WorkflowExecution {
            workflow_id,
            run_id: started.into_inner().run_id,
        };
        let stop =
            request!(TerminateWorkflowExecutionRequest, workflow_execution: Some(run.clone()));
        client.terminate_workflow_execution(stop).await.unwrap();
        runs.push(run);
    }
    let emptied = async {
        let count = request!(CountWorkflowExecutionsRequest);
        loop {
            let counted = client.count_workflow_executions(count.clone()).await;
            if counted.unwrap().get_ref().count == 0 {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(PATIENCE, emptied).await.unwrap();
    runs
}

/// Returns the number of entries on each page, and the error that has ended the list.
async fn pages(client: &mut Client, query: &str) -> (Vec<usize>, Option<Status>) {
    let mut request = request!(ListArchivedWorkflowExecutionsRequest, query: query.into());
    let mut pages = Vec::new();
    while pages.is_empty() || !request.next_page_token.is_empty() {
        let listed = client.list_archived_workflow_executions(request.clone());
        let page = match listed.await {
            Ok(page) => page.into_inner(),
            Err(status) => return (pages, Some(status)),
        };
        pages.push(page.executions.len());
        request.next_page_token = page.next_page_token;
    }
    (pages, None)
}

async fn is_archived(client: &mut Client, run: &WorkflowExecution) -> Result<bool, Code> {
    let request = request!(GetWorkflowExecutionHistoryRequest, execution: Some(run.clone()));
    let answer = client.get_workflow_execution_history(request).await;
    answer
        .map(|answer| answer.get_ref().archived)
        .map_err(|status| status.code())
}

#[tokio::test]
async fn a_call_reads_few_packs_and_a_lost_one_can_be_skipped() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options::options(dir.path())).await.unwrap();
    let store = MemoryStore::new();
    let sizes = PackSizes {
        pack_runs: 1,
        ..PackSizes::of(&Default::default())
    };
    attach(node.shard(), Arc::new(store.clone()), sizes);
    let address = format!("http://{}", node.addresses().grpc);
    let mut client = Client::connect(address.clone()).await.unwrap();
    let mut admin = Admin::connect(address).await.unwrap();
    let runs = fill(&client, &mut admin).await;
    let client = &mut client;

    let before = store.requests();
    let mut unknown = runs[7].clone();
    unknown.run_id = "0a1b2c3d-0000-4000-8000-000000000001".into();
    assert_eq!(is_archived(client, &unknown).await, Err(Code::NotFound));
    let (early, _) = pages(client, "CloseTime < '2020-01-01T00:00:00Z'").await;
    assert_eq!((early, store.requests()), (vec![0], before));
    assert_eq!(is_archived(client, &runs[7]).await, Ok(true));
    assert!(store.requests() <= before + 4);

    let (oldest, _) = pages(client, "WorkflowId = '0'").await;
    assert_eq!(oldest, [0, 1]);

    let is_fourth = |name: &String| name.contains("/0000000004-");
    let lost = store.objects().into_keys().find(is_fourth).unwrap();
    store.delete(&lost).await.unwrap();
    let (sizes, error) = pages(client, "").await;
    let error = error.unwrap();
    assert_eq!(error.code(), Code::DataLoss, "{error}");
    assert_eq!(sizes.iter().max(), Some(&TAILS_MAX));
    let (_, advice) = error.message().split_once("add the filter ").unwrap();
    let (older, error) = pages(client, advice).await;
    assert!(error.is_none(), "{error:?}");
    assert_eq!(sizes.iter().chain(&older).sum::<usize>(), PACKS_MAX);

    // An import would replace the namespace, and an abort would delete its archive.
    let request = admin::DescribeImportRequest {
        namespace: "default".into(),
        ..Default::default()
    };
    let described = admin.describe_import(request).await.unwrap().into_inner();
    assert!(described.obstacle.contains("has executions"));
    node.stop().await;
}
