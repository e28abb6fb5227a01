//! Small plots of the last hour. The caption of each says in words what it shows.

use crate::text;
use crate::time::{self, Now};
use maud::{Markup, html};
use steadfast_proto::internal::admin::v1::{LoadSample, OverviewResponse};

const HOUR_MS: i64 = 3_600_000;
/// A node that has just started shows this much, so that its few samples are not a dot.
const WINDOW_MIN_MS: i64 = 300_000;
const WIDTH: f64 = 360.0;
const HEIGHT: f64 = 64.0;
/// Keeps the lines off the edges.
const MARGIN: f64 = 2.0;

/// The times of the left and the right edge.
#[derive(Debug, Clone, Copy)]
struct Window {
    from_ms: i64,
    to_ms: i64,
}

impl Window {
    fn x(self, ms: i64) -> f64 {
        let share = (ms - self.from_ms) as f64 / (self.to_ms - self.from_ms) as f64;
        MARGIN + share.clamp(0.0, 1.0) * (WIDTH - 2.0 * MARGIN)
    }
}

pub(super) fn all(overview: &OverviewResponse) -> Markup {
    let (samples, to_ms) = (&overview.samples, overview.now_ms);
    let first_ms = samples.first().map_or(to_ms, |sample| sample.end_ms);
    let from_ms = first_ms.clamp(to_ms - HOUR_MS, to_ms - WINDOW_MIN_MS);
    let window = Window { from_ms, to_ms };
    let peak = |value: fn(&LoadSample) -> f64| samples.iter().map(value).fold(0.0, f64::max);
    let (rate_peak, latency_peak) = (peak(|it| it.calls_per_second), peak(|it| it.latency_p99_ms));
    let draw = |peak, value| line(overview, window, peak, value);
    let last = samples.last().copied().unwrap_or_default();
    let rate = html! {
        b { (text::decimal(last.calls_per_second)) } " calls/s"
        span.quiet { " · peak " (text::decimal(rate_peak)) }
    };
    let latency = html! {
        @if last.calls_per_second > 0.0 {
            b { (text::decimal(last.latency_p99_ms)) } " ms p99, "
            (text::decimal(last.latency_p50_ms)) " ms p50 (dashed)"
        } @else { "No calls now" }
        " " span.quiet { "· peak " (text::decimal(latency_peak)) " ms" }
    };
    let waiting = html! { "No sample yet" };
    let (rate, latency) = if samples.is_empty() {
        (&waiting, &waiting)
    } else {
        (&rate, &latency)
    };
    html! {
        .plots {
            (figure("Rate", window, rate, &html! {
                path d=(draw(rate_peak, |it| Some(it.calls_per_second))) {}
            }))
            (figure("Latency", window, latency, &html! {
                path d=(draw(latency_peak, |it| with_calls(it, it.latency_p99_ms))) {}
                path.second d=(draw(latency_peak, |it| with_calls(it, it.latency_p50_ms))) {}
            }))
            (leaders(overview, window))
        }
    }
}

fn with_calls(sample: &LoadSample, latency: f64) -> Option<f64> {
    (sample.calls_per_second > 0.0).then_some(latency)
}

/// Returns a path through the samples, with a gap where one is missing.
fn line(
    overview: &OverviewResponse,
    window: Window,
    peak: f64,
    value: fn(&LoadSample) -> Option<f64>,
) -> String {
    let gap_ms = i64::from(overview.sample_seconds) * 1500;
    let (mut path, mut last_ms) = (String::new(), None);
    for sample in &overview.samples {
        let Some(value) = value(sample) else { continue };
        let share = if peak > 0.0 { value / peak } else { 0.0 };
        let (x, y) = (
            window.x(sample.end_ms),
            HEIGHT - MARGIN - share * (HEIGHT - 2.0 * MARGIN),
        );
        path += &match last_ms.replace(sample.end_ms) {
            Some(last_ms) if sample.end_ms - last_ms <= gap_ms => format!("L{x:.1} {y:.1}"),
            // A line without length is a dot, so that a lone sample is visible.
            Some(_) | None => format!("M{x:.1} {y:.1}h0"),
        };
    }
    path
}

fn leaders(overview: &OverviewResponse, window: Window) -> Markup {
    // The first leader that a node sees is no change.
    let changes = overview.leader_changes.iter().skip(1);
    let changes: Vec<_> = changes.filter(|it| it.at_ms >= window.from_ms).collect();
    let caption = html! {
        b { (changes.len()) }
        @if let Some(last) = overview.leader_changes.last() {
            span.quiet { " · node " (last.leader) " since " (Now(window.to_ms).exact(last.at_ms)) }
        }
    };
    let marks = html! {
        @for change in changes {
            path d=(format!("M{:.1} {MARGIN}V{HEIGHT}", window.x(change.at_ms))) {
                title { "Node " (change.leader) " at " (Now(window.to_ms).text(change.at_ms)) }
            }
        }
    };
    figure("Changes of leader", window, &caption, &marks)
}

fn figure(name: &str, window: Window, caption: &Markup, drawing: &Markup) -> Markup {
    let length = time::duration((window.to_ms - window.from_ms) / 60_000 * 60_000);
    html! {
        figure {
            figcaption { span.label { (name) } (caption) }
            svg viewBox={ "0 0 " (WIDTH) " " (HEIGHT) } preserveAspectRatio="none" role="img"
                aria-label={ (name) " in the last " (length) } { (drawing) }
            .axis aria-hidden="true" { span { (length) " ago" } span { "now" } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_sample_leaves_a_gap() {
        let sample = |end_ms| LoadSample {
            end_ms,
            ..LoadSample::default()
        };
        let overview = OverviewResponse {
            samples: [0, 10_000, 30_000].map(sample).to_vec(),
            sample_seconds: 10,
            ..OverviewResponse::default()
        };
        let window = Window {
            from_ms: 0,
            to_ms: 40_000,
        };
        let path = line(&overview, window, 0.0, |it| Some(it.calls_per_second));
        assert_eq!(path, "M2.0 62.0h0L91.0 62.0M269.0 62.0h0");
    }
}
