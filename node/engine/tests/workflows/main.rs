//! Tests of workflows that call `apply` on records in memory.

#![cfg(test)]

mod chains;
mod children;
mod command_lengths;
mod continued;
mod cost;
mod described;
mod fairness;
mod holds;
mod limits;
mod long_history;
mod memory;
mod quarantine;
mod random_walk;
mod record_cost;
mod requests;
mod restored;
mod searches;
mod started_events;
mod starts;
mod storable;
mod story;
mod tasks;
mod walk_updates;
mod world;
