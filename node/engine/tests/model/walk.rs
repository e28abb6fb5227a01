//! Builds a cluster by mutations, beginning with its bootstrap. The walk applies, checks and counts each
//! mutation, and logs it as bytes.

use crate::model::counts::Counts;
use crate::model::ends;
use crate::model::memory::Memory;
use crate::model::owed::OwedCalls;
use crate::model::packs::{self, Packer};
use bytes::Bytes;
use std::sync::Arc;
use steadfast_engine::check::{check_run, check_state, check_state_strictly};
use steadfast_engine::effect::{AssignedTask, Effect};
use steadfast_engine::id::{
    NamespaceNumber, PollId, QueueKey, Reservation, RunRef, TaskKind, WorkerVersion,
};
use steadfast_engine::mutation::{Mutation, ProposalId, Proposed, TaskToken};
use steadfast_engine::read::namespace::meta;
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::{Changes, Record, keys};
use steadfast_engine::time::Span;
use steadfast_engine::{Applied, ENGINE_VERSION, Refusal, Reply, Timestamp, apply, resume};
use steadfast_proto::temporal::enums::v1::{EventType, IndexedValueType};
use steadfast_proto::temporal::history::v1::History;
use xxhash_rust::xxh3::Xxh3;

/// Mutations between two checks of the whole state with all histories. The runs that a mutation
/// changed are checked after each mutation.
const WHOLE_STATE_EVERY: u64 = 500;
/// Mutations between two digests.
pub(crate) const DIGEST_EVERY: u64 = 250;

/// A random walk.
pub(crate) struct Walk {
    state: u64,
    pub(crate) step: u64,
    pub(crate) now: Timestamp,
    /// The version to which random mutations raise the engine.
    pub(crate) engine_version_max: u32,
    pub(crate) memory: Memory,
    /// A second replica, for the checks that are too costly for every walk.
    pub(crate) follower: Option<Memory>,
    pub(crate) workflow_tasks: Vec<TaskToken>,
    pub(crate) activity_tasks: Vec<TaskToken>,
    /// Runs that recent mutations changed.
    pub(crate) runs: Vec<RunRef>,
    pub(crate) counts: Counts,
    pub(crate) log: Vec<Vec<u8>>,
    pub(crate) digests: Vec<u64>,
    /// No rule that leaves records or callers behind has changed an execution.
    is_strict: bool,
    pub(crate) owed: OwedCalls,
    pub(crate) packer: Packer,
}

impl Walk {
    /// Returns a new cluster. One in four begins with the rules of an older release.
    pub(crate) fn new(seed: u64) -> Self {
        let mut walk = Self::bootstrapped(seed);
        let older = 1 + u32::try_from(walk.draw(u64::from(ENGINE_VERSION) - 1)).unwrap();
        let version = if walk.chance(25) {
            older
        } else {
            ENGINE_VERSION
        };
        walk.propose(Mutation::RaiseEngineVersion(version));
        walk
    }

    /// Returns a cluster after its bootstrap.
    pub(crate) fn bootstrapped(seed: u64) -> Self {
        let mut walk = Self {
            state: seed.wrapping_mul(0x2545_f491_4f6c_dd1d),
            step: 0,
            now: Timestamp(1_700_000_000_000_000_000),
            engine_version_max: ENGINE_VERSION,
            memory: Memory::default(),
            follower: None,
            workflow_tasks: Vec::new(),
            activity_tasks: Vec::new(),
            runs: Vec::new(),
            counts: Counts::default(),
            log: Vec::new(),
            digests: Vec::new(),
            is_strict: true,
            owed: OwedCalls::default(),
            packer: Packer::default(),
        };
        walk.propose(Mutation::Bootstrap {
            cluster_id: "cluster".into(),
            namespaces: vec!["default".into(), "gone".into()],
            config: vec![(
                "limit.historyCount.suggestContinueAsNew".into(),
                "20".into(),
            )],
            search_attributes: vec![("Number".into(), IndexedValueType::Int.into())],
        });
        walk
    }

