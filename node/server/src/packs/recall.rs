//! Brings moved histories back into the state, for a mutation that was refused without them.

use super::PackError;
use super::laid::frame_of;
use crate::shard::{Class, Core, Unavailable};
use futures::{StreamExt, TryStreamExt, stream};
use steadfast_engine::id::RunRef;
use steadfast_engine::{Mutation, Refusal, read};

/// Limits the runs that a node recalls at once. Each has its history in memory.
pub(super) const AT_ONCE: usize = 4;

/// Recalls the runs that [`Refusal::Moved`] names. The caller then proposes its mutation again.
pub(crate) async fn recall(core: &Core, runs: Vec<RunRef>) -> Result<(), PackError> {
    let recalls = stream::iter(runs).map(|run| recall_run(core, run));
    recalls.buffered(AT_ONCE).try_collect().await
}

async fn recall_run(core: &Core, run: RunRef) -> Result<(), PackError> {
    let _place = core.packs().attached()?.recalls.acquire().await;
    let view = core.view();
    if read::run(&view, &run)?.is_none_or(|found| !found.is_moved()) {
        return Ok(());
    }
    let steps = match frame_of(core, view, &run).await {
        Ok(frame) => frame.recall_steps(),
        Err(PackError::Gone) => return Ok(()),
        Err(error) => return Err(error),
    };
    for step in steps {
        let mutation = Mutation::Packs(step);
        let proposed = core.with_office(|office| core.propose(office, Class::Fills, mutation));
        let outcome = proposed.unwrap_or(Err(Unavailable::NotLeader))?.await;
        match outcome.unwrap_or(Err(Unavailable::Unknown))? {
            Ok(_) => {}
            Err(Refusal::NotFound(_)) => return Ok(()),
            Err(refusal) => {
                let why = format!("a moved history cannot be brought back: {refusal}");
                return Err(PackError::Unavailable(why));
            }
        }
    }
    core.packs().recalled_runs.add(1);
    Ok(())
}
