use super::*;
use crate::id::RunRef;
use crate::read::memory::Memory;
use crate::tables::Namespace;
use crate::tables::keys::visibility_key;
use crate::time::Timestamp;
use std::collections::BTreeMap;

const NS: NamespaceNumber = NamespaceNumber(1);

fn namespace() -> Namespace {
    Namespace {
        number: NS,
        id: String::new(),
        name: "n".to_owned(),
        state: 1,
        description: String::new(),
        owner_email: String::new(),
        added: Default::default(),
        data: BTreeMap::new(),
        retention: crate::time::Span::seconds(1),
        search_attributes: [
            ("VKeyword", 2),
            ("VInt", 3),
            ("VList", 7),
            ("VText", 1),
            ("VBool", 5),
            ("Odd Name", 2),
        ]
        .map(|(name, value_type)| (name.to_owned(), value_type))
        .into(),
        created_at: Timestamp(0),
        config: Vec::new(),
    }
}

/// The runs a to e, started one after another. Run a closed first, then b; the others are open.
fn tables() -> Memory {
    let mut memory = Memory::default();
    let rows = [
        ("a", "Order", 2),
        ("b", "Order", 3),
        ("c", "Invoice", 1),
        ("d", "Order", 1),
        ("e", "Big", 1),
    ];
    for ((id, workflow_type, status), number) in rows.into_iter().zip(1_u32..) {
        let started_at = Timestamp(i64::from(number) * 1_000_000_000);
        let closed_at = (status != 1).then(|| Timestamp(started_at.0 + 100_000_000_000));
        let row = VisibilityRow {
            run: RunRef::workflow(NS, id.to_owned(), u64::from(number)),
            run_id: format!("run-{id}"),
            workflow_type: workflow_type.to_owned(),
            task_queue: "q".to_owned(),
            status,
            started_at,
            execution_at: started_at,
            closed_at,
            history_length: 5,
            history_bytes: 100,
            state_transitions: 3,
            added: Default::default(),
        };
        let key = visibility_key(&row.run, started_at, closed_at);
        memory.0.insert(key, Arc::new(Record::Visibility(row)));
    }
    memory
}

fn listed(query: &str) -> Result<String, QueryError> {
    let statement = Statement::parse_in(query, Dialect::Temporal)?;
    let filter = Filter::new(ExecutionKind::Workflow, &namespace(), &statement)?;
    let tables = tables();
    let candidates = slice(&tables, ExecutionKind::Workflow, NS, None).unwrap();
    let chosen = candidates
        .iter()
        .filter(|candidate| filter.matches(candidate).unwrap());
    Ok(chosen
        .map(|candidate| candidate.row().run.id.clone())
        .collect())
}

#[test]
fn queries_choose_rows_in_listing_order() {
    for (query, expected) in [
        ("", "edcba"),
        ("  ", "edcba"),
        ("WorkflowId = 'a'", "a"),
        ("WorkflowId IN (\"a\", 'c', 'x')", "ca"),
        ("WorkflowId NOT IN ('a', 'b')", "edc"),
        ("WorkflowId BETWEEN 'b' AND 'd'", "dcb"),
        ("`WorkflowId` > 'c'", "ed"),
        (
            "WorkflowType STARTS_WITH 'O' and not ExecutionStatus = 'Running'",
            "ba",
        ),
        ("WorkflowType not starts_with 'O'", "ec"),
        (
            "ExecutionStatus = WORKFLOW_EXECUTION_STATUS_RUNNING OR 1 = 1",
            "!column name on the right side",
        ),
        (
            "ExecutionStatus = 'WORKFLOW_EXECUTION_STATUS_RUNNING'",
            "edc",
        ),
        ("ExecutionStatus = 2", "a"),
        ("ExecutionStatus IN ('Failed', 2)", "ba"),
        ("ExecutionStatus != 'Running'", "ba"),
        ("ExecutionStatus <> 'Running';", "ba"),
        ("CloseTime IS NULL", "edc"),
        ("CloseTime IS NOT NULL -- why", "ba"),
        ("StartTime >= '1970-01-01T00:00:03Z'", "edc"),
        ("StartTime < 3000000000", "ba"),
        ("ExecutionDuration > '90s' && HistoryLength = 5", "ba"),
        ("ExecutionDuration = '00:01:40'", "ba"),
        ("ExecutionDuration > '1d'", ""),
        ("ExecutionDuration < '1d12h'", "ba"),
        (
            "WorkflowId = 'a' OR WorkflowId = 'd' AND WorkflowType = 'Invoice'",
            "a",
        ),
        ("NOT (WorkflowId = 'a' OR WorkflowType = 'Order')", "ec"),
        ("NOT NOT RunId = 'run-b'", "b"),
        ("VKeyword IS NULL", "edcba"),
        ("VInt != 5", ""),
        ("VList != 'x'", "edcba"),
        ("TemporalNamespaceDivision IS NULL", "edcba"),
        ("ScheduleId = 'a'", ""),
    ] {
        match (listed(query), expected.strip_prefix('!')) {
            (Ok(found), None) => assert_eq!(found, expected, "{query}"),
            (Err(error), Some(text)) => assert!(error.0.contains(text), "{query}: {error}"),
            (found, _) => panic!("{query}: {found:?}"),
        }
    }
}

