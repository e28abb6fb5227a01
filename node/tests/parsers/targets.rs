//! One target for each parser. A parser that is private has its body in a module `fuzz` of its crate.

#[path = "filter.rs"]
mod filter;
#[path = "imports.rs"]
mod imports;
#[path = "../../engine/tests/workflows/memory.rs"]
mod memory;
#[path = "nexus.rs"]
mod nexus;
#[path = "times.rs"]
mod times;

use steadfast::api::fuzz as api;
use steadfast_raft::fuzz as raft;
use steadfast_storage::{log, state};

/// A parser under test.
#[derive(Debug)]
pub struct Target {
    pub name: &'static str,
    /// Parses an input and uses the result. Returns whether the input is valid.
    pub read: fn(&[u8]) -> bool,
    /// Returns valid inputs, from which the others are made.
    pub samples: fn() -> Vec<Vec<u8>>,
}

fn text(input: &[u8], read: fn(&str) -> bool) -> bool {
    read(&String::from_utf8_lossy(input))
}

fn texts(samples: &[&str]) -> Vec<Vec<u8>> {
    samples
        .iter()
        .map(|text| text.as_bytes().to_vec())
        .collect()
}

pub const FILTER: Target = Target {
    name: "filter",
    read: |input| text(input, filter::read),
    samples: || texts(filter::SAMPLES),
};

pub const WORKFLOW_CRON: Target = Target {
    name: "workflow_cron",
    read: |input| text(input, times::workflow_cron),
    samples: || texts(times::WORKFLOW_CRONS),
};

pub const SCHEDULE_CRON: Target = Target {
    name: "schedule_cron",
    read: |input| text(input, times::schedule_cron),
    samples: || texts(times::SCHEDULE_CRONS),
};

pub const CALENDAR: Target = Target {
    name: "calendar",
    read: |input| text(input, times::calendar),
    samples: || texts(times::CALENDARS),
};

pub const DURATION: Target = Target {
    name: "duration",
    read: |input| text(input, times::duration),
    samples: || texts(times::DURATIONS),
};

pub const TIME_ZONE: Target = Target {
    name: "time_zone",
    read: times::time_zone,
    samples: times::time_zones,
};

pub const TOKEN: Target = Target {
    name: "token",
    read: api::read_token,
    samples: api::tokens,
};

pub const ROUTE: Target = Target {
    name: "route",
    read: api::read_route,
    samples: api::routes,
};

pub const REQUEST: Target = Target {
    name: "request",
    read: api::read_request,
    samples: api::requests,
};

pub const GRPC_FRAME: Target = Target {
    name: "grpc_frame",
    read: api::read_grpc_frame,
    samples: api::grpc_frames,
};

pub const PEER_FRAME: Target = Target {
    name: "peer_frame",
    read: raft::read,
    samples: raft::samples,
};

pub const LOG_FILE: Target = Target {
    name: "log_file",
    read: log::fuzz::read,
    samples: log::fuzz::samples,
};

pub const STATE_FILE: Target = Target {
    name: "state_file",
    read: state::fuzz::read,
    samples: state::fuzz::samples,
};

pub const NEXUS_LINK: Target = Target {
    name: "nexus_link",
    read: |input| text(input, nexus::links),
    samples: || texts(nexus::LINKS),
};

pub const NEXUS_FAILURE: Target = Target {
    name: "nexus_failure",
    read: nexus::failures,
    samples: || texts(nexus::FAILURES),
};

pub const NEXUS_URL: Target = Target {
    name: "nexus_url",
    read: |input| text(input, nexus::urls),
    samples: || texts(nexus::URLS),
};

pub const NEXUS_MESSAGE: Target = Target {
    name: "nexus_message",
    read: |input| text(input, nexus::messages),
    samples: || texts(nexus::MESSAGES),
};

pub const IMPORT_STEP: Target = Target {
    name: "import_step",
    read: imports::step,
    samples: imports::steps,
};

pub const IMPORT_FILE: Target = Target {
    name: "import_file",
    read: imports::file,
    samples: imports::files,
};

pub const FOREIGN_TOKEN: Target = Target {
    name: "foreign_token",
    read: imports::token,
    samples: imports::tokens,
};
