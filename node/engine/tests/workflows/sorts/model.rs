//! Random runs and queries, and the lists that they must give.

use crate::workflows::requests::setting;
use crate::workflows::story::start_request;
use crate::workflows::world::World;
use proptest::option::weighted;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::json;
use std::fmt;
use steadfast_engine::Timestamp;
use steadfast_engine::mutation::Mutation;
use steadfast_engine::read::visibility::keyword_payload;
use steadfast_proto::temporal::common::v1::{Payload, SearchAttributes};
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// Search attributes, in the order of the numbers of their types.
const ATTRIBUTES: [&str; 6] = ["Note", "Word", "Whole", "Part", "Flag", "Day"];
/// In ascending order. The nanoseconds of the first and the last do not fit 64 bits.
const DAYS: [&str; 4] = [
    "1500-01-01T00:00:00Z",
    "1969-12-31T23:00:00Z",
    "2024-01-01T00:00:00Z",
    "2500-01-01T00:00:00Z",
];
const COLUMNS: [&str; 12] = [
    "StartTime",
    "StartTime",
    "CloseTime",
    "CloseTime",
    "ExecutionDuration",
    "ExecutionStatus",
    "WorkflowId",
    "Word",
    "Whole",
    "Part",
    "Flag",
    "Day",
];

#[derive(Debug, Clone, Default)]
pub(super) struct Start {
    pub(super) is_rare: bool,
    pub(super) word: Option<String>,
    pub(super) whole: Option<i64>,
    pub(super) part: Option<f64>,
    pub(super) flag: Option<bool>,
    /// An index of [`DAYS`].
    pub(super) day: Option<usize>,
    /// The time since the start before.
    pub(super) pause_ms: i64,
    /// Terminates the run that began so many starts earlier.
    pub(super) closes: Option<usize>,
}

pub(super) fn start() -> impl Strategy<Value = Start> {
    let values = (
        weighted(0.8, r"[aaabAé%_\\\x00]{0,4}"),
        weighted(0.8, select(&[i64::MIN, -1, 0, 2, 10, i64::MAX][..])),
        weighted(0.8, select(&[-1e300, -2.5, -0.0, 0.0, 1e-9, 3.0][..])),
        weighted(0.8, any::<bool>()),
        weighted(0.8, 0..DAYS.len()),
    );
    let pause_ms = select(&[0, 0, 1, 400, 2_000, 300_000][..]);
    let life = (any::<bool>(), pause_ms, weighted(0.8, 0..9_usize));
    (values, life).prop_map(
        |((word, whole, part, flag, day), (is_rare, pause_ms, closes))| Start {
            is_rare,
            word,
            whole,
            part,
            flag,
            day,
            pause_ms,
            closes,
        },
    )
}

