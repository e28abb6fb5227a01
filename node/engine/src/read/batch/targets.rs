//! Finds the executions that a batch job operates on.

use super::chain::{ends_chains, has_escaped};
use super::{StoredBatchJob, kind_of, listed_executions};
use crate::budget::{Budget, SLICE_STEPS};
use crate::mutation::BatchTarget;
use crate::read::namespace;
use crate::read::target::current_run;
use crate::read::visibility::{Candidate, Filter, QueryError, Scan, Statement};
use crate::reply::Fault;
use crate::tables::{Key, Tables, VisibilityRow};
use std::collections::VecDeque;
use steadfast_proto::temporal::batch::v1::batch_operation_unpause_activities::Activity;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;

/// The executions that a job has not operated on yet, in the order of the job.
///
/// A query selects only executions that are older than the job. So a job ends, even if its operation
/// or a user starts new ones meanwhile.
///
/// A run that continues as new leaves the open rows, maybe before the search reaches it. So a job
/// that ends workflows also searches the runs that have closed since its start.
#[derive(Debug)]
pub struct Targets {
    /// `None` if the request lists its executions.
    scan: Option<Scan>,
    /// The search through those closed runs, and the job's query. It follows `scan`.
    closed: Option<(Scan, Filter)>,
    /// What the operation requires of an execution, in addition to the query.
    required: Option<Filter>,
    /// Whether only the newest run of each workflow counts.
    only_newest: bool,
    found: VecDeque<BatchTarget>,
}

impl Targets {
    /// Begins after the last execution that the job has operated on.
    ///
    /// # Errors
    /// [`Fault`] when storage is broken. The inner error says why the job's query is not possible.
    pub fn new(
        tables: &dyn Tables,
        stored: &StoredBatchJob,
    ) -> Result<Result<Self, QueryError>, Fault> {
        let (job, progress) = (stored.job(), stored.progress());
        let operation = job.request.operation.as_ref();
        let kind = kind_of(operation);
        let mut targets = Self {
            scan: None,
            closed: None,
            required: None,
            only_newest: matches!(operation, Some(Operation::ResetOperation(_))),
            found: VecDeque::new(),
        };
        if job.request.visibility_query.is_empty() {
            let done = usize::try_from(progress.operations()).unwrap_or(usize::MAX);
            let listed = listed_executions(job).into_iter().skip(done);
            targets.found = listed
                .map(|execution| BatchTarget {
                    id: execution.business_id,
                    run_id: execution.run_id,
                    row: Key::new(),
                })
                .collect();
            return Ok(Ok(targets));
        }
        let Some(namespace) = namespace::by_number(tables, job.run.namespace)? else {
            let text = "its namespace is deleted".to_owned();
            return Ok(Err(QueryError(text)));
        };
        let parse = |query: &str| Filter::new(kind, &namespace, &Statement::parse(query)?);
        Ok(parse(&job.request.visibility_query).and_then(|filter| {
            let after = (!progress.last_row.is_empty()).then(|| progress.last_row.clone());
            if ends_chains(job) {
                let since = Filter::closed_since(&namespace, job.started_at)?;
                let scan = Scan::new(since, kind, namespace.number, after.clone());
                targets.closed = Some((scan, filter.clone()));
            }
            let mut scan = Scan::new(filter, kind, namespace.number, after);
            if !acts_on_closed(operation) {
                scan.stop_at_closed();
            }
            targets.scan = Some(scan);
            targets.required = paused_activities(operation)
                .as_deref()
                .map(parse)
                .transpose()?;
            Ok(targets)
        }))
    }

    /// Returns the next executions, at most `limit`, and removes them. Searches one slice of the list
    /// at most, so the caller can yield in between. Call it until [`Targets::is_at_end`].
    pub fn next(
        &mut self,
        tables: &dyn Tables,
        stored: &StoredBatchJob,
        limit: usize,
    ) -> Result<Vec<BatchTarget>, Fault> {
        if self.found.is_empty() {
            self.search(tables, stored)?;
        }
        // The operations on open runs come first, so that no workflow is found twice.
        if self.found.is_empty() && self.scan.as_ref().is_some_and(Scan::is_at_end) {
            self.search_closed(tables, stored)?;
        }
        let limit = limit.min(self.found.len());
        Ok(self.found.drain(..limit).collect())
    }

