//! The timeline of a run: a table whose last column draws each row's time as a bar.

use super::pending;
use super::run::Run;
use super::spans::{Kind, Span, Spans};
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{text, time};
use maud::{Markup, html};

/// Limits the rows of each sort: those that are open, and those that have ended.
const ROWS_MAX: usize = 25;
/// A shorter bar would be invisible.
const BAR_PERCENT_MIN: f64 = 0.6;

/// The times of the left and the right edge.
#[derive(Clone, Copy)]
struct Scale(i64, i64);

impl Scale {
    fn bar(self, from_ms: i64, to_ms: i64, class: &str) -> Markup {
        let percent = |ms: i64| 100.0 * (ms - self.0) as f64 / (self.1 - self.0).max(1) as f64;
        let x = percent(from_ms).clamp(0.0, 100.0 - BAR_PERCENT_MIN);
        let width = (percent(to_ms).min(100.0) - x).max(BAR_PERCENT_MIN);
        html! {
            rect class=(class) x=(format!("{x:.1}%")) width=(format!("{width:.1}%"))
                height="100%" rx="2" {}
        }
    }
}

pub(super) fn show(visit: &Visit, run: &Run, spans: &Spans<'_>) -> Markup {
    let newest = |is_open| {
        let sort = spans
            .iter()
            .rev()
            .filter(move |(_, span)| span.end.is_none() == is_open);
        sort.take(ROWS_MAX)
    };
    let mut shown: Vec<_> = newest(true).chain(newest(false)).collect();
    shown.sort_by_key(|(id, _)| **id);
    let Some((_, first)) = shown.first() else {
        return html! {};
    };
    let is_whole = run.has_all_events() && shown.len() == spans.len();
    let from_ms = time::instant(run.info.start_time)
        .filter(|_| is_whole)
        .unwrap_or(first.begin_ms);
    let scale = Scale(
        from_ms,
        time::instant(run.info.close_time).unwrap_or(visit.now.0),
    );
    let axis = format!("{} to {}", visit.now.text(scale.0), visit.now.text(scale.1));
    html! {
        section.timeline.stacks #timeline {
            h2 { "Timeline" }
            (parts::table("Timeline", &["Step", "State", "Began", "#Duration", &axis], &html! {
                @for (id, span) in &shown { (row(visit, run, **id, span, scale)) }
            }))
            @if !is_whole { p.hint { "These are the newest steps. The events below have all." } }
        }
    }
}

fn row(visit: &Visit, run: &Run, id: i64, span: &Span<'_>, scale: Scale) -> Markup {
    let is_pending = span.kind == Kind::Activity && span.end.is_none();
    let activity = run
        .activities
        .iter()
        .find(|it| is_pending && it.activity_id == span.activity_id);
    let (tone, state) = match (span.end, activity, span.due_ms) {
        (Some((outcome, _)), ..) => (outcome.tone(), text::words(outcome)),
        (None, ..) if !run.is_open() => (Tone::Neutral, "Left open".to_owned()),
        (None, Some(activity), _) => {
            let (tone, state) = pending::state(activity);
            (tone, state.to_owned())
        }
        (None, None, Some(due_ms)) => (
            Tone::Active,
            format!("Fires {}", visit.now.relative(due_ms)),
        ),
        (None, None, None) => (Tone::Active, "Running".to_owned()),
    };
    let end_ms = span.end.map_or(scale.1, |(_, ms)| ms);
    let (attempt, started_ms) = match activity {
        Some(it) => (it.attempt, time::instant(it.last_started_time)),
        None if span.kind == Kind::Activity => (span.attempt, span.started_ms),
        None => (1, Some(span.begin_ms)),
    };
    html! {
        tr data-key=(id) {
            th scope="row" {
                span.quiet { (text::words(span.kind)) } " "
                @match span.link(visit) {
                    Some(link) => a href=(link) { (text::name(span.name)) },
                    None => (text::name(span.name)),
                }
                @if !span.summary.is_empty() { " " span.quiet { (text::name(&span.summary)) } }
            }
            td.tight {
                (parts::state(tone, &state)) @if attempt > 1 {
                    span.quiet { ", attempt " (attempt) }
                }
            }
            td.tight { (visit.now.exact(span.begin_ms)) }
            td.number {
                @if !matches!(span.kind, Kind::Signal | Kind::Marker) {
                    (time::duration(end_ms - span.begin_ms))
                }
            }
            td.bar {
                // The other cells say the same in words.
                svg class=(tone.class()) aria-hidden="true" {
                    (scale.bar(span.begin_ms, end_ms, "waits"))
                    @if let Some(started_ms) = started_ms {
                        (scale.bar(started_ms, end_ms, "runs"))
                    }
                }
            }
        }
    }
}
