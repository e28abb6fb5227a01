//! Tests of single runs. Their workflow tasks have events and messages in an order that only busy servers
//! produce.

mod advice;
mod commands;
mod ended;
mod interceptors;
mod looks;
mod messages;
mod nexus;
mod played;
