//! One node in paused time, with an object store in memory that can fail.

mod cluster;
mod erasing;
mod failures;
mod format;
mod reads;
mod store;
