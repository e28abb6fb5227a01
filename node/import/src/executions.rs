//! Walks the executions of the source page by page, and decides which of them need a look.
//!
//! Temporal's lists lag. So the walk also follows children and next runs by their ids, asks for each
//! copy that the list has not shown, and reads the head of the list again.

use crate::hidden::Access;
use crate::pass::{Mode, Pass};
use crate::server::{Error, Server, or_none};
use crate::{Progress, standalone, workflow};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use std::collections::HashSet;
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_engine::import::RUNS_MAX;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{
    ImportConfirm, ImportKind, ImportProof, ImportRequest, ImportedRun,
};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::{Instant, sleep, sleep_until};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Enough to fill the log's batches, and few enough to leave room for other namespaces.
pub(crate) const CALLS_AT_ONCE: usize = 16;
/// The ids of a page fit into one request, also if each has 1,000 bytes.
const PAGE_ROWS: i32 = 500;
/// Before a release, Temporal's lists get this long to show the last starts.
const LIST_LAG: Duration = Duration::from_secs(2);
/// Limits how often the head of a list is read again. A source that serves always has new runs.
const ROUNDS_MAX: usize = 3;
/// Busy runs are tried for a little longer than the longest time-out of a workflow task.
const BUSY_LIMIT: Duration = Duration::from_secs(130);
const BUSY_PAUSE: Duration = Duration::from_millis(500);

const KINDS: [ImportKind; 3] = [
    ImportKind::Workflow,
    ImportKind::Activity,
    ImportKind::NexusOperation,
];

/// A run of any kind.
#[derive(Debug, Clone)]
pub(crate) struct Named {
    pub(crate) kind: ImportKind,
    pub(crate) id: String,
    pub(crate) run_id: String,
    /// What its row in a list says; `None` for an open run, and without a row.
    pub(crate) closed_at: Option<Timestamp>,
}

impl Named {
    pub(crate) fn workflow(run: WorkflowExecution) -> Self {
        Self {
            kind: ImportKind::Workflow,
            id: run.workflow_id,
            run_id: run.run_id,
            closed_at: None,
        }
    }

    /// Names the current run of the same id.
    pub(crate) fn current(&self) -> Self {
        Self {
            run_id: String::new(),
            ..self.clone()
        }
    }

    pub(crate) fn execution(&self) -> WorkflowExecution {
        WorkflowExecution {
            workflow_id: self.id.clone(),
            run_id: self.run_id.clone(),
        }
    }

    pub(crate) fn request(&self, fingerprint: u64, step: Step) -> ImportRequest {
        ImportRequest {
            id: self.id.clone(),
            run_id: self.run_id.clone(),
            fingerprint,
            step: Some(step),
            ..Default::default()
        }
    }

    pub(crate) fn hash(&self) -> u64 {
        xxh3_64_with_seed(
            [&self.id, "\0", &self.run_id].concat().as_bytes(),
            self.kind as u64,
        )
    }

    pub(crate) fn kind_name(&self) -> &'static str {
        match self.kind {
            ImportKind::Activity => "activity",
            ImportKind::NexusOperation => "Nexus operation",
            ImportKind::Workflow
            | ImportKind::Schedule
            | ImportKind::Deployment
            | ImportKind::Endpoint => "workflow",
        }
    }

    fn with_proof(&self, proof: Option<ImportProof>) -> ImportedRun {
        ImportedRun {
            kind: self.kind.into(),
            id: self.id.clone(),
            run_id: self.run_id.clone(),
            proof,
            exists: false,
        }
    }
}

/// What became of one run.
#[derive(Debug)]
pub(crate) enum Visited {
    /// It was written, read back, and found equal.
    Copied(ImportProof),
    Unchanged,
    /// A check has found no reason against it.
    Checked,
    /// The source does not have it.
    Gone,
    /// It cannot be read as a whole right now.
    Busy,
}

/// What a look at a run has shown beside its own state.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// Its children and its next run.
    pub(crate) linked: Vec<Named>,
}

#[derive(Debug)]
struct Walk<'a> {
    pass: &'a Pass<'a>,
    /// The only memory that grows with the runs: a hash for each.
    seen: HashSet<u64>,
    linked: Vec<Named>,
    busy: Vec<Named>,
    total: u64,
}

