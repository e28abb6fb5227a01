//! The command line: the commands of the binary, their exit codes and their error messages.

pub mod backup;
pub mod bench;
#[doc(hidden)]
pub mod certs;
pub mod cluster;
pub mod demo;
pub mod dev;
pub mod http_get;
mod import;
pub mod inspect;
#[doc(hidden)]
pub mod key;
pub mod logging;
pub mod proxy;
mod released;
#[doc(hidden)]
pub mod remote;
pub mod restore;
pub mod server;
mod start_dev;
mod task_queue;
mod variables;

pub use released::{Cli, Command};

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use released::Both;
use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;
use steadfast_raft::Watchdog;
use steadfast_server::config::{self, ConfigError};

/// The command line of `steadfast`.
#[derive(Debug, Parser)]
#[command(
    name = "steadfast",
    version,
    about = "Run durable workflows on a cluster that speaks Temporal's API",
    after_help = "You can also set each option as the environment variable STEADFAST_<NAME>, or as \
                  a key of the TOML file that --config names. A flag overrides the variable, and \
                  the variable overrides the file."
)]
struct Line {
    #[command(flatten)]
    global: GlobalArgs,
    #[command(subcommand)]
    command: Chosen,
}

/// Returns the definition of all commands and options.
#[must_use]
#[doc(hidden)]
pub fn command() -> clap::Command {
    Line::command()
}

/// Options of every command.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Global options")]
pub struct GlobalArgs {
    /// Read options from this TOML file; its keys are the option names
    #[arg(long, global = true, env = "STEADFAST_CONFIG", value_name = "FILE")]
    pub config: Option<String>,
    /// Log this level and above: error, warn, info, debug, trace, or a filter such as
    /// `info,steadfast=debug`
    #[arg(
        long,
        global = true,
        env = "STEADFAST_LOG_LEVEL",
        default_value = "info"
    )]
    pub log_level: String,
    /// Write the log as text, json, or auto (text on a terminal, JSON otherwise)
    #[arg(
        long,
        global = true,
        env = "STEADFAST_LOG_FORMAT",
        default_value = "auto"
    )]
    pub log_format: logging::Format,
}

impl GlobalArgs {
    /// Returns the options that make another process log like this one.
    fn log_options(&self) -> Vec<String> {
        let format = clap::ValueEnum::to_possible_value(&self.log_format);
        let format = format.map(|format| format!("--log-format={}", format.get_name()));
        let level = format!("--log-level={}", self.log_level);
        std::iter::once(level).chain(format).collect()
    }
}

/// The commands.
#[derive(Debug, Subcommand)]
enum Chosen {
    /// Run a cluster of three nodes on this machine
    Dev(Box<Both<dev::DevArgs, dev::MoreArgs>>),
    /// Process an order while leader and worker are killed, and prove that nothing happened twice
    Demo(demo::DemoArgs),
    /// Run the worker of the demo
    #[command(hide = true)]
    DemoWorker(demo::DemoWorkerArgs),
    /// Run one node; `steadfast server start-dev` runs one for development and tests
    Server(Box<Both<server::ServerArgs, server::MoreArgs>>),
    /// Run a proxy that connects clients to the leader
    Proxy(Both<proxy::ProxyArgs, proxy::MoreArgs>),
    /// Show a running cluster, and change its members
    Cluster(cluster::AllArgs),
    /// Measure a running cluster under load
    Bench(Box<Both<bench::BenchArgs, bench::MoreArgs>>),
    /// Show the log and the state of a stopped node
    Inspect(inspect::InspectArgs),
    /// Back up a running cluster
    Backup(Both<backup::BackupArgs, backup::MoreArgs>),
    /// Create the data directories of a new cluster from a backup or from a surviving node
    Restore(Both<restore::RestoreArgs, restore::MoreArgs>),
    /// Check that each file of a backup is whole
    VerifyBackup(backup::VerifyArgs),
    /// Move a namespace from Temporal or another cluster, or import histories from files
    Import(Box<import::ImportArgs>),
    /// Make the CAs, the certificates and an admin key for a cluster
    Certs(certs::CertsArgs),
    /// Create, list and revoke API keys
    Key(key::KeyArgs),
    /// List the task queues of a namespace
    TaskQueue(task_queue::TaskQueueArgs),
    /// Print the completions for a shell
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

/// The form in which a command prints its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Output {
    /// For people.
    Text,
    /// For scripts.
    Json,
}

/// The error of a command, printed as one line.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// Exit code 1.
    #[error("{0}")]
    Failed(String),
    /// Exit code 2.
    #[error("{0}")]
    Usage(String),
}

