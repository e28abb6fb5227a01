//! Compares two servers that take a load in turns. The speed of a shared machine changes within
//! seconds, so each ratio comes from two neighbouring turns.

use crate::say;
use serde_json::Value;

/// Selects one figure of a turn.
pub(super) type Figure = fn(&Turn) -> f64;

const COLUMNS: [(&str, Figure); 4] = [
    ("per second", |turn| turn.per_second),
    ("p50", |turn| turn.p50_ms),
    ("p99", |turn| turn.p99_ms),
    ("server CPU", |turn| turn.cpu_ms),
];

/// The figures of one run of `steadfast bench`.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Turn {
    pub(super) per_second: f64,
    /// From the start of a workflow to its end, or from a signal to its answer.
    pub(super) p50_ms: f64,
    pub(super) p99_ms: f64,
    pub(super) cpu_ms: f64,
    /// Calls and workflows that failed.
    pub(super) failures: f64,
}

impl Turn {
    /// Reads the report of a run on a cluster of `steadfast dev`.
    pub(super) fn of(report: &Value) -> Result<Turn, String> {
        let cpu_ms = report["servers"]["cpu"].as_f64();
        Self::with_cpu(report, cpu_ms.ok_or("the report lacks the servers' CPU")?)
    }

    /// Reads the report of a run on a server whose CPU time the caller has measured.
    pub(super) fn with_cpu(report: &Value, cpu_ms: f64) -> Result<Turn, String> {
        let number = |name: &str| {
            let found = report[name].as_f64();
            found.ok_or_else(|| format!("the report lacks {name}"))
        };
        // No workflow ends in a run of signals.
        let time = match number("end_to_end_p50")? > 0.0 {
            true => "end_to_end",
            false => "start",
        };
        let failures = number("failed")? + number("errors")?;
        if failures > 0.0 {
            say(&format!("last error: {}", report["last_error"]));
        }
        Ok(Turn {
            per_second: number("per_second")?,
            p50_ms: number(&format!("{time}_p50"))?,
            p99_ms: number(&format!("{time}_p99"))?,
            cpu_ms,
            failures,
        })
    }
}

/// The turns of the sides 0 and 1 under one load.
#[derive(Debug, Default)]
pub(super) struct Pairs([Vec<Turn>; 2]);

impl Pairs {
    /// Runs one turn on each side.
    pub(super) fn add(
        &mut self,
        mut turn: impl FnMut(usize) -> Result<Turn, String>,
    ) -> Result<(), String> {
        // The first side of a pair has the quieter machine, so the order alternates.
        let first = self.0[0].len() % 2;
        for side in [first, 1 - first] {
            self.0[side].push(turn(side)?);
        }
        Ok(())
    }

    pub(super) fn median(&self, side: usize, figure: Figure) -> f64 {
        quartiles(self.0[side].iter().map(figure))[1]
    }

    /// Returns the median ratio of side 1 to side 0, and the range of the middle half of the pairs.
    pub(super) fn ratios(&self, figure: Figure) -> String {
        let pairs = self.0[0].iter().zip(&self.0[1]);
        let ratios = pairs.map(|(first, second)| figure(second) / figure(first));
        let [low, median, high] = quartiles(ratios).map(rounded);
        format!("{median} ({low} to {high})")
    }

    fn failures(&self) -> [f64; 2] {
        let sum = |turns: &Vec<Turn>| turns.iter().map(|turn| turn.failures).sum();
        self.0.each_ref().map(sum)
    }
}

/// Prints the medians of both sides, and returns a table of their ratios with a row for each load.
/// Documents get only ratios, because absolute figures of two runs cannot be compared.
pub(super) fn table<'a>(rows: impl Iterator<Item = (String, &'a Pairs)>) -> String {
    let heads = COLUMNS.map(|(name, _)| name).join(" | ");
    let rule = "---|".repeat(COLUMNS.len());
    let mut ratios = format!("| load | {heads} |\n|---|{rule}\n");
    let mut medians = format!("Medians of both sides, times in ms:\n\n{ratios}");
    for (mut name, pairs) in rows {
        let [first, second] = pairs.failures();
        if first + second > 0.0 {
            name += &format!(" ({first} / {second} calls failed)");
        }
        let row = |cells: [String; COLUMNS.len()]| format!("| {name} | {} |\n", cells.join(" | "));
        let both = |figure| [0, 1].map(|side| rounded(pairs.median(side, figure)));
        medians += &row(COLUMNS.map(|(_, figure)| both(figure).join(" / ")));
        ratios += &row(COLUMNS.map(|(_, figure)| pairs.ratios(figure)));
    }
    say(&medians);
    ratios
}

/// Shows fewer decimals of a larger number.
pub(super) fn rounded(number: f64) -> String {
    let limits = [100.0, 10.0, 0.1];
    let decimals = limits.iter().filter(|limit| number < **limit).count();
    format!("{number:.decimals$}")
}

fn quartiles(numbers: impl Iterator<Item = f64>) -> [f64; 3] {
    let mut numbers: Vec<f64> = numbers.collect();
    numbers.sort_by(f64::total_cmp);
    let at = |quarter: usize| numbers.get(numbers.len() * quarter / 4).copied();
    [1, 2, 3].map(|quarter| at(quarter).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn report(end_to_end_ms: f64, errors: u32) -> Value {
        json!({
            "per_second": 500.0, "start_p50": 2.0, "start_p99": 4.0, "failed": 0, "errors": errors,
            "end_to_end_p50": end_to_end_ms, "end_to_end_p99": 2.0 * end_to_end_ms,
            "servers": { "cpu": 1.5 },
        })
    }

    #[test]
    fn neither_a_slow_turn_nor_a_slow_period_counts() {
        let turn = |cpu_ms| Turn {
            cpu_ms,
            ..Turn::default()
        };
        let before = [10.0, 10.0, 10.0, 20.0, 20.0];
        let now = [11.0, 11.0, 90.0, 22.0, 24.0];
        let pairs = Pairs([before, now].map(|costs| costs.map(turn).to_vec()));
        assert_eq!(pairs.median(0, |turn| turn.cpu_ms), 10.0);
        assert_eq!(pairs.ratios(|turn| turn.cpu_ms), "1.10 (1.10 to 1.20)");
    }

    #[test]
    fn the_sides_begin_in_turns() {
        let (mut pairs, mut order) = (Pairs::default(), Vec::new());
        for _ in 0..3 {
            let turn = |side| {
                order.push(side);
                Ok(Turn::default())
            };
            pairs.add(turn).unwrap();
        }
        assert_eq!(order, [0, 1, 1, 0, 0, 1]);
    }

    #[test]
    fn a_signal_ends_with_its_answer() {
        let p99_ms = |end_to_end_ms| Turn::of(&report(end_to_end_ms, 0)).unwrap().p99_ms;
        assert_eq!([p99_ms(30.0), p99_ms(0.0)], [60.0, 4.0]);
        assert!(Turn::of(&json!({})).is_err());
    }

    #[test]
    fn a_row_shows_the_ratios_and_the_failures() {
        let reports = [report(400.0, 3), report(20.0, 0)];
        let mut pairs = Pairs::default();
        pairs.add(|side| Turn::of(&reports[side])).unwrap();
        let table = table([("a".to_owned(), &pairs)].into_iter());
        let row = "| a (3 / 0 calls failed) | 1.00 (1.00 to 1.00) | 0.050 (";
        assert!(table.contains(row), "{table}");
        assert!(table.lines().all(|line| line.matches('|').count() == 6));
    }
}
