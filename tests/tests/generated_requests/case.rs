//! One case: its requests follow from the seed, the RPC and the case's number alone.

use crate::generated_requests::aftermath;
use crate::generated_requests::request::Writer;
use crate::generated_requests::rpc::{Caller, PATIENCE, Rpc, SHORT_WAIT, Stop};
use crate::generated_requests::scene::{Completed, Scene, decode};
use crate::generated_requests::site::{Edge, Site};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::fmt;
use std::time::{Duration, Instant};
use tonic::Code;

/// This many megabytes are more than a record holds.
const REPEATS: usize = 18;
/// The share of the cases that repeat a large request.
const REPEATING: f64 = 0.03;
/// Reads leave the objects as they are, so a case sends several.
const READS: usize = 6;

#[derive(Clone, Copy)]
pub(crate) struct Case {
    pub(crate) seed: u64,
    pub(crate) rpc: &'static Rpc,
    pub(crate) number: u64,
    /// Without a site, the case chooses its own.
    pub(crate) site: Option<Site<'static>>,
}

impl fmt::Display for Case {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The name of a deployment must not contain a dot.
        let end = if self.rpc.is("WorkerDeployment") {
            '_'
        } else {
            '.'
        };
        write!(
            out,
            "{}-{}-{}{end}",
            self.rpc.name(),
            self.seed,
            self.number
        )
    }
}

/// Counts how far requests came.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tally {
    sent: u64,
    /// The requests that got past validation.
    valid: u64,
    succeeded: u64,
    edges: u64,
    valid_edges: u64,
    slowest: (Duration, String),
    /// Why a request without edge values was refused.
    refusal: Option<String>,
}

impl Tally {
    pub(crate) fn add(&mut self, other: Self) {
        self.sent += other.sent;
        self.valid += other.valid;
        self.succeeded += other.succeeded;
        self.edges += other.edges;
        self.valid_edges += other.valid_edges;
        self.slowest = other.slowest.max(std::mem::take(&mut self.slowest));
        self.refusal = self.refusal.take().or(other.refusal);
    }

    pub(crate) fn needs_newer_engine(&self) -> bool {
        let mut refusals = self.refusal.iter();
        refusals.any(|text| text.contains("needs engine version"))
    }

    pub(crate) fn is_mostly_valid(&self) -> bool {
        self.succeeded > 0 && 2 * self.valid > self.sent
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} of {} valid, ", self.valid, self.sent)?;
        write!(out, "{} of {} with edges, ", self.valid_edges, self.edges)?;
        write!(out, "{} succeeded", self.succeeded)?;
        write!(out, "; slowest: {:.1?} {}", self.slowest.0, self.slowest.1)?;
        self.refusal
            .iter()
            .try_for_each(|text| write!(out, "; refused: {text:.200}"))
    }
}

struct Running<'a> {
    rpc: &'static Rpc,
    caller: &'a Caller,
    scene: Scene,
    random: ChaCha8Rng,
    tally: Tally,
    /// Describes the last edge values.
    note: String,
}

impl Case {
    fn begin(self, caller: &Caller) -> Running<'_> {
        let id = self.to_string();
        let hash = |hash: u64, byte: u8| hash.wrapping_mul(257).wrapping_add(byte.into());
        let mut random = ChaCha8Rng::seed_from_u64(id.bytes().fold(0, hash));
        Running {
            rpc: self.rpc,
            caller,
            scene: Scene::new(caller, &id, random.random()),
            random,
            tally: Tally::default(),
            note: String::new(),
        }
    }

    /// Sends one request for the objects of a scene that exists already. The first case has no edge
    /// values. Returns the description of a fault as the error.
    pub(crate) async fn send_to(self, scene: &mut Scene) -> Result<Tally, String> {
        let caller = scene.caller.clone();
        let mut running = self.begin(&caller);
        std::mem::swap(&mut running.scene, scene);
        // Optional fields can make a poll wait for ever, so no request gets the patience of a first.
        running.note = "usual values".to_owned();
        let site = self
            .rpc
            .sites
            .choose(&mut running.random)
            .filter(|_| self.number > 0);
        let sent = Box::pin(running.send(site.as_slice())).await;
        *scene = running.scene;
        match sent {
            Ok(_) | Err(Stop::Refused(_)) => Ok(running.tally),
            Err(Stop::Fault(fault)) => Err(format!("{}: {fault}", running.note)),
        }
    }

    /// Returns the description of a fault as the error.
    pub(crate) async fn run(self, caller: &Caller) -> Result<Tally, String> {
        let mut running = self.begin(caller);
        match Box::pin(running.run(self)).await {
            Ok(()) => {}
            // A change of the leader can lose a task of the scene.
            Err(Stop::Refused(status)) => {
                running.tally.refusal = Some(format!("the scene: {}", status.message()));
            }
            Err(Stop::Fault(fault)) => return Err(format!("{}: {fault}", running.note)),
        }
        Ok(running.tally)
    }
}

