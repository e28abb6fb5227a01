//! Fields of calendars: their names, limits and texts.

use steadfast_proto::temporal::schedule::v1::Range;

/// A field of a calendar. Errors are Temporal's texts.
#[derive(Debug)]
pub(super) struct Field {
    name: &'static str,
    low: i32,
    high: i32,
    /// What an empty text means.
    default: &'static str,
    /// Names of the values from `low` on.
    names: &'static [&'static str],
    /// How many letters of a name are enough.
    letters: usize,
}

pub(super) const SECOND: Field = Field::new("Second", 0, 59, "0");
pub(super) const MINUTE: Field = Field::new("Minute", 0, 59, "0");
pub(super) const HOUR: Field = Field::new("Hour", 0, 23, "0");
pub(super) const DAY_OF_MONTH: Field = Field::new("DayOfMonth", 1, 31, "*");
pub(super) const MONTH: Field = Field {
    names: &[
        "january",
        "february",
        "march",
        "april",
        "may",
        "june",
        "july",
        "august",
        "september",
        "october",
        "november",
        "december",
    ],
    letters: 3,
    ..Field::new("Month", 1, 12, "*")
};
pub(super) const YEAR: Field = Field::new("Year", 2000, 2100, "*");
pub(super) const DAY_OF_WEEK: Field = Field::new("DayOfWeek", 0, 6, "*");
/// In texts, both 0 and 7 mean Sunday.
pub(super) const DAY_OF_WEEK_TEXT: Field = Field {
    names: &[
        "sunday",
        "monday",
        "tuesday",
        "wednesday",
        "thursday",
        "friday",
        "saturday",
    ],
    letters: 2,
    ..Field::new("DayOfWeek", 0, 7, "*")
};

impl Field {
    const fn new(name: &'static str, low: i32, high: i32, default: &'static str) -> Self {
        Self {
            name,
            low,
            high,
            default,
            names: &[],
            letters: 0,
        }
    }

    /// Reads a text such as `1-5/2,8`.
    pub(super) fn parse(&self, text: &str) -> Result<Vec<Range>, String> {
        let text = match text.trim() {
            "" => self.default,
            text => text,
        };
        let mut ranges = Vec::new();
        for part in text.split(',') {
            let (values, step) = self.split_step(part)?;
            let (start, end) = self.parse_values(values, step.is_some())?;
            let step = step.unwrap_or(1);
            if self.high == 7 && end == 7 {
                add_until_sunday(&mut ranges, start, step);
            } else {
                ranges.push(Range { start, end, step });
            }
        }
        Ok(ranges)
    }

    fn split_step<'text>(&self, part: &'text str) -> Result<(&'text str, Option<i32>), String> {
        let Some((values, step)) = part.split_once('/') else {
            return Ok((part, None));
        };
        let name = self.name;
        if step.contains('/') {
            return Err(format!("{name} has too many slashes"));
        }
        if step.is_empty() {
            return Err(format!("{name} missing step value"));
        }
        match step.parse() {
            Ok(step) if step >= 1 => Ok((values, Some(step))),
            Ok(_) => Err(format!("{name} has invalid Step")),
            Err(_) => Err(format!("strconv.Atoi: parsing \"{step}\": invalid syntax")),
        }
    }

    /// Reads `*`, a value or a range. With a step, a single value is the start of a range.
    fn parse_values(&self, text: &str, has_step: bool) -> Result<(i32, i32), String> {
        let (name, low, high) = (self.name, self.low, self.high);
        if text == "*" {
            return Ok((low, high));
        }
        let Some((start, end)) = text.split_once('-') else {
            let value = self
                .parse_value(text, low)
                .ok_or_else(|| format!("{name} is not in range [{low}-{high}]"))?;
            return Ok((value, if has_step { high } else { value }));
        };
        if end.contains('-') {
            return Err(format!("{name} has too many dashes"));
        }
        let start = self
            .parse_value(start, low)
            .ok_or_else(|| format!("{name} Start is not in range [{low}-{high}]"))?;
        let end = self
            .parse_value(end, start)
            .ok_or_else(|| format!("{name} End is before Start or not in range [{low}-{high}]"))?;
        Ok((start, end))
    }

    fn parse_value(&self, text: &str, low: i32) -> Option<i32> {
        let lower = text.to_lowercase();
        let is_named = |name: &&str| lower.len() >= self.letters && name.starts_with(&lower);
        let value = match self.names.iter().position(is_named) {
            Some(position) => self.low + i32::try_from(position).ok()?,
            None => text.parse().ok()?,
        };
        (low..=self.high).contains(&value).then_some(value)
    }

    /// Adds an error for each wrong range that a client sent. An end of 0 stands for the start.
    pub(super) fn check(&self, ranges: &[Range], errors: &mut Vec<String>) {
        let (name, low, high) = (self.name, self.low, self.high);
        for range in ranges {
            if !(low..=high).contains(&range.start) {
                errors.push(format!("{name} Start is not in range [{low}-{high}]"));
            }
            if range.end != 0 && !(range.start..=high).contains(&range.end) {
                errors.push(format!(
                    "{name} End is before Start or not in range [{low}-{high}]"
                ));
            }
            if range.step < 0 {
                errors.push(format!("{name} has invalid Step"));
            }
        }
    }

    /// Returns the values in complete ranges.
    pub(super) fn values(&self, ranges: &[Range]) -> Values {
        let mut bits = 0;
        for value in self.low..=self.high {
            if ranges.iter().any(|range| {
                (range.start..=range.end).contains(&value)
                    && (i64::from(value) - i64::from(range.start)) % i64::from(range.step) == 0
            }) {
                bits |= 1 << (value - self.low);
            }
        }
        Values {
            low: self.low.into(),
            bits,
        }
    }
}

/// Adds the weekdays from `start` to 7, which is Sunday. Temporal drops the Sunday of `1-7`,
/// against its documentation.
fn add_until_sunday(ranges: &mut Vec<Range>, start: i32, step: i32) {
    let has_sunday = (7 - start) % step == 0;
    let is_whole_week = step == 1 && start <= 1;
    if has_sunday && !is_whole_week {
        ranges.push(Range {
            start: 0,
            end: 0,
            step: 1,
        });
    }
    if start < 7 {
        ranges.push(Range {
            start: if is_whole_week { 0 } else { start },
            end: 6,
            step,
        });
    }
}

/// Values of a field that match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Values {
    low: i64,
    /// Bit n stands for the value `low + n`.
    bits: u128,
}

impl Values {
    pub(super) fn has(self, value: i64) -> bool {
        self.next(value) == Some(value)
    }

    /// Returns the first value that is not below `from`.
    pub(super) fn next(self, from: i64) -> Option<i64> {
        let from = from.max(self.low);
        let shift = u32::try_from(from - self.low).ok()?;
        let rest = self.bits.checked_shr(shift)?;
        (rest != 0).then(|| from + i64::from(rest.trailing_zeros()))
    }

    /// Returns the first 64 values as bits.
    pub(super) fn word(self) -> u64 {
        self.bits as u64
    }

    pub(super) fn contains(self, other: Self) -> bool {
        other.bits & !self.bits == 0
    }

    pub(super) fn count(self) -> u32 {
        self.bits.count_ones()
    }
}
