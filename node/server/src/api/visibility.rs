//! Listing and counting executions.

use super::page::Entries;
use super::status::{convert_fault, invalid};
use super::token::{self, ListToken};
use super::{Api, RequiredState};
use crate::readers::Lane;
use bytes::Bytes;
use prost::Message;
use std::collections::BTreeMap;
use std::fmt::Write;
use steadfast_engine::id::ExecutionKind;
use steadfast_engine::limits::Scope;
use steadfast_engine::read::namespace::{StoredNamespace, setting_in};
use steadfast_engine::read::visibility::{
    self, Candidate, Dialect, Filter, Order, SORT_ROWS_KEY, SORT_ROWS_MAX, Scan, Sort, SortedPage,
    Statement,
};
use steadfast_engine::tables::Namespace;
use steadfast_engine::{Fault, Key, Timestamp};
use steadfast_proto::temporal::activity::v1::ActivityExecutionListInfo;
use steadfast_proto::temporal::batch::v1::BatchOperationInfo;
use steadfast_proto::temporal::enums::v1::{IndexedValueType, WorkflowExecutionStatus};
use steadfast_proto::temporal::filter::v1::StartTimeFilter;
use steadfast_proto::temporal::nexus::v1::NexusOperationExecutionListInfo;
use steadfast_proto::temporal::schedule::v1::ScheduleListEntry;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// Limit and default of entries on a page (`frontend.visibilityMaxPageSize`).
const PAGE_MAX: usize = 1_000;
/// With this key, queries are refused as by Temporal's defaults.
const DISABLE_ORDER_KEY: &str = "system.visibilityDisableOrderByClause";

/// The parameters of a list. The type of the page's entries names the kind of the executions.
struct Listing<'request> {
    namespace: &'request str,
    query: &'request str,
    page_size: i32,
    page_token: &'request [u8],
}

impl Listing<'_> {
    fn wanted(&self) -> usize {
        page_size(self.page_size)
    }
}

pub(super) fn page_size(asked: i32) -> usize {
    let size = usize::try_from(asked).ok();
    size.filter(|size| (1..=PAGE_MAX).contains(size))
        .unwrap_or(PAGE_MAX)
}

/// Reads the `Listing` of a request. Some requests have no query, or another name for the page size.
macro_rules! listing {
    ($request:ident) => {
        listing!($request, &$request.query, page_size)
    };
    ($request:ident, $query:expr, $page_size:ident) => {
        Listing {
            namespace: &$request.namespace,
            query: $query,
            page_size: $request.$page_size,
            page_token: &$request.next_page_token,
        }
    };
}

struct Page<T> {
    executions: Vec<T>,
    next_page_token: Bytes,
}

/// An entry of a list.
trait Entry: Message + Sized + 'static {
    const KIND: ExecutionKind;

    /// Returns the entry of a row; `None` when its run is being deleted.
    fn of(candidate: &Candidate<'_>, now: Timestamp) -> Result<Option<Self>, Fault>;
}

impl Entry for WorkflowExecutionInfo {
    const KIND: ExecutionKind = ExecutionKind::Workflow;

    fn of(candidate: &Candidate<'_>, _: Timestamp) -> Result<Option<Self>, Fault> {
        candidate.info()
    }
}

impl Entry for ActivityExecutionListInfo {
    const KIND: ExecutionKind = ExecutionKind::Activity;

    fn of(candidate: &Candidate<'_>, _: Timestamp) -> Result<Option<Self>, Fault> {
        candidate.activity_info()
    }
}

impl Entry for NexusOperationExecutionListInfo {
    const KIND: ExecutionKind = ExecutionKind::NexusOperation;

    fn of(candidate: &Candidate<'_>, _: Timestamp) -> Result<Option<Self>, Fault> {
        candidate.operation_info()
    }
}

impl Entry for ScheduleListEntry {
    const KIND: ExecutionKind = ExecutionKind::Schedule;

    fn of(candidate: &Candidate<'_>, now: Timestamp) -> Result<Option<Self>, Fault> {
        candidate.schedule_entry(now)
    }
}

impl Entry for BatchOperationInfo {
    const KIND: ExecutionKind = ExecutionKind::BatchJob;

    fn of(candidate: &Candidate<'_>, _: Timestamp) -> Result<Option<Self>, Fault> {
        candidate.batch_info()
    }
}

