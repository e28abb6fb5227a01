//! Checks that a cluster stays stable under a steady load.

use clap::Parser;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use steadfast_jepsen::processes::sealed::{self, Entered};
use steadfast_jepsen::processes::soak::{RunOptions, soak};
use steadfast_jepsen::program::{binary, block_on, exit_code, say};

/// Keep a steady load on real nodes, and fail if anything grows without limit.
#[derive(Debug, Parser)]
#[command(args_override_self = true)]
struct Arguments {
    /// Run for this many minutes
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=10_080))]
    minutes: u64,
    /// Start this many workflows a second
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rate: u32,
    /// Delete each workflow this many seconds after its end
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    keep: u64,
    /// Draw the behaviour of the network from this seed
    #[arg(long)]
    seed: Option<u64>,
    /// Write samples, plots and logs into this folder
    #[arg(long)]
    out: Option<PathBuf>,
    /// Test this program instead of the one that was built
    #[arg(long)]
    binary: Option<PathBuf>,
}

fn main() -> ExitCode {
    exit_code(perform(&Arguments::parse()))
}

fn perform(arguments: &Arguments) -> Result<bool, String> {
    let words = |error: std::io::Error| error.to_string();
    let entered = sealed::enter("soak", arguments.seed, arguments.out.as_deref());
    let (seed, out) = match entered.map_err(words)? {
        Entered::Inside { seed, out } => (seed, out),
        Entered::Outside(status) => return Ok(status.success()),
    };
    let options = RunOptions {
        lasts: Duration::from_secs(60 * arguments.minutes),
        rate: arguments.rate,
        keep: Duration::from_secs(arguments.keep),
        seed,
        out: out.clone(),
        binary: binary(arguments.binary.as_ref())?,
    };
    let report = block_on(soak(&options, say))?;
    let holds = match report.wrong.is_empty() {
        true => "The run broke no rule.".to_owned(),
        false => format!("**Broken rules:** {}.", report.wrong.join("; ")),
    };
    let text = format!(
        "{} workflows started a second for {} minutes.\n\n{}\n{holds}\n",
        arguments.rate, arguments.minutes, report.text
    );
    std::fs::write(out.join("soak.md"), &text).map_err(words)?;
    say(&text);
    say(&format!("samples and the page are in {}", out.display()));
    Ok(report.wrong.is_empty())
}
