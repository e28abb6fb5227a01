//! Parses a list filter, and searches a small state with it.

use super::memory::Memory;
use std::sync::LazyLock;
use steadfast_engine::budget::Budget;
use steadfast_engine::id::ExecutionKind;
use steadfast_engine::mutation::{ProposalId, Proposed};
use steadfast_engine::read::namespace;
use steadfast_engine::read::visibility::{
    self, Candidate, Dialect, Filter, Sort, SortedPage, Statement, WorkerFilter,
};
use steadfast_engine::{ENGINE_VERSION, Mutation, Timestamp, apply};
use steadfast_proto::temporal::common::v1::{SearchAttributes, WorkflowType};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::worker::v1::WorkerHeartbeat;
use steadfast_proto::temporal::workflowservice::v1::StartWorkflowExecutionRequest;

pub(super) const SAMPLES: &[&str] = &[
    "WorkflowId = 'a' OR (`WorkflowType` != \"b\" AND NOT Word STARTS_WITH 'a')",
    "ExecutionStatus IN ('Running', 'Failed') GROUP BY ExecutionStatus",
    "StartTime BETWEEN '2020-01-01T00:00:00Z' AND '2030-01-01T00:00:00.5+02:00'",
    "StartTime > 1 AND CloseTime < 2",
    "CloseTime IS NULL AND ExecutionDuration <= '1d2h'",
    "Whole >= -1 AND Part < 1.5 OR Flag = true",
    "Words NOT IN ('a', 'it''s') OR Note = 'two words' OR Day IS NOT NULL",
    "Word = 'a' AND WorkflowType IN ('a', 'b')",
    "ScheduleId = 'a'",
    r"Word LIKE '%a_\%' OR WorkflowId NOT LIKE '_' ORDER BY Whole DESC, Word ASC, Day",
    "WorkflowType LIKE '%' ORDER BY StartTime",
    "ORDER BY CloseTime DESC",
    "ActivityId > 'a' AND TaskQueue = 'a'",
];

/// Search attributes, in the order of the numbers of their types.
const ATTRIBUTES: [&str; 7] = ["Note", "Word", "Whole", "Part", "Flag", "Day", "Words"];

static STATE: LazyLock<Memory> = LazyLock::new(|| {
    let bootstrap = Mutation::Bootstrap {
        cluster_id: "cluster".into(),
        namespaces: vec!["default".into()],
        config: Vec::new(),
        search_attributes: ATTRIBUTES.into_iter().map(String::from).zip(1..).collect(),
    };
    let raise = Mutation::RaiseEngineVersion(ENGINE_VERSION);
    let mut memory = Memory::default();
    for (sequence, mutation) in (1..).zip([bootstrap, raise, start("a"), start("b")]) {
        let proposed = Proposed {
            proposal: ProposalId { boot: 1, sequence },
            now: Timestamp(1_750_000_000_000_000_000),
            entropy: [7; 16],
            reservations: Vec::new(),
            mutation: Box::new(mutation),
        };
        let applied = apply(&memory, &proposed).unwrap();
        applied.reply.unwrap();
        memory.merge(applied.changes);
    }
    memory
});

fn start(name: &str) -> Mutation {
    let attribute = |key: &str| (key.to_owned(), visibility::keyword_payload(name));
    let request = StartWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_id: name.into(),
        workflow_type: Some(WorkflowType { name: name.into() }),
        task_queue: Some(TaskQueue {
            name: name.into(),
            ..Default::default()
        }),
        search_attributes: Some(SearchAttributes {
            indexed_fields: ["Word", "Note"].map(attribute).into(),
        }),
        ..Default::default()
    };
    Mutation::StartWorkflowExecution(request.into())
}

pub(super) fn read(query: &str) -> bool {
    let (state, kind) = (&*STATE, ExecutionKind::Workflow);
    let namespace = namespace::by_name(state, "default").unwrap().unwrap();
    if let Ok(filter) = WorkerFilter::parse(query) {
        std::hint::black_box(filter.matches(&WorkerHeartbeat::default()));
    }
    let of_schedules = Filter::for_schedules(&namespace, query, Dialect::Extended).is_ok();
    let Ok(statement) = Statement::parse(query) else {
        return false;
    };
    let of_activities = Filter::new(ExecutionKind::Activity, &namespace, &statement).is_ok();
    let Ok(filter) = Filter::new(kind, &namespace, &statement) else {
        return of_schedules || of_activities;
    };
    let matching = |rows: &[Candidate<'_>]| {
        let rows = rows.iter().filter(|row| filter.matches(row).unwrap());
        rows.map(|row| row.key().clone()).collect::<Vec<_>>()
    };
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let slice = filter
            .slice(state, kind, namespace.number, after.as_ref(), 10)
            .unwrap();
        found.extend(matching(&slice.rows));
        after = slice.searched;
        if after.is_none() {
            break;
        }
    }
    let all = visibility::slice(state, kind, namespace.number, None).unwrap();
    assert_eq!(found, matching(&all), "the index and a scan differ");
    if let Some(order) = filter.order.clone() {
        let page = SortedPage {
            order,
            after: None,
            rows: all.len(),
            selected_max: u64::MAX,
        };
        let mut sort = Sort::new(state, filter, kind, namespace.number, page).unwrap();
        let (mut sorted, budget) = (Vec::new(), Budget::new(u64::MAX));
        while !sort.is_at_end() {
            let visited = sort.advance(state, &budget, |row, _| {
                sorted.push(row.key().clone());
                Ok(())
            });
            visited.unwrap();
        }
        sorted.sort();
        assert_eq!(sorted, found, "a sort has other rows");
    }
    true
}