pub(crate) async fn list_workflow_executions(
    api: &Api,
    request: Request<wire::ListWorkflowExecutionsRequest>,
) -> Result<wire::ListWorkflowExecutionsResponse, Status> {
    let request = request.into_inner();
    let page = list(api, listing!(request)).await?;
    Ok(wire::ListWorkflowExecutionsResponse {
        executions: page.executions,
        next_page_token: page.next_page_token,
    })
}

/// Does the same as ListWorkflowExecutions.
pub(crate) async fn scan_workflow_executions(
    api: &Api,
    request: Request<wire::ScanWorkflowExecutionsRequest>,
) -> Result<wire::ScanWorkflowExecutionsResponse, Status> {
    let request = request.into_inner();
    let page = list(api, listing!(request)).await?;
    Ok(wire::ScanWorkflowExecutionsResponse {
        executions: page.executions,
        next_page_token: page.next_page_token,
    })
}

pub(crate) async fn list_open_workflow_executions(
    api: &Api,
    request: Request<wire::ListOpenWorkflowExecutionsRequest>,
) -> Result<wire::ListOpenWorkflowExecutionsResponse, Status> {
    use wire::list_open_workflow_executions_request::Filters;
    let request = request.into_inner();
    // An error in the namespace comes before one in the filters.
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    let mut query = String::from("ExecutionStatus = 'Running'");
    between(&mut query, "StartTime", request.start_time_filter.as_ref())?;
    match &request.filters {
        Some(Filters::ExecutionFilter(filter)) => {
            and_equals(&mut query, "WorkflowId", &filter.workflow_id)
        }
        Some(Filters::TypeFilter(filter)) => and_equals(&mut query, "WorkflowType", &filter.name),
        None => {}
    }
    let page = list(api, listing!(request, &query, maximum_page_size)).await?;
    Ok(wire::ListOpenWorkflowExecutionsResponse {
        executions: page.executions,
        next_page_token: page.next_page_token,
    })
}

pub(crate) async fn list_closed_workflow_executions(
    api: &Api,
    request: Request<wire::ListClosedWorkflowExecutionsRequest>,
) -> Result<wire::ListClosedWorkflowExecutionsResponse, Status> {
    use wire::list_closed_workflow_executions_request::Filters;
    let request = request.into_inner();
    // An error in the namespace comes before one in the filters.
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    let mut query = String::from("ExecutionStatus != 'Running'");
    between(&mut query, "CloseTime", request.start_time_filter.as_ref())?;
    match &request.filters {
        Some(Filters::ExecutionFilter(filter)) => {
            and_equals(&mut query, "WorkflowId", &filter.workflow_id)
        }
        Some(Filters::TypeFilter(filter)) => and_equals(&mut query, "WorkflowType", &filter.name),
        Some(Filters::StatusFilter(filter)) => {
            and_equals(&mut query, "ExecutionStatus", closed_status(filter.status)?)
        }
        None => {}
    }
    let page = list(api, listing!(request, &query, maximum_page_size)).await?;
    Ok(wire::ListClosedWorkflowExecutionsResponse {
        executions: page.executions,
        next_page_token: page.next_page_token,
    })
}

fn closed_status(status: i32) -> Result<&'static str, Status> {
    match WorkflowExecutionStatus::try_from(status) {
        Ok(WorkflowExecutionStatus::Unspecified | WorkflowExecutionStatus::Running) => Err(
            invalid("StatusFilter must be specified and must be not Running."),
        ),
        Ok(_) => Ok(visibility::status_name(status)),
        Err(_) => Err(invalid(format!(
            "invalid query: invalid expression: invalid ExecutionStatus value '{status}'"
        ))),
    }
}

fn between(
    query: &mut String,
    column: &str,
    filter: Option<&StartTimeFilter>,
) -> Result<(), Status> {
    let Some(filter) = filter else { return Ok(()) };
    let bound =
        |time: Option<&prost_types::Timestamp>| time.map(|time| Timestamp::from_proto(time).0);
    let (earliest, latest) = (
        bound(filter.earliest_time.as_ref()),
        bound(filter.latest_time.as_ref()),
    );
    if let (Some(earliest), Some(latest)) = (earliest, latest)
        && earliest > latest
    {
        return Err(invalid(
            "EarliestTime in StartTimeFilter should not be larger than LatestTime.",
        ));
    }
    for (operator, bound) in [(">=", earliest), ("<=", latest)] {
        if let Some(nanos) = bound {
            let written = write!(query, " AND {column} {operator} {nanos}");
            assert!(written.is_ok(), "writing to a String does not fail");
        }
    }
    Ok(())
}

