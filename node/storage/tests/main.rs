//! Tests of the log and the state on real and simulated disks.

#![cfg(test)]

mod directory;
mod log;
mod log_disk;
mod log_kill;
mod slow_index;
mod state;
mod state_kill;
