//! Searches in the lists of executions. They give the same rows with and without the search index.

use crate::workflows::cost::Counted;
use crate::workflows::story::{command, complete_workflow, start_request};
use crate::workflows::world::World;
use std::collections::BTreeMap;
use steadfast_engine::id::ExecutionKind;
use steadfast_engine::mutation::Mutation;
use steadfast_engine::proto::Proto;
use steadfast_engine::read::namespace;
use steadfast_engine::read::visibility::{Filter, Statement, keyword_payload, slice};
use steadfast_engine::tables::{Changes, Key, keys};
use steadfast_engine::{ENGINE_VERSION, OLDEST_ENGINE_VERSION, Reply, Tables, Timestamp};
use steadfast_proto::temporal::command::v1::command::Attributes as CommandAttributes;
use steadfast_proto::temporal::command::v1::{
    ContinueAsNewWorkflowExecutionCommandAttributes,
    UpsertWorkflowSearchAttributesCommandAttributes,
};
use steadfast_proto::temporal::common::v1::{Payload, SearchAttributes, WorkflowExecution};
use steadfast_proto::temporal::enums::v1::{CommandType, IndexedValueType};
use steadfast_proto::temporal::workflowservice::v1 as wire;

const KIND: ExecutionKind = ExecutionKind::Workflow;

const QUERIES: &[&str] = &[
    "",
    "WorkflowType = 'Often'",
    "WorkflowType = 'Rare'",
    "WorkflowType IN ('Rare', 'Often')",
    "WorkflowType = 'Rare' OR WorkflowType = 'Never'",
    "WorkflowType = 'Rare' OR WorkflowId = 'run-3'",
    "WorkflowType != 'Often'",
    "ExecutionStatus = 'Running'",
    "ExecutionStatus = 'Completed'",
    "ExecutionStatus = 'Terminated'",
    "ExecutionStatus = 'Terminated' AND WorkflowType = 'Rare'",
    "ExecutionStatus = 'Running' AND WorkflowType = 'Often'",
    "ExecutionStatus IN ('Running', 'Terminated')",
    "NOT ExecutionStatus = 'Terminated'",
    "Customer = 'customer 2'",
    "Customer = 'customer 2' AND ExecutionStatus = 'Running'",
    "Customer IN ('customer 2', 'customer 3') AND WorkflowType = 'Often'",
    "Customer = 'changed'",
    "Customer IS NULL",
    "Words = 'word 7'",
    "Words = 'word 50'",
    "Words != 'word 7'",
    "BuildIds = 'unversioned'",
    "StartTime > '2023-11-14T22:13:40Z'",
    "StartTime <= '2023-11-14T22:13:40Z'",
    "StartTime BETWEEN '2023-11-14T22:13:30Z' AND '2023-11-14T22:14:00Z'",
    "StartTime < '2023-11-14T22:13:30Z' AND ExecutionStatus = 'Terminated'",
    "CloseTime > '2023-11-14T22:13:40Z'",
    "CloseTime < '2023-11-14T22:13:40Z'",
    "CloseTime BETWEEN '2023-11-14T22:13:30Z' AND '2023-11-14T22:14:00Z'",
    "CloseTime IS NULL AND WorkflowType = 'Rare'",
];

fn filter(world: &World, query: &str) -> Filter {
    let namespace = namespace::by_name(&world.memory, "default").unwrap();
    let statement = Statement::parse(query).unwrap();
    Filter::new(KIND, &namespace.unwrap(), &statement).unwrap()
}

/// Returns the rows that a search finds.
fn found(world: &World, tables: &dyn Tables, query: &str) -> Vec<Key> {
    let filter = filter(world, query);
    let namespace = namespace::by_name(tables, "default").unwrap().unwrap();
    let (mut rows, mut after) = (Vec::new(), None);
    loop {
        let slice = filter.slice(tables, KIND, namespace.number, after.as_ref(), 50);
        let slice = slice.unwrap();
        let matching = slice.rows.iter().filter(|row| filter.matches(row).unwrap());
        rows.extend(matching.map(|row| row.key().clone()));
        after = slice.searched;
        if after.is_none() {
            return rows;
        }
    }
}

/// Returns the rows that match when the whole list is read.
fn matching(world: &World, query: &str) -> Vec<Key> {
    let filter = filter(world, query);
    let namespace = namespace::by_name(&world.memory, "default").unwrap();
    let rows = slice(&world.memory, KIND, namespace.unwrap().number, None).unwrap();
    let matching = rows.iter().filter(|row| filter.matches(row).unwrap());
    matching.map(|row| row.key().clone()).collect()
}

