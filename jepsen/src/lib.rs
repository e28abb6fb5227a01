//! Tests the cluster under injected faults and checks its guarantees afterwards.
//!
//! - [`processes`]: real node processes, each with its own network and disk.
//! - [`simulation`]: whole clusters on one thread, reproducible from a seed.
//! - [`torture`]: the storage code alone, under power cuts.
//! - [`workload`]: the clients and workers that call the cluster.
//! - [`operation`]: the calls and answers that clients and workers record.
//! - [`evidence`]: the input of the checkers.
//! - [`archive`]: their input from a run with an object store.
//! - [`checkers`]: one file for each guarantee.
//! - [`linearizability`]: the search that some checkers use.
//! - [`log_story`]: reads the log files of nodes from outside.
//! - [`profile`]: long series of seeds that survive restarts.
//! - [`program`]: output, exit code and runtime of the programs.

pub mod archive;
pub mod checkers;
pub mod evidence;
pub mod linearizability;
pub mod log_story;
pub mod operation;
pub mod processes;
pub mod profile;
pub mod program;
pub mod simulation;
pub mod stop;
mod tls;
pub mod torture;
pub mod workload;
