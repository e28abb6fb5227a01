//! Reads the time-outs in the headers of a Nexus request.

use std::time::Duration;

/// Reads a duration as Go writes it, such as `8.99s`, `250ms` or `1m30s`. A negative one has run out.
pub(crate) fn parse(text: &str) -> Option<Duration> {
    let is_number = |letter: char| letter.is_ascii_digit() || letter == '.';
    let mut rest = text.strip_prefix('-').unwrap_or(text);
    let mut sum = Duration::ZERO;
    loop {
        let (number, after) = rest.split_at(rest.find(|letter| !is_number(letter))?);
        let (unit, after) = after.split_at(after.find(is_number).unwrap_or(after.len()));
        let seconds = match unit {
            "h" => 3600.0,
            "m" => 60.0,
            "s" => 1.0,
            "ms" => 1e-3,
            "us" | "µs" => 1e-6,
            "ns" => 1e-9,
            _ => return None,
        };
        let part = Duration::try_from_secs_f64(number.parse::<f64>().ok()? * seconds);
        sum = sum.checked_add(part.ok()?)?;
        rest = after;
        if rest.is_empty() {
            return Some(if text.starts_with('-') {
                Duration::ZERO
            } else {
                sum
            });
        }
    }
}
