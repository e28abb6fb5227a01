//! A sort reads a run only for an attribute that its row lacks.

use super::page;
use crate::workflows::cost::Counted;
use crate::workflows::story::start_request;
use crate::workflows::world::World;
use steadfast_engine::Mutation;
use steadfast_engine::proto::Proto;
use steadfast_engine::tables::Changes;
use steadfast_proto::temporal::common::v1::{Payload, SearchAttributes};
use steadfast_proto::temporal::enums::v1::IndexedValueType;

const RUNS: usize = 40;
const NAMES: [&str; 5] = ["A", "B", "C", "D", "Z"];

/// Returns whether a sort by `Z` reads the runs. The attributes have these bytes with their names.
fn reads_runs(engine_version: u32, bytes: [usize; 5]) -> bool {
    let mut world = World::of_engine_version(engine_version);
    let attributes = NAMES.map(|name| (name.to_owned(), IndexedValueType::Keyword.into()));
    let (namespace, attributes) = ("default".to_owned(), attributes.into());
    let add = Mutation::AddSearchAttributes {
        namespace,
        attributes,
    };
    world.call(add).unwrap();
    for number in 0..RUNS {
        let value = |(name, bytes): (&str, usize)| {
            let payload = Payload {
                metadata: [("encoding".to_owned(), "json/plain".into())].into(),
                data: format!("\"{:0width$}\"", RUNS - number, width = bytes - 3).into(),
                ..Payload::default()
            };
            (name.to_owned(), payload)
        };
        let given = NAMES.into_iter().zip(bytes).filter(|(_, bytes)| *bytes > 0);
        let indexed_fields = given.map(value).collect();
        let mut request = start_request();
        request.workflow_id = number.to_string();
        request.search_attributes = Some(SearchAttributes { indexed_fields });
        let start = Mutation::StartWorkflowExecution(Proto(request));
        world.call(start).unwrap();
    }
    let counted = Counted::new(&world.memory);
    let found = page(&counted, "ORDER BY Z", None, (1, 1_000)).unwrap();
    let first = if bytes[4] == 0 { 0 } else { RUNS - 1 };
    assert_eq!(found.ids, [first.to_string()]);
    counted.cost(&Changes::new()).read as usize >= 2 * RUNS
}

#[test]
fn a_row_holds_short_attributes_and_the_run_has_the_others() {
    assert!(!reads_runs(4, [0, 0, 0, 0, 0]));
    assert!(!reads_runs(4, [0, 0, 0, 0, 160]));
    assert!(reads_runs(4, [0, 0, 0, 0, 161]));
    assert!(!reads_runs(4, [160, 160, 160, 500, 32]));
    assert!(reads_runs(4, [160, 160, 160, 0, 33]));
    assert!(reads_runs(3, [0, 0, 0, 0, 10]));
}
