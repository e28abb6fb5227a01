//! `cargo xtask jepsen` and `cargo xtask chaos`: build the fault injector and run it.

use crate::program::{Arguments, NO_BUILD, build_with, run_command};

/// Begins a line that names a run which this machine cannot do; [`crate::steps`] shows such lines.
pub(crate) const SKIPPED: &str = "SKIPPED";

/// Builds the programs and runs the fault injector.
pub(crate) fn run(mut arguments: Arguments) -> Result<(), String> {
    let no_build = arguments.take_flag(NO_BUILD);
    if !no_build {
        build_with(&["jepsen"])?;
    }
    if arguments.explain(&[NO_BUILD], "jepsen")? {
        return Ok(());
    }
    arguments.set_default_folder("jepsen");
    let command = arguments.command("debug", "jepsen");
    run_command(command, "the run found a violation, or has no result")
}

/// Faults of processes, networks, disks and workers that fit into a minute.
const CHAOS: &str = "kill-leader,kill-all,pause-leader,isolate-leader,lossy-network,power-cut-all,\
                     lost-disk,kill-workers";

/// Runs the fault injector with the faults that operators meet most.
pub(crate) fn chaos(mut arguments: Arguments) -> Result<(), String> {
    arguments.set_default("--nemesis", CHAOS);
    run(arguments)
}
