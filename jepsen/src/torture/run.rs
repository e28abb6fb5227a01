//! Runs one life after the other. Each ends with a power cut, a kill, or an orderly stop.

use super::model::Model;
use super::report::Report;
use super::verdict::Tally;
use crate::processes::TestMachineError;
use crate::processes::disk::Disk;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The size of the disk, enough for all lives of one directory.
const IMAGE_BYTES: u64 = 256 << 20;
/// The time limit of a start and of an orderly stop, even on a slow machine.
const STARTS: Duration = Duration::from_secs(30);
/// A directory is wiped after this many lives.
const LIVES_OF_A_DIRECTORY: u64 = 25;
/// The time limit for each cut, including lives without a cut.
const CUT_TAKES: Duration = Duration::from_secs(10);
/// A cut hits random writes. If some situation was too rare, the run continues up to this many times the
/// requested cuts.
const CUTS_FACTOR_MAX: u64 = 4;
const PROGRESS_EVERY: u64 = 10;

/// The options of a run.
#[derive(Debug, Clone)]
pub struct RunOptions {
    /// The number of power cuts.
    pub cuts: u64,
    /// Determines the lives, their ends and the times. (Processes and the kernel do not depend on the
    /// seed.)
    pub seed: u64,
    /// The folder for the disk and the logs of the lives.
    pub out: PathBuf,
    /// Additional arguments for the process under test.
    pub arguments: Vec<String>,
}

/// The result of a run.
#[derive(Debug)]
pub struct Outcome {
    pub tally: Tally,
    /// The first broken guarantee.
    pub violation: Option<String>,
    /// The situations that were too rare for a meaningful run.
    pub lacks: Vec<&'static str>,
}

/// The end of a life.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    /// Cuts the power. The process continues for this time and sees only errors.
    Cut(Duration),
    /// Kills the process and then cuts the power.
    KillAndCut,
    /// Kills the process. The disk keeps everything.
    Kill,
    /// Stops the process in an orderly way and then cuts the power.
    OrderlyAndCut,
}

impl End {
    fn draw(chance: &mut ChaCha8Rng) -> End {
        match chance.random_range(0..100) {
            0..=59 => End::Cut(Duration::from_millis(chance.random_range(0..40))),
            60..=71 => End::KillAndCut,
            72..=85 => End::Kill,
            _ => End::OrderlyAndCut,
        }
    }

    fn cuts(self) -> bool {
        match self {
            End::Cut(_) | End::KillAndCut | End::OrderlyAndCut => true,
            End::Kill => false,
        }
    }
}

/// The time at which a life ends.
#[derive(Debug, Clone, Copy)]
enum Moment {
    AfterStart(Duration),
    AfterReady(Duration),
}

impl Moment {
    fn draw(end: End, chance: &mut ChaCha8Rng) -> Moment {
        if end != End::OrderlyAndCut && chance.random_bool(0.25) {
            return Moment::AfterStart(Duration::from_millis(chance.random_range(0..200)));
        }
        Moment::AfterReady(Duration::from_millis(chance.random_range(5..700)))
    }
}

/// Runs lives until there were enough cuts and all situations occurred, or until a violation.
///
/// # Errors
/// Fails if the test machine has an error. The run then has no result.
pub fn run(run_options: &RunOptions, say: fn(&str)) -> Result<Outcome, TestMachineError> {
    let mut rig = Rig::new(run_options)?;
    let began = Instant::now();
    let most_cuts = run_options.cuts * CUTS_FACTOR_MAX;
    let most = CUT_TAKES * u32::try_from(most_cuts).unwrap_or(u32::MAX) + STARTS;
    while rig.tally.asks_for_more(run_options.cuts, most_cuts) {
        if began.elapsed() > most {
            return Err(TestMachineError::Tool(format!(
                "it takes longer than {most:?}"
            )));
        }
        let before = rig.tally.cuts;
        if let Some(violation) = rig.live(run_options)? {
            let (life, cuts) = (rig.tally.lives, rig.tally.cuts);
            return Ok(Outcome {
                tally: rig.tally.clone(),
                violation: Some(format!("life {life}, after {cuts} cuts: {violation}")),
                lacks: Vec::new(),
            });
        }
        if rig.tally.cuts > before && rig.tally.cuts.is_multiple_of(PROGRESS_EVERY) {
            say(&format!(
                "  {:5.1} s {} cuts, {} entries, {} marks",
                began.elapsed().as_secs_f64(),
                rig.tally.cuts,
                rig.tally.entries,
                rig.tally.marks
            ));
        }
    }
    Ok(Outcome {
        tally: rig.tally.clone(),
        violation: None,
        lacks: rig.tally.lacks(),
    })
}