impl Failure {
    /// Returns a failure with exit code 1.
    pub fn failed(why: impl std::fmt::Display) -> Failure {
        Failure::Failed(why.to_string())
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Failure {
        Failure::Usage(error.to_string())
    }
}

/// Runs a command line. Exit code 0 means success, 1 failure, 2 wrong usage.
pub fn run(args: Vec<OsString>) -> ExitCode {
    run_built_from("unknown", args)
}

/// Like [`run`], and `--version` names this commit.
#[must_use]
#[doc(hidden)]
pub fn run_built_from(commit: &str, args: Vec<OsString>) -> ExitCode {
    if let Some(result) = start_dev::run_if_asked(&args) {
        return report_result(result);
    }
    let (version, engine) = (env!("CARGO_PKG_VERSION"), steadfast_engine::ENGINE_VERSION);
    let version = format!("{version} (commit {commit}, engine version {engine})");
    let (cli, warnings) = match parse(&args, version.leak()) {
        Ok(parsed) => parsed,
        Err(ParseError::Shown(text)) => {
            // The reader of `--help` may be gone (`| head`), which is no failure.
            std::io::stdout().write_all(text.as_bytes()).ok();
            return ExitCode::SUCCESS;
        }
        Err(ParseError::Wrong(failure)) => return report_result(Err(failure)),
    };
    let mut label = None;
    if let Chosen::Server(server) = &cli.command {
        label = server.args.dev_parent.and(server.args.node_id);
    }
    if let Err(error) = logging::start(&cli.global.log_level, cli.global.log_format, label) {
        return report_result(Err(Failure::Usage(error)));
    }
    warnings
        .iter()
        .for_each(|warning| tracing::warn!("{warning}"));
    log_panics();
    steadfast_server::open_files::raise_limit();
    report_result(match cli.command {
        Chosen::Dev(mut both) => {
            both.args.log_options = cli.global.log_options();
            dev::run_with(&both.args, &both.more)
        }
        Chosen::Demo(args) => demo::run(&args),
        Chosen::DemoWorker(args) => demo::work(args),
        Chosen::Server(both) => {
            let owns_process = std::env::args_os().eq(args);
            server::run_with(both.args, both.more, owns_process)
        }
        Chosen::Proxy(both) => proxy::run_with(both.args, both.more),
        Chosen::Cluster(args) => cluster::run_with(args),
        Chosen::Bench(both) => bench::run_with(both.args, both.more),
        Chosen::Inspect(args) => inspect::run(&args),
        Chosen::Backup(both) => backup::run_with(&both.args, &both.more),
        Chosen::Restore(both) => restore::run_with(&both.args, &both.more),
        Chosen::VerifyBackup(args) => backup::verify(&args),
        Chosen::Import(args) => import::run(&args),
        Chosen::Certs(args) => certs::run(&args),
        Chosen::Key(args) => key::run(args),
        Chosen::TaskQueue(args) => task_queue::run(args),
        Chosen::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut command(), "steadfast", &mut script);
            say(&String::from_utf8_lossy(&script));
            Ok(())
        }
    })
}

/// Runs a command that starts tasks with [`Watchdog::current`]. The panic of one fails the command.
pub(crate) async fn watched(
    command: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    let watchdog = Watchdog::default();
    tokio::select! {
        result = watchdog.watched("main", Box::pin(command)) => result,
        reason = watchdog.failed() => Err(Failure::failed(reason)),
    }
}

/// Logs a panic as one line that users can report.
fn log_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let what = panic
            .payload_as_str()
            .unwrap_or("no text")
            .replace('\n', " ");
        let place = panic
            .location()
            .map(ToString::to_string)
            .unwrap_or_default();
        tracing::error!(place, "a bug, please report it: {what}");
    }));
}

/// Why a command line gives no command to run.
enum ParseError {
    /// Help or version, for standard output.
    Shown(String),
    Wrong(Failure),
}

/// Also returns the warnings about the environment.
fn parse(args: &[OsString], version: &'static str) -> Result<(Line, Vec<String>), ParseError> {
    let file = std::env::var_os("STEADFAST_CONFIG");
    let (mut command, keys) = config::with_file_and_keys(command().version(version), args, file)
        .map_err(|error| ParseError::Wrong(error.into()))?;
    let matches = command
        .try_get_matches_from_mut(args)
        .map_err(|error| convert_clap_error(&error))?;
    let line = Line::from_arg_matches(&matches).map_err(|error| convert_clap_error(&error))?;
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let chosen = matches.subcommand_name().unwrap_or_default();
    let mut warnings = variables::warnings(&command, chosen, names);
    warnings.extend(variables::file_warnings(&command, chosen, &keys));
    Ok((line, warnings))
}

fn convert_clap_error(error: &clap::Error) -> ParseError {
    let text = error.render().to_string();
    if !error.use_stderr() {
        return ParseError::Shown(text);
    }
    if error.kind() == clap::error::ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        return ParseError::Wrong(Failure::Usage(
            "choose a command; `steadfast --help` lists them".into(),
        ));
    }
    ParseError::Wrong(Failure::Usage(one_line(&text)))
}

/// Joins the lines of clap's message into one, for logs and scripts.
fn one_line(text: &str) -> String {
    let lines: Vec<&str> = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with("Usage:"))
        .map(|line| line.strip_prefix("error: ").unwrap_or(line))
        .map(|line| match line {
            "For more information, try '--help'." => "see --help",
            other => other,
        })
        .collect();
    lines.join("; ").replace(":; ", ": ")
}

