//! The command line of Steadfast (the feature `cli`), and the items of the server that were released.
//!
//! The server is the internal crate `steadfast-server`. This crate names each item that it takes from
//! there, so that a new item does not become a promise. The test `public_paths` has the list, which
//! must neither grow nor shrink. Hidden items stay only for the programs that already use them.

#[doc(hidden)]
pub mod access {
    pub use steadfast_server::access::{
        Access, Audit, Grant, Jwt, JwtOptions, KeySource, Role, Security,
    };

    pub mod api_key {
        pub use steadfast_server::access::api_key::{AdminKeys, Hash, from_random, hash, id_of};
    }
}

pub mod api {
    pub use steadfast_server::api::{
        Admin, AdminError, BackupStream, MESSAGE_BYTES_MAX, SERVER_VERSION, ServeError, serve,
        services,
    };

    pub mod admin {
        pub use steadfast_server::api::admin::{Admin, AdminError, BackupStream};
    }

    #[doc(hidden)]
    pub mod fuzz {
        pub use steadfast_server::api::fuzz::{
            grpc_frames, read_grpc_frame, read_request, read_route, read_timeout, read_token,
            requests, routes, tokens,
        };
    }
}

#[cfg(feature = "cli")]
pub mod cli;

pub mod clock {
    #[doc(hidden)]
    pub use steadfast_server::clock::VirtualClock;
    pub use steadfast_server::clock::{Clock, ClusterTime, RealClock};
}

pub mod config {
    pub use steadfast_server::config::{
        ConfigError, FILE_BYTES_MAX, dynamic_config_value, host_and_port, initial_members,
        member_addresses, peer_address, search_attribute, with_file,
    };
    #[doc(hidden)]
    pub use steadfast_server::config::{check_cluster_name, memory_mib, read_text};
}

#[doc(hidden)]
pub mod dynamic_config {
    pub use steadfast_server::dynamic_config::ConfigFile;
}

pub mod entropy {
    pub use steadfast_server::entropy::{Entropy, OsEntropy, SeededEntropy};
}

pub mod http {
    pub use steadfast_server::http::{
        Health, LeaderAnswer, LeaderProbe, OWN_ANSWER, StartPage, serve,
    };
}

pub mod node {
    #[doc(hidden)]
    pub use steadfast_server::node::Environment as Seams;
    pub use steadfast_server::node::{
        Addresses, Environment, Node, NodeOptions, StartError, Threads,
    };
}

#[doc(hidden)]
pub mod outgoing {
    pub use steadfast_server::leader::outgoing::Outbound;
}

pub mod queries {
    pub use steadfast_server::leader::queries::{QueryAnswer, QueryError, QueryTask};
}

pub mod restore {
    pub use steadfast_server::restore::{RestoreError, RestoreOptions, Restored, restore};
    #[doc(hidden)]
    pub use steadfast_server::restore::{SurvivorError, restore_from_data_dir};
}

pub mod shard {
    pub use steadfast_server::leader::{LeaderLoad, Polled};
    #[doc(hidden)]
    pub use steadfast_server::leader::{LeaderLoad as Bustle, look_twice};
    pub use steadfast_server::shard::{
        Class, Exchange, ForwardedPoll, Leadership, Machine, OpenPoll, Poll, RaiseError, Seed,
        Shard, ShardLoops, ShardParts, StateRecord, Unavailable, View,
    };
}

pub mod sizes {
    pub use steadfast_server::sizes::Sizes;
    #[doc(hidden)]
    pub use steadfast_server::sizes::{DEFAULT_MEMORY_MIB, MEMORY_MIB_MAX, MEMORY_MIB_MIN};
}

pub mod telemetry {
    pub use steadfast_server::telemetry::{Counter, Page, Telemetry};
}

pub mod updates {
    #[doc(hidden)]
    pub use steadfast_server::leader::updates::WaitOutcome as Waited;
    pub use steadfast_server::leader::updates::{Updates, WaitOutcome, Waiter};
}
