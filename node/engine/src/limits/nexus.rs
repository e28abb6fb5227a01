//! The limits of Nexus endpoints and operations.

use super::value::{self, Expected};
use crate::time::Span;
use serde_json::Value;

/// Limits `pending_max`, because one mutation closes a run with all its operations.
const PENDING_MAX: u64 = 2_000;
/// Limits the texts in the record of an operation or an endpoint, in bytes.
const TEXT_BYTES_MAX: u64 = 64 * 1024;
/// Limits `endpoint_name_bytes_max`, because the name is a key.
const NAME_BYTES_MAX: u64 = 1_000;
/// The headers that the server sets itself, or that Temporal's servers send to each other.
const RESERVED_HEADERS: [&str; 9] = [
    "request-timeout",
    "xdc-redirection",
    "xdc-redirection-api",
    "xdc-redirection-source-cell",
    "caller-name",
    "caller-type",
    "call-initiation",
    "temporal-principal-type",
    "temporal-principal-name",
];

/// The field of [`NexusLimits`] that a key sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NexusKey {
    Pending,
    Service,
    Operation,
    Token,
    Header,
    ReservedHeaders,
    ScheduleToClose,
    CallTime,
    CancelEvents,
    DeleteTargets,
    EndpointName,
    EndpointUrl,
    EndpointDescription,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NexusLimits {
    /// Limits the pending operations of a run.
    pub pending_max: usize,
    pub service_bytes_max: usize,
    pub operation_bytes_max: usize,
    pub token_bytes_max: usize,
    /// Limits the keys and values of an operation's header together.
    pub header_bytes_max: usize,
    /// The keys that a header must not have, in lower case.
    pub reserved_headers: Vec<String>,
    /// Zero means no limit.
    pub schedule_to_close_max: Span,
    /// An operation that has less time left times out instead of making a call.
    pub call_time_min: Span,
    /// Whether the answer to a cancel request is an event.
    pub records_cancel_answers: bool,
    /// Whether the namespace of an endpoint's target can be deleted.
    pub may_delete_targets: bool,
    pub endpoint_name_bytes_max: usize,
    pub endpoint_url_bytes_max: usize,
    pub endpoint_description_bytes_max: usize,
}

impl Default for NexusLimits {
    fn default() -> Self {
        Self {
            pending_max: 30,
            service_bytes_max: 1_000,
            operation_bytes_max: 1_000,
            token_bytes_max: 4_096,
            header_bytes_max: 8_192,
            reserved_headers: RESERVED_HEADERS.map(str::to_owned).into(),
            schedule_to_close_max: Span::ZERO,
            call_time_min: Span::millis(1_500),
            records_cancel_answers: true,
            may_delete_targets: false,
            endpoint_name_bytes_max: 200,
            endpoint_url_bytes_max: 4_096,
            endpoint_description_bytes_max: 20_000,
        }
    }
}

impl NexusLimits {
    pub(super) fn set(&mut self, key: NexusKey, value: &Value) -> Result<(), Expected> {
        let bytes = || value::up_to(value, TEXT_BYTES_MAX).ok_or("a whole number from 0 to 65536");
        let switch = || value.as_bool().ok_or("true or false");
        match key {
            NexusKey::Pending => {
                self.pending_max =
                    value::up_to(value, PENDING_MAX).ok_or("a whole number from 0 to 2000")?;
            }
            NexusKey::Service => self.service_bytes_max = bytes()?,
            NexusKey::Operation => self.operation_bytes_max = bytes()?,
            NexusKey::Token => self.token_bytes_max = bytes()?,
            NexusKey::Header => self.header_bytes_max = bytes()?,
            NexusKey::ReservedHeaders => {
                self.reserved_headers = lower_case_texts(value).ok_or("a list of header names")?;
            }
            NexusKey::ScheduleToClose => self.schedule_to_close_max = value::span(value)?,
            NexusKey::CallTime => self.call_time_min = value::span(value)?,
            NexusKey::CancelEvents => self.records_cancel_answers = switch()?,
            NexusKey::DeleteTargets => self.may_delete_targets = switch()?,
            NexusKey::EndpointName => {
                self.endpoint_name_bytes_max =
                    value::up_to(value, NAME_BYTES_MAX).ok_or("a whole number from 0 to 1000")?;
            }
            NexusKey::EndpointUrl => self.endpoint_url_bytes_max = bytes()?,
            NexusKey::EndpointDescription => self.endpoint_description_bytes_max = bytes()?,
        }
        Ok(())
    }
}

fn lower_case_texts(value: &Value) -> Option<Vec<String>> {
    let texts = value.as_array()?.iter();
    texts
        .map(|text| text.as_str().map(str::to_ascii_lowercase))
        .collect()
}
