//! Tests of the SDK against recorded histories and a scripted server.

#![cfg(test)]

mod client_retries;
mod compiler;
mod patches;
mod runs;
#[path = "worker/served.rs"]
mod served;
mod worker;