fn and_equals(query: &mut String, column: &str, value: &str) {
    let quoted = value.replace('\\', "\\\\").replace('\'', "''");
    let written = write!(query, " AND {column} = '{quoted}'");
    assert!(written.is_ok(), "writing to a String does not fail");
}

pub(crate) async fn list_nexus_operation_executions(
    api: &Api,
    request: Request<wire::ListNexusOperationExecutionsRequest>,
) -> Result<wire::ListNexusOperationExecutionsResponse, Status> {
    let request = request.into_inner();
    super::nexus_execution::enabled_namespace(api, &request.namespace).await?;
    let listing = Listing {
        namespace: &request.namespace,
        query: &request.query,
        page_size: request.page_size,
        page_token: &request.next_page_token,
    };
    let page = list(api, listing).await?;
    Ok(wire::ListNexusOperationExecutionsResponse {
        operations: page.executions,
        next_page_token: page.next_page_token,
    })
}

pub(crate) async fn list_activity_executions(
    api: &Api,
    request: Request<wire::ListActivityExecutionsRequest>,
) -> Result<wire::ListActivityExecutionsResponse, Status> {
    let request = request.into_inner();
    let page = list(api, listing!(request)).await?;
    Ok(wire::ListActivityExecutionsResponse {
        executions: page.executions,
        next_page_token: page.next_page_token,
    })
}

pub(crate) async fn list_schedules(
    api: &Api,
    request: Request<wire::ListSchedulesRequest>,
) -> Result<wire::ListSchedulesResponse, Status> {
    let request = request.into_inner();
    let page = list(api, listing!(request, &request.query, maximum_page_size)).await?;
    Ok(wire::ListSchedulesResponse {
        schedules: page.executions,
        next_page_token: page.next_page_token,
    })
}

pub(crate) async fn list_batch_operations(
    api: &Api,
    request: Request<wire::ListBatchOperationsRequest>,
) -> Result<wire::ListBatchOperationsResponse, Status> {
    let request = request.into_inner();
    let page = list(api, listing!(request, "", page_size)).await?;
    Ok(wire::ListBatchOperationsResponse {
        operation_info: page.executions,
        next_page_token: page.next_page_token,
    })
}

fn setting(api: &Api, key: &str, namespace: &str) -> Result<Option<serde_json::Value>, Status> {
    let queue = None;
    let value = setting_in(&api.shard.view(), key, &Scope { namespace, queue });
    value.map_err(|fault| convert_fault(&fault))
}

/// Returns the forms of queries that a namespace accepts.
pub(super) fn dialect(api: &Api, namespace: &str) -> Result<Dialect, Status> {
    let is_disabled = setting(api, DISABLE_ORDER_KEY, namespace)? == Some(true.into());
    Ok(match is_disabled {
        true => Dialect::Temporal,
        false => Dialect::Extended,
    })
}

pub(super) async fn filter(
    api: &Api,
    kind: ExecutionKind,
    namespace: &StoredNamespace,
    query: &str,
) -> Result<Filter, Status> {
    let (dialect, namespace) = (dialect(api, &namespace.name)?, namespace.clone());
    let parse = move |query: &str| parse_filter(kind, &namespace, query, dialect);
    api.shard.readers().parse(query, parse).await?
}

fn parse_filter(
    kind: ExecutionKind,
    namespace: &Namespace,
    query: &str,
    dialect: Dialect,
) -> Result<Filter, Status> {
    if kind == ExecutionKind::Schedule {
        return Filter::for_schedules(namespace, query, dialect)
            .map_err(|error| invalid(error.to_string()));
    }
    let statement =
        Statement::parse_in(query, dialect).map_err(|error| invalid(error.to_string()))?;
    Filter::new(kind, namespace, &statement).map_err(|error| invalid(error.to_string()))
}

