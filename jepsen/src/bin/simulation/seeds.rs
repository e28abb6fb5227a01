//! Simulates seeds on several threads. Each seed runs on one thread, so that its result depends on the
//! seed alone.

use super::say;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};
use steadfast_jepsen::evidence::Violation;
use steadfast_jepsen::simulation::{Load, Recording, RunOptions, Verdict, simulate_watched};

/// If virtual time stands still for this long in real time, the seed never ends.
const ENDLESS: Duration = Duration::from_secs(180);
const LOOK: Duration = Duration::from_secs(1);
/// One of this many seeds runs twice, to compare the traces.
const TWICE: u64 = 50;

/// The seeds to run, with their options.
#[derive(Debug)]
pub(crate) struct Seeds {
    pub(crate) seeds: Range<u64>,
    /// Seeds to skip, because an earlier start completed them.
    pub(crate) done: BTreeSet<u64>,
    /// Limits the number of seeds that start.
    pub(crate) most: u64,
    pub(crate) lasts: Duration,
    pub(crate) load: Load,
    pub(crate) jobs: usize,
    /// No seed starts after this time.
    pub(crate) bound: Option<Duration>,
    /// Whether every seed runs twice.
    pub(crate) all_twice: bool,
    /// The file for the trace.
    pub(crate) trace: Option<PathBuf>,
    /// Set to stop at once, without waiting for the running seeds.
    pub(crate) stop: Arc<AtomicBool>,
}

/// The reason why [`Seeds::run`] returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// All seeds that were allowed to start have ended.
    Done,
    Stopped,
    /// A seed loops. Its thread runs until this process ends.
    Loops,
}

/// Chooses the next seed for all threads.
#[derive(Debug)]
struct Next {
    began: Instant,
    seed: AtomicU64,
    begun: AtomicU64,
}

/// The result of one seed.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) seed: u64,
    pub(crate) verdict: Verdict,
    /// The lines to print.
    pub(crate) text: String,
    /// The command that repeats the seed.
    pub(crate) again: String,
}

enum Message {
    /// A seed has started. The counter grows while the seed makes progress.
    Begins(u64, Arc<AtomicU64>),
    Ends(Box<Outcome>),
}

/// A running seed.
struct Running {
    looks: Arc<AtomicU64>,
    seen: u64,
    /// The time of the last progress.
    since: Instant,
}

impl Seeds {
    /// Runs the seeds and passes each result to `take`.
    pub(crate) fn run(self, mut take: impl FnMut(Outcome)) -> End {
        let next = Arc::new(Next {
            began: Instant::now(),
            seed: AtomicU64::new(self.seeds.start),
            begun: AtomicU64::new(0),
        });
        let seeds = Arc::new(self);
        let (sender, messages) = channel();
        for _ in 0..seeds.jobs.max(1) {
            let (seeds, next, sender) = (seeds.clone(), next.clone(), sender.clone());
            // The threads are not joined, because a looping seed never ends.
            std::thread::spawn(move || seeds.work(&next, &sender));
        }
        drop(sender);
        let mut running: BTreeMap<u64, Running> = BTreeMap::new();
        loop {
            match messages.recv_timeout(LOOK) {
                Ok(Message::Begins(seed, looks)) => {
                    let (seen, since) = (0, Instant::now());
                    running.insert(seed, Running { looks, seen, since });
                }
                Ok(Message::Ends(outcome)) => {
                    running.remove(&outcome.seed);
                    take(*outcome);
                }
                Err(RecvTimeoutError::Disconnected) => return End::Done,
                Err(RecvTimeoutError::Timeout) => {}
            }
            if let Some(seed) = loops(&mut running) {
                let what = format!("no end after {ENDLESS:?}: something loops");
                let violations = vec![Violation::new("seeds_end", what)];
                let verdict = Verdict {
                    violations,
                    ..Verdict::default()
                };
                take(seeds.outcome(seed, verdict, ENDLESS));
                return End::Loops;
            }
            if seeds.stop.load(Ordering::Relaxed) {
                return End::Stopped;
            }
        }
    }

