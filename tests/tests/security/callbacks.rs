//! Who may attach the callback that completes a Nexus operation.

use crate::http_api::nexus::{create_endpoint, poll, start_of};
use crate::security::secured::{self, Secured};
use steadfast_proto::temporal::common::v1::{Callback, callback};
use steadfast_proto::temporal::nexus::v1::StartOperationRequest;
use steadfast_proto::temporal::nexus::v1::endpoint_target::{Variant, Worker};
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Code;

/// Starts an operation of the namespace `own`, and returns what its handler in `other` gets.
async fn start_operation(secured: &Secured) -> StartOperationRequest {
    let worker = Worker {
        namespace: "other".to_owned(),
        task_queue: "orders".to_owned(),
    };
    let mut operator = OperatorServiceClient::new(secured.connection(1, &secured.admin_key));
    let endpoint = create_endpoint("shop", Variant::Worker(worker));
    operator.create_nexus_endpoint(endpoint).await.unwrap();
    set(secured, "nexusoperation.enableStandalone", "true").await;
    let request = wire::StartNexusOperationExecutionRequest {
        namespace: "own".to_owned(),
        operation_id: "o".to_owned(),
        endpoint: "shop".to_owned(),
        service: "s".to_owned(),
        operation: "o".to_owned(),
        ..Default::default()
    };
    let mut service = secured.service(1, &secured.admin_key);
    service
        .start_nexus_operation_execution(request)
        .await
        .unwrap();
    let task = service.poll_nexus_task_queue(poll("other")).await.unwrap();
    start_of(task.get_ref()).clone()
}

async fn set(secured: &Secured, key: &str, value: &str) {
    secured
        .run(1, &["cluster", "config", "set", key, value])
        .await;
}

#[tokio::test]
async fn a_reader_of_the_caller_cannot_complete_its_operation_from_a_third_namespace() {
    let secured = Secured::start(1, &["--namespace", "third"]).await;
    let handed = start_operation(&secured).await;
    let nexus = callback::Nexus {
        url: handed.callback,
        header: handed.callback_header,
    };
    let callback = Callback {
        variant: Some(callback::Variant::Nexus(nexus)),
        ..Default::default()
    };
    for (namespace, [first, second], code) in [
        ("third", ["own:read", "third:write"], Code::PermissionDenied),
        ("third", ["own:write", "third:write"], Code::Ok),
        ("other", ["other:worker", "other:write"], Code::Ok),
    ] {
        let args = [
            "key", "create", "--owner", "o", "--role", first, "--role", second,
        ];
        let key = secured.run(1, &args).await.out;
        let mut start = secured::start(namespace, first);
        start.completion_callbacks = vec![callback.clone()];
        let started = secured
            .service(1, key.trim())
            .start_workflow_execution(start)
            .await;
        assert_eq!(
            started.map_or_else(|it| it.code(), |_| Code::Ok),
            code,
            "{first}"
        );
    }
}

#[tokio::test]
async fn a_worker_gets_a_callback_over_http_if_the_operator_asks_for_it() {
    let secured = Secured::start(1, &[]).await;
    let template = r#""https://example.com/namespaces/{{.NamespaceName}}/nexus/callback""#;
    set(
        &secured,
        "component.nexusoperations.callback.endpoint.template",
        template,
    )
    .await;
    set(
        &secured,
        "component.nexusoperations.useSystemCallbackURL",
        "false",
    )
    .await;
    let url = start_operation(&secured).await.callback;
    assert_eq!(url, "https://example.com/namespaces/own/nexus/callback");
}
