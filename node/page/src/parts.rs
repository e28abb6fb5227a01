//! The pieces that several views share.

use crate::visit::Visit;
use crate::{address, text};
use maud::{Markup, html};
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;
use tonic::{Code, Status};

/// How much attention a state needs. Each tone has a colour and a shape, and goes with words.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tone {
    Bad,
    Warning,
    Active,
    Good,
    Neutral,
}

impl Tone {
    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Bad => "bad",
            Self::Warning => "warning",
            Self::Active => "active",
            Self::Good => "good",
            Self::Neutral => "neutral",
        }
    }

    pub(crate) fn of(status: WorkflowExecutionStatus) -> Self {
        use WorkflowExecutionStatus as Run;
        match status {
            Run::Running => Self::Active,
            Run::Completed => Self::Good,
            Run::Failed | Run::TimedOut => Self::Bad,
            Run::Terminated | Run::Paused => Self::Warning,
            Run::Canceled | Run::ContinuedAsNew | Run::Unspecified => Self::Neutral,
        }
    }
}

pub(crate) fn state(tone: Tone, words: &str) -> Markup {
    html! { span class={ "state " (tone.class()) } { (words) } }
}

pub(crate) fn run_state(status: WorkflowExecutionStatus) -> Markup {
    state(Tone::of(status), &text::words(status))
}

/// Shows the sentence that a visitor reads first, and what else there is to know.
pub(crate) fn summary(tone: Tone, sentence: &Markup, more: &[Markup]) -> Markup {
    html! {
        div #verdict class={ "verdict " (tone.class()) } {
            p #summary { (sentence) }
            @if !more.is_empty() { ul { @for line in more { li { (line) } } } }
        }
    }
}

/// Says why a call failed.
pub(crate) fn reason(status: &Status) -> Markup {
    html! {
        @match status.code() {
            Code::Unimplemented => {
                "This needs a newer program on the nodes, or a newer engine version. "
            },
            Code::Unavailable => "The cluster cannot answer now: ",
            _ => {},
        }
        (text::whole(status.message()))
    }
}

/// Stands for a part whose call failed.
pub(crate) fn problem(status: &Status) -> Markup {
    html! { p.problem { (reason(status)) } }
}

/// Says why a form was refused.
pub(crate) fn alert(status: &Status) -> Markup {
    html! { p.problem role="alert" { (reason(status)) } }
}

/// Shows a table that scrolls sideways on a small screen. A heading that begins with `#` belongs
/// to a column of numbers.
pub(crate) fn table(label: &str, headings: &[&str], rows: &Markup) -> Markup {
    let headings = html! {
        @for heading in headings {
            @match heading.strip_prefix('#') {
                Some(heading) => th.number scope="col" { (heading) },
                None => th scope="col" { (heading) },
            }
        }
    };
    table_under(label, &headings, rows)
}

/// As [`table`], but with the caller's own cells as headings.
pub(crate) fn table_under(label: &str, headings: &Markup, rows: &Markup) -> Markup {
    html! {
        .table role="group" aria-label=(label) tabindex="0" {
            table { thead { tr { (headings) } } tbody { (rows) } }
        }
    }
}

/// Shows named values, without the empty ones.
pub(crate) fn facts(facts: &[(&str, Markup)]) -> Markup {
    html! {
        dl.facts {
            @for (name, value) in facts.iter().filter(|(_, value)| !value.0.is_empty()) {
                div data-key=(name) { dt { (name) } dd { (value) } }
            }
        }
    }
}

pub(crate) fn queue_link(visit: &Visit, name: &str) -> Markup {
    html! { a href=(visit.link(address::TASK_QUEUES).with("name", name)) { (text::name(name)) } }
}

/// Shows the links to the first and the next page of a list.
pub(crate) fn pages(visit: &Visit, next_token: &[u8]) -> Markup {
    html! {
        p.pages {
            @if !visit.field("page").is_empty() {
                a href=(visit.here().page(&[])) { "First page" }
            }
            @if !next_token.is_empty() {
                a rel="next" href=(visit.here().page(next_token)) { "Next page" }
            }
        }
    }
}

/// Stands for a list without entries. A search that has reached its limit also returns none.
pub(crate) fn nothing(sentence: &str, next_token: &[u8]) -> Markup {
    html! {
        p.nothing {
            @if next_token.is_empty() { (sentence) }
            @else { "Nothing was found so far. The next page continues the search." }
        }
    }
}

/// Confirms the action that led to this page. The address selects a text, and cannot supply one.
pub(crate) fn notice(visit: &Visit, texts: &[(&str, &str)]) -> Markup {
    let found = texts.iter().find(|(key, _)| *key == visit.field("done"));
    html! { @if let Some((_, text)) = found { p.notice #notice role="status" { (text) } } }
}