/// Returns the number of matching executions if it is known without reading the list.
fn total(world: &World, tables: &dyn Tables, query: &str) -> Option<u64> {
    let namespace = namespace::by_name(tables, "default").unwrap().unwrap();
    let totals = filter(world, query).totals(tables, KIND, namespace.number);
    let totals = totals.unwrap()?;
    Some(totals.iter().map(|total| total.count).sum())
}

#[track_caller]
fn assert_same_rows(world: &World) {
    for query in QUERIES {
        let rows = matching(world, query);
        assert_eq!(found(world, &world.memory, query), rows, "{query}");
        if let Some(total) = total(world, &world.memory, query) {
            assert_eq!(total, u64::try_from(rows.len()).unwrap(), "{query}");
        }
    }
}

fn words(words: impl Iterator<Item = u32>) -> Payload {
    let words: Vec<String> = words.map(|word| format!("word {word}")).collect();
    Payload {
        data: serde_json::to_vec(&words).unwrap().into(),
        ..keyword_payload("")
    }
}

fn start(world: &mut World, number: u32, workflow_type: &str) {
    let customer = keyword_payload(&format!("customer {}", number % 5));
    let mut fields = BTreeMap::from([("Customer".to_owned(), customer)]);
    match number % 40 {
        0 | 20 => fields.clear(),
        // More words than an execution can have postings.
        1 => drop(fields.insert("Words".to_owned(), words(0..60))),
        _ => drop(fields.insert("Words".to_owned(), words(number..number + 3))),
    }
    let mut request = start_request();
    request.workflow_id = format!("run-{number}");
    request.request_id = format!("start {number}");
    request.workflow_type.as_mut().unwrap().name = workflow_type.to_owned();
    request.search_attributes = Some(SearchAttributes {
        indexed_fields: fields,
    });
    let reply = world.call(Mutation::StartWorkflowExecution(Proto(request)));
    assert!(matches!(reply, Ok(Reply::Started { .. })), "{reply:?}");
}

fn terminate(world: &mut World, number: u32) {
    let request = wire::TerminateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: format!("run-{number}"),
            run_id: String::new(),
        }),
        ..Default::default()
    };
    world
        .call(Mutation::TerminateWorkflowExecution(Proto(request)))
        .unwrap();
}

fn add_attributes(world: &mut World) {
    let attributes = [
        ("Customer", IndexedValueType::Keyword),
        ("Words", IndexedValueType::KeywordList),
    ];
    let attributes = attributes.map(|(name, kind)| (name.to_owned(), i32::from(kind)));
    world
        .call(Mutation::AddSearchAttributes {
            namespace: "default".into(),
            attributes: attributes.to_vec(),
        })
        .unwrap();
}

/// Starts executions that differ in what queries can ask for, and closes some of them.
fn fill(world: &mut World, executions: u32) {
    add_attributes(world);
    for number in 0..executions {
        let workflow_type = if number % 9 == 4 { "Rare" } else { "Often" };
        start(world, number, workflow_type);
        world.now = Timestamp(world.now.0 + 700_000_000);
        // Some of them run for longer than others that started later.
        if number % 3 == 0 {
            terminate(world, number / 2);
        }
    }
}

#[test]
fn a_search_finds_what_the_whole_list_has() {
    let mut world = World::new();
    fill(&mut world, 100);
    assert_same_rows(&world);
}

#[test]
fn changed_search_attributes_are_found_by_their_new_values() {
    let mut world = World::new();
    fill(&mut world, 4);
    let fields = [
        ("Customer", keyword_payload("changed")),
        ("Words", words(5..8)),
    ];
    let fields = fields.map(|(name, value)| (name.to_owned(), value));
    let upsert = UpsertWorkflowSearchAttributesCommandAttributes {
        search_attributes: Some(SearchAttributes {
            indexed_fields: fields.into(),
        }),
    };
    let upsert = command(
        CommandType::UpsertWorkflowSearchAttributes,
        CommandAttributes::UpsertWorkflowSearchAttributesCommandAttributes(upsert),
    );
    let task = world.task("q");
    world.complete(&task.token, vec![upsert.clone()]).unwrap();
    assert_eq!(
        found(&world, &world.memory, "Customer = 'changed'").len(),
        1
    );
    assert_same_rows(&world);
    let task = world.task("q");
    let commands = vec![upsert, complete_workflow()];
    world.complete(&task.token, commands).unwrap();
    assert_eq!(
        found(&world, &world.memory, "Customer = 'changed'").len(),
        2
    );
    assert_same_rows(&world);
}

