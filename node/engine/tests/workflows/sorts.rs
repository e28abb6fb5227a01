//! Sorted lists and `LIKE`. All pages together equal a plain model.

mod model;
mod rows;

use crate::workflows::cost::Counted;
use crate::workflows::requests::setting;
use crate::workflows::world::World;
use model::{Population, Start};
use proptest::prelude::*;
use steadfast_engine::budget::{Budget, SLICE_STEPS};
use steadfast_engine::id::ExecutionKind;
use steadfast_engine::read::namespace;
use steadfast_engine::read::visibility::{
    Filter, QueryError, Scan, Sort, SortPosition, SortedPage, Statement,
};
use steadfast_engine::tables::Changes;
use steadfast_engine::{ENGINE_VERSION, OLDEST_ENGINE_VERSION, Tables};

const KIND: ExecutionKind = ExecutionKind::Workflow;

fn filter(tables: &dyn Tables, query: &str) -> Result<Filter, QueryError> {
    let namespace = namespace::by_name(tables, "default").unwrap().unwrap();
    Filter::new(KIND, &namespace, &Statement::parse(query)?)
}

#[derive(Debug, Default)]
struct Page {
    ids: Vec<String>,
    /// Set if another page follows.
    last: Option<SortPosition>,
    slices: usize,
}

/// Reads a page in slices, as the server does. A query without an order has one page.
fn page(
    tables: &dyn Tables,
    query: &str,
    after: Option<SortPosition>,
    (rows, selected_max): (usize, u64),
) -> Result<Page, QueryError> {
    let namespace = namespace::by_name(tables, "default").unwrap().unwrap();
    let (mut filter, mut page) = (filter(tables, query)?, Page::default());
    let Some(order) = filter.order.take() else {
        let mut scan = Scan::new(filter, KIND, namespace.number, None);
        while !scan.is_at_end() {
            let visited = scan.advance(tables, &Budget::new(SLICE_STEPS), |row| {
                page.ids.push(row.row().run.id.clone());
                Ok(())
            });
            visited.unwrap();
        }
        return Ok(page);
    };
    let wanted = SortedPage {
        order,
        after,
        rows,
        selected_max,
    };
    let mut sort = Sort::new(tables, filter, KIND, namespace.number, wanted).unwrap();
    while !sort.is_at_end() {
        let budget = Budget::new(SLICE_STEPS);
        page.slices += 1;
        while !sort.is_at_end() && !budget.is_spent() {
            let visited = sort.advance(tables, &budget, |row, position| {
                page.ids.push(row.row().run.id.clone());
                page.last = Some(position);
                Ok(())
            });
            visited.unwrap();
        }
    }
    if !sort.has_more()? {
        page.last = None;
    }
    Ok(page)
}

fn all_pages(tables: &dyn Tables, query: &str, rows: usize) -> Vec<String> {
    let (mut ids, mut after) = (Vec::new(), None);
    loop {
        let page = page(tables, query, after, (rows, u64::MAX)).unwrap();
        ids.extend(page.ids);
        after = page.last;
        if after.is_none() {
            return ids;
        }
    }
}

fn seeded(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..Default::default()
    }
}

proptest! {
    #![proptest_config(seeded(60))]

    #[test]
    fn all_pages_equal_a_plain_model(
        // The oldest version has no search index.
        version in prop::sample::select(&[OLDEST_ENGINE_VERSION, ENGINE_VERSION, ENGINE_VERSION][..]),
        starts in prop::collection::vec(model::start(), 0..70),
        queries in prop::collection::vec((model::query(), 1..12_usize), 30),
    ) {
        let population = Population::new(version, &starts);
        for (query, rows) in queries {
            let found = all_pages(&population.world.memory, &query.to_string(), rows);
            prop_assert_eq!(found, population.expected(&query), "{}", query);
        }
    }
}

proptest! {
    #![proptest_config(seeded(2_000))]

    #[test]
    fn random_text_is_read_or_refused(
        query in r"(Word|Whole| NOT| LIKE | ORDER BY | DESC| ASC|,|'|%|_|\\|.){0,12}",
    ) {
        thread_local!(static FEW: Population = population(3));
        FEW.with(|few| match page(&few.world.memory, &query, None, (9, 9)) {
            Ok(page) => assert!(page.ids.len() <= 3),
            Err(error) => assert!(!error.0.is_empty()),
        });
    }
}

/// Starts a run each second. Most close soon, and each tenth stays open.
fn population(runs: usize) -> Population {
    let start = |number: usize| Start {
        word: Some(format!("word {}", number * 7 % runs)),
        pause_ms: 1_000,
        closes: (number % 10 != 4).then_some(4),
        ..Start::default()
    };
    Population::new(ENGINE_VERSION, &(0..runs).map(start).collect::<Vec<_>>())
}