#[derive(Debug, Clone)]
enum Condition {
    Like(Vec<&'static str>),
    NotLike(Vec<&'static str>),
    Rare,
    Status(&'static str),
    Word(&'static str),
    Id(usize),
    StartedAfter(Timestamp),
}

#[derive(Debug, Clone)]
pub(super) struct Query {
    conditions: Vec<Condition>,
    /// Each column, and whether it descends.
    order: Vec<(&'static str, bool)>,
}

pub(super) fn query() -> impl Strategy<Value = Query> {
    let signs = &["%", "%", "%", "_", "a", "a", "b", "é", r"\%", r"\_", r"\\"];
    let pattern = || prop::collection::vec(select(&signs[..]), 0..5);
    let time = |seconds: i64| Timestamp((1_700_000_000 + seconds) * 1_000_000_000);
    let condition = prop_oneof![
        3 => pattern().prop_map(Condition::Like),
        3 => pattern().prop_map(Condition::NotLike),
        2 => Just(Condition::Rare),
        2 => select(&["Running", "Terminated"][..]).prop_map(Condition::Status),
        1 => select(&["", "a"][..]).prop_map(Condition::Word),
        1 => (0..9_usize).prop_map(Condition::Id),
        1 => (0..2_000_i64).prop_map(time).prop_map(Condition::StartedAfter),
    ];
    let order = prop::collection::vec((select(&COLUMNS[..]), any::<bool>()), 0..4);
    (prop::collection::vec(condition, 0..3), order)
        .prop_map(|(conditions, order)| Query { conditions, order })
}

impl fmt::Display for Query {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let conditions = self.conditions.iter().map(|condition| match condition {
            Condition::Like(signs) => format!("Word LIKE '{}'", signs.concat()),
            Condition::NotLike(signs) => format!("Word not like \"{}\"", signs.concat()),
            Condition::Rare => "WorkflowType = 'Rare'".to_owned(),
            Condition::Status(status) => format!("ExecutionStatus = '{status}'"),
            Condition::Word(word) => format!("Word = '{word}'"),
            Condition::Id(number) => format!("WorkflowId = '{number}'"),
            Condition::StartedAfter(at) => format!("StartTime > {}", at.0),
        });
        formatter.write_str(&conditions.collect::<Vec<_>>().join(" AND "))?;
        for (index, (column, descends)) in self.order.iter().enumerate() {
            let before = if index == 0 { " ORDER BY" } else { "," };
            let direction = if *descends { " DESC" } else { "" };
            write!(formatter, "{before} {column}{direction}")?;
        }
        Ok(())
    }
}

/// The definition of `LIKE`, which tries each length for a `%`.
fn is_like(signs: &[&str], text: &[char]) -> bool {
    match (signs, text) {
        ([], _) => text.is_empty(),
        (["%", rest @ ..], _) => (0..=text.len()).any(|taken| is_like(rest, &text[taken..])),
        (_, []) => false,
        ([sign, signs @ ..], [first, text @ ..]) => {
            (*sign == "_" || sign.ends_with(*first)) && is_like(signs, text)
        }
    }
}

#[derive(Debug, PartialEq, PartialOrd)]
enum Value {
    Text(String),
    Whole(i64),
    Part(f64),
}

#[derive(Debug)]
struct Run {
    number: usize,
    start: Start,
    started_at: Timestamp,
    closed_at: Option<Timestamp>,
}

impl Run {
    fn status(&self) -> &'static str {
        self.closed_at.map_or("Running", |_| "Terminated")
    }

    fn meets(&self, condition: &Condition) -> bool {
        let word = self.start.word.as_deref();
        let like = |signs| word.map(|word| is_like(signs, &Vec::from_iter(word.chars())));
        match condition {
            Condition::Like(signs) => like(signs) == Some(true),
            Condition::NotLike(signs) => like(signs) == Some(false),
            Condition::Rare => self.start.is_rare,
            Condition::Status(status) => self.status() == *status,
            Condition::Word(wanted) => word == Some(wanted),
            Condition::Id(number) => self.number == *number,
            Condition::StartedAfter(at) => self.started_at > *at,
        }
    }

    fn value(&self, column: &str) -> Option<Value> {
        let since = |earlier: i64| self.closed_at.map(|at| Value::Whole(at.0 - earlier));
        match column {
            "StartTime" => Some(Value::Whole(self.started_at.0)),
            "CloseTime" => since(0),
            "ExecutionDuration" => since(self.started_at.0),
            "ExecutionStatus" => Some(Value::Text(self.status().to_owned())),
            "WorkflowId" => Some(Value::Text(self.number.to_string())),
            "Word" => self.start.word.clone().map(Value::Text),
            "Whole" => self.start.whole.map(Value::Whole),
            "Part" => self.start.part.map(Value::Part),
            "Flag" => self.start.flag.map(|flag| Value::Whole(flag.into())),
            _ => self.start.day.map(|day| Value::Whole(day as i64)),
        }
    }
}

#[derive(Debug)]
pub(super) struct Population {
    pub(super) world: World,
    runs: Vec<Run>,
}

impl Population {
    pub(super) fn new(version: u32, starts: &[Start]) -> Self {
        let mut world = World::of_engine_version(version).unchecked();
        let add = Mutation::AddSearchAttributes {
            namespace: "default".into(),
            attributes: ATTRIBUTES.into_iter().map(String::from).zip(1..).collect(),
        };
        world.call(add).unwrap();
        let longer = setting("frontend.searchAttributesSizeOfValueLimit", 4_096);
        world.call(longer).unwrap();
        let (mut runs, mut now) = (Vec::<Run>::new(), world.now);
        for (number, start) in starts.iter().enumerate() {
            now.0 += start.pause_ms * 1_000_000;
            call_at(&mut world, now, start_of(number, start));
            runs.push(Run {
                number,
                start: start.clone(),
                started_at: now,
                closed_at: None,
            });
            let earlier = start.closes.and_then(|back| number.checked_sub(back));
            if let Some(earlier) = earlier.filter(|it| runs[*it].closed_at.is_none()) {
                call_at(&mut world, now, termination_of(earlier));
                runs[earlier].closed_at = Some(now);
            }
        }
        Self { world, runs }
    }

    pub(super) fn expected(&self, query: &Query) -> Vec<String> {
        let is_selected = |run: &&Run| query.conditions.iter().all(|it| run.meets(it));
        let mut runs: Vec<&Run> = self.runs.iter().filter(is_selected).collect();
        // The sorts are stable, so the last one counts most.
        match query.order.first() {
            Some((_, false)) => {}
            Some((_, true)) => runs.reverse(),
            None => {
                runs.sort_by_key(|run| (run.closed_at.is_none(), run.closed_at));
                runs.reverse();
            }
        }
        for (column, descends) in query.order.iter().rev() {
            runs.sort_by(|one, two| match (one.value(column), two.value(column)) {
                (Some(one), Some(two)) if *descends => two.partial_cmp(&one).unwrap(),
                (Some(one), Some(two)) => one.partial_cmp(&two).unwrap(),
                (one, two) => one.is_none().cmp(&two.is_none()),
            });
        }
        runs.iter().map(|run| run.number.to_string()).collect()
    }
}

/// The world's clock advances before each mutation, but ties need equal times.
fn call_at(world: &mut World, at: Timestamp, mutation: Mutation) {
    world.now = Timestamp(at.0 - 1_000_000);
    world.call(mutation).unwrap();
}

fn start_of(number: usize, start: &Start) -> Mutation {
    let values = [
        json!(start.word),
        json!(start.whole),
        json!(start.part),
        json!(start.flag),
        json!(start.day.map(|day| DAYS[day])),
    ];
    let values = ATTRIBUTES[1..].iter().zip(values);
    let fields = values.filter(|(_, it)| !it.is_null()).map(|(name, value)| {
        let mut payload = Payload {
            data: value.to_string().into(),
            ..keyword_payload("")
        };
        payload.metadata.remove("type");
        ((*name).to_owned(), payload)
    });
    let mut request = start_request();
    (request.workflow_id, request.request_id) = (number.to_string(), number.to_string());
    if start.is_rare {
        request.workflow_type.get_or_insert_default().name = "Rare".to_owned();
    }
    let indexed_fields = fields.collect();
    request.search_attributes = Some(SearchAttributes { indexed_fields });
    Mutation::StartWorkflowExecution(request.into())
}

fn termination_of(number: usize) -> Mutation {
    let mut request = wire::TerminateWorkflowExecutionRequest {
        namespace: "default".into(),
        ..Default::default()
    };
    let execution = request.workflow_execution.get_or_insert_default();
    execution.workflow_id = number.to_string();
    Mutation::TerminateWorkflowExecution(request.into())
}
