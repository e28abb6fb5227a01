//! The binary. The commands are in the library, so that tests can call them.

use mimalloc::MiMalloc;
use std::process::ExitCode;

/// mimalloc, because a workflow makes thousands of small allocations that other threads free.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    steadfast::cli::run_built_from(steadfast_commit::commit!(), std::env::args_os().collect())
}
