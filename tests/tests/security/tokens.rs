//! Requests that reach a namespace without naming it: by a token, an id or a command.

use crate::security::matrix::call;
use crate::security::secured::{LIMIT, Secured, Service, denial, describe, poll, start};
use bytes::Bytes;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, Value};
use steadfast_proto::temporal::command::v1 as command;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::{CommandType, QueryResultType};
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Code;

const SERVICE: &str = "temporal.api.workflowservice.v1.WorkflowService";

async fn first_task(service: &mut Service, namespace: &str) -> Bytes {
    let started = service.start_workflow_execution(start(namespace, "order"));
    started.await.unwrap();
    let task = service.poll_workflow_task_queue(poll(namespace)).await;
    task.unwrap().into_inner().task_token
}

fn completion(task_token: Bytes) -> wire::RespondWorkflowTaskCompletedRequest {
    wire::RespondWorkflowTaskCompletedRequest {
        task_token,
        ..Default::default()
    }
}

fn order() -> Option<WorkflowExecution> {
    Some(WorkflowExecution {
        workflow_id: "order".to_owned(),
        run_id: String::new(),
    })
}

#[tokio::test]
async fn a_task_token_of_another_namespace_is_of_no_use() {
    let secured = Secured::start(3, &[]).await;
    let (own, other) = (
        secured.key(1, "own:admin").await,
        secured.key(1, "other:worker").await,
    );
    let token = first_task(&mut secured.service(1, &secured.admin_key), "other").await;
    let pool = DescriptorPool::decode(steadfast_proto::TEMPORAL_DESCRIPTORS).unwrap();
    let service = pool.get_service_by_name(SERVICE).unwrap();
    let nodes = secured.roles().await;
    let mut tried = 0;
    for method in service.methods() {
        let mut message = DynamicMessage::new(method.input());
        if message
            .try_set_field_by_name("task_token", Value::Bytes(token.clone()))
            .is_err()
        {
            continue;
        }
        tried += 1;
        for (node, namespace) in nodes
            .iter()
            .flat_map(|node| ["", "other", "own"].map(|it| (node, it)))
        {
            message.set_field_by_name("namespace", Value::String(namespace.to_owned()));
            let (connection, name) = (secured.connection(*node, &own), method.name());
            let path = format!("/{SERVICE}/{name}");
            let answer = call(&connection, &path, message.encode_to_vec().into()).await;
            assert!(answer.is_err(), "{name} in {namespace:?}");
            assert_eq!(
                denial(&answer).is_some(),
                namespace != "own",
                "{name}: {answer:?}"
            );
        }
    }
    assert_eq!(tried, 9);
    // The task is untouched, and its own worker needs no name of the namespace.
    let mut worker = secured.service(nodes[1], &other);
    worker
        .respond_workflow_task_completed(completion(token))
        .await
        .unwrap();
}

