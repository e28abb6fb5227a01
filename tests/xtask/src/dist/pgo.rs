//! Profile-guided optimisation: a first program counts its branches under load, and the compiler
//! arranges the second one by these counts.

use super::failed;
use crate::program::run_in;
use crate::{bench, root, say, target_dir};
use std::fs;
use std::path::{Path, PathBuf};

/// Builds the program twice, and returns the path of the second.
pub(super) fn build() -> Result<PathBuf, String> {
    let libraries = run_in(&root(), "rustc", &["--print", "target-libdir"])?;
    let profdata = find_profdata(Path::new(libraries.trim()))?;
    let counts = target_dir().join("pgo-counts");
    if counts.exists() {
        fs::remove_dir_all(&counts).map_err(failed(&counts))?;
    }
    say("building a program that counts its branches, which takes long ...");
    let counting = super::build(Some(format!("-Cprofile-generate={}", counts.display())))?;
    bench::train(&counting)?;
    run_in(&counts, &profdata, &["merge", "--output=all.profdata", "."])?;
    let profile = counts.join("all.profdata");
    say("building the program by these counts, which takes long ...");
    super::build(Some(format!("-Cprofile-use={}", profile.display())))
}

/// Finds the toolchain's own `llvm-profdata`. That of another LLVM may not read the counts.
fn find_profdata(libraries: &Path) -> Result<String, String> {
    let program = libraries.with_file_name("bin").join("llvm-profdata");
    if !program.exists() {
        return Err("cannot find llvm-profdata; run `rustup component add llvm-tools`".into());
    }
    Ok(program.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_toolchain_without_llvm_tools_gets_the_command_that_adds_them() {
        let toolchain = tempfile::tempdir().unwrap();
        let libraries = toolchain.path().join("lib");
        let why = find_profdata(&libraries).unwrap_err();
        assert!(why.contains("rustup component add llvm-tools"), "{why}");
        let program = toolchain.path().join("bin/llvm-profdata");
        fs::create_dir(toolchain.path().join("bin")).unwrap();
        fs::write(&program, "").unwrap();
        assert_eq!(find_profdata(&libraries), Ok(program.display().to_string()));
    }
}
