//! Counts executions.

use super::visibility::filter;
use super::{Api, RequiredState};
use crate::readers::Lane;
use std::collections::BTreeMap;
use steadfast_engine::id::ExecutionKind;
use steadfast_engine::read::visibility::{self, Scan, Total};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

pub(crate) async fn count_workflow_executions(
    api: &Api,
    request: Request<wire::CountWorkflowExecutionsRequest>,
) -> Result<wire::CountWorkflowExecutionsResponse, Status> {
    use wire::count_workflow_executions_response::AggregationGroup;
    let request = request.into_inner();
    let kind = ExecutionKind::Workflow;
    let counted = count(api, kind, &request.namespace, &request.query).await?;
    let group = |(value, count)| AggregationGroup {
        group_values: vec![visibility::keyword_payload(value)],
        count,
    };
    Ok(wire::CountWorkflowExecutionsResponse {
        count: counted.count,
        groups: counted.groups.into_iter().map(group).collect(),
    })
}

pub(crate) async fn count_activity_executions(
    api: &Api,
    request: Request<wire::CountActivityExecutionsRequest>,
) -> Result<wire::CountActivityExecutionsResponse, Status> {
    use wire::count_activity_executions_response::AggregationGroup;
    let request = request.into_inner();
    let kind = ExecutionKind::Activity;
    let counted = count(api, kind, &request.namespace, &request.query).await?;
    let group = |(value, count)| AggregationGroup {
        group_values: vec![visibility::keyword_payload(value)],
        count,
    };
    Ok(wire::CountActivityExecutionsResponse {
        count: counted.count,
        groups: counted.groups.into_iter().map(group).collect(),
    })
}

pub(crate) async fn count_nexus_operation_executions(
    api: &Api,
    request: Request<wire::CountNexusOperationExecutionsRequest>,
) -> Result<wire::CountNexusOperationExecutionsResponse, Status> {
    use wire::count_nexus_operation_executions_response::AggregationGroup;
    let request = request.into_inner();
    super::nexus_execution::enabled_namespace(api, &request.namespace).await?;
    let kind = ExecutionKind::NexusOperation;
    let counted = count(api, kind, &request.namespace, &request.query).await?;
    let group = |(value, count)| AggregationGroup {
        group_values: vec![visibility::keyword_payload(value)],
        count,
    };
    Ok(wire::CountNexusOperationExecutionsResponse {
        count: counted.count,
        groups: counted.groups.into_iter().map(group).collect(),
    })
}

pub(crate) async fn count_schedules(
    api: &Api,
    request: Request<wire::CountSchedulesRequest>,
) -> Result<wire::CountSchedulesResponse, Status> {
    let request = request.into_inner();
    let kind = ExecutionKind::Schedule;
    let counted = count(api, kind, &request.namespace, &request.query).await?;
    Ok(wire::CountSchedulesResponse {
        count: counted.count,
        groups: Vec::new(),
    })
}

struct Counted {
    count: i64,
    /// The value and the count of each group, if the query asks for groups.
    groups: Vec<(&'static str, i64)>,
}

async fn count(
    api: &Api,
    kind: ExecutionKind,
    namespace: &str,
    query: &str,
) -> Result<Counted, Status> {
    let namespace = api.namespace(namespace, RequiredState::Open).await?;
    let mut filter = filter(api, kind, &namespace, query).await?;
    let group_by = filter.group_by.clone();
    let (view, number) = (api.read().await?, namespace.number);
    let (readers, lane) = (api.shard.readers(), Lane::of(query));
    let begun = readers.once(lane, move || {
        let totals = filter.totals(&view, kind, number)?;
        filter.skip_divisions(&view, kind, number)?;
        Ok((totals, Scan::new(filter, kind, number, None), view))
    });
    let (totals, mut scan, view) = begun.await?;
    let mut by_status = ByStatus::default();
    if let Some(totals) = totals {
        for total in totals {
            by_status.add(total);
        }
    } else {
        let read = readers.run(lane, by_status, move |by_status, budget| {
            scan.advance(&view, budget, |candidate| {
                by_status.add(Total {
                    status: candidate.row().status,
                    status_name: candidate.status_name(),
                    count: 1,
                });
                Ok(())
            })?;
            Ok(scan.is_at_end())
        });
        by_status = read.await?;
    }
    let by_status = by_status.0;
    let count = by_status.values().map(|(_, count)| count).sum();
    let groups = match group_by {
        Some(attribute) if attribute.is_status() => by_status.into_values().collect(),
        // Only system workflows have a `TemporalNamespaceDivision`, and there are none.
        Some(_) if count > 0 => vec![("", count)],
        Some(_) | None => Vec::new(),
    };
    Ok(Counted { count, groups })
}

/// The name and the number of executions of each status.
#[derive(Default)]
struct ByStatus(BTreeMap<i32, (&'static str, i64)>);

impl ByStatus {
    fn add(&mut self, total: Total) {
        let group = self.0.entry(total.status);
        let group = group.or_insert((total.status_name, 0));
        group.1 += i64::try_from(total.count).unwrap_or(i64::MAX);
    }
}
