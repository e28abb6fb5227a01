//! Changes the state of a backup before a new cluster begins with it: applies later entries of the
//! old cluster's log with the node's own state machine, and holds the cluster.

use super::{RestoreError, RestoreOptions, Restored, State, check_engine_version, restore_changed};
use crate::node::Environment;
use crate::shard::{Machine, Seed, Shard, ShardParts, convert_changes};
use std::error::Error;
use steadfast_engine::read::api_key::StoredApiKey;
use steadfast_engine::read::namespace;
use steadfast_raft::{Committed, StateMachine};
use tokio::time::{Duration, Instant};

/// The time between two lines of the log.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// Whether the new cluster waits for its operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Beginning {
    AtOnce,
    Held,
}

/// The result of a restore, with what its operator must know.
#[derive(Debug)]
pub struct Outcome {
    pub restored: Restored,
    pub keys: Vec<StoredApiKey>,
    /// A backup of a held cluster stays held.
    pub is_held: bool,
    /// The state points to packs in an object store.
    pub has_packs: bool,
}

/// As [`super::restore`], but first applies `log`. It must have no entries, or each entry from the
/// backup's own on. Earlier and repeated entries are skipped.
pub fn restore_with_log(
    environment: &Environment,
    options: RestoreOptions,
    log: &mut dyn Iterator<Item = Result<Vec<Committed>, String>>,
    beginning: Beginning,
) -> Result<Outcome, Box<dyn Error>> {
    let (disk, index) = (&environment.disk, &environment.index);
    let engine_version = options.engine_version;
    let (mut reached, mut is_held, mut has_packs) = (None, false, false);
    let change = |state: &mut State| -> Result<(), Box<dyn Error>> {
        let version = namespace::meta(&state.view())?.engine_version;
        check_engine_version(version, engine_version)?;
        let mut machine = state.machine(environment, engine_version);
        apply_log(state, &mut machine, log)?;
        reached = state.store.applied();
        if beginning == Beginning::Held {
            let mut position = reached.ok_or(RestoreError::Empty)?;
            position.index += 1;
            let changes = steadfast_engine::hold::begin(&state.view())?;
            let changes = changes.map_err(|refusal| refusal.to_string())?;
            state.store.merge(convert_changes(changes), position);
        }
        is_held = steadfast_engine::hold::find(&state.view())?.is_some();
        has_packs = !steadfast_engine::packs::sample_in_use(&state.view(), 1)?.is_empty();
        Ok(())
    };
    let (mut restored, keys) =
        restore_changed(disk, index, &*environment.entropy, options, change)?;
    restored.backed_up_at = reached.unwrap_or(restored.backed_up_at);
    Ok(Outcome {
        restored,
        keys,
        is_held,
        has_packs,
    })
}

fn apply_log(
    state: &mut State,
    machine: &mut Machine,
    log: &mut dyn Iterator<Item = Result<Vec<Committed>, String>>,
) -> Result<(), Box<dyn Error>> {
    let mut logged_at = Instant::now();
    for entries in log {
        for entry in entries? {
            let applied = state.store.applied().ok_or(RestoreError::Empty)?;
            let index = entry.position.index;
            if index == applied.index + 1 {
                state.apply(machine, entry)?;
            } else if index >= applied.index && entry.position != applied {
                let last = applied.index;
                return Err(format!("log entry {index} does not fit the state at {last}").into());
            }
            if logged_at.elapsed() >= PROGRESS_INTERVAL {
                logged_at = Instant::now();
                tracing::info!("applying the log: entry {index}");
            }
        }
    }
    Ok(())
}

impl State {
    /// Returns the state machine of a node that never leads, so no effect leaves it.
    pub(super) fn machine(&self, environment: &Environment, engine_version: u32) -> Machine {
        let (_shard, machine, _loops) = Shard::new(ShardParts {
            node_id: 0,
            store: self.store.clone(),
            clock: environment.clock.clone(),
            entropy: environment.entropy.clone(),
            seed: Seed::default(),
            may_block: false,
            sizes: environment.sizes,
            engine_version,
        });
        machine
    }

    pub(super) fn apply(
        &mut self,
        machine: &mut Machine,
        entry: Committed,
    ) -> Result<(), Box<dyn Error>> {
        machine.apply(vec![entry])?;
        // The keeper has no thread here, so it works after each mark of the log.
        if self.store.counters().frozen > 0 {
            self.keeper.settle()?;
        }
        Ok(())
    }
}
