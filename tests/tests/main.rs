//! Tests of whole clusters, as users see them. They run the built program and do not link the
//! server, so an edit of the server does not rebuild them.

#![cfg(test)]

#[path = "../../node/tests/parts/as_bytes.rs"]
mod as_bytes;
mod backup;
mod beyond_temporal;
mod disk_use;
mod elections;
mod everyday_calls;
mod everything;
mod fairness;
mod follow;
mod generated_requests;
mod healing;
mod hello_world;
mod http_api;
mod leader_loss;
mod long_history;
mod manual;
mod membership;
mod mutation_costs;
mod object_store;
mod operations;
mod order_is_paid_once;
mod order_survives_outages;
mod poisoned_data;
mod portable_histories;
mod presence;
mod schedules;
mod sdk_client;
mod sdk_faults;
mod sdk_metrics;
mod sdk_worker;
mod security;
mod start_dev;
mod stored_data;
mod surface;
mod task_goes_to_one_worker;
mod temporal_command;
mod through_a_follower;
mod transfer;
mod upgrade;
mod upgrade_from;
mod workers_leave;
