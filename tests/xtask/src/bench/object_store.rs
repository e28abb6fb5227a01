//! `cargo xtask bench --object-store`: measures what an object store must achieve, a part for each
//! target.

mod cpu;
mod loss;
mod moved;
mod stage;
mod volume;

use super::{DOCUMENT, cluster};
use crate::{document, say};
use clap::ValueEnum;
use stage::Stage;
use std::time::Instant;

/// One measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Part {
    /// 20 GB of payloads through a node with 2 GB of disk; the store needs that much free space
    Volume,
    /// The local bytes of a moved run
    Bytes,
    /// The requests for a moved history of 100 events
    History,
    /// The requests for 1,000 small closed runs
    Requests,
    /// The work that is lost with the whole cluster, under `backup --follow`
    Loss,
    /// Server CPU with moving and following, beside a cluster without them
    Cpu,
}

/// The result of a part.
struct Finding {
    what: String,
    target: &'static str,
    measured: String,
    is_met: bool,
    /// A table that stands below the findings; most parts have none.
    details: String,
}

/// Measures the chosen parts, or all. Only a full run of all parts writes the document.
pub(super) fn run(chosen: &[Part], quick: bool) -> Result<(), String> {
    cluster::build()?;
    let parts = Part::value_variants().iter();
    let mut table = String::from("| what | target | measured | met |\n|---|---|---|---|\n");
    let (mut details, mut missed) = (String::new(), Vec::new());
    for part in parts.filter(|part| chosen.is_empty() || chosen.contains(part)) {
        say(&format!("{part:?} ..."));
        let begun = Instant::now();
        // A part that fails must not cost the results of the others.
        match measure(*part, quick) {
            Ok(finding) => {
                say(&format!("{}after {:.0?}", row(&finding), begun.elapsed()));
                table += &row(&finding);
                details += &finding.details;
                missed.extend((!finding.is_met).then(|| format!("missed: {}", finding.what)));
            }
            Err(error) => {
                say(&error);
                missed.push(format!("{part:?} failed: {error}"));
            }
        }
    }
    let setting = document::setting(&cluster::program());
    let text = format!("{setting}\n\n{table}\n{details}");
    say(&text);
    if !missed.is_empty() {
        return Err(missed.join("\n"));
    }
    if quick || !chosen.is_empty() {
        return Ok(());
    }
    document::replace(DOCUMENT, "bench --object-store", &text)
}

fn measure(part: Part, quick: bool) -> Result<Finding, String> {
    let stage = Stage::new(quick)?;
    match part {
        Part::Volume => volume::measure(&stage),
        Part::Bytes => moved::local_bytes(&stage),
        Part::History => moved::history_requests(&stage),
        Part::Requests => moved::pack_requests(&stage),
        Part::Loss => loss::measure(&stage),
        Part::Cpu => cpu::measure(&stage),
    }
}

fn row(finding: &Finding) -> String {
    let met = if finding.is_met { "yes" } else { "**no**" };
    let Finding {
        what,
        target,
        measured,
        ..
    } = finding;
    format!("| {what} | {target} | {measured} | {met} |\n")
}