struct Rig {
    disk: Disk,
    chance: ChaCha8Rng,
    model: Model,
    tally: Tally,
    story: u64,
    lives_here: u64,
}

impl Drop for Rig {
    fn drop(&mut self) {
        self.disk.remove();
    }
}

impl Rig {
    fn new(run_options: &RunOptions) -> Result<Rig, TestMachineError> {
        let scratch = run_options.out.join("disks");
        std::fs::create_dir_all(&scratch)
            .map_err(|error| TestMachineError::Io(scratch.display().to_string(), error))?;
        Ok(Rig {
            disk: Disk::image(&scratch, "torture", IMAGE_BYTES)?,
            chance: ChaCha8Rng::seed_from_u64(run_options.seed),
            model: Model::new(run_options.seed),
            tally: Tally::begin(),
            story: run_options.seed,
            lives_here: 0,
        })
    }

    /// Runs one life and returns a violation, if there is one.
    fn live(&mut self, run_options: &RunOptions) -> Result<Option<String>, TestMachineError> {
        if self.lives_here == LIVES_OF_A_DIRECTORY {
            self.wipe()?;
        }
        self.lives_here += 1;
        self.tally.lives += 1;
        let end = End::draw(&mut self.chance);
        let moment = Moment::draw(end, &mut self.chance);
        let mut life = Process::start(run_options, self)?;
        let early = life.lasts(moment)?;
        let mut cut_at = None;
        if early.is_none() {
            if !life.ready {
                self.tally.cuts_at_start += u64::from(end.cuts());
            }
            cut_at = self.end(end, &mut life)?;
        }
        let reports = life.reports()?;
        if let Some(why) = early {
            let fault = reports.iter().rev().find_map(|report| {
                let Report::Fault(what) = report else {
                    return None;
                };
                Some(what.clone())
            });
            // The earlier reports may explain the error better.
            let model = self.model.live(reports, None, &mut self.tally).err();
            return Ok(model.or(Some(format!("{why}: {fault:?}"))));
        }
        Ok(self.model.live(reports, cut_at, &mut self.tally).err())
    }

    /// Ends a life. Returns the time of the power cut, if there was one.
    fn end(&mut self, end: End, life: &mut Process) -> Result<Option<u64>, TestMachineError> {
        let cut_at = match end {
            End::Cut(goes_on) => {
                let cut_at = self.disk.cut_power_at()?;
                std::thread::sleep(goes_on);
                life.kill()?;
                Some(cut_at)
            }
            End::KillAndCut => {
                life.kill()?;
                Some(self.disk.cut_power_at()?)
            }
            End::Kill => {
                life.kill()?;
                self.tally.kills += 1;
                None
            }
            End::OrderlyAndCut => {
                life.stop()?;
                self.tally.ends += 1;
                Some(self.disk.cut_power_at()?)
            }
        };
        if end.cuts() {
            self.tally.cuts += 1;
            self.disk.mount_again()?;
        }
        Ok(cut_at)
    }

    /// Wipes the directory and starts with new data.
    fn wipe(&mut self) -> Result<(), TestMachineError> {
        self.disk.wipe()?;
        self.story = self.story.wrapping_add(1);
        self.model = Model::new(self.story);
        self.lives_here = 0;
        self.tally.directories += 1;
        Ok(())
    }
}

/// The process of one life.
struct Process {
    child: Child,
    reader: Option<JoinHandle<Vec<Report>>>,
    told_ready: Receiver<()>,
    ready: bool,
}

