//! Compares the state with a sorted map during random entries, marks, keeper steps and restarts.

use super::fixture::{
    Model, Numbers, Rig, Text, all, assert_reads, assert_same, change_model, small_options,
};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use steadfast_storage::disk::CrashLoss;
use steadfast_storage::format::Format;
use steadfast_storage::state::{
    IndexFactory, KeeperStep, SledIndexFactory, StateOptions, StateStore, View,
};

const STEPS: u32 = 300;

/// Counts the situations that the runs have reached.
#[derive(Debug, Default)]
struct Reached {
    merges: u64,
    layers_of_several_files: u32,
    half_merged: u32,
    half_merged_restarts: u32,
    index_scans: u64,
}

impl Reached {
    /// Adds the counters of a store before it closes.
    fn count(&mut self, rig: &Rig) {
        self.merges += rig.store.counters().merges;
        self.index_scans += rig.store.counters().index_scans;
    }
}

/// A store, and the records that it must show.
struct Walk {
    rig: Rig,
    numbers: Numbers,
    model: Model,
    /// The model at each position to which a restart can return.
    past: BTreeMap<u64, Model>,
    views: Vec<(View<Text>, Model)>,
}

impl Walk {
    fn step(&mut self) {
        let Self {
            rig,
            numbers,
            model,
            past,
            views,
        } = self;
        match numbers.below(19) {
            0..=9 => {
                let changes = numbers.changes();
                change_model(model, &changes);
                rig.apply(changes);
            }
            10..=12 if !rig.store.frozen_full() => {
                rig.mark();
                past.insert(rig.next_index() - 1, model.clone());
            }
            10..=15 => {
                for _ in 0..numbers.below(12) {
                    rig.keeper.step().unwrap();
                }
            }
            16 | 17 => views.push((rig.store.view(), model.clone())),
            _ => {}
        }
        if views.len() > 4 {
            views.remove(usize::try_from(numbers.below(3)).unwrap());
        }
    }

    fn restart(mut self, what: &str) -> Self {
        self.views.clear();
        let disk = self.rig.disk.crash(CrashLoss::Nothing);
        self.rig = self.rig.reopen(disk);
        let applied = self.rig.next_index() - 1;
        self.model = self.past[&applied].clone();
        if applied > 0 {
            assert_eq!(self.rig.store.meta(), format!("meta {applied}"), "{what}");
        }
        assert_same(&self.rig.store.view(), &self.model, what);
        self.rig.assert_digest(what);
        self
    }

    fn check(&mut self, what: &str) {
        let Self {
            rig,
            numbers,
            model,
            views,
            ..
        } = self;
        assert_reads(&rig.store.view(), model, numbers, what);
        if let Some((view, model)) = views.get(usize::try_from(numbers.below(8)).unwrap()) {
            assert_reads(view, model, numbers, &format!("{what}, an old view"));
        }
    }

    fn finish(mut self, what: &str) {
        self.rig.commit(Vec::new());
        let rig = &mut self.rig;
        assert_same(&rig.store.view(), &self.model, what);
        for (view, model) in &self.views {
            assert_same(view, model, &format!("{what}, an old view"));
        }
        rig.assert_digest(what);
        assert_eq!(rig.keeper.step().unwrap(), KeeperStep::Idle);
        assert_eq!(rig.manifest().format, rig.format, "{what}");
        assert!(!rig.is_half_merged(), "{what}");
        let counters = rig.store.counters();
        assert!(
            counters.deltas < rig.options.merge_max_deltas as u64,
            "{what}"
        );
        rig.keeper.check_files().unwrap();
    }
}

/// Walks once for each seed, and raises the format at the step `raised_at`.
fn run(seeds: std::ops::Range<u64>, raised_at: u32, options: StateOptions) -> Reached {
    let mut reached = Reached::default();
    for seed in seeds {
        let mut walk = Walk {
            rig: Rig::of_format_3(options),
            numbers: Numbers::new(seed),
            model: Model::new(),
            past: BTreeMap::from([(0, Model::new())]),
            views: Vec::new(),
        };
        for step in 0..STEPS {
            let what = format!("seed {seed} step {step}");
            if step == raised_at {
                walk.rig.raise();
            }
            walk.step();
            let half_merged = walk.rig.is_half_merged();
            reached.half_merged += u32::from(half_merged);
            if walk.numbers.below(if half_merged { 20 } else { 150 }) == 0 {
                reached.half_merged_restarts += u32::from(half_merged);
                reached.count(&walk.rig);
                walk = walk.restart(&what);
            }
            walk.check(&what);
            let manifest = walk.rig.manifest();
            assert!(
                manifest.format == Format::Three || step >= raised_at,
                "{what}"
            );
            let several = manifest.layers.iter().any(|layer| layer.files.len() > 1);
            reached.layers_of_several_files += u32::from(several);
        }
        reached.count(&walk.rig);
        walk.finish(&format!("seed {seed}, at rest"));
    }
    assert!(
        reached.merges > 10 && reached.index_scans > 10,
        "{reached:?}"
    );
    reached
}