#[tokio::test]
async fn a_worker_cannot_answer_the_query_of_another_namespace() {
    let secured = Secured::start(1, &[]).await;
    let mut admin = secured.service(1, &secured.admin_key);
    let token = first_task(&mut admin, "other").await;
    admin
        .respond_workflow_task_completed(completion(token))
        .await
        .unwrap();
    let query = wire::QueryWorkflowRequest {
        namespace: "other".to_owned(),
        execution: order(),
        query: Some(WorkflowQuery {
            query_type: "state".to_owned(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let mut asker = admin.clone();
    let asked = tokio::spawn(async move { asker.query_workflow(query).await });
    let task = admin.poll_workflow_task_queue(poll("other")).await.unwrap();
    let answer = |task_token| wire::RespondQueryTaskCompletedRequest {
        task_token,
        completed_type: QueryResultType::Answered.into(),
        ..Default::default()
    };
    let mut stranger = secured.service(1, &secured.key(1, "own:worker").await);
    let mut codes = Vec::new();
    // The second byte of the token is the number of its namespace.
    for number in 1..6 {
        let mut forged = task.get_ref().task_token.to_vec();
        forged[1] = number;
        let refused = stranger
            .respond_query_task_completed(answer(forged.into()))
            .await;
        codes.push(refused.unwrap_err().code());
    }
    assert!(codes.contains(&Code::NotFound), "{codes:?}");
    let real = answer(task.into_inner().task_token);
    admin.respond_query_task_completed(real).await.unwrap();
    tokio::time::timeout(LIMIT, asked)
        .await
        .unwrap()
        .unwrap()
        .unwrap();
}

#[tokio::test]
async fn ids_lists_and_commands_reach_only_the_callers_namespaces() {
    let allow = "--dynamic-config-value=system.enableCrossNamespaceCommands=true";
    let secured = Secured::start(1, &[allow]).await;
    let mut admin = secured.service(1, &secured.admin_key);
    let mut own = secured.service(1, &secured.key(1, "own:write").await);
    let listed = own
        .list_namespaces(wire::ListNamespacesRequest::default())
        .await;
    let listed = listed.unwrap().into_inner().namespaces.into_iter();
    let names: Vec<_> = listed.map(|it| it.namespace_info.unwrap().name).collect();
    assert_eq!(names, ["own"]);
    for name in ["own", "other", "missing"] {
        let found = admin.describe_namespace(describe(name)).await.ok();
        let id = found.and_then(|found| found.into_inner().namespace_info);
        let id = id.map_or(name.to_owned(), |info| info.id);
        let by_id = wire::DescribeNamespaceRequest { id, ..describe("") };
        let answer = own.describe_namespace(by_id).await;
        assert_eq!(denial(&answer).is_none(), name == "own", "{answer:?}");
    }
    let token = first_task(&mut own, "own").await;
    for name in ["other", "missing", "own"] {
        let signal = command::SignalExternalWorkflowExecutionCommandAttributes {
            execution: order(),
            signal_name: "go".to_owned(),
            ..Default::default()
        };
        // The field is deprecated, but SDKs still send it.
        let named = [
            &[0x0a, name.len() as u8][..],
            name.as_bytes(),
            &signal.encode_to_vec(),
        ]
        .concat();
        let signal = Message::decode(&*named).unwrap();
        let attributes =
            command::command::Attributes::SignalExternalWorkflowExecutionCommandAttributes;
        let mut request = completion(token.clone());
        request.commands.push(command::Command {
            command_type: CommandType::SignalExternalWorkflowExecution.into(),
            attributes: Some(attributes(signal)),
            ..Default::default()
        });
        let answer = own.respond_workflow_task_completed(request).await;
        assert_eq!(denial(&answer).is_none(), name == "own", "{answer:?}");
    }
}

#[tokio::test]
async fn the_forwarding_header_of_a_client_does_not_count() {
    let secured = Secured::start(3, &[]).await;
    let [_, follower] = secured.roles().await;
    for (key, is_allowed) in [(&*secured.admin_key, true), ("", false)] {
        let mut options = secured.options(key);
        options
            .headers
            .insert("steadfast-forwarded".into(), "1".into());
        let connection = options.connection(&secured.cluster.addresses(follower).grpc);
        let answer = Service::new(connection.unwrap())
            .describe_namespace(describe("own"))
            .await;
        // A follower does not forward the call of a peer again.
        assert_eq!(answer.is_ok(), is_allowed, "{answer:?}");
    }
}

#[tokio::test]
async fn a_shutdown_ends_no_polls_of_another_namespace() {
    let secured = Secured::start(1, &[]).await;
    let shutdown = wire::ShutdownWorkerRequest {
        namespace: "own".to_owned(),
        worker_instance_key: "same".to_owned(),
        ..Default::default()
    };
    let mut service = secured.service(1, &secured.admin_key);
    service.shutdown_worker(shutdown).await.unwrap();
    for (namespace, gets_task) in [("own", false), ("other", true)] {
        let started = service.start_workflow_execution(start(namespace, "order"));
        started.await.unwrap();
        let mut request = poll(namespace);
        request.get_mut().worker_instance_key = "same".to_owned();
        let task = service.poll_workflow_task_queue(request).await.unwrap();
        assert_eq!(!task.get_ref().task_token.is_empty(), gets_task);
    }
}
