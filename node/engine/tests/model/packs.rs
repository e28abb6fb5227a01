//! Packs in a walk. Its leader is slow: other mutations come between its steps, and it repeats steps
//! or stops halfway.

use crate::model::memory::Memory;
use crate::model::walk::Walk;
use crate::workflows::object_store::{
    ARCHIVE_RETENTION, INTERVAL, LOCAL_RETENTION, Store, all_packs, set_archival, work,
};
use std::collections::VecDeque;
use steadfast_engine::id::{NamespaceNumber, RunRef};
use steadfast_engine::packs::{self, PackStep};
use steadfast_engine::read::{self, namespace};
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::{Changes, DueKind, Record};
use steadfast_engine::time::Span;
use steadfast_engine::{ENGINE_VERSION, Mutation, Refusal, Timestamp};

const DEFAULT: NamespaceNumber = NamespaceNumber(2);
const SETTINGS: [(&str, [&str; 3]); 3] = [
    (LOCAL_RETENTION, ["0", r#""2s""#, r#""never""#]),
    (ARCHIVE_RETENTION, [r#""30s""#, r#""2d""#, r#""forever""#]),
    (INTERVAL, ["0", r#""1s""#, r#""10m""#]),
];

/// The store of a walk, and what its leader has prepared.
#[derive(Debug, Default)]
pub(crate) struct Packer {
    pub(crate) store: Store,
    /// A walk that is exported must keep its histories.
    pub(crate) is_off: bool,
    prepared: VecDeque<Mutation>,
}

impl Walk {
    /// Returns a mutation now and then.
    pub(crate) fn pack_mutation(&mut self) -> Option<Mutation> {
        if self.packer.is_off || !namespace::meta(&self.memory).unwrap().follows(Rule::Packs) {
            return None;
        }
        if !self.packer.prepared.is_empty() && self.chance(50) {
            return match self.draw(20) {
                0 => self.packer.prepared.drain(..).next(),
                1 => self.packer.prepared.front().cloned(),
                _ => self.packer.prepared.pop_front(),
            };
        }
        let is_set = |memory| namespace::setting(memory, INTERVAL).unwrap().is_some();
        let step = match self.draw(1_000) {
            0..=9 if !is_set(&self.memory) => return Some(self.begin_packs()),
            0..=1 => return Some(self.pack_setting()),
            2 => return Some(set_archival(self.chance(60))),
            3..=5 => self.rare_pack_step(),
            6..=8 => return self.reset_moved_run(),
            10..=29 if self.packer.prepared.is_empty() => return self.prepare_steps(),
            _ => None,
        };
        step.map(Mutation::Packs)
    }

    fn begin_packs(&mut self) -> Mutation {
        let archival = self.chance(50).then(|| set_archival(true));
        let [retention, interval] = [LOCAL_RETENTION, INTERVAL].map(|key| Mutation::SetConfig {
            key: key.to_owned(),
            value: Some("0".to_owned()),
        });
        self.packer.prepared.push_back(retention);
        self.packer.prepared.extend(archival);
        interval
    }

    fn pack_setting(&mut self) -> Mutation {
        let (key, values) = SETTINGS[usize::try_from(self.draw(3)).unwrap()];
        let value = values[usize::try_from(self.draw(3)).unwrap()];
        Mutation::SetConfig {
            key: key.to_owned(),
            value: Some(value.to_owned()),
        }
    }

    fn rare_pack_step(&mut self) -> Option<PackStep> {
        let packs = all_packs(&self.memory);
        let pack = packs.get(usize::try_from(self.draw(packs.len() as u64 + 1)).unwrap());
        let frame = u32::try_from(self.draw(3)).unwrap();
        Some(match (self.draw(6), pack) {
            (0, _) => PackStep::Postpone(self.runs.clone()),
            (1, Some(pack)) => PackStep::DelayRewrite {
                namespace: pack.namespace,
                number: pack.number,
            },
            (2..=4, Some(pack)) => PackStep::DeleteArchived {
                namespace: pack.namespace,
                number: pack.number,
                frame,
            },
            (5, _) => PackStep::Keep {
                name: format!("series-{frame}"),
                since: Timestamp(self.now.0 - Span::seconds(self.number(100)).0),
                lifetime: Span::seconds(self.number(4) * 100),
            },
            _ => return None,
        })
    }

    /// Resets a moved run, or the parent of one.
    fn reset_moved_run(&mut self) -> Option<Mutation> {
        let moved = self.memory.0.values().filter_map(|record| match &**record {
            Record::Run(run) if run.is_moved() => Some((run.run.clone(), run.parent.clone())),
            _ => None,
        });
        let mut moved: Vec<_> = moved.collect();
        let index = usize::try_from(self.draw(moved.len().max(1) as u64)).unwrap();
        let (run, parent) = moved.drain(..).nth(index)?;
        let parent = parent.filter(|_| self.chance(70));
        self.reset_of(&parent.map_or(run, |parent| parent.run))
    }

    fn prepare_steps(&mut self) -> Option<Mutation> {
        let steps = self
            .packer
            .store
            .next_steps(&self.memory, DEFAULT, self.now);
        self.prepare(steps);
        self.packer.prepared.pop_front()
    }

    /// Cuts steps into smaller ones, because the packs and histories of a walk are short.
    fn prepare(&mut self, steps: Vec<PackStep>) {
        let size = 1 + usize::try_from(self.draw(12)).unwrap();
        for step in steps {
            let parts = match step {
                PackStep::Record { pack, frames } => (frames.chunks(size))
                    .map(|frames| packs::record_steps(&pack, frames).remove(0))
                    .collect(),
                PackStep::Recall { run, batches } => (batches.chunks(size))
                    .map(|batches| PackStep::Recall {
                        run: run.clone(),
                        batches: batches.to_vec(),
                    })
                    .collect(),
                other => vec![other],
            };
            let parts = parts.into_iter().map(Mutation::Packs);
            self.packer.prepared.extend(parts);
        }
    }

    /// Recalls the runs that a refused mutation needs. Only a caller may wait for the store.
    pub(crate) fn follow_refusal(&mut self, mutation: &Mutation, refusal: &Refusal) {
        let Refusal::Moved(runs) = refusal else {
            return;
        };
        assert!(
            matches!(
                mutation,
                Mutation::ResetWorkflowExecution(_) | Mutation::AdvanceBatchOperation { .. }
            ),
            "{mutation:?} waits for the store: {runs:?}"
        );
        for run in runs {
            self.prepare(self.packer.store.recall_steps(&self.memory, run));
        }
        self.packer.prepared.push_back(mutation.clone());
    }

    /// Lets all holds and delays end, and does the leader's work until there is none.
    pub(super) fn finish_packs(&mut self) {
        // The archive keeps runs for up to two rounds. A rewrite and a deletion take one each.
        for _ in 0..4 {
            self.now = self.now.after(Span::seconds(25 * 3600));
            loop {
                let steps = self
                    .packer
                    .store
                    .next_steps(&self.memory, DEFAULT, self.now);
                if steps.is_empty() {
                    break;
                }
                for step in steps {
                    self.answer(Mutation::Packs(step)).unwrap();
                }
            }
        }
        assert_eq!(work(&self.memory, DEFAULT, self.now).backlog, Span::ZERO);
        // The leader's sweep deletes the objects that no mutation has named.
        let is_named = |name: &String| packs::is_named(&self.memory, name).unwrap();
        self.packer.store.objects.retain(|name, _| is_named(name));
    }
}

/// Returns a check for the state after a mutation: while archival is on, a run that expires stays in
/// the archive. A run that a caller deletes never does.
pub(crate) fn check_archive(
    before: &Memory,
    mutation: &Mutation,
    changes: &Changes,
) -> impl Fn(&Memory) + use<> {
    let is_expiry = match mutation {
        Mutation::FireDue(key) => matches!(before.0.get(key).map(|it| &**it),
            Some(Record::Due(due)) if due.kind == DueKind::Retention),
        other => matches!(other, Mutation::DeleteSlice(_)),
    };
    let mut gone = Vec::new();
    for (key, _) in changes.iter().filter(|(_, change)| change.is_none()) {
        if let Some(Record::Run(run)) = before.0.get(key).map(|it| &**it) {
            let packing = run.added.packing.as_deref().copied().unwrap_or_default();
            let own = namespace::by_number(before, run.run.namespace).unwrap();
            let settings = own.map(|own| packs::settings(before, &own).unwrap());
            let is_deleted = !is_expiry
                || packing.is_deleted
                || run.added.callbacks.is_some_and(|it| it.delays_deletion);
            let is_owed = settings.is_some_and(|it| it.archives && it.archive_retention.is_none());
            gone.push((run.run.clone(), packing, is_deleted, is_owed));
        }
    }
    move |after| {
        for (run, packing, is_deleted, is_owed) in &gone {
            let pack = packs::pack(after, run.namespace, packing.pack).unwrap();
            let is_archived = pack.is_some_and(|pack| pack.is_live(packing.frame));
            match is_deleted {
                true => assert!(!is_archived, "{run:?} was deleted, and is archived"),
                false => assert!(is_archived || !is_owed, "the archive lacks {run:?}"),
            }
        }
    }
}

#[test]
fn in_the_end_the_store_has_one_frame_of_each_packed_run_and_no_other() {
    let (first, mut count) = (super::number("MODEL_CHECK_SEED", 1), 0);
    for seed in first..first + 8 {
        let mut walk = Walk::bootstrapped(seed);
        walk.propose(Mutation::RaiseEngineVersion(ENGINE_VERSION));
        walk.walk(1_500);
        walk.finish_packs();
        walk.check_all();
        let live: usize = (all_packs(&walk.memory).iter().map(|it| it.live().len())).sum();
        let stored: Vec<&RunRef> = walk.packer.store.runs().collect();
        assert_eq!(stored.len(), live, "seed {seed}");
        let is_moved = |run| {
            read::run(&walk.memory, run)
                .unwrap()
                .is_none_or(|it| it.is_moved())
        };
        count += stored.into_iter().filter(|run| is_moved(run)).count();
    }
    assert!(count > 0, "no run has moved");
}