#[test]
fn negations_ranges_durations_and_comments_are_temporals() {
    for (query, expected) in [
        ("NOT VText = 'x' AND NOT VList IN ('x')", "edcba"),
        ("NOT VText != 'x' OR NOT VKeyword = 'x'", ""),
        ("ExecutionStatus > 'Running'", "ba"),
        ("ExecutionStatus BETWEEN 1 AND 'Completed'", "edca"),
        (
            "ExecutionStatus > 99 OR ExecutionStatus = 'Unspecified'",
            "",
        ),
        ("WorkflowId > 10 OR VBool > 0", "edcba"),
        ("StartTime < '9999-12-31T23:59:59,5Z'", "edcba"),
        ("ExecutionDuration BETWEEN '0.001d' AND '+1h1d'", "ba"),
        ("ExecutionDuration BETWEEN '-1d25h' AND '0:01:40.5'", "ba"),
        (
            "/* ' */ RunId = '#' # one\n OR // two\n WorkflowId/**/= 'a'",
            "a",
        ),
    ] {
        assert_eq!(scanned(query).0, expected, "{query}");
    }
    for query in [
        "VText != ' '",
        "-- VInt = 1",
        "VInt = 1 /*/",
        "VInt = 1 /*! AND VInt = 2 */",
        "VInt != 'NaN'",
        "VBool = 2",
        "StartTime > 1.5",
        "ExecutionStatus != 1.5",
    ] {
        assert!(listed(query).is_err(), "{query}");
    }
}

#[test]
fn far_times_and_large_numbers_keep_their_order() {
    use super::value::Value;
    let is_less = |one: &Value, two: &Value| one.order(two).unwrap().is_lt();
    let time = |year| Value::from_time(&format!("{year:04}-01-01T00:00:00Z")).unwrap();
    assert!([1, 1600, 2024, 2300, 9999].map(time).is_sorted_by(is_less));
    let power = Value::Double(9_007_199_254_740_992.0);
    assert!(is_less(&power, &Value::Int((1 << 53) + 1)));
}

