//! One pass over a namespace. A check, a copy and the comparison before a release walk the same way.

use crate::hidden::Access;
use crate::server::{Error, Server, or_none};
use crate::{Options, Report, Source, deployment, endpoint, executions, queue, schedule};
use bytes::Bytes;
use prost::Message;
use std::cell::{RefCell, RefMut};
use std::collections::HashSet;
use steadfast_engine::import::NOTE_KEY;
use steadfast_engine::time::Span;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{ImportBegin, ImportState};
use steadfast_proto::temporal::enums::v1::{ArchivalState, BatchOperationState, NamespaceState};
use steadfast_proto::temporal::operatorservice::v1 as operator;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Code;

/// The calls a second that a source gets by default. Temporal allows a namespace 2,400.
const TEMPORAL_RATE: u32 = 1_000;
const STEADFAST_RATE: u32 = 10_000;
/// The steps a second that the target gets by default, evenly, because it serves other namespaces.
const STEP_RATE: u32 = 700;

/// What a release says about something that a client or a worker has changed.
pub(crate) const MOVED_ON: &str =
    "the source has moved on; stop its clients and workers, and import again";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Check,
    Copy,
    Compare,
}

#[derive(Debug)]
pub(crate) struct Pass<'a> {
    pub(crate) source: &'a Server,
    pub(crate) target: &'a Server,
    pub(crate) options: &'a Options<'a>,
    pub(crate) mode: Mode,
    pub(crate) access: Access,
    pub(crate) namespace_id: String,
    pub(crate) retention: Span,
    /// Hashes of the queues whose limits were read.
    pub(crate) queues: RefCell<HashSet<u64>>,
    /// The names of the endpoints that cannot move with this namespace.
    pub(crate) missing_endpoints: RefCell<HashSet<String>>,
    report: RefCell<Report>,
}

impl<'a> Pass<'a> {
    pub(crate) async fn run(
        source: &'a Server,
        target: &'a Server,
        options: &'a Options<'a>,
        mode: Mode,
    ) -> Result<Report, Error> {
        let import = target.describe_import(Vec::new()).await?;
        let request = wire::DescribeNamespaceRequest {
            namespace: source.namespace(),
            ..Default::default()
        };
        let described: wire::DescribeNamespaceResponse = source.call(request).await?;
        let pass = Self::new(source, target, options, mode, &described).await?;
        if import.namespace_id == pass.namespace_id
            && import.state() != ImportState::Held
            && cluster_id(source).await? == cluster_id(target).await?
        {
            return Err(Error::Refused(
                "--from and --address name the same cluster".to_owned(),
            ));
        }
        if mode == Mode::Check && !import.obstacle.is_empty() {
            pass.report()
                .add_problem("namespace", &source.namespace(), "", import.obstacle);
        }
        pass.copy_settings(described).await?;
        pass.look_for_batch_jobs().await?;
        endpoint::copy_all(&pass).await?;
        queue::copy_known(&pass).await?;
        deployment::copy_all(&pass).await?;
        // Schedules come before the runs, so that each workflow which they have started is copied.
        let awaited = schedule::copy_all(&pass).await?;
        executions::copy_all(&pass, awaited).await?;
        let mut report = pass.report.into_inner();
        report.source_calls = source.calls();
        if mode == Mode::Check {
            // The check has described the open runs. Each run needs its history, and a closed one its description.
            let found = report.found;
            report.expected_calls = Some(
                source.calls()
                    + found.open_workflows
                    + 2 * found.closed_workflows
                    + found.activities
                    + found.nexus_operations,
            );
        }
        Ok(report)
    }

    async fn new(
        source: &'a Server,
        target: &'a Server,
        options: &'a Options<'a>,
        mode: Mode,
        described: &wire::DescribeNamespaceResponse,
    ) -> Result<Self, Error> {
        let info = described.namespace_info.clone().unwrap_or_default();
        let deleted = [NamespaceState::Deleted, NamespaceState::SoftDeleted];
        if info.data.contains_key(NOTE_KEY) || deleted.contains(&info.state()) {
            let (name, address) = (source.namespace(), source.address());
            return Err(Error::Refused(format!(
                "the namespace {name} of {address} is deleted, or a copy that is not released; check --from"
            )));
        }
        let access = if options.public_api {
            Access::Public
        } else {
            Access::of(source).await?
        };
        let system: wire::GetSystemInfoResponse =
            or_none(source.call(wire::GetSystemInfoRequest {}).await)?;
        let (kind, rate) = match access {
            Access::Steadfast => ("steadfast", STEADFAST_RATE),
            Access::TemporalAdmin | Access::Public => ("temporal", TEMPORAL_RATE),
        };
        let rate = options.rate.unwrap_or(rate);
        source.limit_rate(rate);
        if options.rate.is_none() {
            target.limit_steps(STEP_RATE);
        }
        let api = if access == Access::Public {
            "public"
        } else {
            "admin"
        };
        let shown = Source {
            address: source.address().to_owned(),
            kind,
            version: system.server_version,
            api,
            rate,
        };
        let retention = described
            .config
            .as_ref()
            .and_then(|config| config.workflow_execution_retention_ttl);
        Ok(Self {
            source,
            target,
            options,
            mode,
            access,
            namespace_id: info.id,
            retention: Span::from_proto(retention.as_ref()),
            queues: RefCell::default(),
            missing_endpoints: RefCell::default(),
            report: RefCell::new(Report {
                source: Some(shown),
                ..Report::default()
            }),
        })
    }

