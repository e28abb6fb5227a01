//! Tests real nodes under real faults.

mod long;

use clap::Parser;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use steadfast_jepsen::processes::fault::{FAULTS, Fault};
use steadfast_jepsen::processes::machine::Machine;
use steadfast_jepsen::processes::sealed::{self, Entered};
use steadfast_jepsen::processes::{RunOptions, run};
use steadfast_jepsen::profile::PROCESSES_NIGHTLY;
use steadfast_jepsen::program::{binary, block_on, exit_code, say};

/// The duration of a run without `--time-limit`.
const TIME_LIMIT: Duration = Duration::from_secs(60);

/// Break real nodes, and check what clients and workers saw.
#[derive(Debug, Parser)]
#[command(args_override_self = true)]
struct Arguments {
    /// Start this many nodes, from three to five
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=5))]
    nodes: u8,
    /// Produce these faults, `all` faults, or a mix that is `drawn` from the seed
    #[arg(long, value_delimiter = ',', default_value = "drawn")]
    nemesis: Vec<String>,
    /// Call the cluster under faults for this many seconds; 60 by default, 120 in a long series
    #[arg(long)]
    time_limit: Option<u64>,
    /// Draw faults, targets and moments from this seed
    #[arg(long)]
    seed: Option<u64>,
    /// Fail if one of these faults did not happen
    #[arg(long, value_delimiter = ',')]
    require: Vec<String>,
    /// Skip each fault that this machine cannot produce, even a required one
    #[arg(long)]
    where_possible: bool,
    /// Run a long series, and continue it at the next start
    #[arg(long, value_parser = [PROCESSES_NIGHTLY.name], conflicts_with_all = ["seed", "out"])]
    #[arg(requires = "folder")]
    profile: Option<String>,
    /// Keep the progress of the series and the folders of failed runs here
    #[arg(long, requires = "profile")]
    folder: Option<PathBuf>,
    /// Run only this quarter of the series, from 1 to 4
    #[arg(long, requires = "profile", value_parser = clap::value_parser!(u64).range(1..=4))]
    quarter: Option<u64>,
    /// Stop after this many runs of the series
    #[arg(long, requires = "profile")]
    most: Option<usize>,
    /// Write calls, logs, verdict and timeline into this folder
    #[arg(long)]
    out: Option<PathBuf>,
    /// Test this program instead of the one that was built
    #[arg(long)]
    binary: Option<PathBuf>,
    /// Use TLS between the nodes and for all clients
    #[arg(long)]
    tls: bool,
    /// Add an S3 server and `backup --follow`, kill during each of their steps, and restore at the end
    #[arg(long, conflicts_with = "profile")]
    object_store: bool,
    /// List the faults, and why this machine cannot produce some
    #[arg(long)]
    list: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    exit_code(perform(&arguments))
}

fn perform(arguments: &Arguments) -> Result<bool, String> {
    let words = |error: std::io::Error| error.to_string();
    if let Some(folder) = &arguments.folder {
        return long::run(arguments, folder);
    }
    let entered = sealed::enter("jepsen", arguments.seed, arguments.out.as_deref());
    let (seed, out) = match entered.map_err(words)? {
        Entered::Inside { seed, out } => (seed, out),
        Entered::Outside(status) => return Ok(status.success()),
    };
    if arguments.list {
        let machine = Machine::probe(&out, &binary(arguments.binary.as_ref())?);
        list(&machine.map_err(|trouble| trouble.to_string())?);
        return Ok(true);
    }
    let options = RunOptions {
        nodes: arguments.nodes,
        nemesis: kinds(&arguments.nemesis)?,
        require: kinds(&arguments.require)?,
        where_possible: arguments.where_possible,
        lasts: lasts(arguments, TIME_LIMIT),
        seed,
        binary: binary(arguments.binary.as_ref())?,
        tls: arguments.tls,
        object_store: arguments.object_store,
        command: command(arguments, seed),
        out,
    };
    block_on(run(&options))
}

fn kinds(names: &[String]) -> Result<Vec<Fault>, String> {
    match names {
        [name] if name == "all" => Ok(FAULTS.to_vec()),
        [name] if name == "drawn" => Ok(Vec::new()),
        names => names
            .iter()
            .map(|name| {
                Fault::named(name).ok_or_else(|| format!("no fault is called {name}; see --list"))
            })
            .collect(),
    }
}

fn lasts(arguments: &Arguments, otherwise: Duration) -> Duration {
    arguments.time_limit.map_or(otherwise, Duration::from_secs)
}

fn command(arguments: &Arguments, seed: u64) -> String {
    let mut command = format!(
        "cargo xtask jepsen --nodes {} --nemesis {} --time-limit {} --seed {seed}",
        arguments.nodes,
        arguments.nemesis.join(","),
        lasts(arguments, TIME_LIMIT).as_secs()
    );
    if !arguments.require.is_empty() {
        command += &format!(" --require {}", arguments.require.join(","));
    }
    if arguments.tls {
        command += " --tls";
    }
    if arguments.object_store {
        command += " --object-store";
    }
    if arguments.where_possible {
        command += " --where-possible";
    }
    command
}

fn list(machine: &Machine) {
    for fault in FAULTS {
        let can = match fault.missing(machine) {
            None => String::new(),
            Some(why) => format!(" (not here: {why})"),
        };
        say(&format!("{:22} {}{can}", fault.name(), fault.what()));
    }
}
