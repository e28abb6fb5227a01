//! The enhanced mode of DescribeTaskQueue: an answer for each selected version and each type.

#![expect(deprecated, reason = "clients ask for it")]

use super::{kind, version_stats};
use crate::api::Api;
use crate::api::status::{convert_fault, invalid};
use crate::shard::View;
use std::collections::{BTreeMap, BTreeSet};
use steadfast_engine::deployment::VersionId;
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_engine::read::queue;
use steadfast_engine::routing::poller_version;
use steadfast_proto::temporal::enums::v1::{BuildIdTaskReachability, TaskQueueType};
use steadfast_proto::temporal::taskqueue::v1 as taskqueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

/// Limits the build ids of a request. The backlog of each is counted.
const BUILD_IDS_MAX: usize = 100;

/// The tasks and pollers of one entry of the answer.
enum Part {
    /// `None` stands for unversioned workers.
    Version(Option<VersionId>),
    /// A build id without a deployment gets no tasks.
    Nothing,
}

pub(super) fn describe(
    api: &Api,
    view: &View,
    request: &wire::DescribeTaskQueueRequest,
    key: impl Fn(TaskKind) -> QueueKey,
) -> Result<wire::DescribeTaskQueueResponse, Status> {
    let mut types = BTreeSet::from_iter(request.task_queue_types.iter().copied());
    // No types mean all types: the command line sends none.
    if types.is_empty() {
        types.extend([TaskQueueType::Workflow, TaskQueueType::Activity].map(i32::from));
    }
    let queues = types
        .into_iter()
        .filter_map(|it| Some((it, key(kind(it)?))));
    let queues: Vec<(i32, QueueKey)> = queues.collect();
    let mut versions_info = BTreeMap::new();
    for (name, part) in selected(view, request, &queues)? {
        let mut info = taskqueue::TaskQueueVersionInfo::default();
        for (number, queue) in &queues {
            let described = type_info(api, view, request, queue, &part)?;
            info.types_info.insert(*number, described);
        }
        if request.report_task_reachability {
            info.set_task_reachability(match part {
                Part::Version(_) => BuildIdTaskReachability::Reachable,
                Part::Nothing => BuildIdTaskReachability::Unreachable,
            });
        }
        versions_info.insert(name, info);
    }
    Ok(wire::DescribeTaskQueueResponse {
        versions_info,
        ..Default::default()
    })
}

/// Returns the entries of the answer by their names. Without a selection, it has the unversioned workers.
fn selected(
    view: &View,
    request: &wire::DescribeTaskQueueRequest,
    queues: &[(i32, QueueKey)],
) -> Result<BTreeMap<String, Part>, Status> {
    let asked = request.versions.clone().unwrap_or_default();
    if asked.build_ids.len() > BUILD_IDS_MAX {
        return Err(invalid(format!("select at most {BUILD_IDS_MAX} build ids")));
    }
    let mut parts = BTreeMap::new();
    for (_, queue) in queues.iter().filter(|_| asked.all_active) {
        let versions = queue::versions(view, queue).map_err(|fault| convert_fault(&fault))?;
        parts.extend(
            versions
                .into_iter()
                .map(|it| (it.to_string(), Part::Version(Some(it)))),
        );
    }
    if asked.unversioned || asked.all_active {
        parts.insert(String::new(), Part::Version(None));
    }
    for name in asked.build_ids {
        let part = match VersionId::parse(&name).filter(|it| it.check().is_ok()) {
            None if !name.is_empty() => Part::Nothing,
            version => Part::Version(version),
        };
        parts.insert(name, part);
    }
    if parts.is_empty() {
        parts.insert(String::new(), Part::Version(None));
    }
    Ok(parts)
}

fn type_info(
    api: &Api,
    view: &View,
    request: &wire::DescribeTaskQueueRequest,
    queue: &QueueKey,
    part: &Part,
) -> Result<taskqueue::TaskQueueTypeInfo, Status> {
    let pollers = match part {
        _ if !request.report_pollers => Vec::new(),
        Part::Version(version) => api.pollers(queue, |it| poller_version(&it.worker) == *version),
        Part::Nothing => Vec::new(),
    };
    let stats = match part {
        _ if !request.report_stats => None,
        Part::Version(version) => Some(version_stats(api, view, queue, version.as_ref())?.0),
        Part::Nothing => Some(taskqueue::TaskQueueStats::default()),
    };
    Ok(taskqueue::TaskQueueTypeInfo { pollers, stats })
}
