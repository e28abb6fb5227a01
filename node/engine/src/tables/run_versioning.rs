//! What a run knows of the versions of its workers.

use crate::deployment::VersionId;
use crate::routing::Postponement;
use steadfast_proto::temporal::enums::v1::{ContinueAsNewVersioningBehavior, VersioningBehavior};

/// A part of [`RunFields`](super::RunFields). Tags must never be reused.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RunVersioning {
    /// The behavior of the last completed workflow task, or the inherited one.
    #[prost(enumeration = "VersioningBehavior", tag = "1")]
    pub behavior: i32,
    /// The version that completed the last workflow task, or the inherited one.
    #[prost(message, optional, tag = "2")]
    pub version: Option<VersionId>,
    /// The deployment of that worker. Unversioned workers can name one, too.
    #[prost(string, tag = "3")]
    pub deployment_name: String,
    /// The revision of the routing that led the run to its version.
    #[prost(int64, tag = "4")]
    pub revision: i64,
    /// Set until a worker of this version completes a workflow task.
    #[prost(message, optional, tag = "5")]
    pub transition: Option<RoutingTarget>,
    /// How continue-as-new has routed the run. Holds until the first completed workflow task.
    #[prost(enumeration = "ContinueAsNewVersioningBehavior", tag = "6")]
    pub initial_behavior: i32,
    /// The other version that the started events of a pinned run tell its worker of.
    #[prost(message, optional, tag = "7")]
    pub notified: Option<RoutingTarget>,
    /// The previous run knew of this version, and stayed pinned.
    #[prost(message, optional, tag = "8")]
    pub declined: Option<RoutingTarget>,
    /// The waiting activities whose time-outs are not extended yet after a move.
    #[prost(message, optional, tag = "9")]
    pub postponement: Option<Postponement>,
}

/// A version that the routing of a queue has chosen. Tags must never be reused.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RoutingTarget {
    /// `None` means unversioned workers.
    #[prost(message, optional, tag = "1")]
    pub version: Option<VersionId>,
    #[prost(int64, tag = "2")]
    pub revision: i64,
}
