//! Tests of one node and of the command line.

#![cfg(test)]

mod parts {
    pub(crate) mod as_bytes;
    pub(crate) mod options;
}
mod archive;
mod backlog_hint;
mod bad_input;
mod client_port;
mod dev;
mod documents;
mod hardship;
mod limits;
mod log_pieces;
mod newest_api;
mod notifications;
mod one_node;
mod operator_calls;
mod options;
mod packs;
mod parsers;
mod poll_left;
mod public_paths;
mod rare_calls;
mod reads;
mod schedules;
mod task_pages;
mod updates;
mod wire_borders;