/// Invalid queries and Temporal's errors for them.
const REFUSED: &[(&str, &str)] = &[
    (
        "Nope = 'x'",
        "invalid expression: column name 'Nope' is not a valid search attribute",
    ),
    (
        "vkeyword = 'x'",
        "invalid expression: column name 'vkeyword' is not a valid search attribute",
    ),
    (
        "a.b = 'x'",
        "invalid expression: column name 'a.b' is not a valid search attribute",
    ),
    (
        "VInt == 10",
        "malformed SQL query: syntax error at position 35",
    ),
    (
        "VInt IN ()",
        "malformed SQL query: syntax error at position 38",
    ),
    (
        "(VInt = 1",
        "malformed SQL query: syntax error at position 37",
    ),
    ("*", "malformed SQL query: syntax error at position 29"),
    (
        "Odd Name = 'odd'",
        "malformed SQL query: syntax error at position 36 near 'Name'",
    ),
    ("VBool", "invalid expression: incomplete expression"),
    (
        "VInt = 1 + 1",
        "invalid expression: unexpected value type *sqlparser.BinaryExpr",
    ),
    (
        "1 = VInt",
        "invalid expression: must be a column name but was *sqlparser.SQLVal",
    ),
    (
        "VInt IN (SELECT 1)",
        "invalid expression: unexpected value type *sqlparser.Subquery",
    ),
    (
        "VKeyword = NULL",
        "invalid expression: unexpected value type *sqlparser.NullVal",
    ),
    (
        "VKeyword = alpha",
        "operation is not supported: column name on the right side of comparison expression (did you forget to \
             quote 'alpha'?)",
    ),
    (
        "VKeyword LIKE 'al%'",
        "invalid expression: invalid operator 'like' in `VKeyword like 'al%'`",
    ),
    (
        "VInt > 1 ORDER BY VInt DESC",
        "operation is not supported: 'ORDER BY' clause",
    ),
    (
        "VList > 'red'",
        "invalid expression: operator '>' not supported for KeywordList type search attribute in `VList > 'red'`",
    ),
    (
        "ExecutionStatus STARTS_WITH 'Comp'",
        "invalid expression: operator 'starts_with' not supported for Keyword type search attribute in \
             `ExecutionStatus starts_with 'Comp'`",
    ),
    (
        "VText IN ('fox', 'dog')",
        "invalid expression: operator 'in' not supported for Text type search attribute in `VText in ('fox', 'dog')`",
    ),
    (
        "VList BETWEEN 'a' AND 'c'",
        "invalid expression: cannot do range condition on search attribute 'VList' of type KeywordList",
    ),
    (
        "StartTime > '2000-01-01'",
        "invalid expression: unable to parse datetime '2000-01-01'",
    ),
    (
        "ExecutionStatus = 'running'",
        "invalid expression: invalid ExecutionStatus value 'running'",
    ),
    (
        "ExecutionDuration > 'ten minutes'",
        "invalid value for search attribute ExecutionDuration: ten minutes (invalid duration)",
    ),
    (
        "GROUP BY ExecutionStatus, TaskQueue",
        "operation is not supported: 'GROUP BY' clause supports only a single field",
    ),
    (
        "GROUP BY TaskQueue",
        "operation is not supported: 'GROUP BY' clause is not supported for search attribute TaskQueue",
    ),
];

#[test]
fn bad_queries_are_refused_with_temporals_texts() {
    let invalid = "invalid query: ";
    for (query, text) in REFUSED {
        assert_eq!(
            listed(query).unwrap_err().to_string(),
            format!("{invalid}{text}"),
            "{query}"
        );
    }
    for query in [
        "'",
        "VInt = ",
        "this is not a query",
        "`",
        "VKeyword = 'alpha",
        "UPPER(VKeyword) = 'A'",
        "\u{0}",
        "é = ' ",
    ] {
        assert!(listed(query).is_err(), "{query}");
    }
    assert!(
        listed(&format!(
            "{}VInt = 1{}",
            "(".repeat(10_000),
            ")".repeat(10_000)
        ))
        .is_err()
    );
    assert!(listed(&"NOT ".repeat(10_000)).is_err());
}

fn many_conditions(count: usize) -> String {
    format!(
        "{}WorkflowId = 'a'",
        "WorkflowId = 'x' OR ".repeat(count - 1)
    )
}

#[test]
fn a_query_above_a_limit_is_refused_with_that_limit() {
    let nested = |depth| format!("{}WorkflowId = 'a'", "NOT ".repeat(depth));
    let list = format!(
        "WorkflowId IN ({}'a');",
        "'x',".repeat((lexer::TOKENS_MAX - 6) / 2)
    );
    let conditions = parser::CONDITIONS_MAX;
    for (longest, refused, limit) in [
        (
            many_conditions(conditions),
            many_conditions(conditions + 1),
            "10000 conditions",
        ),
        (list.clone(), format!("NOT {list}"), "200000 words"),
        (nested(100), nested(101), "100 levels"),
    ] {
        assert_eq!(listed(&longest).unwrap(), "a");
        assert!(listed(&refused).unwrap_err().0.contains(limit), "{limit}");
    }
}