#[test]
fn a_page_by_time_reads_few_rows_and_any_other_pauses_between_slices() {
    let (runs, limits) = (10_000, (20, 0));
    let memory = population(runs).world.memory;
    for query in [
        "ORDER BY StartTime",
        "ORDER BY StartTime DESC",
        "ORDER BY StartTime DESC, Word",
        "ORDER BY CloseTime",
        "ORDER BY CloseTime DESC",
        "ExecutionStatus = 'Running' ORDER BY StartTime",
        "ExecutionStatus = 'Terminated' ORDER BY CloseTime",
    ] {
        let middle = page(&memory, query, None, (150, 0)).unwrap().last;
        for after in [None, middle] {
            let counted = Counted::new(&memory);
            assert_eq!(page(&counted, query, after, limits).unwrap().ids.len(), 20);
            let read = counted.cost(&Changes::new()).read;
            // The index of start times takes some hundred reads, however long the list is.
            assert!(read < runs as u64 / 3, "{query}: {read} records are read");
        }
    }
    let by_word = page(&memory, "ORDER BY Word", None, (20, u64::MAX)).unwrap();
    assert!(by_word.slices > 3, "{by_word:?}");
}

#[test]
fn one_row_above_the_limit_is_refused_with_advice() {
    let memory = population(30).world.memory;
    for (query, selected) in [
        ("ORDER BY Word", 30),
        ("Word LIKE 'word 1%' ORDER BY Word", 11),
        (
            "CloseTime IS NULL AND Word = 'word 0' ORDER BY CloseTime, Word",
            1,
        ),
    ] {
        assert!(page(&memory, query, None, (5, selected)).is_ok(), "{query}");
        let refused = page(&memory, query, None, (5, selected - 1)).unwrap_err();
        let advice = "steadfast.sortRowsMax; narrow the filter";
        assert!(refused.0.contains(advice), "{query}: {refused}");
    }
    let counted = Counted::new(&memory);
    assert!(page(&counted, "ORDER BY Word", None, (5, 29)).is_err());
    assert!(counted.cost(&Changes::new()).read < 20, "it reads no row");
}

#[test]
fn what_has_no_order_or_no_pattern_is_refused() {
    let memory = population(1).world.memory;
    let patterns = |length| format!("Word LIKE 'a' OR Word LIKE '{}'", "é".repeat(length));
    assert!(filter(&memory, &patterns(9_999)).is_ok());
    for (query, text) in [
        (&*patterns(10_000), "more than 10000 characters"),
        ("ORDER BY Word, Whole, Part, Flag", "at most 3"),
        ("ORDER BY BuildIds", "'BuildIds' of type KeywordList"),
        ("ORDER BY Note", "'Note' of type Text"),
        ("ORDER BY Nope", "'Nope' is not a valid search attribute"),
        ("ORDER BY", "syntax error"),
        ("ORDER BY Word,", "syntax error"),
        ("ORDER BY Word DESC ASC", "syntax error"),
        ("ORDER BY Word LIMIT 1", "'LIMIT' clause"),
        ("Whole LIKE '1%'", "'like' not supported for Int"),
        ("Note NOT LIKE 'a'", "'not like' not supported for Text"),
        ("ExecutionStatus LIKE 'R%'", "'like' not supported"),
        ("Word LIKE 1", "'like' not supported"),
    ] {
        let refused = filter(&memory, query).unwrap_err();
        assert!(refused.0.contains(text), "{query}: {refused}");
    }
}

#[test]
fn a_pattern_with_many_wildcards_costs_no_more_than_its_text() {
    let start = Start {
        word: Some("a".repeat(2_000)),
        ..Start::default()
    };
    let memory = Population::new(ENGINE_VERSION, &[start]).world.memory;
    let query = format!("Word NOT LIKE '{}%b%' ORDER BY Word", "%a".repeat(1_000));
    let page = page(&memory, &query, None, (2, 2)).unwrap();
    assert_eq!((page.ids.len(), page.slices), (1, 1));
}

#[test]
fn a_keyword_sorts_by_its_first_2048_bytes() {
    for (equal_bytes, expected) in [(2_047, ["1", "0"]), (2_048, ["0", "1"])] {
        let start = |last: &str| Start {
            word: Some("a".repeat(equal_bytes) + last),
            ..Start::default()
        };
        let population = Population::new(ENGINE_VERSION, &["z", "b"].map(start));
        let found = all_pages(&population.world.memory, "ORDER BY Word", 1);
        assert_eq!(found, expected);
    }
}

#[test]
fn apply_stores_any_value_of_the_keys_as_older_programs_do() {
    for key in [
        "steadfast.sortRowsMax",
        "system.visibilityDisableOrderByClause",
    ] {
        let (mut world, invalid) = (World::of_engine_version(3), setting(key, -1));
        assert!(invalid.admit(&world.memory).is_err(), "{key}");
        world.call(invalid).unwrap();
    }
}
