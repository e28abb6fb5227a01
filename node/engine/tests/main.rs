//! Tests of the engine: scripts, stories, properties and the model check.

#![cfg(test)]

mod model;
mod properties;
mod scripts;
mod verbs;
mod workflows;