    /// The caller must not wait while it has the report.
    pub(crate) fn report(&self) -> RefMut<'_, Report> {
        self.report.borrow_mut()
    }

    pub(crate) fn note(&self, note: impl Into<String>) {
        self.report().add_note(note.into());
    }

    /// Reports an error that concerns one thing. Any other error ends the pass.
    pub(crate) fn settle<T>(
        &self,
        (kind, id, run_id): (&'static str, &str, &str),
        result: Result<T, Error>,
    ) -> Result<Option<T>, Error> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(error) => {
                let reason = error.into_reason()?;
                self.report().add_problem(kind, id, run_id, reason);
                Ok(None)
            }
        }
    }

    /// Applies a step, unless the pass only checks.
    pub(crate) async fn write(&self, id: &str, step: Step) -> Result<(), Error> {
        if self.mode != Mode::Check {
            self.target.import(id, step).await?;
        }
        Ok(())
    }

    async fn copy_settings(&self, described: wire::DescribeNamespaceResponse) -> Result<(), Error> {
        let request = operator::ListSearchAttributesRequest {
            namespace: self.source.namespace(),
        };
        let listed: operator::ListSearchAttributesResponse = match self.source.call(request).await {
            Err(error) if error.is(Code::PermissionDenied) || error.is(Code::Unimplemented) => {
                self.note("The source does not list its search attributes. Those in use move; add the others after the release.");
                Default::default()
            }
            listed => listed?,
        };
        self.report().found.search_attributes = listed.custom_attributes.len() as u64;
        if described
            .config
            .as_ref()
            .is_some_and(|config| config.history_archival_state() == ArchivalState::Enabled)
        {
            self.note(
                "The archive and its settings do not move. Enable archival here if you need it.",
            );
        }
        if described.is_global_namespace {
            self.note("The namespace is global. It becomes one of this cluster alone.");
        }
        let request = wire::ListWorkflowRulesRequest {
            namespace: self.source.namespace(),
            ..Default::default()
        };
        // Few servers have rules, and the others refuse the call in various ways.
        if self
            .source
            .call(request)
            .await
            .is_ok_and(|listed: wire::ListWorkflowRulesResponse| !listed.rules.is_empty())
        {
            self.note(
                "Workflow rules do not move. The activities that they have paused stay paused.",
            );
        }
        let begin = ImportBegin {
            source: self.source.address().to_owned(),
            described: described.encode_to_vec().into(),
            search_attributes: listed.custom_attributes,
        };
        self.write("", Step::Begin(begin)).await
    }

    async fn look_for_batch_jobs(&self) -> Result<(), Error> {
        let mut next_page_token = Bytes::new();
        loop {
            let request = wire::ListBatchOperationsRequest {
                namespace: self.source.namespace(),
                page_size: 100,
                next_page_token,
            };
            let page: wire::ListBatchOperationsResponse = match self.source.call(request).await {
                // Temporal answers so if batch jobs are switched off.
                Err(error)
                    if error.is(Code::PermissionDenied) || error.is(Code::InvalidArgument) =>
                {
                    return Ok(());
                }
                page => or_none(page)?,
            };
            for job in page.operation_info {
                if job.state() != BatchOperationState::Running {
                    self.note("Batch jobs that have ended do not move.");
                    // The running ones come first.
                    return Ok(());
                }
                let reason = "a batch job cannot move; wait for its end, or stop it".to_owned();
                self.report()
                    .add_problem("batch job", &job.job_id, "", reason);
            }
            if page.next_page_token.is_empty() {
                return Ok(());
            }
            next_page_token = page.next_page_token;
        }
    }
}

async fn cluster_id(server: &Server) -> Result<String, Error> {
    let info: wire::GetClusterInfoResponse = server.call(wire::GetClusterInfoRequest {}).await?;
    Ok(info.cluster_id)
}

/// Limits the schedules, deployments and endpoints that a pass keeps in memory.
const NAMES_MAX: usize = 1_000_000;

/// Reads all pages of a short list. `page` returns the entries and the token of the next page.
pub(crate) async fn all_pages<T>(
    page: impl AsyncFn(Bytes) -> Result<(Vec<T>, Bytes), Error>,
) -> Result<Vec<T>, Error> {
    let (mut all, mut token) = (Vec::new(), Bytes::new());
    loop {
        let (entries, next) = or_none(page(token.clone()).await)?;
        all.extend(entries);
        if next.is_empty() {
            return Ok(all);
        }
        if all.len() > NAMES_MAX || next == token {
            return Err(Error::Refused(format!(
                "a list does not end after {} entries",
                all.len()
            )));
        }
        token = next;
    }
}
