//! Tests the log on the simulated disk: its guarantees, and its behaviour when the disk fails.

mod crash;
mod damage;
mod faults;
mod life;
mod support;
