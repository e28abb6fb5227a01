//! Builds programs and runs them with the arguments that the user typed.

use crate::{root, say, target_dir};
use std::path::Path;
use std::process::Command;

/// Arguments for a program. The program defines and checks its options; `cargo xtask` only takes out
/// its own.
#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct Arguments {
    /// Options of the program; --help lists them
    #[arg(
        trailing_var_arg = true,
        allow_hyphen_values = true,
        value_name = "OPTIONS"
    )]
    typed: Vec<String>,
}

/// A flag of `cargo xtask` itself, and its help text.
pub(crate) type OwnFlag = (&'static str, &'static str);

pub(crate) const NO_BUILD: OwnFlag = ("--no-build", "Use the programs of the last build");
pub(crate) const RELEASE: OwnFlag = (
    "--release",
    "Use a release build, which takes long to build",
);
pub(crate) const WHERE_POSSIBLE: OwnFlag = (
    "--where-possible",
    "Skip the run if this machine cannot do what it needs",
);

impl Arguments {
    /// Removes a flag of `cargo xtask`, and returns whether it was there.
    pub(crate) fn take_flag(&mut self, (flag, _): OwnFlag) -> bool {
        let before = self.typed.len();
        self.typed.retain(|typed| typed != flag);
        self.typed.len() < before
    }

    pub(crate) fn typed(&self) -> &[String] {
        &self.typed
    }

    /// Returns whether an option was typed.
    pub(crate) fn has(&self, option: &str) -> bool {
        let is_option = |typed: &String| {
            let rest = typed.strip_prefix(option);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('='))
        };
        self.typed.iter().any(is_option)
    }

    /// Returns the value of an option, typed as `--option VALUE` or `--option=VALUE`.
    pub(crate) fn value(&self, option: &str) -> Option<&str> {
        let mut typed = self.typed.iter().map(String::as_str);
        let mut found = None;
        while let Some(word) = typed.next() {
            match word.strip_prefix(option) {
                Some("") => found = typed.next(),
                Some(rest) => found = rest.strip_prefix('=').or(found),
                None => {}
            }
        }
        found
    }

    /// Adds an option that the user did not type.
    pub(crate) fn set_default(&mut self, option: &str, value: impl Into<String>) {
        if !self.has(option) {
            self.typed.extend([option.to_owned(), value.into()]);
        }
    }

    /// Sets the usual folder for the progress of a long series.
    pub(crate) fn set_default_folder(&mut self, name: &str) {
        if let Some(profile) = self.value("--profile") {
            let folder = target_dir().join(profile).join(name);
            self.set_default("--folder", folder.display().to_string());
        }
    }

    /// Returns the command that runs a program of a profile with these arguments.
    pub(crate) fn command(&self, profile: &str, program: &str) -> Command {
        let mut command = Command::new(target_dir().join(profile).join(program));
        command.args(&self.typed);
        command
    }

    /// Shows the options if the user asked for them, and returns whether that is all.
    pub(crate) fn explain(&self, own: &[OwnFlag], program: &str) -> Result<bool, String> {
        if !self
            .typed
            .iter()
            .any(|typed| typed == "--help" || typed == "-h")
        {
            return Ok(false);
        }
        say("Options of cargo xtask:");
        for (flag, help) in own {
            say(&format!("  {flag:<18}{help}"));
        }
        say("");
        let mut command = Command::new(target_dir().join("debug").join(program));
        command.arg("--help");
        run_command(command, "the program shows no help").map(|()| true)
    }
}

/// Runs a program that prints its own errors.
pub(crate) fn run_command(mut command: Command, otherwise: &str) -> Result<(), String> {
    let status = command
        .status()
        .map_err(|error| format!("{command:?}: {error}"))?;
    if status.success() {
        return Ok(());
    }
    Err(otherwise.to_owned())
}

/// Runs a command and returns what it prints.
pub(crate) fn run_in(folder: &Path, program: &str, args: &[&str]) -> Result<String, String> {
    let output = Command::new(program)
        .args(args)
        .current_dir(folder)
        .output()
        .map_err(|error| format!("{program}: {error}"))?;
    if !output.status.success() {
        let why = String::from_utf8_lossy(&output.stderr);
        return Err(format!("{program} {}: {why}", args.join(" ")));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Fails with the advice if a program is not installed.
pub(crate) fn require(program: &str, advice: &str) -> Result<(), String> {
    match Command::new(program).arg("--version").output() {
        Ok(_) => Ok(()),
        Err(error) => Err(format!("cannot run {program}: {error}; {advice}")),
    }
}

/// Runs a build.
pub(crate) fn run_build(mut command: Command) -> Result<(), String> {
    if command.status().is_ok_and(|status| status.success()) {
        return Ok(());
    }
    Err("the build failed".into())
}

/// Builds with cargo. The arguments are separated by spaces.
pub(crate) fn cargo(arguments: &str) -> Result<(), String> {
    let mut command = Command::new("cargo");
    command.args(arguments.split(' ')).current_dir(root());
    run_build(command)
}

/// Builds the program `steadfast`, as the tests do.
pub(crate) fn build() -> Result<(), String> {
    build_with(&[])
}

/// Builds `steadfast` with the features that the tests of the workspace use. So no library is built
/// twice, and bugs can be planted. Any test turns those features on; `panics` is the smallest.
pub(crate) const BUILD: &str = "build --quiet --locked --workspace --test panics --bin steadfast";

/// Builds `steadfast` and these programs.
pub(crate) fn build_with(programs: &[&str]) -> Result<(), String> {
    cargo(&[&[BUILD], programs].concat().join(" --bin "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed(line: &str) -> Arguments {
        Arguments {
            typed: line.split(' ').map(str::to_owned).collect(),
        }
    }

    #[test]
    fn own_flags_are_taken_out_and_the_rest_is_passed_on() {
        let mut arguments = typed("--seeds 1..3 --release --no-build --trace=a");
        assert!(arguments.take_flag(RELEASE) && arguments.take_flag(NO_BUILD));
        assert!(!arguments.take_flag(WHERE_POSSIBLE));
        assert_eq!(arguments.typed, ["--seeds", "1..3", "--trace=a"]);
        assert!(arguments.has("--trace") && !arguments.has("--seed"));
        assert_eq!(arguments.value("--seeds"), Some("1..3"));
        assert_eq!(arguments.value("--trace"), Some("a"));
        assert_eq!(arguments.value("--seed"), None);
    }

    #[test]
    fn what_the_user_typed_wins_over_what_is_usual() {
        let mut arguments = typed("--profile nightly --folder here");
        arguments.set_default_folder("jepsen");
        assert_eq!(arguments.value("--folder"), Some("here"));
        let mut arguments = typed("--profile nightly");
        arguments.set_default_folder("jepsen");
        let folder = arguments.value("--folder").unwrap_or_default();
        assert!(folder.ends_with("nightly/jepsen"), "{folder}");
    }
}