pub(crate) async fn copy_all<'a>(pass: &'a Pass<'a>, linked: Vec<Named>) -> Result<(), Error> {
    let began = Instant::now();
    let request = wire::CountWorkflowExecutionsRequest {
        namespace: pass.source.namespace(),
        query: String::new(),
    };
    let counted: wire::CountWorkflowExecutionsResponse = or_none(pass.source.call(request).await)?;
    let total = counted.count.unsigned_abs();
    let mut walk = Walk {
        pass,
        seen: HashSet::new(),
        linked,
        busy: Vec::new(),
        total,
    };
    for kind in KINDS {
        walk.list(pass.source, kind, Extent::Whole).await?;
    }
    if pass.mode != Mode::Check {
        for kind in KINDS {
            walk.list(pass.target, kind, Extent::Whole).await?;
        }
        if pass.mode == Mode::Compare && pass.access != Access::Steadfast {
            sleep_until(began + LIST_LAG).await;
        }
        for _ in 0..ROUNDS_MAX {
            let before = walk.seen.len();
            for kind in KINDS {
                walk.list(pass.source, kind, Extent::Head).await?;
            }
            if walk.seen.len() == before {
                break;
            }
        }
    }
    walk.finish().await
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    Whole,
    /// The open runs, and the closed ones up to the first that was seen.
    Head,
}

impl Walk<'_> {
    async fn list(
        &mut self,
        server: &Server,
        kind: ImportKind,
        extent: Extent,
    ) -> Result<(), Error> {
        let mut token = Bytes::new();
        loop {
            let (mut rows, next) = or_none(page(server, kind, token.clone()).await)?;
            let is_known = rows.last().is_some_and(|(last, _)| {
                last.closed_at.is_some() && self.seen.contains(&last.hash())
            });
            rows.retain(|(run, _)| self.seen.insert(run.hash()));
            let is_of_source = std::ptr::eq(server, self.pass.source);
            let runs = rows.into_iter().filter_map(|(mut run, size)| {
                if !is_of_source {
                    // Only the source can say whether it still has this run.
                    run.closed_at = None;
                }
                (!is_of_source || count(self.pass, &run, size)).then_some(run)
            });
            self.visit_all(runs.collect()).await?;
            if next.is_empty() || extent == Extent::Head && is_known {
                return Ok(());
            }
            if next == token {
                return Err(Error::Refused(format!(
                    "a list of {} does not end",
                    server.address()
                )));
            }
            token = next;
        }
    }

    /// Follows the links that no list has shown, and waits for the busy runs.
    async fn finish(mut self) -> Result<(), Error> {
        let deadline = Instant::now() + BUSY_LIMIT;
        while Instant::now() < deadline {
            let mut runs = std::mem::take(&mut self.linked);
            runs.retain(|run| self.seen.insert(run.hash()));
            if runs.is_empty() && self.busy.is_empty() {
                break;
            }
            if runs.is_empty() {
                sleep(BUSY_PAUSE).await;
                runs = std::mem::take(&mut self.busy);
            }
            self.visit_all(runs).await?;
        }
        self.linked.retain(|run| !self.seen.contains(&run.hash()));
        let mut report = self.pass.report();
        for run in self.busy.iter().chain(&self.linked) {
            report.busy += 1;
            if self.pass.mode == Mode::Compare {
                let reason = "a worker of the source has its workflow task; stop the workers, and import again";
                report.add_problem(run.kind_name(), &run.id, &run.run_id, reason.to_owned());
            }
        }
        Ok(())
    }

    async fn visit_all(&mut self, runs: Vec<Named>) -> Result<(), Error> {
        let pass = self.pass;
        for runs in runs.chunks(RUNS_MAX) {
            let copies = match pass.mode {
                Mode::Check => vec![ImportedRun::default(); runs.len()],
                Mode::Copy | Mode::Compare => {
                    pass.target
                        .describe_import(runs.iter().map(|run| run.with_proof(None)).collect())
                        .await?
                        .runs
                }
            };
            let visits = stream::iter(runs.iter().zip(copies)).map(async |(run, copy)| {
                let mut findings = Findings::default();
                let visited = visit(pass, run, &copy, &mut findings).await;
                Ok::<_, Error>((
                    run,
                    pass.settle((run.kind_name(), &run.id, &run.run_id), visited)?,
                    findings,
                ))
            });
            let (mut visits, mut proofs) = (visits.buffer_unordered(CALLS_AT_ONCE), Vec::new());
            let mut left = runs.len();
            while let Some((run, visited, findings)) = visits.try_next().await? {
                match visited {
                    Some(Visited::Copied(proof)) => proofs.push(run.with_proof(Some(proof))),
                    Some(Visited::Unchanged) => pass.report().unchanged += 1,
                    Some(Visited::Busy) => self.busy.push(run.clone()),
                    Some(Visited::Checked | Visited::Gone) | None => {}
                }
                self.linked.extend(
                    findings
                        .linked
                        .into_iter()
                        .filter(|it| !self.seen.contains(&it.hash())),
                );
                left -= 1;
                let done = self.seen.len().saturating_sub(left) as u64;
                (pass.options.progress)(Progress {
                    done,
                    total: self.total.max(self.seen.len() as u64),
                });
            }
            if !proofs.is_empty() {
                pass.report().copied += proofs.len() as u64;
                pass.write("", Step::Confirm(ImportConfirm { runs: proofs }))
                    .await?;
            }
        }
        Ok(())
    }
}