    pub(crate) fn draw(&mut self, below: u64) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % below
    }

    pub(crate) fn number(&mut self, below: i64) -> i64 {
        i64::try_from(self.draw(below.unsigned_abs())).unwrap()
    }

    pub(crate) fn chance(&mut self, percent: u64) -> bool {
        self.draw(100) < percent
    }

    /// Continues the walk up to this number of mutations.
    pub(crate) fn walk(&mut self, mutations: u64) {
        while self.step < mutations {
            let mut mutation = self.mutation();
            self.add_details(&mut mutation);
            self.propose(mutation);
        }
        self.check_all();
    }

    /// Applies a mutation.
    pub(crate) fn propose(&mut self, mutation: Mutation) {
        drop(self.answer(mutation));
    }

    pub(crate) fn answer(&mut self, mutation: Mutation) -> Result<Reply, Refusal> {
        self.step += 1;
        self.now = self.now.after(Span::millis(self.number(40)));
        let mut entropy = [0; 16];
        entropy[..8].copy_from_slice(&self.draw(u64::MAX).to_be_bytes());
        entropy[8..].copy_from_slice(&self.draw(u64::MAX).to_be_bytes());
        let reservations = (0..self.draw(4)).map(|_| self.poller()).collect();
        let proposal = ProposalId {
            boot: 1,
            sequence: self.step,
        };
        let proposed = Proposed {
            proposal,
            now: self.now,
            entropy,
            reservations,
            mutation: Box::new(mutation),
        };
        self.log.push(bincode::serialize(&proposed).unwrap());
        let applied = apply(&self.memory, &proposed).unwrap();
        if let Some(follower) = &mut self.follower {
            crate::model::each_step::follow(follower, &proposed, &applied);
        }
        let reply = applied.reply.clone();
        self.record_applied(applied, &proposed.mutation);
        if self.step.is_multiple_of(WHOLE_STATE_EVERY) {
            self.check_all();
        }
        if self.step.is_multiple_of(DIGEST_EVERY) {
            self.digests.push(digest(&self.memory));
        }
        reply
    }

    fn record_applied(&mut self, applied: Applied, mutation: &Mutation) {
        let Applied {
            reply,
            changes,
            effects,
            transitions: _,
        } = applied;
        if self.count_events(&changes) && reply.is_ok() {
            self.counts.commands(mutation);
        }
        let touched: Vec<_> = changes.keys().cloned().collect();
        self.owed.note(&self.memory, mutation, &changes);
        ends::check_notifications(&self.memory, mutation, &changes);
        let check_expiry = ends::check_expiry(&self.memory, mutation);
        let check_archive = packs::check_archive(&self.memory, mutation, &changes);
        self.memory.merge(changes);
        check_expiry(&self.memory);
        check_archive(&self.memory);
        self.is_strict &= self.step == 1
            || meta(&self.memory)
                .unwrap()
                .follows(Rule::DeletionLeavesNothing);
        for key in touched {
            let record = self.memory.0.get(&key).cloned();
            if let Some(Record::Run(run)) = record.as_deref() {
                let violations = check_run(&self.memory, run).unwrap();
                assert!(violations.is_empty(), "{mutation:?}: {violations:#?}");
                self.runs.push(run.run.clone());
                if self.runs.len() > 20 {
                    self.runs.remove(0);
                }
            }
        }
        match reply {
            Ok(reply) => {
                self.counts.accept(mutation);
                self.save_reply_tokens(reply);
            }
            Err(refusal) => {
                self.counts.refuse(&refusal);
                self.follow_refusal(mutation, &refusal);
            }
        }
        for effect in effects {
            if let Effect::TaskAssigned { task, .. } = effect {
                self.save_token(*task);
            }
        }
    }

    /// Counts the written events. Returns whether a workflow task was completed.
    fn count_events(&mut self, changes: &Changes) -> bool {
        let mut completed = false;
        for record in changes.values().flatten() {
            if let Record::HistoryBatch(batch) = &**record {
                let history: History = prost::Message::decode(Bytes::clone(&batch.events)).unwrap();
                for event in &history.events {
                    self.counts.event(event);
                    completed |= event.event_type() == EventType::WorkflowTaskCompleted;
                }
            }
        }
        completed
    }

    /// Returns the violations of the invariants that hold from engine version 4 on.
    pub(crate) fn strict_violations(&self) -> Vec<String> {
        [
            check_state_strictly(&self.memory).unwrap(),
            self.owed.lost(&self.memory),
        ]
        .concat()
    }

    pub(crate) fn check_all(&self) {
        let violations = match self.is_strict {
            true => self.strict_violations(),
            false => check_state(&self.memory).unwrap(),
        };
        assert!(violations.is_empty(), "step {}: {violations:#?}", self.step);
        self.packer.store.check(&self.memory);
    }

    fn save_reply_tokens(&mut self, reply: Reply) {
        match reply {
            Reply::WorkflowTaskCompleted {
                new_task,
                eager_activities,
                ..
            } => {
                let new_task = new_task.into_iter().map(|task| *task);
                new_task
                    .chain(eager_activities)
                    .for_each(|task| self.save_token(task));
            }
            Reply::Started {
                eager_task: Some(task),
                ..
            } => self.save_token(*task),
            _ => {}
        }
    }

    fn save_token(&mut self, task: AssignedTask) {
        let (tasks, token) = match task {
            AssignedTask::Workflow(task) => (&mut self.workflow_tasks, task.token),
            AssignedTask::Activity(task) => (&mut self.activity_tasks, task.token),
        };
        tasks.push(token);
        if tasks.len() > 50 {
            tasks.remove(0);
        }
    }

    pub(crate) fn poller(&mut self) -> Reservation {
        let kind = if self.chance(50) {
            TaskKind::Workflow
        } else {
            TaskKind::Activity
        };
        let name = if self.chance(80) { "q" } else { "sticky" };
        Reservation {
            queue: QueueKey {
                namespace: NamespaceNumber(2),
                kind,
                name: name.into(),
            },
            poll: PollId {
                boot: 1,
                sequence: self.draw(1_000),
            },
            identity: "worker".into(),
            worker: WorkerVersion::default(),
        }
    }

    /// Returns a poller of a queue that has tasks, if there is such a queue.
    pub(crate) fn useful_poller(&mut self) -> Reservation {
        let mut poller = self.poller();
        let first = resume::next_queue(&self.memory, None).unwrap();
        let second = resume::next_queue(&self.memory, first.as_ref()).unwrap();
        let queue = if self.chance(50) {
            first.clone()
        } else {
            second
        };
        if let Some(queue) = queue.or(first) {
            poller.queue = queue;
        }
        self.add_version(&mut poller);
        poller
    }

    /// Replays the log from bytes on an empty cluster. The cluster reads its whole state back from
    /// bytes every `mark_every` mutations, as after a restart. The digests must stay the same.
    pub(crate) fn replay(&self, mark_every: u64) {
        let mut memory = Memory::default();
        let mut digests = Vec::new();
        for (step, entry) in (1_u64..).zip(&self.log) {
            let proposed: Proposed = bincode::deserialize(entry).unwrap();
            let applied = apply(&memory, &proposed).unwrap();
            memory.merge(applied.changes);
            if step.is_multiple_of(mark_every) {
                memory = read_back(&memory);
            }
            if step.is_multiple_of(DIGEST_EVERY) {
                digests.push(digest(&memory));
            }
        }
        assert_eq!(self.digests, digests, "a mark every {mark_every}");
    }

    /// Returns whether the run still has a record.
    pub(crate) fn has_record(&self, run: &RunRef) -> bool {
        self.memory.0.contains_key(&keys::run_key(run))
    }
}

/// Returns a hash of the whole state. It is the same on each machine and in each release.
pub(crate) fn digest(memory: &Memory) -> u64 {
    let mut hasher = Xxh3::new();
    for (key, record) in &memory.0 {
        for bytes in [&key[..], &bincode::serialize(&**record).unwrap()] {
            hasher.update(&bytes.len().to_le_bytes());
            hasher.update(bytes);
        }
    }
    hasher.digest()
}

/// Returns the state as a restart reads it from bytes.
pub(crate) fn read_back(memory: &Memory) -> Memory {
    let records = memory.0.iter().map(|(key, record)| {
        let bytes = bincode::serialize(&**record).unwrap();
        (key.clone(), Arc::new(bincode::deserialize(&bytes).unwrap()))
    });
    Memory(records.collect())
}
