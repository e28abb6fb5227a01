//! Applies one mutation to the state and returns its reply, changes and effects.

use crate::effect::Effect;
use crate::execution::{Execution, HISTORY_SERVICE};
use crate::mutation::handler::Source;
use crate::mutation::{Mutation, Proposed};
use crate::places::{self, attempts};
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::schema::{self, Schema};
use crate::tables::{Changes, OverLimit, Tables, WriteSet};
use crate::task_queue;
use crate::transition::Transition;
use std::borrow::Cow;

/// The result of one mutation. The shell merges `changes` first, then releases the reply and the
/// effects.
#[derive(Debug)]
pub struct Applied {
    /// The answer for the waiting call. A refusal has no effects and changes only the clock, except
    /// where Temporal itself changes state and returns an error.
    pub reply: Result<Reply, Refusal>,
    /// Records to put and delete.
    pub changes: Changes,
    /// Follow-up work for the shell.
    pub effects: Vec<Effect>,
    /// State transitions that took place, for tests: rows of the transition tables, with the states
    /// that objects left.
    pub transitions: Vec<(&'static Transition, &'static str)>,
}

impl Applied {
    /// A refusal that changes nothing, not even the clock.
    pub(crate) fn unchanged(refusal: Refusal) -> Self {
        Self {
            reply: Err(refusal),
            changes: Changes::new(),
            effects: Vec::new(),
            transitions: Vec::new(),
        }
    }
}

/// Applies one mutation. The result depends only on the tables and the mutation, so that it is the same
/// on each replica.
///
/// # Errors
/// [`Fault`] when the tables can't be read or hold invalid data.
pub fn apply(tables: &dyn Tables, proposed: &Proposed) -> Result<Applied, Fault> {
    apply_with(tables, proposed, &schema::OLDER)
}

/// Applies one mutation in a program that has newer messages than these schemas.
pub(crate) fn apply_with(
    tables: &dyn Tables,
    proposed: &Proposed,
    older: &[Schema],
) -> Result<Applied, Fault> {
    let mut set = begin(tables, proposed, older)?;
    let reply = run(&mut set, &proposed.mutation);
    conclude(set, reply)
}

pub(crate) fn begin<'tables>(
    tables: &'tables dyn Tables,
    proposed: &Proposed,
    older: &'tables [Schema],
) -> Result<WriteSet<'tables>, Fault> {
    let mut set = WriteSet::new(
        tables,
        proposed.now,
        proposed.entropy,
        proposed.reservations.clone(),
    )?;
    set.older_schema = Schema::in_force(older, set.meta.engine_version);
    set.limit_work();
    Ok(set)
}

pub(crate) fn run(
    set: &mut WriteSet<'_>,
    mutation: &Mutation,
) -> Result<Result<Reply, Refusal>, Fault> {
    let mutation = match set.older_schema {
        Some(schema) => Cow::Owned(schema.known_part(mutation)),
        None => Cow::Borrowed(mutation),
    };
    let reply = match apply_within_limits(set, &mutation) {
        Ok(reply) => Ok(reply),
        Err(Stop::Faulted(Fault::Moved(run))) => {
            set.rollback();
            Err(Refusal::Moved(vec![run]))
        }
        Err(Stop::Faulted(fault)) => return Err(fault),
        Err(Stop::RefusedWithChanges(refusal)) => Err(refusal),
        Err(Stop::Refused(refusal)) => {
            set.rollback();
            if matches!(refusal, Refusal::NotFound(_)) {
                attempts::follow_late_call(set, &mutation)?;
            }
            Err(refusal)
        }
    };
    attempts::free_ended(set)?;
    places::admit_freed(set)?;
    if reply.is_ok() {
        task_queue::claim_for_unused_polls(set)?;
        // A claim terminates a run whose history is too long.
        places::admit_freed(set)?;
    }
    Ok(reply)
}

pub(crate) fn conclude(
    mut set: WriteSet<'_>,
    reply: Result<Result<Reply, Refusal>, Fault>,
) -> Result<Applied, Fault> {
    if let Some(excess) = set.excess() {
        return Ok(Applied::unchanged(Refusal::InvalidArgument(
            excess.to_string(),
        )));
    }
    let reply = reply?;
    let transitions = std::mem::take(&mut set.transitions);
    let (changes, effects) = set.finish();
    Ok(Applied {
        reply,
        changes,
        effects,
        transitions,
    })
}

/// Applies a mutation. When a history exceeds its limit, rolls the mutation back and terminates the
/// run instead (Temporal's `forceTerminateWorkflow`).
fn apply_within_limits(set: &mut WriteSet<'_>, mutation: &Mutation) -> Result<Reply, Stop> {
    let source = mutation.source();
    if source != Source::Shell {
        set.over_limit = OverLimit::Note;
    }
    let outcome = mutation.apply(set);
    let over = std::mem::replace(&mut set.over_limit, OverLimit::EndHere);
    let stays = matches!(outcome, Ok(_) | Err(Stop::RefusedWithChanges(_)));
    let (OverLimit::Noted(run, reason), true) = (over, stays) else {
        return outcome;
    };
    set.rollback();
    if let Some(mut execution) = Execution::load(set, &run)? {
        execution.terminate(reason, None, HISTORY_SERVICE, Vec::new())?;
        execution.finish()?;
    }
    if source == Source::Duty {
        // The work is still pending in the state: it is proposed again and finds a closed run.
        return Ok(Reply::Done);
    }
    let refusal = Refusal::InvalidArgument(reason.to_owned());
    Err(Stop::RefusedWithChanges(refusal))
}