#[test]
fn executions_from_before_the_search_index_are_added_to_it() {
    let mut world = World::of_engine_version(OLDEST_ENGINE_VERSION);
    fill(&mut world, 150);
    assert_same_rows(&world);
    world
        .call(Mutation::RaiseEngineVersion(ENGINE_VERSION))
        .unwrap();
    let is_unfinished = |world: &World| {
        let progress = world.memory.get(&keys::index_progress_key()).unwrap();
        progress.is_some()
    };
    let mut steps = 0;
    while is_unfinished(&world) {
        assert_same_rows(&world);
        let (due, _) = world.next_due().unwrap();
        world.call(Mutation::FireDue(due)).unwrap();
        // Executions that start and close meanwhile are indexed by the new rules.
        start(&mut world, 1_000 + steps, "Rare");
        terminate(&mut world, 1_000 + steps);
        terminate(&mut world, 140 + steps);
        steps += 1;
    }
    assert!(steps > 1, "one step does not add all rows");
    assert_same_rows(&world);
}

#[test]
fn executions_are_counted_without_reading_them() {
    let mut world = World::without_checks();
    fill(&mut world, 2_000);
    for query in [
        "",
        "GROUP BY ExecutionStatus",
        "WorkflowType = 'Rare'",
        "NOT ExecutionStatus = 'Running' AND WorkflowType != 'Rare'",
    ] {
        let counted = Counted::new(&world.memory);
        let total = total(&world, &counted, query);
        let read = counted.cost(&Changes::new()).read;
        assert!(read < 20, "{query}: {read} records are read");
        let expected = found(&world, &world.memory, query).len();
        assert_eq!(total, u64::try_from(expected).ok(), "{query}");
    }
    assert_eq!(total(&world, &world.memory, "Customer IS NULL"), None);
}

#[test]
fn a_search_for_few_executions_reads_few_records() {
    let mut world = World::without_checks();
    add_attributes(&mut world);
    let executions = 3_000;
    for number in 0..executions {
        let workflow_type = if number == 20 { "Rare" } else { "Often" };
        start(&mut world, number, workflow_type);
        world.now = Timestamp(world.now.0 + 1_000_000_000);
        if number >= 10 {
            terminate(&mut world, number - 10);
        }
    }
    for (query, rows) in [
        ("WorkflowType = 'Rare'", 1),
        ("ExecutionStatus = 'Completed'", 0),
        ("ExecutionStatus = 'Running'", 10),
        ("ExecutionStatus = 'Running' AND WorkflowType = 'Often'", 10),
        ("Words = 'word 1010' AND WorkflowType = 'Often'", 3),
        (
            "StartTime BETWEEN '2023-11-14T22:20:00Z' AND '2023-11-14T22:20:19Z'",
            19,
        ),
        (
            "CloseTime BETWEEN '2023-11-14T22:20:00Z' AND '2023-11-14T22:20:19Z'",
            19,
        ),
    ] {
        let counted = Counted::new(&world.memory);
        assert_eq!(found(&world, &counted, query).len(), rows, "{query}");
        let read = counted.cost(&Changes::new()).read;
        assert!(
            read < 1_500,
            "{query}: {read} of {executions} rows are read"
        );
    }
}

#[test]
fn all_401_runs_of_an_id_are_found() {
    let mut world = World::without_checks();
    world.start();
    world.decide("q", Vec::new());
    for _ in 0..400 {
        world
            .call(crate::workflows::requests::reset("", 4))
            .unwrap();
    }
    assert_eq!(
        found(&world, &world.memory, "WorkflowId = 'main'").len(),
        401
    );
}

#[test]
fn executions_of_10001_types_are_counted_by_their_rows() {
    let mut world = World::without_checks();
    for number in 0..10_001 {
        start(&mut world, number * 20, &number.to_string());
    }
    assert_eq!(total(&world, &world.memory, ""), None);
    assert_eq!(found(&world, &world.memory, "").len(), 10_001);
}

#[test]
fn a_plain_string_that_version_2_stored_in_a_list_passes_to_the_next_run() {
    let mut world = World::of_engine_version(2);
    add_attributes(&mut world);
    let mut request = start_request();
    let indexed_fields = [("Words".to_owned(), keyword_payload("old"))].into();
    request.search_attributes = Some(SearchAttributes { indexed_fields });
    let next = ContinueAsNewWorkflowExecutionCommandAttributes {
        search_attributes: request.search_attributes.clone(),
        ..Default::default()
    };
    world
        .call(Mutation::StartWorkflowExecution(Proto(request)))
        .unwrap();
    world.call(Mutation::RaiseEngineVersion(3)).unwrap();
    let next = CommandAttributes::ContinueAsNewWorkflowExecutionCommandAttributes(next);
    world.decide(
        "q",
        vec![command(CommandType::ContinueAsNewWorkflowExecution, next)],
    );
    assert_eq!(matching(&world, "Words = 'old'").len(), 2);
}
