//! Reading histories: pages, long polls, the close event.

mod older_clients;

use super::call::Call;
use super::status::{convert_fault, convert_refusal, convert_unavailable, invalid};
use super::token::{self, HistoryToken};
use super::{Api, archive, validate};
use crate::packs::{self, Laid};
use crate::shard::View;
use bytes::Bytes;
use std::time::Duration;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::mutation::ExecutionTarget;
use steadfast_engine::read::history::{self, PAGE_BATCHES_MAX};
use steadfast_engine::read::{StoredRun, resolve, run};
use steadfast_proto::temporal::enums::v1::HistoryEventFilterType;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::Instant;
use tonic::{Request, Status};

/// A call that waits for a close event confirms its node's leadership after once to twice this time.
/// All such calls do that at the same beats, so that they share a round of heartbeats.
const UNCONFIRMED_WAIT: Duration = Duration::from_millis(250);
/// Clients that get no transient events, because people would take them for stored ones.
const WITHOUT_TAIL: &[&str] = &["temporal-cli", "temporal-ui"];

pub(crate) async fn get_workflow_execution_history(
    api: &Api,
    request: Request<wire::GetWorkflowExecutionHistoryRequest>,
) -> Result<wire::GetWorkflowExecutionHistoryResponse, Status> {
    let call = Call::of(&request);
    let is_older = older_clients::misses_next_runs(&call, request.metadata());
    let request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let mut target = validate::execution(&request.namespace, request.execution.as_ref())?;
    let token = token::read_history(&request.next_page_token, false)?;
    restrict_to_token(&mut target, token.as_ref())?;
    let deadline = call.history_poll_deadline(api, &request.namespace);
    let wants_close =
        request.history_event_filter_type == i32::from(HistoryEventFilterType::CloseEvent);
    let early = match wants_close {
        true => closed_soon(api, namespace, &target, deadline).await,
        false => None,
    };
    let found = match early {
        Some(closed) => Ok(closed),
        None => {
            let view = api.read().await?;
            find(&view, namespace, &target).map(|run| (run, view))
        }
    };
    let archived = found.is_err();
    let (view, run) = match found {
        Ok((run, view)) => packs::whole(&api.shard.core, view, run).await?,
        Err(refusal) if request.skip_archival => return Err(refusal),
        Err(refusal) => archive::find(api, namespace, &target, refusal).await?,
    };
    let nexus_context = run.added.nexus_context.as_deref().cloned();
    let reading = Reading {
        api,
        run,
        deadline,
        waits: request.wait_new_event,
    };
    let mut answer = if wants_close {
        reading.close_event(view).await?
    } else {
        let with_tail = !WITHOUT_TAIL.contains(&call.client_name.as_str());
        let batches = batches(request.maximum_page_size);
        reading.page(view, token, batches, with_tail).await?
    };
    if wants_close && is_older {
        answer.history = older_clients::show_next_run(answer.history);
    }
    answer.propagated_nexus_serialization_context = nexus_context;
    answer.archived = archived;
    Ok(answer)
}

pub(crate) async fn get_workflow_execution_history_reverse(
    api: &Api,
    request: Request<wire::GetWorkflowExecutionHistoryReverseRequest>,
) -> Result<wire::GetWorkflowExecutionHistoryReverseResponse, Status> {
    let request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let mut target = validate::execution(&request.namespace, request.execution.as_ref())?;
    let token = token::read_history(&request.next_page_token, true)?;
    restrict_to_token(&mut target, token.as_ref())?;
    let view = api.read().await?;
    let (view, run) = match find(&view, namespace, &target).map(|run| (run, view)) {
        Ok((run, view)) => packs::whole(&api.shard.core, view, run).await?,
        Err(refusal) => archive::find(api, namespace, &target, refusal).await?,
    };
    let from = token.map_or(run.next_event_id - 1, |token| token.next);
    let page = history::backward(&view, &run, from, batches(request.maximum_page_size))
        .map_err(|fault| convert_fault(&fault))?;
    let next_page_token = page.next.map(|next| {
        token::history(&HistoryToken {
            run_id: run.run_id.clone(),
            next,
            until: 1,
            backward: true,
        })
    });
    Ok(wire::GetWorkflowExecutionHistoryReverseResponse {
        history: history::for_clients(page.events),
        next_page_token: next_page_token.unwrap_or_default(),
    })
}

/// Returns the named run with its view, if the run closes during [`UNCONFIRMED_WAIT`]. A
/// close event never changes, so no majority has to confirm that this node still leads.
async fn closed_soon(
    api: &Api,
    namespace: NamespaceNumber,
    target: &ExecutionTarget,
    deadline: Instant,
) -> Option<(StoredRun, View)> {
    // Another leader may have started a newer run.
    if target.run_id.is_empty() {
        return None;
    }
    let named = find(&api.shard.view(), namespace, target).ok()?;
    let now = Instant::now();
    // Leaves half of a short time-out to the confirmed read.
    let halfway = now + deadline.saturating_duration_since(now) / 2;
    let until = api.shard.beat_after(UNCONFIRMED_WAIT).min(halfway);
    let view = api.shard.run_closed(&named.run, until).await.ok()?;
    let found = run(&view, &named.run).ok()??;
    found.close.is_some().then_some((found, view))
}