async fn list<T: Entry>(api: &Api, listing: Listing<'_>) -> Result<Page<T>, Status> {
    let (query, wanted) = (listing.query, listing.wanted());
    let namespace = api
        .namespace(listing.namespace, RequiredState::Open)
        .await?;
    let mut filter = filter(api, T::KIND, &namespace, query).await?;
    if filter.group_by.is_some() {
        return Err(invalid(
            "invalid query: operation is not supported: 'GROUP BY' clause",
        ));
    }
    if let Some(order) = filter.order.take() {
        return sorted_list(api, &listing, &namespace, filter, order).await;
    }
    let after = token::read_list(listing.page_token)?.map(|token| token.after);
    let view = api.read().await?;
    let now = api.shard.known_time();
    // One more entry than the page holds shows that there is another page.
    let mut scan = Scan::new(filter, T::KIND, namespace.number, after).expecting(wanted + 1);
    let (readers, empty) = (api.shard.readers(), (Entries::new(wanted), Key::new()));
    let read = readers.run(Lane::of(query), empty, move |(entries, last), budget| {
        scan.advance(&view, budget, |candidate| {
            if let Some(entry) = T::of(candidate, now)? {
                let bytes = entry.encoded_len();
                if entries.add(entry, bytes) {
                    last.clone_from(candidate.key());
                }
            }
            Ok(())
        })?;
        Ok(entries.has_more || scan.is_at_end())
    });
    let (entries, after) = read.await?;
    let token = entries.has_more.then(|| token::list(&ListToken { after }));
    Ok(Page {
        executions: entries.taken,
        next_page_token: token.unwrap_or_default(),
    })
}

async fn sorted_list<T: Entry>(
    api: &Api,
    listing: &Listing<'_>,
    namespace: &StoredNamespace,
    filter: Filter,
    order: Order,
) -> Result<Page<T>, Status> {
    let selected_max = setting(api, SORT_ROWS_KEY, &namespace.name)?.and_then(|it| it.as_u64());
    let page = SortedPage {
        order,
        after: token::read_sorted_list(listing.page_token)?,
        // One more entry than the page holds shows that there is another page.
        rows: listing.wanted() + 1,
        selected_max: selected_max.unwrap_or(SORT_ROWS_MAX),
    };
    let (view, number) = (api.read().await?, namespace.number);
    let now = api.shard.known_time();
    let (readers, lane) = (api.shard.readers(), Lane::of(listing.query));
    let begun = readers.once(lane, move || {
        Ok((Sort::new(&view, filter, T::KIND, number, page)?, view))
    });
    let (sort, view) = begun.await?;
    let state = (sort, Entries::new(listing.wanted()), None);
    let read = readers.run(lane, state, move |(sort, entries, last), budget| {
        sort.advance(&view, budget, |candidate, position| {
            let fits = T::of(candidate, now)?.is_none_or(|entry| {
                let bytes = entry.encoded_len();
                entries.add(entry, bytes)
            });
            if fits {
                *last = Some(position);
            }
            Ok(())
        })?;
        Ok(entries.has_more || sort.is_at_end())
    });
    let (sort, entries, last) = read.await?;
    let has_more = sort
        .has_more()
        .map_err(|error| invalid(error.to_string()))?;
    let last = last.filter(|_| has_more || entries.has_more);
    Ok(Page {
        executions: entries.taken,
        next_page_token: last.as_ref().map(token::sorted_list).unwrap_or_default(),
    })
}

/// Returns the system's and the predefined search attributes.
pub(crate) async fn get_search_attributes(
    _api: &Api,
    _request: Request<wire::GetSearchAttributesRequest>,
) -> Result<wire::GetSearchAttributesResponse, Status> {
    Ok(wire::GetSearchAttributesResponse {
        keys: system_search_attributes(),
    })
}

/// Returns names and types of the search attributes that every namespace has.
pub(crate) fn system_search_attributes() -> BTreeMap<String, i32> {
    let named = |(name, value_type): &(&'static str, IndexedValueType)| {
        ((*name).to_owned(), i32::from(*value_type))
    };
    visibility::SYSTEM_ATTRIBUTES
        .iter()
        .chain(visibility::PREDEFINED_ATTRIBUTES)
        .map(named)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_the_old_filters_are_quoted() {
        let mut query = "a = 'b'".to_owned();
        and_equals(&mut query, "WorkflowId", r"it's \'");
        assert_eq!(query, r"a = 'b' AND WorkflowId = 'it''s \\'''");
        assert!(Statement::parse(&query).is_ok());
        let time = |seconds| Some(prost_types::Timestamp { seconds, nanos: 0 });
        let backward = StartTimeFilter {
            earliest_time: time(2),
            latest_time: time(1),
        };
        assert!(between(&mut query, "StartTime", Some(&backward)).is_err());
        assert!(closed_status(1).is_err() && closed_status(99).is_err());
        assert_eq!(closed_status(7).unwrap(), "TimedOut");
    }
}
