//! Applies a mutation so that a bug harms only one execution.
//!
//! All replicas apply the same mutation with the same code. If a bug stopped the node, it would stop
//! the cluster, again after each restart.

use crate::apply::{Applied, begin, conclude, run};
use crate::id::RunRef;
use crate::mutation::Proposed;
use crate::mutation::handler::Source;
use crate::reply::{Fault, Refusal};
use crate::tables::{Tables, WriteSet};
use crate::{Mutation, quarantine, schema};
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Limits the text that says why a mutation broke, in bytes.
pub(crate) const REASON_BYTES_MAX: usize = 1_000;

/// The result of [`apply_isolated`].
#[derive(Debug)]
pub struct Isolated {
    pub applied: Applied,
    /// The work that the mutation did.
    pub steps: u64,
    /// Set if the mutation broke. It has changed nothing then.
    pub broken: Option<Broken>,
}

/// A mutation panicked, met a record that it cannot use, or is too large and has no caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broken {
    pub reason: String,
    /// The execution that the leader must quarantine.
    pub run: Option<RunRef>,
}

/// As [`apply`](crate::apply()), but a bug only refuses the mutation.
///
/// # Errors
/// [`Fault`] when this node's storage fails, or its program is too old: the node stops.
pub fn apply_isolated(tables: &dyn Tables, proposed: &Proposed) -> Result<Isolated, Fault> {
    let mutation = &*proposed.mutation;
    let mut set = begin(tables, proposed, &schema::OLDER)?;
    let caught = catch_unwind(AssertUnwindSafe(|| run(&mut set, mutation)));
    let steps = set.budget.measured();
    let mut reason = match (caught, set.excess()) {
        (Ok(Err(fault @ (Fault::Storage(_) | Fault::UnknownMutation(_)))), _) => return Err(fault),
        // No caller can make this work smaller, and the leader would propose it for ever.
        (_, Some(excess)) if mutation.source() == Source::Duty => excess.to_string(),
        (Err(panic), _) => text_of(&*panic).to_owned(),
        (Ok(Err(Fault::Decode(reason))), None) => reason,
        (Ok(reply), _) => {
            let (applied, broken) = (conclude(set, reply)?, None);
            return Ok(Isolated {
                applied,
                steps,
                broken,
            });
        }
    };
    reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
    let applied = Applied::unchanged(Refusal::Quarantined(format!("internal error: {reason}")));
    // The search reads the same request, so it can meet the same bug.
    let found = catch_unwind(AssertUnwindSafe(|| find_cause(tables, &set, mutation)));
    let run = found.ok().flatten();
    Ok(Isolated {
        applied,
        steps,
        broken: Some(Broken { reason, run }),
    })
}

/// Returns the execution that the mutation was changing when it broke, or else the one that it
/// names. An execution that the mutation has created does not count, because it is not stored.
fn find_cause(tables: &dyn Tables, set: &WriteSet<'_>, mutation: &Mutation) -> Option<RunRef> {
    let is_stored = |run: &RunRef| matches!(quarantine::reason(tables, run), Ok(Some(_)));
    let changed = set
        .changing()
        .iter()
        .rev()
        .find(|run| is_stored(run))
        .cloned();
    let is_free = |run: &RunRef| is_stored(run) && quarantine::contains(tables, run) == Ok(false);
    match changed {
        Some(run) if is_free(&run) => Some(run),
        // A caller gets an error. Only other work would be proposed again and again.
        Some(_) if mutation.source() != Source::Duty => None,
        Some(_) | None => mutation.run(tables).ok()?.filter(is_free),
    }
}

fn text_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("a panic without a text")
}