impl Running<'_> {
    async fn run(&mut self, case: Case) -> Result<(), Stop> {
        let rpc = self.rpc;
        Box::pin(self.scene.create_for(rpc)).await?;
        if case.number == 0 {
            self.send(&[]).await?;
        } else if let Some(site) = case.site {
            self.send_and_correct(&[site]).await?;
        } else if rpc.only_reads() {
            for _ in 0..READS {
                self.send_edges().await?;
            }
        } else if self.random.random_bool(REPEATING) && Edge::Large.is_chosen() && !rpc.is("Poll") {
            let site = rpc.sites.choose_of(Edge::Large, &mut self.random);
            for _ in 0..REPEATS {
                if !self.send(site.as_slice()).await? {
                    break;
                }
            }
        } else {
            self.send_edges().await?;
        }
        if rpc.only_reads() || case.site.is_some() && self.tally.valid_edges == 0 {
            return Ok(());
        }
        Box::pin(aftermath::follow(&mut self.scene, rpc)).await
    }

    async fn send_edges(&mut self) -> Result<(), Stop> {
        let (rpc, count) = (
            self.rpc,
            crate::generated_requests::edge::one(&[1, 1, 2], &mut self.random),
        );
        let sites = (0..count).filter_map(|_| rpc.sites.choose(&mut self.random));
        let sites: Vec<Site<'_>> = sites.collect();
        self.send_and_correct(&sites).await
    }

    /// Sends edge values. After a refusal it corrects the request, as a user would.
    async fn send_and_correct(&mut self, sites: &[Site<'_>]) -> Result<(), Stop> {
        let valid = self.tally.valid;
        self.send(sites).await?;
        if self.tally.valid == valid {
            self.send(&[]).await?;
        }
        Ok(())
    }

    /// Returns whether the request succeeded.
    async fn send(&mut self, sites: &[Site<'_>]) -> Result<bool, Stop> {
        let (rpc, has_edges) = (self.rpc, !sites.is_empty());
        let mut writer = Writer::new(&self.scene.names, &mut self.random, 0.3);
        let request = writer.message(&rpc.method.input(), sites).into();
        if has_edges {
            let paths: Vec<String> = sites.iter().map(path).collect();
            self.note = format!("{} = {}", paths.join(", "), writer.notes.join(", "));
        }
        let is_first = self.note.is_empty();
        let deadline = if rpc.waits() && !is_first {
            SHORT_WAIT
        } else {
            PATIENCE
        };
        let (begun, needs_worker) = (Instant::now(), rpc.waits() && !rpc.is("TaskQueue"));
        let answer = tokio::select! {
            answer = self.caller.call(rpc, request, deadline) => answer,
            Err(stop) = Box::pin(self.scene.work()), if needs_worker => return Err(stop),
        };
        let refusal = match answer {
            Ok(answer) if rpc.is("WorkflowTaskCompleted") => {
                let next = decode::<Completed>(rpc.name(), answer)?.workflow_task;
                self.scene.workflow_task = next.unwrap_or_default().task_token;
                self.scene.names.task_token = self.scene.workflow_task.clone();
                None
            }
            Ok(_) => None,
            Err(Stop::Refused(status)) => Some(status),
            Err(fault @ Stop::Fault(_)) => return Err(fault),
        };
        let code = refusal.as_ref().map_or(Code::Ok, |status| status.code());
        let invalid = [
            Code::InvalidArgument,
            Code::ResourceExhausted,
            Code::Unimplemented,
            Code::Internal,
        ];
        let is_valid = !invalid.contains(&code);
        self.tally.add(Tally {
            sent: 1,
            valid: is_valid.into(),
            succeeded: (code == Code::Ok).into(),
            edges: has_edges.into(),
            valid_edges: (has_edges && is_valid).into(),
            slowest: (begun.elapsed(), self.note.clone()),
            refusal: refusal
                .filter(|_| is_first || !has_edges && !is_valid)
                .map(|status| status.message().to_owned()),
        });
        Ok(code == Code::Ok)
    }
}

fn path((fields, _): &Site<'_>) -> String {
    let names: Vec<&str> = fields.iter().map(|field| field.name()).collect();
    names.join(".")
}
