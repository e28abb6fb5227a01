//! Tests of workers with a scripted server: concurrent tasks, refused answers, nodes that hang.

mod activities;
mod encoded;
mod history;
mod polls;
mod runs;
mod server;
mod too_long;
use crate::served;
