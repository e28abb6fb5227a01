//! Tells the program from which commit it is built.
//!
//! With a build script, each commit would compile the server's library and all its users again. With
//! this macro, it compiles only `main.rs`.

use proc_macro::TokenStream;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Expands to the short hash of the checkout's commit, or to `"unknown"` without git.
#[proc_macro]
pub fn commit(_: TokenStream) -> TokenStream {
    let package = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let root = package.join("..");
    // Cargo compiles the caller again when an included file changes.
    let include = |file| format!("const _: &[u8] = include_bytes!({file:?});");
    let includes: String = files_of_head(&root).into_iter().map(include).collect();
    let code = format!("{{ {includes} {:?} }}", hash(&root));
    code.parse().expect("paths and hash are quoted")
}

fn hash(root: &Path) -> String {
    git(root, &["rev-parse", "--short=7", "HEAD"]).unwrap_or_else(|| "unknown".to_owned())
}

/// Returns files of which at least one changes with the commit.
fn files_of_head(root: &Path) -> Vec<PathBuf> {
    let branch = git(root, &["symbolic-ref", "HEAD"]);
    let names = ["HEAD", "logs/HEAD", "reftable/tables.list"]
        .into_iter()
        .chain(branch.as_deref());
    let paths = names.filter_map(|name| git(root, &["rev-parse", "--git-path", name]));
    paths
        .map(|path| root.join(path))
        .filter(|path| path.is_file())
        .collect()
}

fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let mut command = Command::new("git");
    // Otherwise a copy of the source inside another repository would get that repository's commit.
    command
        .arg("--git-dir=.git")
        .args(arguments)
        .current_dir(root);
    let output = command
        .output()
        .ok()
        .filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add_commit(root: &Path) {
        let line =
            "-c user.name=a -c user.email=a@localhost commit --no-gpg-sign --allow-empty -ma";
        git(root, &line.split(' ').collect::<Vec<_>>()).unwrap();
    }

    #[test]
    fn a_clone_and_a_worktree_know_their_commit_and_a_copy_does_not() {
        let folder = tempfile::tempdir().unwrap();
        let clone = folder.path();
        git(clone, &["init"]).unwrap();
        add_commit(clone);
        git(clone, &["worktree", "add", "--detach", "tree"]).unwrap();
        for root in [clone, &clone.join("tree")] {
            let files = files_of_head(root);
            let read = || files.iter().flat_map(std::fs::read).collect::<Vec<_>>();
            let before = (hash(root), read());
            add_commit(root);
            assert!(hash(root) != before.0 && read() != before.1);
        }
        let copy = clone.join("copy");
        std::fs::create_dir(&copy).unwrap();
        assert_eq!(hash(&copy), "unknown");
        assert!(files_of_head(&copy).is_empty());
    }
}