impl Process {
    fn start(run_options: &RunOptions, rig: &mut Rig) -> Result<Process, TestMachineError> {
        let log = run_options.out.join("lives.log");
        let words = File::options().create(true).append(true).open(&log);
        let words =
            words.map_err(|error| TestMachineError::Io(log.display().to_string(), error))?;
        let own = std::env::current_exe();
        let own = own.map_err(|error| TestMachineError::Io("this program".into(), error))?;
        let mut child = Command::new(own)
            .args(&run_options.arguments)
            .arg("--life-in")
            .arg(rig.disk.data_dir())
            .args(["--story", &rig.story.to_string()])
            .args(["--life", &rig.tally.lives.to_string()])
            .args(["--committed", &rig.model.committed().to_string()])
            .args(["--seed", &rig.chance.random::<u64>().to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(words)
            .spawn()
            .map_err(|error| TestMachineError::Io("start a life".into(), error))?;
        let (ready, told_ready) = channel();
        let output = child.stdout.take();
        let reader = output.map(|output| std::thread::spawn(move || read(output, &ready)));
        Ok(Process {
            child,
            reader,
            told_ready,
            ready: false,
        })
    }

    /// Waits until the planned end. Returns the reason if the process ended early or did not start.
    fn lasts(&mut self, moment: Moment) -> Result<Option<String>, TestMachineError> {
        match moment {
            Moment::AfterStart(so_long) => {
                let began = Instant::now();
                self.ready = self.told_ready.recv_timeout(so_long).is_ok();
                std::thread::sleep(so_long.saturating_sub(began.elapsed()));
            }
            Moment::AfterReady(so_long) => match self.told_ready.recv_timeout(STARTS) {
                Ok(()) => {
                    self.ready = true;
                    std::thread::sleep(so_long);
                }
                Err(RecvTimeoutError::Disconnected) => {}
                Err(RecvTimeoutError::Timeout) => {
                    self.kill()?;
                    return Ok(Some(format!("it does not begin within {STARTS:?}")));
                }
            },
        }
        // The reader ends when the process closes its output.
        let closed = self
            .reader
            .as_ref()
            .is_some_and(|reader| reader.is_finished());
        if closed || self.ended()?.is_some() {
            self.kill()?;
            return Ok(Some("it ended by itself".to_owned()));
        }
        Ok(None)
    }

    fn ended(&mut self) -> Result<Option<std::process::ExitStatus>, TestMachineError> {
        self.child
            .try_wait()
            .map_err(|error| TestMachineError::Io("a life".into(), error))
    }

    /// Sends SIGKILL and waits for the end.
    fn kill(&mut self) -> Result<(), TestMachineError> {
        // The process may have ended already.
        self.child.kill().ok();
        self.child
            .wait()
            .map(drop)
            .map_err(|error| TestMachineError::Io("a life".into(), error))
    }

    /// Closes the input, which stops the process, and waits for the end.
    fn stop(&mut self) -> Result<(), TestMachineError> {
        drop(self.child.stdin.take());
        let until = Instant::now() + STARTS;
        while Instant::now() < until {
            if self.ended()?.is_some() {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        self.kill()?;
        Err(TestMachineError::Tool(
            "a life does not end in order".into(),
        ))
    }

    /// Returns all reports. The process must have ended.
    fn reports(&mut self) -> Result<Vec<Report>, TestMachineError> {
        let reports = self.reader.take().map(JoinHandle::join);
        match reports {
            Some(Ok(reports)) => Ok(reports),
            Some(Err(_)) | None => Err(TestMachineError::Tool(
                "what a life told was not read".into(),
            )),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill().ok();
    }
}

fn read(output: ChildStdout, ready: &Sender<()>) -> Vec<Report> {
    let mut reports = Vec::new();
    for line in BufReader::new(output).split(b'\n') {
        let Ok(line) = line else { break };
        // The last line of a killed process may be incomplete.
        let Ok(report) = String::from_utf8_lossy(&line).parse() else {
            break;
        };
        if report == Report::Ready {
            // The receiver may be gone if the life ends before its work starts.
            ready.send(()).ok();
        }
        reports.push(report);
    }
    reports
}
