//! `cargo xtask sim`: builds the simulator and runs it.

use crate::program::{Arguments, NO_BUILD, RELEASE, build_with, cargo, run_command};

/// Builds and runs the simulator.
pub(crate) fn run(mut arguments: Arguments) -> Result<(), String> {
    let (no_build, release) = (arguments.take_flag(NO_BUILD), arguments.take_flag(RELEASE));
    // A bug can only be planted in a build for tests.
    let with_bugs = arguments.has("--plant");
    if with_bugs && release {
        return Err("--plant needs a development build: leave out --release".into());
    }
    if arguments.has("--speed") && !release {
        return Err("--speed measures a release build: add --release".into());
    }
    let program = if with_bugs { "planted" } else { "simulation" };
    match (no_build, release) {
        (true, _) => {}
        (false, true) => cargo("build --quiet --locked -r -p steadfast-jepsen --bin simulation")?,
        (false, false) => build_with(&[program])?,
    }
    if arguments.explain(&[NO_BUILD, RELEASE], program)? {
        return Ok(());
    }
    arguments.set_default_folder("simulation");
    let profile = if release { "release" } else { "debug" };
    let mut command = arguments.command(profile, program);
    // The allocator keeps the memory of a seed for the next one: some 7 % less time.
    command.env("MIMALLOC_PURGE_DELAY", "-1");
    run_command(command, "the simulation found a violation, or did not run")
}