/// Returns the ids that a scan finds, and the number of its slices.
fn scanned(query: &str) -> (String, usize) {
    let (kind, tables) = (ExecutionKind::Workflow, tables());
    let filter = Filter::new(kind, &namespace(), &Statement::parse(query).unwrap());
    let mut scan = Scan::new(filter.unwrap(), kind, NS, None).expecting(2);
    let (mut ids, mut slices) = (String::new(), 0);
    while !scan.is_at_end() {
        let budget = Budget::new(crate::budget::SLICE_STEPS);
        slices += 1;
        while !scan.is_at_end() && !budget.is_spent() {
            let visit = |candidate: &Candidate<'_>| {
                ids.push_str(&candidate.row().run.id);
                Ok(())
            };
            scan.advance(&tables, &budget, visit).unwrap();
        }
    }
    (ids, slices)
}

#[test]
fn a_slice_ends_by_work_and_not_by_rows() {
    assert_eq!(scanned(&many_conditions(2)), ("a".to_owned(), 1));
    assert_eq!(scanned(&many_conditions(10_000)), ("a".to_owned(), 5));
}

#[test]
fn conditions_beyond_the_limits_of_the_index_still_count() {
    let all = "CloseTime > 0 AND ".repeat(16);
    assert_eq!(scanned(&format!("{all}CloseTime < 101500000000")).0, "a");
    for count in [999, 1_000] {
        let any = "CloseTime = 1 OR ".repeat(count);
        assert_eq!(
            scanned(&format!("{any}ExecutionStatus = 'Running'")).0,
            "edc"
        );
    }
}

#[test]
fn an_address_without_quotes_is_refused_with_a_hint() {
    let error = listed("WorkflowId = sales@example.com").unwrap_err();
    assert!(error.0.contains("quote 'sales@example.com'"), "{error}");
    assert_eq!(listed("WorkflowId = 'sales@example.com'").unwrap(), "");
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config {
        cases: 2_000,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..Default::default()
    })]

    #[test]
    fn each_token_of_random_text_advances(
        query in "([ -~]|[ @$.'_-]|.|VInt|StartTime| = | AND | IN |1e){0,12}",
    ) {
        if let Ok(tokens) = lexer::tokens(&query) {
            let ends = tokens[..tokens.len() - 1].iter().map(|token| token.end);
            assert!([0].into_iter().chain(ends).is_sorted_by(|one, two| one < two));
        }
        if let Err(error) = listed(&query) {
            assert!(!error.0.is_empty());
        }
    }
}

#[test]
fn stored_attributes_are_read_by_type() {
    use super::value::Value;
    use steadfast_proto::temporal::enums::v1::IndexedValueType as T;
    for (json, value_type, value) in [
        (
            r#""a\"b""#,
            T::Keyword,
            Some(Value::Keyword("a\"b".to_owned())),
        ),
        ("7", T::Int, Some(Value::Int(7))),
        ("[7]", T::Int, Some(Value::Int(7))),
        ("1.5", T::Double, Some(Value::Double(1.5))),
        ("true", T::Bool, Some(Value::Bool(true))),
        (
            r#"["a", "b,c"]"#,
            T::KeywordList,
            Some(Value::List(vec!["a".to_owned(), "b,c".to_owned()])),
        ),
        ("[]", T::KeywordList, None),
        ("null", T::Keyword, None),
        (
            r#""1970-01-01T00:00:01Z""#,
            T::Datetime,
            Some(Value::Int(1_000_000_000)),
        ),
        // Python writes an emoji like this.
        (
            r#""\ud83d\ude80""#,
            T::Keyword,
            Some(Value::Keyword("\u{1f680}".to_owned())),
        ),
        ("{", T::Int, None),
        (r#""open"#, T::Keyword, None),
    ] {
        assert_eq!(
            Value::from_json(json.as_bytes(), value_type),
            value,
            "{json}"
        );
    }
}
