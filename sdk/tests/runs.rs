//! Tests of single runs. Their workflow tasks have events and messages in an order that only busy servers
//! produce.

#![expect(clippy::unwrap_used, reason = "a failing step of a test ends it")]

#[path = "runs/advice.rs"]
mod advice;
#[path = "runs/commands.rs"]
mod commands;
#[path = "runs/ended.rs"]
mod ended;
#[path = "runs/interceptors.rs"]
mod interceptors;
#[path = "runs/looks.rs"]
mod looks;
#[path = "runs/messages.rs"]
mod messages;
#[path = "runs/nexus.rs"]
mod nexus;
#[path = "runs/played.rs"]
mod played;
