//! Runs this program in its own namespaces for processes, mounts and networks. When the run ends, for
//! any reason, the kernel kills all its processes and removes its mounts and networks.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::SystemTime;

/// The environment variable of the inner process: `yes` inside namespaces, otherwise the reason why
/// there are none.
const SEALED: &str = "JEPSEN_SEALED";
/// Limits the runs with the same name and seed that start in the same second.
const RUNS_AT_ONCE: u32 = 100;
/// The environment variable with the number of the run, which is part of the names of its cgroups.
pub(super) const RUN_NUMBER: &str = "JEPSEN_RUN";

const UNSHARE: [&str; 9] = [
    "--net",
    "--mount",
    "--pid",
    "--fork",
    "--kill-child",
    "--mount-proc",
    "--propagation",
    "private",
    "--",
];

const LOOPBACK_UP: [&str; 5] = ["ip", "link", "set", "lo", "up"];

/// Checks whether this process runs inside its own namespaces.
///
/// # Errors
/// Returns the reason if it does not.
pub fn inside() -> Result<(), String> {
    match std::env::var(SEALED) {
        Ok(yes) if yes == "yes" => Ok(()),
        Ok(why) => Err(why),
        Err(_) => Err("not run in namespaces".to_owned()),
    }
}

/// Returns whether [`run`] started this process.
#[must_use]
pub fn is_inner() -> bool {
    std::env::var(SEALED).is_ok()
}

/// The side on which [`enter`] returns.
#[derive(Debug)]
pub enum Entered {
    /// The inner process, which does the work.
    Inside {
        /// The given seed, or a random one.
        seed: u64,
        /// The given folder, or a new one.
        out: PathBuf,
    },
    /// The outer process, after the inner process has ended with this status.
    Outside(ExitStatus),
}

/// In the outer process, chooses a missing seed and folder, and runs this program again inside. In the
/// inner process, returns the seed and the folder. The name of a new folder starts with `name`.
///
/// # Errors
/// Fails if the folder cannot be created or the program cannot be started.
pub fn enter(name: &str, seed: Option<u64>, out: Option<&Path>) -> io::Result<Entered> {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let now = now.unwrap_or_default();
    let seed = seed.unwrap_or_else(|| u64::from(now.subsec_nanos()));
    if is_inner() {
        let out = out.map_or_else(std::env::temp_dir, Path::to_path_buf);
        return Ok(Entered::Inside { seed, out });
    }
    if let Some(out) = out {
        std::fs::create_dir_all(out)?;
        return run(seed, &out.canonicalize()?).map(Entered::Outside);
    }
    let name = format!("{name}-{}-{seed}", now.as_secs());
    let out = new_folder(&std::env::temp_dir(), &name)?;
    let ended = run(seed, &out.canonicalize()?);
    // Removes a new folder if it is empty.
    std::fs::remove_dir(&out).ok();
    ended.map(Entered::Outside)
}

/// Creates a folder with a unique name, even if two runs start in the same second with the same seed.
fn new_folder(within: &Path, name: &str) -> io::Result<PathBuf> {
    let again = (2..=RUNS_AT_ONCE).map(|number| format!("{name}-{number}"));
    for name in std::iter::once(name.to_owned()).chain(again) {
        let folder = within.join(name);
        match std::fs::create_dir(&folder) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            made => return made.map(|()| folder),
        }
    }
    Err(io::ErrorKind::AlreadyExists.into())
}

/// Runs this program again with the same arguments and the chosen seed and folder, inside namespaces if
/// the machine allows them. Waits for its end and deletes its disks.
///
/// # Errors
/// Fails if the program cannot be started.
pub fn run(seed: u64, out: &Path) -> io::Result<ExitStatus> {
    let own = std::env::current_exe()?;
    let tried = in_namespaces().args(LOOPBACK_UP).output();
    let lacks = match tried {
        Ok(output) if output.status.success() => None,
        Ok(output) => Some(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
        Err(error) => Some(format!("setpriv: {error}")),
    };
    let mut command = match lacks {
        None => {
            let mut command = in_namespaces();
            command.arg(own).env(SEALED, "yes");
            command
        }
        Some(why) => {
            let mut command = Command::new(own);
            command.env(SEALED, format!("no namespaces: {why}"));
            command
        }
    };
    let number = std::process::id().to_string();
    let mut child = command
        .args(std::env::args_os().skip(1))
        .args(["--seed", &seed.to_string(), "--out"])
        .arg(out)
        .env(RUN_NUMBER, &number)
        // This process receives Ctrl-C and then ends the inner process.
        .process_group(0)
        .spawn()?;
    let pid = rustix::process::Pid::from_child(&child);
    crate::stop::on_signal(move || {
        // `--kill-child` ends all processes inside. Without namespaces, all of them are in the process
        // group.
        rustix::process::kill_process_group(pid, rustix::process::Signal::KILL).ok();
    });
    let status = child.wait();
    super::group::remove_all(&number);
    // The images, and the mount points whose mounts ended with the namespace.
    std::fs::remove_dir_all(out.join("disks")).ok();
    status
}

/// Returns a command that runs its arguments in new namespaces. They are killed when this process ends,
/// for any reason. A user who is not root gets the rights over them from a user namespace.
fn in_namespaces() -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", "--", "unshare"]);
    if !rustix::process::geteuid().is_root() {
        command.args(["--user", "--map-root-user"]);
    }
    command.args(UNSHARE);
    command
}

/// Enables loopback inside the namespaces.
///
/// # Errors
/// Fails if the machine does not allow this.
pub(super) fn prepare() -> Result<(), super::TestMachineError> {
    super::tool(&LOOPBACK_UP).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_that_begin_together_do_not_share_a_folder() {
        let within = tempfile::tempdir().expect("a folder");
        let made: std::collections::BTreeSet<PathBuf> = (0..RUNS_AT_ONCE)
            .map(|_| new_folder(within.path(), "jepsen-1797782780-1").expect("a folder"))
            .collect();
        assert_eq!(made.len(), RUNS_AT_ONCE as usize);
        assert!(new_folder(within.path(), "jepsen-1797782780-1").is_err());
        assert!(new_folder(&within.path().join("missing"), "jepsen").is_err());
    }
}
