//! Counts executions.

use super::status::invalid;
use super::visibility::filter;
use super::{Api, RequiredState};
use crate::readers::Lane;
use std::collections::BTreeMap;
use steadfast_engine::id::ExecutionKind;
use steadfast_engine::read::visibility::{self, Attribute, Scan, Total};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// Limits the groups of a count by divisions, whose names clients choose.
const DIVISIONS_MAX: usize = 1_000;

pub(crate) async fn count_workflow_executions(
    api: &Api,
    request: Request<wire::CountWorkflowExecutionsRequest>,
) -> Result<wire::CountWorkflowExecutionsResponse, Status> {
    use wire::count_workflow_executions_response::AggregationGroup;
    let request = request.into_inner();
    let kind = ExecutionKind::Workflow;
    let counted = count(api, kind, &request.namespace, &request.query).await?;
    let group = |(value, count): (String, i64)| AggregationGroup {
        group_values: vec![visibility::keyword_payload(&value)],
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
    let group = |(value, count): (String, i64)| AggregationGroup {
        group_values: vec![visibility::keyword_payload(&value)],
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
    let group = |(value, count): (String, i64)| AggregationGroup {
        group_values: vec![visibility::keyword_payload(&value)],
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
    groups: Vec<(String, i64)>,
}

async fn count(
    api: &Api,
    kind: ExecutionKind,
    namespace: &str,
    query: &str,
) -> Result<Counted, Status> {
    let namespace = api.namespace(namespace, RequiredState::Open).await?;
    let mut filter = filter(api, kind, &namespace, query).await?;
    if filter.order.is_some() {
        return Err(invalid(
            "invalid query: operation is not supported: 'ORDER BY' clause",
        ));
    }
    let group_by = filter.group_by.clone();
    let (view, number) = (api.read().await?, namespace.number);
    let (readers, lane) = (api.shard.readers(), Lane::of(query));
    let begun = readers.once(lane, move || {
        let totals = filter.totals(&view, kind, number)?;
        filter.skip_divisions(&view, kind, number)?;
        Ok((totals, Scan::new(filter, kind, number, None), view))
    });
    let (totals, mut scan, view) = begun.await?;
    let mut counts = Counts::default();
    if let Some(totals) = totals {
        for total in totals {
            counts.add(total, String::new());
        }
    } else {
        let division = group_by.clone().filter(Attribute::is_division);
        let read = readers.run(lane, counts, move |counts, budget| {
            scan.advance(&view, budget, |candidate| {
                let total = Total {
                    status: candidate.row().status,
                    status_name: candidate.status_name(),
                    count: 1,
                };
                let name = division.as_ref().map(|it| it.keyword_of(candidate));
                counts.add(total, name.transpose()?.flatten().unwrap_or_default());
                Ok(())
            })?;
            Ok(scan.is_at_end())
        });
        counts = read.await?;
    }
    let count = counts.by_status.values().map(|(_, count)| count).sum();
    let groups = match group_by {
        Some(attribute) if attribute.is_status() => {
            let by_status = counts.by_status.into_values();
            by_status
                .map(|(name, count)| (name.to_owned(), count))
                .collect()
        }
        Some(_) => counts.by_division.into_iter().collect(),
        None => Vec::new(),
    };
    Ok(Counted { count, groups })
}

#[derive(Default)]
struct Counts {
    /// The name and the number of executions of each status.
    by_status: BTreeMap<i32, (&'static str, i64)>,
    /// The first divisions by name. Executions without a division have the empty name.
    by_division: BTreeMap<String, i64>,
}

impl Counts {
    fn add(&mut self, total: Total, division: String) {
        let count = i64::try_from(total.count).unwrap_or(i64::MAX);
        let group = self.by_status.entry(total.status);
        group.or_insert((total.status_name, 0)).1 += count;
        *self.by_division.entry(division).or_default() += count;
        // A name that has left never gets back among the first, so the numbers stay exact.
        if self.by_division.len() > DIVISIONS_MAX {
            self.by_division.pop_last();
        }
    }
}
