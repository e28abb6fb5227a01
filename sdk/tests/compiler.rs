//! Tests the compiler's messages about mistakes. Each file of `compiler/` has one mistake. Its first lines
//! are texts that the message must contain.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the folder of built crates, which has this test, too.
fn built() -> PathBuf {
    let own = std::env::current_exe().unwrap();
    own.parent().unwrap().to_owned()
}

/// Returns the newest build of the SDK, which is the one for this test.
fn sdk(built: &Path) -> PathBuf {
    let entries = fs::read_dir(built).unwrap().map(|entry| entry.unwrap());
    let libraries = entries.filter(|entry| {
        let name = entry.file_name().into_string().unwrap_or_default();
        name.starts_with("libsteadfast_sdk-") && name.ends_with(".rlib")
    });
    let newest = libraries.max_by_key(|entry| entry.metadata().unwrap().modified().unwrap());
    newest.expect("the SDK was built").path()
}

fn compile(file: &Path) -> String {
    let built = built();
    let output = tempfile::tempdir().unwrap();
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let compiled = Command::new(rustc)
        .args([
            "--edition",
            "2024",
            "--crate-type",
            "lib",
            "--emit",
            "metadata",
        ])
        .arg("--out-dir")
        .arg(output.path())
        .arg("-L")
        .arg(format!("dependency={}", built.display()))
        .arg("--extern")
        .arg(format!("steadfast_sdk={}", sdk(&built).display()))
        .arg(file)
        .output()
        .unwrap();
    assert!(!compiled.status.success(), "{} compiles", file.display());
    String::from_utf8(compiled.stderr).unwrap()
}

#[test]
fn mistakes_are_answered_with_what_to_write() {
    let cases = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compiler");
    let files: Vec<PathBuf> = fs::read_dir(cases)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    assert!(files.len() >= 6, "{files:?}");
    for file in files {
        let code = fs::read_to_string(&file).unwrap();
        let errors = compile(&file);
        let words = code.lines().map_while(|line| line.strip_prefix("//~ "));
        let mut count = 0;
        for words in words {
            assert!(
                errors.contains(words),
                "{}: `{words}` in\n{errors}",
                file.display()
            );
            count += 1;
        }
        assert!(count > 0, "{} names no words", file.display());
    }
}