    fn work(&self, next: &Next, sender: &Sender<Message>) {
        loop {
            let seed = next.seed.fetch_add(1, Ordering::Relaxed);
            let late = self
                .bound
                .is_some_and(|bound| next.began.elapsed() >= bound);
            if late || seed >= self.seeds.end {
                return;
            }
            if self.done.contains(&seed) {
                continue;
            }
            if next.begun.fetch_add(1, Ordering::Relaxed) >= self.most {
                return;
            }
            // The receiver may have stopped.
            let looks = Arc::default();
            sender.send(Message::Begins(seed, Arc::clone(&looks))).ok();
            let outcome = self.one(seed, &looks);
            sender.send(Message::Ends(Box::new(outcome))).ok();
        }
    }

    fn again(&self, seed: u64) -> String {
        let ticks = self.lasts.as_secs();
        let load = match self.load {
            Load::Moving => " --move",
            Load::Storing => " --object-store",
            Load::Drawn | Load::Looking => "",
        };
        format!("cargo xtask sim --seed {seed} --ticks {ticks}{load}")
    }

    fn one(&self, seed: u64, looks: &Arc<AtomicU64>) -> Outcome {
        let twice = self.all_twice || seed.is_multiple_of(TWICE);
        let keep = twice || self.trace.is_some();
        let options = RunOptions {
            seed,
            lasts: self.lasts,
            load: self.load,
            recording: if keep {
                Recording::Kept
            } else {
                Recording::Off
            },
        };
        let began = Instant::now();
        let mut verdict = simulate_watched(options, looks);
        let real = began.elapsed();
        if let Some(path) = &self.trace
            && let Err(error) = std::fs::write(path, &verdict.trace)
        {
            say(&format!("{}: {error}", path.display()));
        }
        if twice
            && let Some(line) = difference(&verdict.trace, &simulate_watched(options, looks).trace)
        {
            let name = "the_same_seed_gives_the_same_trace";
            verdict.violations.push(Violation::new(name, line));
        }
        verdict.trace = String::new();
        self.outcome(seed, verdict, real)
    }

    fn outcome(&self, seed: u64, verdict: Verdict, real: Duration) -> Outcome {
        Outcome {
            seed,
            text: self.described(seed, &verdict, real),
            again: self.again(seed),
            verdict,
        }
    }

    fn described(&self, seed: u64, verdict: &Verdict, real: Duration) -> String {
        let (simulated, real) = (verdict.simulated.as_secs_f64(), real.as_secs_f64());
        let faults: Vec<String> = verdict
            .faults
            .iter()
            .map(|(fault, times)| format!("{fault} {times}"))
            .collect();
        let situations: Vec<String> = verdict
            .situations
            .iter()
            .map(|(situation, times)| format!("{situation:?} {times}"))
            .collect();
        let mut text = format!(
            "seed {seed}: {} nodes, {simulated:.0} s simulated in {real:.1} s, {} operations, {} runs; {}; {}",
            verdict.nodes,
            verdict.operations,
            verdict.runs,
            faults.join(", "),
            situations.join(", "),
        );
        for violation in &verdict.violations {
            text.push_str(&format!("\n  VIOLATION {violation}"));
        }
        if !verdict.violations.is_empty() {
            text.push_str(&format!("\n  again: {}", self.again(seed)));
        }
        text
    }
}

/// Returns a seed whose virtual time has stood still for too long.
fn loops(running: &mut BTreeMap<u64, Running>) -> Option<u64> {
    for (seed, running) in running {
        let looks = running.looks.load(Ordering::Relaxed);
        if looks > running.seen {
            (running.seen, running.since) = (looks, Instant::now());
        }
        if running.since.elapsed() > ENDLESS {
            return Some(*seed);
        }
    }
    None
}

/// Returns the first line in which two traces differ.
fn difference(first: &str, again: &str) -> Option<String> {
    if first == again {
        return None;
    }
    let same = first.lines().zip(again.lines()).take_while(|(a, b)| a == b);
    let at = same.count();
    let line = |text: &str| text.lines().nth(at).unwrap_or("the end").to_owned();
    Some(format!(
        "line {at}: {} -- and again: {}",
        line(first),
        line(again)
    ))
}
