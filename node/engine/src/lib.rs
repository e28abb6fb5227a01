//! The engine: a pure, synchronous state machine for durable execution.
//!
//! [`apply()`] decides everything. It takes one mutation from the replicated log and returns the reply,
//! the changed records and the follow-up work ([`Effect`]) for the leader's shell. The engine has no
//! clock, random source, file, network or log output: time and random bits come with the mutation. The
//! same mutations give the same state on each replica.
//!
//! Reading order: [`mutation`], [`apply()`], [`tables`], [`execution`], `command`, [`event`].

mod activity_execution;
pub mod apply;
mod batch;
pub mod budget;
pub mod callback;
pub mod causes;
pub mod check;
mod close_status;
mod command;
pub mod cron;
pub mod deployment;
pub mod effect;
pub mod event;
pub mod execution;
mod execution_counts;
mod extension;
pub mod fields;
pub mod hold;
pub mod id;
pub mod import;
pub mod isolate;
pub mod limits;
pub mod mutation;
pub mod namespace;
pub mod nexus;
mod nexus_execution;
pub mod notification;
pub mod outgoing;
mod owner;
pub mod packs;
mod pending;
pub mod places;
pub mod priority;
pub mod proto;
pub mod quarantine;
pub mod read;
mod repair;
pub mod reply;
pub mod restore;
pub mod resume;
mod retention;
pub mod retry;
pub mod round;
pub mod routing;
mod row_attributes;
pub mod rules;
pub mod schedule;
mod schema;
mod search_attribute;
mod start_period;
pub mod tables;
pub mod task_queue;
pub mod time;
pub mod transition;
mod visibility;

pub use apply::{Applied, apply};
pub use effect::Effect;
pub use execution::activity::options::{ActivityTimeouts, GivenTimeouts, is_activity_option};
pub use mutation::Mutation;
pub use mutation::bootstrap::{ENGINE_VERSION, NEWEST_ENGINE_VERSION, OLDEST_ENGINE_VERSION};
pub use mutation::update_task_queue_config::changed as queue_config;
pub use reply::{Fault, Refusal, Reply};
pub use tables::{Key, Record, Tables};
pub use time::Timestamp;
