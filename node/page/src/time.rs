//! Shows times and durations. All are milliseconds, and times count from 1970 in UTC.

use maud::{Markup, html};

const DAY_MS: i64 = 86_400_000;

/// Returns nothing for a missing time, which Temporal also writes as the year 1 or 1970.
pub(crate) fn instant(time: Option<prost_types::Timestamp>) -> Option<i64> {
    let time = time.filter(|time| time.seconds > 0)?;
    Some(milliseconds(time.seconds, time.nanos))
}

pub(crate) fn length(duration: Option<prost_types::Duration>) -> i64 {
    duration.map_or(0, |it| milliseconds(it.seconds, it.nanos))
}

fn milliseconds(seconds: i64, nanos: i32) -> i64 {
    // Sums of a few such values cannot overflow.
    const SECONDS_MAX: i64 = 1 << 48;
    seconds.clamp(-SECONDS_MAX, SECONDS_MAX) * 1000 + i64::from(nanos / 1_000_000)
}

/// Returns a duration in its two largest units.
pub(crate) fn duration(ms: impl TryInto<u64>) -> String {
    const UNITS: [(&str, u64); 4] = [("d", 86_400), ("h", 3600), ("min", 60), ("s", 1)];
    let ms = ms.try_into().unwrap_or(0);
    let seconds = ms / 1000;
    for pair in UNITS.windows(2) {
        let ((large, large_size), (small, small_size)) = (pair[0], pair[1]);
        match (seconds / large_size, seconds % large_size / small_size) {
            (0, _) => {}
            // Seconds beside many minutes only make a live page restless.
            (count @ 10.., _) | (count, 0) => return format!("{count} {large}"),
            (count, rest) => return format!("{count} {large} {rest} {small}"),
        }
    }
    match seconds {
        0 => format!("{ms} ms"),
        _ => format!("{seconds} s"),
    }
}

/// The cluster time of a visit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Now(pub(crate) i64);

impl Now {
    /// Returns the time of day, with the date unless it is today.
    pub(crate) fn text(self, ms: i64) -> String {
        let is_today = ms.div_euclid(DAY_MS) == self.0.div_euclid(DAY_MS);
        let format = if is_today { "%T" } else { "%F %T" };
        match jiff::Timestamp::from_millisecond(ms) {
            Ok(time) => time.strftime(format).to_string(),
            Err(_) => "a time after the year 9999".to_owned(),
        }
    }

    pub(crate) fn exact(self, ms: i64) -> Markup {
        match jiff::Timestamp::from_millisecond(ms) {
            Ok(time) => html! { time datetime=(time) title=(time) { (self.text(ms)) } },
            Err(_) => html! { (self.text(ms)) },
        }
    }

    /// Returns "in 5 s" or "5 s ago".
    pub(crate) fn relative(self, ms: i64) -> String {
        match ms - self.0 {
            ahead @ 1000.. => format!("in {}", duration(ahead)),
            behind @ ..=-1000 => format!("{} ago", duration(-behind)),
            _ => "just now".to_owned(),
        }
    }

    /// Shows a time and its distance from now.
    pub(crate) fn at(self, ms: i64) -> Markup {
        html! { (self.exact(ms)) " " span.distance { "(" (self.relative(ms)) ")" } }
    }

    /// As [`Now::at`], for a time that may be missing.
    pub(crate) fn stamp(self, time: Option<prost_types::Timestamp>) -> Markup {
        html! { @if let Some(ms) = instant(time) { (self.at(ms)) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_two_units_at_most() {
        let shown = [-5, 999, 59_999, 60_000, 3_725_000, 90_000_000].map(duration);
        assert_eq!(
            shown,
            ["0 ms", "999 ms", "59 s", "1 min", "1 h 2 min", "1 d 1 h"]
        );
    }

    #[test]
    fn only_another_day_has_a_date() {
        assert_eq!(Now(0).text(DAY_MS - 1), "23:59:59");
        assert_eq!(Now(0).text(DAY_MS), "1970-01-02 00:00:00");
        assert_eq!(Now(0).text(i64::MAX), "a time after the year 9999");
    }
}
