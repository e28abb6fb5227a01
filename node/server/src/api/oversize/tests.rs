use super::*;
use prost::Name;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::protocol::v1 as protocol;
use steadfast_proto::temporal::update::v1 as update;
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// Requires that a request passes at its limit, and that the refusal of one more names the limit.
fn assert_limit<M: Name>(limit: usize, request: impl Fn(usize) -> M) {
    let method = M::NAME.trim_end_matches("Request");
    let check = |size| check(method, &request(size).encode_to_vec(), &|| 1_500);
    assert_eq!(check(limit), Ok(()));
    let text = check(limit + 1).unwrap_err().to_string();
    assert!(text.contains(&format!("limit of {limit} ")), "{text}");
}

#[test]
fn fairness_weights_are_counted() {
    assert_limit(1_000, |count| wire::UpdateTaskQueueConfigRequest {
        set_fairness_weight_overrides: (0..count).map(|key| (key.to_string(), 2.0)).collect(),
        ..Default::default()
    });
    assert_limit(1_000, |count| wire::UpdateTaskQueueConfigRequest {
        unset_fairness_weight_overrides: vec![String::new(); count],
        ..Default::default()
    });
}

#[test]
fn the_paths_of_a_mask_are_counted() {
    assert_limit(1_000, |count| wire::UpdateActivityOptionsRequest {
        update_mask: Some(prost_types::FieldMask {
            paths: vec!["priority".to_owned(); count],
        }),
        ..Default::default()
    });
}

#[test]
fn packed_values_of_an_enum_are_counted() {
    assert_limit(1_000, |count| wire::ResetWorkflowExecutionRequest {
        reset_reapply_exclude_types: vec![-1; count],
        ..Default::default()
    });
}

#[test]
#[expect(deprecated, reason = "clients still send it")]
fn empty_elements_are_counted() {
    assert_limit(ELEMENTS_MAX, |count| {
        wire::RespondWorkflowTaskCompletedRequest {
            commands: vec![Default::default(); count],
            ..Default::default()
        }
    });
    assert_limit(PARTS_MAX, |count| wire::StartBatchOperationRequest {
        executions: vec![WorkflowExecution::default(); count - 1],
        target_executions: vec![Default::default()],
        ..Default::default()
    });
}

#[test]
fn the_build_id_of_a_poll_has_the_configured_limit_of_ids() {
    assert_limit(1_500, |bytes| wire::PollActivityTaskQueueRequest {
        deployment_options: Some(WorkerDeploymentOptions {
            build_id: "b".repeat(bytes),
            ..Default::default()
        }),
        ..Default::default()
    });
}

#[test]
fn the_ids_in_a_message_of_a_worker_fit_into_keys() {
    let completion = |update_id: usize, request_id: usize| {
        let request = update::Request {
            request_id: "r".repeat(request_id),
            ..Default::default()
        };
        let body = update::Acceptance {
            accepted_request: Some(request),
            ..Default::default()
        };
        let message = protocol::Message {
            protocol_instance_id: "u".repeat(update_id),
            body: prost_types::Any::from_msg(&body).ok(),
            ..Default::default()
        };
        wire::RespondWorkflowTaskCompletedRequest {
            messages: vec![message],
            ..Default::default()
        }
    };
    assert_limit(1_500, |bytes| completion(bytes, 1));
    assert_limit(KEY_BYTES_MAX, |bytes| completion(1, bytes));
}

#[test]
fn malformed_bytes_are_left_to_the_decoder() {
    for byte in 0..=u8::MAX {
        let checked = check("DescribeSchedule", &[byte; 2_000], &|| 1_000);
        assert_eq!(checked, Ok(()));
    }
}
