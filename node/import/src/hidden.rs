//! Reads what Temporal's public API does not show: buffered events and the request ids of signals.

use crate::server::{Error, Server};
use prost::{Message, Name};
use steadfast_proto::internal::admin::v1::{ExportRequest, ExportResponse};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use tonic::Code;

/// The service through which a source shows this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Steadfast,
    TemporalAdmin,
    Public,
}

#[derive(Debug, Default)]
pub(crate) struct Hidden {
    pub(crate) next_event_id: i64,
    pub(crate) buffered: Vec<HistoryEvent>,
    pub(crate) request_ids: Vec<String>,
}

/// Temporal's AdminService is internal, so only the fields that the import needs are declared.
#[derive(Message)]
struct DescribeMutableStateRequest {
    #[prost(string, tag = "1")]
    namespace: String,
    #[prost(message, optional, tag = "2")]
    execution: Option<WorkflowExecution>,
}

#[derive(Message)]
struct DescribeMutableStateResponse {
    #[prost(message, optional, tag = "4")]
    stored: Option<MutableState>,
}

#[derive(Message)]
struct MutableState {
    #[prost(string, repeated, tag = "6")]
    request_ids: Vec<String>,
    #[prost(int64, tag = "9")]
    next_event_id: i64,
    #[prost(message, repeated, tag = "10")]
    buffered: Vec<HistoryEvent>,
}

const ADMIN_PACKAGE: &str = "temporal.server.api.adminservice.v1";

impl Name for DescribeMutableStateRequest {
    const NAME: &'static str = "DescribeMutableStateRequest";
    const PACKAGE: &'static str = ADMIN_PACKAGE;
}

impl Name for DescribeMutableStateResponse {
    const NAME: &'static str = "DescribeMutableStateResponse";
    const PACKAGE: &'static str = ADMIN_PACKAGE;
}

impl Access {
    /// Asks each service for a run that does not exist.
    pub(crate) async fn of(source: &Server) -> Result<Self, Error> {
        let nobody = WorkflowExecution {
            workflow_id: "steadfast-import-probe".to_owned(),
            run_id: "00000000-0000-4000-8000-000000000000".to_owned(),
        };
        for access in [Self::Steadfast, Self::TemporalAdmin] {
            match access.read(source, &nobody).await {
                Err(error)
                    if [
                        Code::Unimplemented,
                        Code::PermissionDenied,
                        Code::Unauthenticated,
                    ]
                    .iter()
                    .any(|code| error.is(*code)) => {}
                Err(error) if !error.is(Code::NotFound) => return Err(error),
                Ok(_) | Err(_) => return Ok(access),
            }
        }
        Ok(Self::Public)
    }

    /// Returns `None` if the source does not show it.
    pub(crate) async fn read(
        self,
        server: &Server,
        run: &WorkflowExecution,
    ) -> Result<Option<Hidden>, Error> {
        let namespace = server.namespace();
        Ok(Some(match self {
            Self::Public => return Ok(None),
            Self::TemporalAdmin => {
                let request = DescribeMutableStateRequest {
                    namespace,
                    execution: Some(run.clone()),
                };
                let answer: DescribeMutableStateResponse = server.call(request).await?;
                let MutableState {
                    request_ids,
                    next_event_id,
                    buffered,
                } = answer.stored.unwrap_or_default();
                Hidden {
                    next_event_id,
                    buffered,
                    request_ids,
                }
            }
            Self::Steadfast => {
                let (workflow_id, run_id) = (run.workflow_id.clone(), run.run_id.clone());
                let request = ExportRequest {
                    namespace,
                    workflow_id,
                    run_id,
                    ..ExportRequest::default()
                };
                let answer: ExportResponse = server.call(request).await?;
                let buffered = History::decode(answer.buffered).map_err(|error| {
                    Error::Refused(format!("its buffered events cannot be read: {error}"))
                })?;
                Hidden {
                    next_event_id: answer.next_event_id,
                    buffered: buffered.events,
                    request_ids: Vec::new(),
                }
            }
        }))
    }
}
