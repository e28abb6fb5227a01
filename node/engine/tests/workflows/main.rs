//! Tests of workflows that call `apply` on records in memory.

#![cfg(test)]

mod api_keys;
mod callbacks;
mod chains;
mod children;
mod command_lengths;
mod continued;
mod cost;
mod described;
mod fairness;
mod limits;
mod long_history;
mod memory;
mod nexus;
mod quarantine;
mod record_cost;
mod repeats;
mod requests;
mod reset_children;
mod restore;
mod restored;
mod scoped_config;
mod searches;
mod started_events;
mod starts;
mod storable;
mod story;
mod tasks;
mod versions;
mod world;