#[test]
fn format_3_shows_what_was_applied_through_marks_views_and_restarts() {
    let reached = run(1..13, STEPS, small_options());
    assert_eq!(reached.layers_of_several_files + reached.half_merged, 0);
}

#[test]
fn format_4_shows_what_was_applied_through_marks_views_and_restarts() {
    let reached = run(21..45, 0, small_options());
    assert!(reached.layers_of_several_files > 100, "{reached:?}");
    assert!(reached.half_merged_restarts > 5, "{reached:?}");
}

#[test]
fn a_raise_of_the_format_changes_no_answer() {
    let reached = run(61..77, STEPS / 2, small_options());
    assert!(reached.half_merged > 10, "{reached:?}");
}

#[test]
fn deltas_are_merged_into_one_while_the_base_is_big() {
    let options = StateOptions {
        merge_min_bytes: 1 << 40,
        merge_max_deltas: 4,
        ..small_options()
    };
    run(101..107, STEPS, options);
    run(111..121, 0, options);
}

#[test]
fn sled_and_the_model_of_it_show_the_same() {
    let directory = tempfile::tempdir().unwrap();
    let index = directory.path().join("sled-index");
    let factory: Arc<dyn IndexFactory> =
        Arc::new(InDirectory(SledIndexFactory::new(8 << 20), index));
    let mut sled = Rig::on(
        steadfast_storage::disk::SimulatedDisk::new(),
        factory,
        small_options(),
    );
    let mut memory = Rig::new(small_options());
    let mut numbers = Numbers::new(7);
    for round in 0..30 {
        for _ in 0..10 {
            let changes = numbers.changes();
            sled.apply(changes.clone());
            memory.apply(changes);
        }
        sled.mark();
        memory.mark();
        sled.keeper.settle().unwrap();
        memory.keeper.settle().unwrap();
        assert_eq!(
            sled.store.digests().last(),
            memory.store.digests().last(),
            "round {round}"
        );
        let front = |rig: &Rig| super::gaps::front(&rig.store.view(), 0, 10);
        assert_eq!(front(&sled), front(&memory), "round {round}");
        if round == 20 {
            let disk = sled.disk.crash(CrashLoss::Nothing);
            sled = sled.reopen(disk);
        }
    }
    assert!(sled.store.counters().index_scans > 0);
    assert!(all(&sled.store.view()) == all(&memory.store.view()));
}

/// An index factory that maps the directories of a simulated disk to a real directory.
#[derive(Debug)]
struct InDirectory(SledIndexFactory, std::path::PathBuf);

impl InDirectory {
    fn real(&self, dir: &Path) -> std::path::PathBuf {
        self.1.join(dir.file_name().unwrap())
    }
}

impl IndexFactory for InDirectory {
    fn open(
        &self,
        dir: &Path,
    ) -> Result<Arc<dyn steadfast_storage::state::Index>, steadfast_storage::state::IndexError>
    {
        self.0.open(&self.real(dir))
    }
}

#[test]
fn replicas_at_their_own_pace_have_the_same_digest_at_each_mark() {
    let mut replicas = [Rig::new(small_options()), Rig::new(small_options())];
    let mut numbers = Numbers::new(99);
    let mut pace = Numbers::new(5);
    for _ in 0..60 {
        let changes = numbers.changes();
        let mark = numbers.below(6) == 0;
        for (number, rig) in (1..).zip(&mut replicas) {
            rig.apply(changes.clone());
            if mark {
                while rig.store.frozen_full() {
                    rig.keeper.step().unwrap();
                }
                rig.mark();
            }
            for _ in 0..pace.below(3 * number) {
                rig.keeper.step().unwrap();
            }
        }
    }
    for rig in &mut replicas {
        rig.keeper.settle().unwrap();
    }
    let [first, second] = &replicas;
    assert!(first.store.digests().len() > 5);
    assert_eq!(first.store.digests(), second.store.digests());
    // The digest must reveal a single changed byte.
    first.apply(vec![(super::fixture::run_key(1, 1), Some(Text(vec![1])))]);
    second.apply(vec![(super::fixture::run_key(1, 1), Some(Text(vec![2])))]);
    for rig in &mut replicas {
        rig.mark();
        rig.keeper.settle().unwrap();
    }
    let [first, second] = &replicas;
    assert_ne!(first.store.digests().last(), second.store.digests().last());
}

#[test]
fn a_thread_keeps_the_state_and_a_stop_ends_it() {
    let rig = Rig::new(small_options());
    let Rig { store, keeper, .. } = rig;
    let thread = std::thread::spawn(move || keeper.run());
    let mut durable = store.durable();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    for index in 1..=40 {
        assert!(store.wait_for_room());
        let mut numbers = Numbers::new(index);
        let changes = numbers
            .changes()
            .into_iter()
            .map(|(key, value)| (key, value.map(Arc::new)))
            .collect();
        store.merge(changes, super::fixture::position(index));
        store.mark(Bytes::new());
    }
    let waited = runtime.block_on(durable.wait_for(|durable| durable.mark == 40));
    assert_eq!(waited.unwrap().position, Some(super::fixture::position(40)));
    let last: StateStore<Text> = store.clone();
    drop(store);
    drop(last);
    thread.join().unwrap().unwrap();
}