/// Prints a line to the standard error.
fn complain(line: &str) {
    // Ignores a closed standard error: there is no other place for the message.
    writeln!(std::io::stderr(), "steadfast: {line}").ok();
}

fn report_result(result: Result<(), Failure>) -> ExitCode {
    let Err(failure) = result else {
        return ExitCode::SUCCESS;
    };
    let line = failure.to_string().replace('\n', " ");
    complain(&line);
    match failure {
        Failure::Failed(_) => ExitCode::from(1),
        Failure::Usage(_) => ExitCode::from(2),
    }
}

/// Writes one line to standard output.
pub(crate) fn say(line: &str) {
    // Ignores a closed standard output: the command itself goes on.
    writeln!(std::io::stdout(), "{line}").ok();
}

/// A runtime for a command that needs one thread.
pub(crate) fn one_thread_runtime() -> Result<tokio::runtime::Runtime, Failure> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::failed(format!("cannot start the async runtime: {error}")))
}

/// Resolves when the process receives Ctrl-C or SIGTERM.
pub(crate) async fn wait_for_stop_signal() -> std::io::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wrong(args: &[&str]) -> String {
        let args: Vec<OsString> = args.iter().map(OsString::from).collect();
        match parse(&args, "") {
            Ok(_) => panic!("accepted"),
            Err(ParseError::Shown(text)) => panic!("shown: {text}"),
            Err(ParseError::Wrong(failure)) => failure.to_string(),
        }
    }

    #[test]
    fn a_wrong_option_is_one_line_that_says_what_to_do() {
        for args in [
            &["steadfast", "server", "--node-idd", "1"][..],
            &["steadfast", "dev", "--nodes", "2"],
            &["steadfast", "server", "--grpc-address", "here"],
            &["steadfast", "frob"],
            &["steadfast"],
        ] {
            let line = wrong(args);
            assert!(!line.contains('\n'), "{line}");
            assert!(line.contains("--help"), "{line}");
        }
    }

    fn parse_with(file: &str, args: &[&str]) -> Result<clap::ArgMatches, String> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("steadfast.toml");
        std::fs::write(&path, file).unwrap();
        let mut all: Vec<OsString> = args.iter().map(OsString::from).collect();
        all.push("--config".into());
        all.push(path.into());
        let command = config::with_file(command(), &all, None).map_err(|e| e.to_string())?;
        command.try_get_matches_from(all).map_err(|e| e.to_string())
    }

    /// Each visible option has an environment variable with the name of its flag.
    #[test]
    fn each_option_has_its_environment_variable() {
        fn walk(command: &clap::Command) {
            for arg in command.get_arguments().filter(|arg| !arg.is_hide_set()) {
                let Some(long) = arg.get_long() else { continue };
                if matches!(long, "help" | "version") {
                    continue;
                }
                let want = format!("STEADFAST_{}", long.replace('-', "_").to_uppercase());
                let got = arg.get_env().map(|name| name.to_string_lossy().to_string());
                assert_eq!(got, Some(want), "--{long} of {}", command.get_name());
            }
            let seen = command.get_subcommands();
            seen.filter(|command| !command.is_hide_set()).for_each(walk);
        }
        walk(&command());
        command().debug_assert();
    }

    #[test]
    fn file_gives_values_and_flags_win() {
        let file = "node-id = 7\ninitial-members = [\"7=a:1\", \"8=b:1\", \"9=c:1\"]\n";
        let matches = parse_with(file, &["steadfast", "server"]).unwrap();
        let server = matches.subcommand_matches("server").unwrap();
        assert_eq!(server.get_one::<u64>("node_id"), Some(&7));
        let members: Vec<&String> = server.get_many("initial_members").unwrap().collect();
        assert_eq!(members, ["7=a:1", "8=b:1", "9=c:1"]);

        let matches = parse_with(file, &["steadfast", "server", "--node-id", "8"]).unwrap();
        let server = matches.subcommand_matches("server").unwrap();
        assert_eq!(server.get_one::<u64>("node_id"), Some(&8));
    }

    #[test]
    fn file_gives_booleans() {
        let matches = parse_with("ephemeral = true\nnodes = 5\n", &["steadfast", "dev"]).unwrap();
        let dev = matches.subcommand_matches("dev").unwrap();
        assert!(dev.get_flag("ephemeral"));
    }

    #[test]
    fn bad_files_are_one_clear_line() {
        let error = parse_with("node-idd = 7\n", &["steadfast", "server"]).unwrap_err();
        assert!(error.contains("no option is named `node-idd`"), "{error}");
        let error = parse_with("[node-id]\na = 1\n", &["steadfast", "server"]).unwrap_err();
        assert!(error.contains("`node-id` must be a string"), "{error}");
        let error = parse_with("a = 1\nnode-id = = 7\n", &["steadfast", "server"]).unwrap_err();
        assert!(error.contains("line 2"), "{error}");
        let args = ["steadfast", "server", "--config", "/none/at/all"].map(OsString::from);
        let error = config::with_file(command(), &args, None)
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with("cannot read the configuration file"),
            "{error}"
        );
    }
}
