//! Measures the time from the start of a development server to the result of its first workflow, beside
//! Temporal's server.

use super::cluster;
use crate::program::run_in;
use crate::{document, root, say, sdks, target_dir};
use std::path::Path;

/// The number of starts of each program. It is odd, so that the median is one of them.
const TURNS: usize = 15;
/// Steadfast may take this part of Temporal's time.
const TARGET_RATIO: f64 = 0.5;

/// The milliseconds and the resident KiB of each start of a program.
#[derive(Default)]
struct Starts {
    ms: Vec<f64>,
    kib: Vec<f64>,
}

impl Starts {
    fn add(&mut self, program: &Path) -> Result<(), String> {
        let python = target_dir().join("sdk/python/bin/python");
        let args = ["tests/sdk/python/start_time.py", &program.to_string_lossy()];
        let output = run_in(&root(), &python.to_string_lossy(), &args)?;
        for (name, all) in [
            ("MILLISECONDS ", &mut self.ms),
            ("RESIDENT_KIB ", &mut self.kib),
        ] {
            let mut lines = output.lines();
            let number = lines.find_map(|line| line.strip_prefix(name)?.parse().ok());
            all.push(number.ok_or_else(|| format!("no {name}in {output}"))?);
            all.sort_by(f64::total_cmp);
        }
        Ok(())
    }

    fn row(&self, name: &str) -> String {
        let [least, median, most] = [0, TURNS / 2, TURNS - 1].map(|at| self.ms[at]);
        let mib = self.kib[TURNS / 2] / 1024.0;
        format!("| {name} | {median:.0} | {least:.0} to {most:.0} | {mib:.0} |")
    }
}

pub(crate) fn run() -> Result<(), String> {
    cluster::build()?;
    if !target_dir().join("sdk/python/bin/python").exists() {
        sdks::install()?;
    }
    let temporal = sdks::temporal_command()?;
    let version = run_in(&root(), &temporal.to_string_lossy(), &["--version"])?;
    let load_before = document::load_average();
    let (mut ours, mut theirs) = (Starts::default(), Starts::default());
    for _ in 0..TURNS {
        ours.add(&cluster::program())?;
        theirs.add(&temporal)?;
    }
    let ratio = ours.ms[TURNS / 2] / theirs.ms[TURNS / 2];
    let text = format!(
        "{}\n{TURNS} starts of each program, in turns; data in memory.\nLoad average \
         {load_before:.1} before and {:.1} after.\n\n\
         | program | median ms | range ms | resident MiB |\n|---|---|---|---|\n{}\n{}\n\n\
         Steadfast takes {ratio:.2} of Temporal's time.",
        document::setting(&cluster::program()),
        document::load_average(),
        ours.row("Steadfast"),
        theirs.row(version.trim()),
    );
    say(&text);
    document::replace(super::DOCUMENT, "bench --start-dev", &text)?;
    match ratio <= TARGET_RATIO {
        true => Ok(()),
        false => Err(format!(
            "the ratio is {ratio:.2}; the target is {TARGET_RATIO}"
        )),
    }
}
