//! The parts that a shard is built from.

use super::StateRecord;
use super::delivery::Deliveries;
use super::lost_tasks::Processes;
use super::overview::Overview;
use super::soundness::Soundness;
use super::worker_polls::WorkerPolls;
use crate::clock::Clock;
use crate::entropy::Entropy;
use crate::sizes::Sizes;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use steadfast_engine::read::namespace;
use steadfast_engine::{Fault, Tables};
use steadfast_storage::state::StateStore;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The initial settings that the first leader of a new cluster writes into the state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Seed {
    /// Namespaces to create in addition to `default`.
    pub namespaces: Vec<String>,
    /// Dynamic configuration: key and JSON value.
    pub config: Vec<(String, String)>,
    /// Search attributes: name and `IndexedValueType`.
    pub search_attributes: Vec<(String, i32)>,
}

impl Seed {
    /// Warns of each setting that an existing cluster lacks. Search attributes are looked up in the
    /// namespace `default_namespace`.
    pub(super) fn warn_if_ignored(
        &self,
        state: &dyn Tables,
        default_namespace: &str,
    ) -> Result<(), Fault> {
        let warn = |option: &str, name: &str, command: &str| {
            tracing::warn!(
                "{option} {name} is ignored, because the cluster exists; use `{command}`"
            );
        };
        for (key, json) in &self.config {
            if namespace::setting(state, key)? != serde_json::from_str(json).ok() {
                warn(
                    "--dynamic-config-value",
                    key,
                    "steadfast cluster config set",
                );
            }
        }
        for name in &self.namespaces {
            if namespace::by_name(state, name)?.is_none() {
                warn("--namespace", name, "temporal operator namespace create");
            }
        }
        let default = namespace::by_name(state, default_namespace)?;
        for (name, kind) in &self.search_attributes {
            if default
                .as_ref()
                .is_some_and(|default| default.search_attributes.get(name) != Some(kind))
            {
                warn(
                    "--search-attribute",
                    name,
                    "temporal operator search-attribute create",
                );
            }
        }
        Ok(())
    }
}

/// The parts that a shard is built from.
#[derive(Debug)]
pub struct ShardParts {
    pub node_id: u64,
    /// The open state.
    pub store: StateStore<StateRecord>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    /// Only a new cluster uses these settings.
    pub seed: Seed,
    /// Whether the apply thread may block on the keeper. False when everything runs on one thread.
    pub may_block: bool,
    /// Sizes and times that decide when marks are due.
    pub sizes: Sizes,
    /// The newest engine version that this node knows.
    pub engine_version: u32,
}

/// What a node knows of the polls that workers have sent to it, and of their tasks.
#[derive(Debug)]
pub(super) struct TaskDelivery {
    pub(super) deliveries: Deliveries,
    pub(super) worker_polls: WorkerPolls,
    pub(super) processes: Processes,
    /// Number of this process's last poll. Counts over all offices.
    pub(super) polls: AtomicU64,
    /// Cancelled when all polls must end with empty answers.
    pub(super) ending: CancellationToken,
}

impl TaskDelivery {
    pub(super) fn new(is_restart: bool) -> Self {
        Self {
            deliveries: Deliveries::default(),
            worker_polls: WorkerPolls::new(is_restart),
            processes: Processes::new(),
            polls: AtomicU64::new(0),
            ending: CancellationToken::new(),
        }
    }
}

/// What a node knows of its own health, and of the cluster's.
#[derive(Debug)]
pub(super) struct Health {
    pub(super) disks: super::disk::Disks,
    /// When this node last knew that there was a leader.
    pub(super) led_at: Mutex<Instant>,
    pub(super) soundness: Soundness,
    pub(super) overview: Overview,
}

impl Health {
    pub(super) fn new() -> Self {
        Self {
            disks: super::disk::Disks::default(),
            led_at: Mutex::new(Instant::now()),
            soundness: Soundness::default(),
            overview: Overview::default(),
        }
    }
}