    #[must_use]
    pub fn is_at_end(&self) -> bool {
        let closed = self.closed.as_ref().map(|(scan, _)| scan);
        self.found.is_empty() && self.scan.iter().chain(closed).all(Scan::is_at_end)
    }

    /// Returns whether [`Targets::next`] has executions without a search.
    #[must_use]
    pub fn has_found(&self) -> bool {
        !self.found.is_empty()
    }

    /// Searches the next slice of the list.
    fn search(&mut self, tables: &dyn Tables, stored: &StoredBatchJob) -> Result<(), Fault> {
        let Some(mut scan) = self.scan.take() else {
            return Ok(());
        };
        let budget = Budget::new(SLICE_STEPS);
        let mut searched = Ok(());
        while searched.is_ok() && !scan.is_at_end() && !budget.is_spent() {
            searched = scan.advance(tables, &budget, |candidate| {
                let row = candidate.row();
                if row.run.number < stored.job().run.number && self.selects(tables, candidate)? {
                    self.found.push_back(target(row, candidate.key()));
                }
                Ok(())
            });
        }
        self.scan = Some(scan);
        searched
    }

    /// Searches the next slice of the runs that have closed since the job began.
    fn search_closed(&mut self, tables: &dyn Tables, stored: &StoredBatchJob) -> Result<(), Fault> {
        let Some((scan, filter)) = &mut self.closed else {
            return Ok(());
        };
        let (job, budget) = (stored.job(), Budget::new(SLICE_STEPS));
        while !scan.is_at_end() && !budget.is_spent() {
            scan.advance(tables, &budget, |candidate| {
                let row = candidate.row();
                if row.run.number < job.run.number
                    && has_escaped(tables, job, candidate)?
                    && filter.matched_while_open(candidate)?
                {
                    self.found.push_back(target(row, candidate.key()));
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    fn selects(&self, tables: &dyn Tables, candidate: &Candidate<'_>) -> Result<bool, Fault> {
        if let Some(required) = &self.required
            && !required.matches(candidate)?
        {
            return Ok(false);
        }
        if !self.only_newest {
            return Ok(true);
        }
        let run = &candidate.row().run;
        let newest = current_run(tables, run.namespace, &run.id)?;
        Ok(newest.is_some_and(|newest| newest.run == *run))
    }
}

fn target(row: &VisibilityRow, key: &Key) -> BatchTarget {
    BatchTarget {
        id: row.run.id.clone(),
        run_id: row.run_id.clone(),
        row: key.clone(),
    }
}

/// Returns whether an operation makes sense for closed executions.
fn acts_on_closed(operation: Option<&Operation>) -> bool {
    match operation {
        Some(
            Operation::DeletionOperation(_)
            | Operation::DeleteActivitiesOperation(_)
            | Operation::DeleteNexusOperationsOperation(_)
            | Operation::ResetOperation(_),
        ) => true,
        Some(
            Operation::TerminationOperation(_)
            | Operation::SignalOperation(_)
            | Operation::CancellationOperation(_)
            | Operation::UpdateWorkflowOptionsOperation(_)
            | Operation::UnpauseActivitiesOperation(_)
            | Operation::ResetActivitiesOperation(_)
            | Operation::UpdateActivityOptionsOperation(_)
            | Operation::CancelActivitiesOperation(_)
            | Operation::TerminateActivitiesOperation(_)
            | Operation::CancelNexusOperationsOperation(_)
            | Operation::TerminateNexusOperationsOperation(_),
        )
        | None => false,
    }
}

/// Returns the query for workflows with paused activities of the type that an operation unpauses.
fn paused_activities(operation: Option<&Operation>) -> Option<String> {
    let Some(Operation::UnpauseActivitiesOperation(unpause)) = operation else {
        return None;
    };
    let Some(Activity::Type(name)) = &unpause.activity else {
        return None;
    };
    let name = name.replace('\\', "\\\\").replace('\'', "''");
    Some(format!(
        "TemporalPauseInfo = 'property:activityType={name}'"
    ))
}
