//! Runs a program that uses all features of an official SDK at once, through a cluster's front door.
//! The program itself checks that everything acknowledged happened exactly once.

use crate::Error;
use crate::cluster::Cluster;
use crate::front_door::FrontDoor;
use crate::program::Program;
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};
use steadfast_test_nodes::Signal;

const QUEUE: &str = "everything";
/// The program gives its workflows a minute to end, and then checks the results of their children.
const END_LIMIT: Duration = Duration::from_secs(100);

/// The options of nodes for the programs `teams`, which pause workflows and wait for drainage.
pub const TEAM_OPTIONS: [&str; 4] = [
    "--dynamic-config-value=frontend.WorkflowPauseEnabled=true",
    r#"--dynamic-config-value=matching.wv.VersionDrainageStatusVisibilityGracePeriod="1s""#,
    r#"--dynamic-config-value=matching.wv.VersionDrainageStatusRefreshInterval="1s""#,
    r#"--dynamic-config-value=history.workflowIdReuseMinimalInterval="0s""#,
];

/// A running program.
#[derive(Debug)]
pub struct Everything {
    program: Program,
    _door: FrontDoor,
}

/// The end of a program.
#[derive(Debug)]
pub struct Ended {
    /// The exit status, or an error when the program did not end in time.
    pub status: Result<ExitStatus, Error>,
    /// How long the program took to end.
    pub took: Duration,
    /// All output of the program, and its complaints once more. CI shows only the end of an output.
    pub lines: String,
    /// The lines in which the program reports its work: one line in all if it found no error.
    pub done: Vec<String>,
}

impl Everything {
    /// Starts the program, and waits until it works.
    ///
    /// # Errors
    /// [`Error`] when the program does not work within a minute.
    pub async fn start(cluster: &Cluster, command: &mut Command) -> Result<Self, Error> {
        let door = FrontDoor::open(cluster).await?;
        command
            .env("ADDRESS", &door.address)
            .env("TASK_QUEUE", QUEUE);
        let mut program = Program::start("everything", command)?;
        program
            .wait_for_line("READY", Duration::from_secs(60))
            .await?;
        Ok(Self {
            program,
            _door: door,
        })
    }

    /// Sends SIGTERM to the program, and waits until it has ended.
    ///
    /// # Errors
    /// [`Error::Io`] when the signal cannot be sent.
    pub async fn end(mut self) -> Result<Ended, Error> {
        let began = Instant::now();
        self.program.signal(Signal::TERM)?;
        let status = self.program.wait(END_LIMIT).await;
        let took = began.elapsed();
        // The thread that collects the output may be a moment late.
        tokio::time::sleep(Duration::from_millis(200)).await;
        let lines = [self.program.lines(), self.program.lines_with("WRONG")];
        Ok(Ended {
            status,
            took,
            lines: lines.concat().join("\n"),
            done: self.program.lines_with("DONE"),
        })
    }
}

impl Ended {
    /// Returns whether the program found no error.
    #[must_use]
    pub fn is_well(&self) -> bool {
        matches!(&self.status, Ok(status) if status.success())
    }
}

/// Prints a line, which `--nocapture` shows.
#[expect(clippy::print_stdout, reason = "that is what it is for")]
pub fn print_line(line: &str) {
    println!("{line}");
}