/// Counts a row of the source. Returns false if the run's retention is over.
fn count(pass: &Pass<'_>, run: &Named, [events, bytes]: [i64; 2]) -> bool {
    let mut report = pass.report();
    if run
        .closed_at
        .is_some_and(|at| at.after(pass.retention) <= (pass.options.now)())
    {
        report.expired += 1;
        return false;
    }
    let found = &mut report.found;
    *match (run.kind, run.closed_at) {
        (ImportKind::Activity, _) => &mut found.activities,
        (ImportKind::NexusOperation, _) => &mut found.nexus_operations,
        (_, None) => &mut found.open_workflows,
        (_, Some(_)) => &mut found.closed_workflows,
    } += 1;
    // The row of an open run has no size. Its description adds that.
    if run.closed_at.is_some() {
        found.add_history(events, bytes);
    }
    true
}

async fn visit(
    pass: &Pass<'_>,
    run: &Named,
    copy: &ImportedRun,
    findings: &mut Findings,
) -> Result<Visited, Error> {
    let visited = match run.kind {
        _ if run.closed_at.is_some() && pass.mode == Mode::Check => Visited::Checked,
        _ if run.closed_at.is_some() && copy.proof.is_some_and(|proof| proof.is_final) => {
            Visited::Unchanged
        }
        ImportKind::Workflow => Box::pin(workflow::visit(pass, run, copy.proof, findings)).await?,
        _ => standalone::visit(pass, run, copy.proof).await?,
    };
    if matches!(visited, Visited::Gone) && copy.exists {
        // The source deletes closed runs by itself.
        if pass.mode == Mode::Compare && !copy.proof.is_some_and(|proof| proof.is_final) {
            return Err(Error::Refused(crate::pass::MOVED_ON.to_owned()));
        }
        pass.target
            .import_run(run.request(0, Step::Remove(run.kind.into())))
            .await?;
        pass.report().removed += 1;
    }
    Ok(visited)
}

/// Returns the runs of a page with their events and bytes, and the token of the next page.
async fn page(
    server: &Server,
    kind: ImportKind,
    next_page_token: Bytes,
) -> Result<(Vec<(Named, [i64; 2])>, Bytes), Error> {
    let (namespace, page_size, query) = (server.namespace(), PAGE_ROWS, String::new());
    let named = |id, run_id, closed: Option<prost_types::Timestamp>| Named {
        kind,
        id,
        run_id,
        closed_at: closed
            .as_ref()
            .map(Timestamp::from_proto)
            .filter(|at| at.0 > 0),
    };
    Ok(if kind == ImportKind::Workflow {
        let page: wire::ListWorkflowExecutionsResponse = server
            .call(wire::ListWorkflowExecutionsRequest {
                namespace,
                page_size,
                next_page_token,
                query,
            })
            .await
            .map_err(|error| {
                if error.is_missing_feature() {
                    Error::Refused(format!("the workflows cannot be listed: {error}"))
                } else {
                    error
                }
            })?;
        let rows = page.executions.into_iter().map(|row| {
            let run = row.execution.unwrap_or_default();
            (
                named(run.workflow_id, run.run_id, row.close_time),
                [row.history_length, row.history_size_bytes],
            )
        });
        (rows.collect(), page.next_page_token)
    } else if kind == ImportKind::Activity {
        let page: wire::ListActivityExecutionsResponse = server
            .call(wire::ListActivityExecutionsRequest {
                namespace,
                page_size,
                next_page_token,
                query,
            })
            .await?;
        let rows = page
            .executions
            .into_iter()
            .map(|row| (named(row.activity_id, row.run_id, row.close_time), [0; 2]));
        (rows.collect(), page.next_page_token)
    } else {
        let page: wire::ListNexusOperationExecutionsResponse = server
            .call(wire::ListNexusOperationExecutionsRequest {
                namespace,
                page_size,
                next_page_token,
                query,
            })
            .await?;
        let rows = page
            .operations
            .into_iter()
            .map(|row| (named(row.operation_id, row.run_id, row.close_time), [0; 2]));
        (rows.collect(), page.next_page_token)
    })
}
