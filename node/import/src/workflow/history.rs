//! Reads a history page by page, and sends it part by part. No whole history is in memory.

use crate::executions::Named;
use crate::server::{Error, REQUEST_BYTES_MAX, Server};
use bytes::Bytes;
use prost::Message;
use prost::encoding::message;
use std::collections::VecDeque;
use steadfast_engine::causes;
use steadfast_engine::event::Attributes;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{
    ImportOutcome, ImportPart, ImportRequest, ImportWorkflow,
};
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use xxhash_rust::xxh3::Xxh3Default;

/// The usual bytes of a page and of a part.
const PART_BYTES: usize = 2 * 1024 * 1024;
/// A node limits the nested messages of a request, and an event has about ten.
const PART_EVENTS_MAX: usize = 5_000;
/// Temporal's limit of the transactions on a page.
const PAGE_SIZE_MAX: i64 = 256;
/// The tag of the events in a `History`.
const EVENTS: u32 = 1;
/// Room for the ids of a request, which have at most 1,000 bytes each by default.
const IDS_BYTES: usize = 8 * 1024;

/// Reads the events that a description counts. Later ones are new, or are not stored.
pub(crate) struct Reader<'a> {
    server: &'a Server,
    /// `None` after the last page.
    request: Option<wire::GetWorkflowExecutionHistoryRequest>,
    page: VecDeque<HistoryEvent>,
    read: i64,
    length: i64,
    digest: Box<Xxh3Default>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(server: &'a Server, run: &Named, info: &WorkflowExecutionInfo) -> Self {
        let event_bytes = info.history_size_bytes / info.history_length.max(1);
        let page_size = (PART_BYTES as i64 / event_bytes.max(1)).clamp(1, PAGE_SIZE_MAX);
        let request = wire::GetWorkflowExecutionHistoryRequest {
            namespace: server.namespace(),
            execution: Some(run.execution()),
            maximum_page_size: i32::try_from(page_size).unwrap_or(1),
            skip_archival: true,
            ..Default::default()
        };
        Self {
            server,
            request: Some(request),
            page: VecDeque::new(),
            read: 0,
            length: info.history_length,
            digest: Box::default(),
        }
    }

    pub(crate) async fn next(&mut self) -> Result<Option<HistoryEvent>, Error> {
        if self.read >= self.length {
            return Ok(None);
        }
        while self.page.is_empty() {
            self.read_page().await?;
        }
        let event = self.page.pop_front();
        if let Some(event) = &event {
            self.read += 1;
            // The encoding of a map differs between servers, so the digest is of our own encoding.
            self.digest.update(&event.encode_length_delimited_to_vec());
        }
        Ok(event)
    }

    async fn read_page(&mut self) -> Result<(), Error> {
        let (next, length) = (self.read + 1, self.length);
        let refused = |why: String| Error::Refused(format!("event {next}: {why}"));
        let cut = || {
            refused(format!(
                "it is missing, but the description counts {length} events"
            ))
        };
        let mut request = self.request.take().ok_or_else(cut)?;
        let page: wire::GetWorkflowExecutionHistoryResponse =
            self.server.call(request.clone()).await?;
        let events = History::decode(causes::cut::<History>(page.history));
        self.page = events
            .map_err(|error| refused(format!("its page cannot be read: {error}")))?
            .events
            .into();
        if !page.next_page_token.is_empty() && page.next_page_token != request.next_page_token {
            request.next_page_token = page.next_page_token;
            self.request = Some(request);
        }
        Ok(())
    }

    /// Returns the worker that has a retried workflow task. Its events follow the stored ones.
    pub(crate) fn task_identity(&self) -> String {
        let started = self.page.iter().find_map(|event| match &event.attributes {
            Some(Attributes::WorkflowTaskStartedEventAttributes(started)) => {
                Some(&started.identity)
            }
            Some(_) | None => None,
        });
        started.cloned().unwrap_or_default()
    }

    /// Reads the rest, and returns a hash of all events.
    pub(crate) async fn digest(mut self) -> Result<u64, Error> {
        while self.next().await?.is_some() {}
        Ok(self.digest.digest())
    }
}

/// Collects events, and sends those that exceed one request ahead.
pub(crate) struct Upload<'a> {
    target: &'a Server,
    run: &'a Named,
    fingerprint: u64,
    from_file: bool,
    pub(crate) is_replaced: bool,
    parts: u32,
    events: Vec<u8>,
    count: usize,
}

impl<'a> Upload<'a> {
    pub(crate) fn new(
        target: &'a Server,
        run: &'a Named,
        fingerprint: u64,
        from_file: bool,
    ) -> Self {
        Self {
            target,
            run,
            fingerprint,
            from_file,
            is_replaced: false,
            parts: 0,
            events: Vec::new(),
            count: 0,
        }
    }

    pub(crate) async fn add(&mut self, event: &HistoryEvent) -> Result<(), Error> {
        let bytes = message::encoded_len(EVENTS, event);
        if bytes + IDS_BYTES > REQUEST_BYTES_MAX {
            return Err(Error::Refused(format!(
                "event {}: it has {bytes} bytes, and no client could read more than 4 MiB",
                event.event_id
            )));
        }
        if self.events.len() + bytes > PART_BYTES || self.count == PART_EVENTS_MAX {
            self.send_part().await?;
        }
        message::encode(EVENTS, event, &mut self.events);
        self.count += 1;
        Ok(())
    }

    async fn send_part(&mut self) -> Result<(), Error> {
        if self.count > 0 {
            let events = Bytes::from(std::mem::take(&mut self.events));
            self.send(Step::Part(ImportPart {
                upload: self.id(),
                index: self.parts,
                events,
            }))
            .await?;
            (self.parts, self.count) = (self.parts + 1, 0);
        }
        Ok(())
    }

    pub(crate) async fn finish(mut self, step: ImportWorkflow) -> Result<ImportOutcome, Error> {
        if self.events.len() + step.encoded_len() + IDS_BYTES > REQUEST_BYTES_MAX {
            self.send_part().await?;
        }
        let events = std::mem::take(&mut self.events).into();
        let step = Step::Workflow(ImportWorkflow {
            upload: self.id(),
            parts: self.parts,
            events,
            ..step
        });
        self.send(step).await
    }

    fn id(&self) -> u64 {
        self.run.hash() ^ self.fingerprint
    }

    async fn send(&self, step: Step) -> Result<ImportOutcome, Error> {
        self.target
            .import_run(ImportRequest {
                from_file: self.from_file,
                is_replaced: self.is_replaced,
                ..self.run.request(self.fingerprint, step)
            })
            .await
    }
}