fn batches(maximum_page_size: i32) -> usize {
    usize::try_from(maximum_page_size)
        .ok()
        .filter(|size| (1..=PAGE_BATCHES_MAX).contains(size))
        .unwrap_or(PAGE_BATCHES_MAX)
}

/// Restricts a request to the run of its page token. Refuses a request that names another run.
fn restrict_to_token(
    target: &mut ExecutionTarget,
    token: Option<&HistoryToken>,
) -> Result<(), Status> {
    let Some(token) = token else { return Ok(()) };
    if !target.run_id.is_empty() && target.run_id != token.run_id {
        return Err(invalid(
            "RunId in the request does not match the NextPageToken.",
        ));
    }
    target.run_id.clone_from(&token.run_id);
    Ok(())
}

fn find(
    view: &View,
    namespace: NamespaceNumber,
    target: &ExecutionTarget,
) -> Result<StoredRun, Status> {
    resolve(view, namespace, &target.workflow_id, &target.run_id)
        .map_err(|fault| convert_fault(&fault))?
        .map_err(convert_refusal)
}

/// One read of one run's history.
struct Reading<'api> {
    api: &'api Api,
    run: StoredRun,
    deadline: Instant,
    waits: bool,
}

impl Reading<'_> {
    /// Waits until the run closes, or the time is over, or the run has an event after `past`.
    async fn wait(&mut self, old: Laid, past: Option<i64>) -> Result<Laid, Status> {
        // While a view exists, each write copies the part of the overlay that it changes.
        drop(old);
        let (shard, named) = (&self.api.shard, &self.run.run);
        let view = match past {
            Some(past) => shard.run_changed(named, past, self.deadline).await,
            None => shard.run_closed(named, self.deadline).await,
        };
        let view = view.map_err(convert_unavailable)?;
        let Some(run) = run(&view, named).map_err(|fault| convert_fault(&fault))? else {
            return Err(convert_refusal(
                steadfast_engine::read::target::run_not_found(&named.id, &self.run.run_id),
            ));
        };
        let tables;
        (tables, self.run) = packs::whole(&shard.core, view, run).await?;
        Ok(tables)
    }

    /// Returns only the close event. Waits for it even if the caller did not ask to wait.
    async fn close_event(
        mut self,
        mut view: Laid,
    ) -> Result<wire::GetWorkflowExecutionHistoryResponse, Status> {
        if self.run.close.is_none() {
            view = self.wait(view, None).await?;
        }
        let Some(close) = &self.run.close else {
            let next_page_token = if self.waits {
                self.page_token(1, 0)
            } else {
                Bytes::new()
            };
            return Ok(response(Bytes::new(), next_page_token));
        };
        let event = history::event(&view, &self.run, close.event_id)
            .map_err(|fault| convert_fault(&fault))?;
        Ok(response(event, Bytes::new()))
    }

    async fn page(
        mut self,
        mut view: Laid,
        token: Option<HistoryToken>,
        batches_max: usize,
        with_tail: bool,
    ) -> Result<wire::GetWorkflowExecutionHistoryResponse, Status> {
        let from = token.as_ref().map_or(1, |token| token.next);
        let consumed = token.as_ref().is_some_and(|token| token.next > token.until);
        if consumed && self.waits && self.last() < from && self.run.close.is_none() {
            view = self.wait(view, Some(from - 1)).await?;
        }
        let mut until = match &token {
            Some(token) if !self.waits => token.until.min(self.last()),
            Some(_) | None => self.last(),
        };
        let read = |until, batches_max| {
            history::forward(&view, &self.run, from, until, batches_max)
                .map_err(|fault| convert_fault(&fault))
        };
        let mut page = read(until, batches_max)?;
        // The last page also has the events that came after the first, as on Temporal. A worker
        // cannot replay a history that ends before the start of its task.
        if page.next.is_none() && until < self.last() {
            until = self.last();
            page = read(until, PAGE_BATCHES_MAX)?;
        }
        let running = self.run.close.is_none();
        if let Some(next) = page.next {
            return Ok(response(page.events, self.page_token(next, until)));
        }
        if self.waits && running {
            let next = until.max(from - 1) + 1;
            return Ok(response(page.events, self.page_token(next, next - 1)));
        }
        let events = if with_tail && running && until == self.last() {
            history::joined(page.events, &self.tail(&view)?)
        } else {
            page.events
        };
        Ok(response(events, Bytes::new()))
    }

    fn tail(&self, view: &Laid) -> Result<Bytes, Status> {
        history::tail(view, &self.run).map_err(|fault| convert_fault(&fault))
    }

    fn last(&self) -> i64 {
        self.run.next_event_id - 1
    }

    fn page_token(&self, next: i64, until: i64) -> Bytes {
        token::history(&HistoryToken {
            run_id: self.run.run_id.clone(),
            next,
            until,
            backward: false,
        })
    }
}

fn response(history: Bytes, next_page_token: Bytes) -> wire::GetWorkflowExecutionHistoryResponse {
    wire::GetWorkflowExecutionHistoryResponse {
        history: history::for_clients(history),
        next_page_token,
        ..Default::default()
    }
}
