//! Starts a standalone Nexus operation.

use super::NexusExecution;
use crate::execution::new_run_id;
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::limits::NexusLimits;
use crate::nexus::{endpoint, operation};
use crate::proto::Proto;
use crate::read::nexus_execution::ONLY_OPERATION;
use crate::reply::{Fault, Refusal, Stop};
use crate::search_attribute;
use crate::tables::{Namespace, NexusCall, NexusOperation, NexusRun, Record, WriteSet, keys};
use crate::time::Span;
use prost::Message;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::enums::v1::NexusOperationExecutionStatus;
use steadfast_proto::temporal::workflowservice::v1::StartNexusOperationExecutionRequest as Request;

/// An operation that is ready to be started: its options are checked, and its time-outs are final.
#[derive(Debug)]
pub(crate) struct Opening<'request> {
    request: &'request Request,
    namespace: NamespaceNumber,
    operation: NexusOperation,
    search_attributes: BTreeMap<String, Proto<Payload>>,
}

impl<'request> Opening<'request> {
    pub(crate) fn new(
        set: &WriteSet<'_>,
        namespace: &Namespace,
        request: &'request Request,
    ) -> Result<Self, Stop> {
        let Some(endpoint_id) = endpoint::id_of(set, &request.endpoint)? else {
            let name = &request.endpoint;
            let text = format!("could not find Nexus endpoint by name: {name:.1000}");
            return Err(Refusal::NotFound(text).into());
        };
        let limits = set.limits_in(&namespace.name);
        let length = request.input.as_ref().map_or(0, Message::encoded_len);
        if limits.exceeds_blob(length) {
            let limit = limits.blob_bytes_max;
            let text = format!("input exceeds size limit. Length={length} Limit={limit}");
            return Err(Refusal::InvalidArgument(text).into());
        }
        let header = checked_header(request, &limits.nexus).map_err(Refusal::InvalidArgument)?;
        let span = |given: Option<prost_types::Duration>| Span::from_proto(given.as_ref());
        let longest = [
            span(request.schedule_to_close_timeout),
            limits.nexus.schedule_to_close_max,
        ];
        let longest = longest.into_iter().filter(|span| !span.is_zero()).min();
        let capped = |given| span(given).min(longest.unwrap_or(span(given)));
        let operation = NexusOperation {
            scheduled_event_id: ONLY_OPERATION,
            endpoint: request.endpoint.clone(),
            endpoint_id,
            service: request.service.clone(),
            operation: request.operation.clone(),
            request_id: request.request_id.clone(),
            header,
            scheduled_at: set.now,
            schedule_to_close: longest.unwrap_or(Span::ZERO),
            schedule_to_start: capped(request.schedule_to_start_timeout),
            start_to_close: capped(request.start_to_close_timeout),
            start: NexusCall::default(),
            started_at: None,
            token: String::new(),
            cancel: None,
        };
        let attributes = request.search_attributes.as_ref();
        Ok(Self {
            request,
            namespace: namespace.number,
            operation,
            search_attributes: search_attribute::stored(set, namespace, attributes)?,
        })
    }

    /// Starts the operation, and returns its run id.
    pub(crate) fn open(self, set: &mut WriteSet<'_>) -> Result<String, Fault> {
        let request = self.request;
        let (number, run_id) = new_run_id(set);
        let reference = RunRef {
            namespace: self.namespace,
            id: request.operation_id.clone(),
            number,
            kind: ExecutionKind::NexusOperation,
        };
        if let Some(input) = &request.input {
            let record = Record::NexusInput(Proto::detached(input));
            set.put(keys::nexus_input_key(&reference), record);
        }
        let run = NexusRun {
            run: reference,
            run_id: run_id.clone(),
            status: NexusOperationExecutionStatus::Running.into(),
            operation: self.operation.clone(),
            closed_at: None,
            outcome: None,
            identity: request.identity.clone(),
            search_attributes: self.search_attributes,
            user_metadata: request.user_metadata.as_ref().map(Proto::detached),
            links: request.links.iter().map(Proto::detached).collect(),
            state_transitions: 0,
            cancel_request: None,
            terminate_request_id: String::new(),
            quarantined: String::new(),
        };
        let mut execution = NexusExecution::unlisted(set, run);
        operation::schedule(&mut execution, self.operation)?;
        execution.finish()?;
        Ok(run_id)
    }
}

/// Checks the texts that the handler gets. Returns the header with its keys in lower case.
fn checked_header(
    request: &Request,
    limits: &NexusLimits,
) -> Result<BTreeMap<String, String>, String> {
    for (field, length, limit) in [
        ("service", request.service.len(), limits.service_bytes_max),
        (
            "operation",
            request.operation.len(),
            limits.operation_bytes_max,
        ),
    ] {
        if length > limit {
            return Err(format!(
                "{field} exceeds length limit. Length={length} Limit={limit}"
            ));
        }
    }
    let (mut header, mut bytes) = (BTreeMap::new(), 0);
    for (key, value) in &request.nexus_header {
        let lower = key.to_ascii_lowercase();
        if limits.reserved_headers.contains(&lower) {
            return Err(format!("nexus_header contains a disallowed key: \"{key}\""));
        }
        bytes += key.len() + value.len();
        if bytes > limits.header_bytes_max {
            return Err("nexus_header exceeds size limit".to_owned());
        }
        header.insert(lower, value.clone());
    }
    Ok(header)
}
