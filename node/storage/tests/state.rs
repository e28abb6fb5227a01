//! Tests the state on disk: consistency, crashes, damage, installs and the cost of reads and writes.

#![expect(
    clippy::unwrap_used,
    reason = "a test that fails may say so by a panic"
)]

#[path = "state/fixture.rs"]
mod fixture;

#[path = "state/backup.rs"]
mod backup;
#[path = "state/budget.rs"]
mod budget;
#[path = "state/crash.rs"]
mod crash;
#[path = "state/damage.rs"]
mod damage;
#[path = "state/gaps.rs"]
mod gaps;
#[path = "state/index.rs"]
mod index;
#[path = "state/install.rs"]
mod install;
#[path = "state/merges.rs"]
mod merges;
#[path = "state/model.rs"]
mod model;
#[path = "state/newer.rs"]
mod newer;
#[path = "state/reads.rs"]
mod reads;
#[path = "state/recorded.rs"]
mod recorded;
#[path = "state/room.rs"]
mod room;
#[path = "state/views.rs"]
mod views;
