//! The list of schedules, and the words for a schedule's times.

use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, text, time};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::schedule::v1 as schedule;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

const TITLE: &str = "Schedules";
const PAGE_SIZE: i32 = 100;
const REFRESH_SECONDS: u32 = 5;

pub(crate) async fn show(visit: Visit) -> Response {
    visit.show_live(TITLE, REFRESH_SECONDS, list(&visit).await)
}

async fn list(visit: &Visit) -> Result<View, Status> {
    let request = wire::ListSchedulesRequest {
        namespace: visit.namespace.clone(),
        maximum_page_size: PAGE_SIZE,
        next_page_token: visit.address.query.page_token()?,
        ..Default::default()
    };
    let listed = visit.api.list_schedules(request).await?;
    let headings = [
        "Schedule ID",
        "State",
        "Workflow type",
        "When",
        "Next run",
        "Last run",
    ];
    let body = html! {
        h1 { (TITLE) }
        @if listed.schedules.is_empty() {
            (parts::nothing("This namespace has no schedules.", &listed.next_page_token))
            p.hint { code { "temporal schedule create" } " or an SDK makes one." }
        } @else {
            (parts::table(TITLE, &headings, &html! {
                @for entry in &listed.schedules { (row(visit, entry)) }
            }))
        }
        (parts::pages(visit, &listed.next_page_token))
    };
    Ok(View::new(TITLE, body))
}

fn row(visit: &Visit, entry: &schedule::ScheduleListEntry) -> Markup {
    let info = entry.info.clone().unwrap_or_default();
    let next = info
        .future_action_times
        .first()
        .copied()
        .filter(|_| !info.paused);
    let last = info
        .recent_actions
        .iter()
        .max_by_key(|it| time::instant(it.actual_time));
    html! {
        tr data-key=(entry.schedule_id) {
            th scope="row" {
                a href=(visit.link(address::SCHEDULE).with("id", &entry.schedule_id)) {
                    (text::name(&entry.schedule_id))
                }
            }
            td.name { (state(info.paused)) " " span.quiet { (text::name(&info.notes)) } }
            td.name { (text::name(&info.workflow_type.clone().unwrap_or_default().name)) }
            td.name { (text::name(&when(&info.spec.clone().unwrap_or_default()))) }
            td.tight { (visit.now.stamp(next)) }
            td.tight { (visit.now.stamp(last.and_then(|action| action.actual_time))) }
        }
    }
}

pub(crate) fn state(is_paused: bool) -> Markup {
    match is_paused {
        true => parts::state(Tone::Warning, "Paused"),
        false => parts::state(Tone::Active, "Active"),
    }
}

/// Describes a spec. The server has turned cron strings and calendars into structured calendars.
pub(crate) fn when(spec: &schedule::ScheduleSpec) -> String {
    let intervals = spec.interval.iter().map(|it| {
        let every = time::duration(time::length(it.interval));
        match time::length(it.phase) {
            0 => format!("every {every}"),
            phase => format!("every {every}, offset by {}", time::duration(phase)),
        }
    });
    let mut rules: Vec<_> = intervals
        .chain(spec.structured_calendar.iter().map(cron))
        .collect();
    if rules.is_empty() {
        return "only when triggered".to_owned();
    }
    let excluded = spec.exclude_structured_calendar.iter();
    rules.extend(excluded.map(|calendar| format!("except {}", cron(calendar))));
    match &*spec.timezone_name {
        "" => rules.join("; "),
        zone => format!("{} ({zone})", rules.join("; ")),
    }
}

/// Writes a calendar in cron's five fields. Seconds and years follow if they are unusual.
fn cron(calendar: &schedule::StructuredCalendarSpec) -> String {
    let field = |ranges: &[schedule::Range], all: (i32, i32)| {
        let range = |range: &schedule::Range| {
            let span = match (range.start, range.end) {
                (start, end) if end <= start => return start.to_string(),
                span if span == all => "*".to_owned(),
                (start, end) => format!("{start}-{end}"),
            };
            match range.step {
                ..=1 => span,
                step => format!("{span}/{step}"),
            }
        };
        ranges.iter().map(range).collect::<Vec<_>>().join(",")
    };
    let mut text = format!(
        "cron {} {} {} {} {}",
        field(&calendar.minute, (0, 59)),
        field(&calendar.hour, (0, 23)),
        field(&calendar.day_of_month, (1, 31)),
        field(&calendar.month, (1, 12)),
        field(&calendar.day_of_week, (0, 6)),
    );
    let second = field(&calendar.second, (0, 59));
    if second != "0" {
        text += &format!(" at second {second}");
    }
    if !calendar.year.is_empty() {
        text += &format!(" in {}", field(&calendar.year, (0, 0)));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_calendar_reads_as_cron() {
        let range = |start, end, step| vec![schedule::Range { start, end, step }];
        let spec = schedule::ScheduleSpec {
            structured_calendar: vec![schedule::StructuredCalendarSpec {
                second: range(0, 0, 1),
                minute: range(0, 59, 15),
                hour: range(9, 0, 0),
                day_of_month: range(1, 31, 1),
                month: range(1, 12, 1),
                day_of_week: range(1, 5, 1),
                ..Default::default()
            }],
            timezone_name: "Europe/Paris".to_owned(),
            ..Default::default()
        };
        assert_eq!(when(&spec), "cron */15 9 * * 1-5 (Europe/Paris)");
        assert_eq!(when(&Default::default()), "only when triggered");
    }
}
