//! Sorts the list of workflows by a column, or by the `ORDER BY` of the visitor's filter.

use crate::visit::Visit;
use maud::{Markup, html};

/// The field of the address that names the column. A `-` before the name reverses the order.
pub(super) const FIELD: &str = "sort";

struct Column {
    heading: &'static str,
    attribute: &'static str,
    /// Whether the first click puts the largest value first.
    begins_descending: bool,
}

const fn column(heading: &'static str, attribute: &'static str, begins_descending: bool) -> Column {
    Column {
        heading,
        attribute,
        begins_descending,
    }
}

const START_TIME: &str = "StartTime";
const DURATION: &str = "ExecutionDuration";
const COLUMNS: [Column; 6] = [
    column("Workflow ID", "WorkflowId", false),
    column("Status", "ExecutionStatus", false),
    column("Type", "WorkflowType", false),
    column("Task queue", "TaskQueue", false),
    column("Started", START_TIME, true),
    column("Duration", DURATION, true),
];

/// Returns the attribute of the chosen column, and whether it descends. No other text of the field
/// reaches the query.
fn chosen(field: &str) -> Option<(&'static str, bool)> {
    let name = field.strip_prefix('-').unwrap_or(field);
    let column = COLUMNS.iter().find(|column| column.attribute == name)?;
    Some((column.attribute, name != field))
}

/// Returns the `ORDER BY` of the chosen column, or else the one that the visitor has written.
pub(super) fn clause(field: &str, written: &str) -> String {
    match chosen(field) {
        Some((attribute, true)) => format!("ORDER BY {attribute} DESC"),
        Some((attribute, false)) => format!("ORDER BY {attribute}"),
        None => written.to_owned(),
    }
}

/// Returns whether the server may have to read all selected rows for each page.
pub(super) fn is_costly(field: &str, written: &str) -> bool {
    chosen(field).map_or(!written.is_empty(), |(name, _)| name != START_TIME)
}

/// Splits a query into its condition and its `ORDER BY`, which counts refuse.
pub(super) fn split(query: &str) -> (&str, &str) {
    let (mut quote, mut previous) = (None, ' ');
    let mut letters = query.char_indices();
    while let Some((at, letter)) = letters.next() {
        match (quote, letter) {
            (Some('\'' | '"'), '\\') => drop(letters.next()),
            (Some(open), _) => quote = quote.filter(|_| letter != open),
            (None, '\'' | '"' | '`') => quote = Some(letter),
            (None, _) => {
                let begins_word = !previous.is_alphanumeric() && previous != '_';
                if begins_word && begins_order(&query[at..]) {
                    return (query[..at].trim(), query[at..].trim());
                }
            }
        }
        previous = letter;
    }
    (query.trim(), "")
}

fn begins_order(text: &str) -> bool {
    fn after<'a>(text: &'a str, word: &str) -> Option<&'a str> {
        let (start, rest) = text.split_at_checked(word.len())?;
        let ends = rest.starts_with(|next: char| next.is_whitespace() || next == '`');
        (ends && start.eq_ignore_ascii_case(word)).then(|| rest.trim_start())
    }
    after(text, "order").is_some_and(|rest| after(rest, "by").is_some())
}

/// Shows the headings as links. Clicks on one sort, reverse, and return to the list's own order.
pub(super) fn headings(visit: &Visit) -> Markup {
    let chosen = chosen(visit.field(FIELD));
    html! {
        @for Column { heading, attribute, begins_descending } in COLUMNS {
            @let descends = chosen.filter(|it| it.0 == attribute).map(|it| it.1);
            @let next = match descends {
                None => Some(begins_descending),
                Some(descends) => (descends == begins_descending).then_some(!descends),
            };
            @let next = next.map(|it| format!("{}{attribute}", if it { "-" } else { "" }));
            th.number[attribute == DURATION] scope="col"
                aria-sort=[descends.map(|it| if it { "descending" } else { "ascending" })] {
                a.sorts href=(visit.here().page(&[]).with(FIELD, &next.unwrap_or_default())) {
                    (heading)
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::random_texts;

    #[test]
    fn only_an_order_outside_of_quotes_is_split_off() {
        for (condition, order) in [
            ("", "ORDER BY A"),
            ("A = 'é'", "order\n by `B` DESC, C"),
            (r"A = 'it''s \' order by B'", "Order By C"),
            (r#"`order by ` = "order by \\""#, "ORDER BY C"),
            ("Reorder by = 1", ""),
        ] {
            assert_eq!(split(&format!("{condition} {order}")), (condition, order));
        }
    }

    #[test]
    fn a_split_of_any_text_loses_only_spaces() {
        for query in random_texts(&["order ", "by ", " ", "'", "\"", "`", "\\", "é", "a"]) {
            let (condition, order) = split(&query);
            let joined = [condition, order].concat();
            assert_eq!(joined.replace(' ', ""), query.replace(' ', ""));
        }
    }

    #[test]
    fn only_a_known_column_replaces_the_written_order() {
        assert_eq!(clause("-TaskQueue", "x"), "ORDER BY TaskQueue DESC");
        assert_eq!(clause("TaskQueue, RunId", "x"), "x");
    }
}
