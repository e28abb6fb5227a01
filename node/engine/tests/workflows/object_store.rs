//! An object store in memory, and the steps that a leader proposes for it. It remembers what each run
//! showed before its pack, and requires the same afterwards.

use crate::workflows::memory::Memory;
use std::collections::BTreeMap;
use std::sync::Arc;
use steadfast_engine::id::{NamespaceNumber, RunRef};
use steadfast_engine::packs::{
    self, Frame, NewPack, Overlay, Pack, PackFile, PackStep, PackedRun, SLICE_MAX, Work,
};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::{self, describe, history, namespace};
use steadfast_engine::tables::{Record, Run, Tables};
use steadfast_engine::{Fault, Mutation, Timestamp};
use steadfast_proto::temporal::enums::v1::ArchivalState;
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::namespace::v1::NamespaceConfig;
use steadfast_proto::temporal::workflow::v1::{PendingActivityInfo, WorkflowExecutionConfig};
use steadfast_proto::temporal::workflowservice::v1::UpdateNamespaceRequest;

pub(crate) const LOCAL_RETENTION: &str = "steadfast.historyLocalRetention";
pub(crate) const ARCHIVE_RETENTION: &str = "steadfast.archiveRetention";
pub(crate) const INTERVAL: &str = "steadfast.packInterval";

/// The parts of a run that move.
#[derive(Debug, PartialEq)]
struct Shown {
    events: Vec<HistoryEvent>,
    details: (Vec<PendingActivityInfo>, Option<WorkflowExecutionConfig>),
}

#[derive(Debug, Default)]
pub(crate) struct Store {
    /// The frames of each object, by their indexes.
    pub(crate) objects: BTreeMap<String, BTreeMap<u32, Frame>>,
    written: u64,
    originals: BTreeMap<RunRef, Shown>,
}

pub(crate) fn set_archival(is_on: bool) -> Mutation {
    let state = match is_on {
        true => ArchivalState::Enabled,
        false => ArchivalState::Disabled,
    };
    Mutation::UpdateNamespace(Proto(UpdateNamespaceRequest {
        namespace: "default".into(),
        config: Some(NamespaceConfig {
            history_archival_state: state.into(),
            ..Default::default()
        }),
        ..Default::default()
    }))
}

pub(crate) fn all_packs(memory: &Memory) -> Vec<Pack> {
    let packs = memory.0.values().filter_map(|record| match &**record {
        Record::Pack(pack) => Some((**pack).clone()),
        _ => None,
    });
    packs.collect()
}

pub(crate) fn work(memory: &Memory, number: NamespaceNumber, now: Timestamp) -> Work {
    let found = namespace::by_number(memory, number).unwrap();
    found.map_or_else(Work::default, |it| packs::work(memory, &it, now).unwrap())
}

/// Reads in small pages, and in both directions.
fn events(tables: &dyn Tables, run: &Run) -> Vec<HistoryEvent> {
    let last = run.next_event_id - 1;
    let all = |first, read: &dyn Fn(i64) -> history::HistoryPage| {
        let (mut events, mut next) = (Vec::new(), Some(first));
        while let Some(page) = next.map(read) {
            let decoded: History = prost::Message::decode(page.events).unwrap();
            events.extend(decoded.events);
            next = page.next;
        }
        events
    };
    let forward = all(1, &|at| history::forward(tables, run, at, last, 3).unwrap());
    let backward = all(last, &|at| history::backward(tables, run, at, 3).unwrap());
    assert!(forward.iter().eq(backward.iter().rev()), "{:?}", run.run);
    forward
}

fn details(
    tables: &dyn Tables,
    run: &Run,
) -> Result<(Vec<PendingActivityInfo>, Option<WorkflowExecutionConfig>), Fault> {
    let described = describe::workflow_execution(tables, run, String::new())?;
    Ok((described.pending_activities, described.execution_config))
}

fn shown(tables: &dyn Tables, run: &Run) -> Shown {
    Shown {
        events: events(tables, run),
        details: details(tables, run).unwrap(),
    }
}

/// Returns a frame as a reader gets it from bytes.
fn read_back(frame: &Frame) -> Frame {
    let records = frame.records().map(|(key, record)| {
        let bytes = bincode::serialize(&**record).unwrap();
        (key.clone(), Arc::new(bincode::deserialize(&bytes).unwrap()))
    });
    Frame::from_records(records.collect()).unwrap()
}

impl Store {
    fn put(&mut self, memory: &Memory, frames: BTreeMap<u32, Frame>, count: u32) -> PackFile {
        self.written += 1;
        let cluster_id = namespace::meta(memory).unwrap().cluster_id;
        let object = format!("{cluster_id}/{}", self.written);
        self.objects.insert(object.clone(), frames);
        PackFile {
            object,
            bytes: u64::from(count) + 1,
            tail_offset: count.into(),
        }
    }

    /// Writes the pack of some work, and returns what must be recorded.
    pub(crate) fn write(&mut self, memory: &Memory, work: &Work) -> (NewPack, Vec<PackedRun>) {
        let (mut frames, mut packed) = (BTreeMap::new(), Vec::new());
        for (index, run) in (0_u32..).zip(&work.runs) {
            let frame = Frame::of(memory, run).unwrap().unwrap();
            let original = shown(memory, &read::run(memory, run).unwrap().unwrap());
            self.originals.insert(run.clone(), original);
            packed.push(PackedRun {
                run: run.clone(),
                frame: index,
                offset: index.into(),
                bytes: 1,
                has_details: frame.has_details(),
            });
            frames.insert(index, read_back(&frame));
        }
        let closes = || frames.values().map(Frame::closed_at);
        let count = u32::try_from(frames.len()).unwrap();
        let pack = NewPack {
            namespace: work.runs[0].namespace,
            number: work.next_pack,
            frames: count,
            first_close: closes().min().unwrap(),
            last_close: closes().max().unwrap(),
            file: self.put(memory, frames, count),
        };
        (pack, packed)
    }

    /// Writes a pack again without its dead frames.
    pub(crate) fn rewrite(&mut self, memory: &Memory, pack: &Pack) -> PackStep {
        let mut frames = self.objects[&pack.file.object].clone();
        frames.retain(|index, _| pack.is_live(*index));
        PackStep::Switch {
            namespace: pack.namespace,
            number: pack.number,
            from: pack.file.object.clone(),
            to: self.put(memory, frames, pack.frames),
            kept: pack.live(),
        }
    }

    /// Deletes the retired objects that nothing needs.
    pub(crate) fn delete(&mut self, memory: &Memory, now: Timestamp) -> Option<PackStep> {
        let retired = packs::deletable(memory, now, SLICE_MAX).unwrap();
        let own = namespace::meta(memory).unwrap().cluster_id;
        for retired in &retired {
            let writer = retired.object.split('/').next();
            assert_eq!(retired.is_own, writer == Some(&own), "{retired:?}");
            if retired.is_own {
                self.objects.remove(&retired.object);
            }
        }
        let names: Vec<_> = retired.into_iter().map(|it| it.object).collect();
        (!names.is_empty()).then_some(PackStep::Deleted(names))
    }

    /// Returns the next steps of a leader for a namespace; none if it has nothing to do.
    pub(crate) fn next_steps(
        &mut self,
        memory: &Memory,
        namespace: NamespaceNumber,
        now: Timestamp,
    ) -> Vec<PackStep> {
        let work = work(memory, namespace, now);
        if work.tidies {
            vec![PackStep::Tidy(namespace)]
        } else if !work.runs.is_empty() {
            let (pack, frames) = self.write(memory, &work);
            packs::record_steps(&pack, &frames)
        } else if let Some(pack) = work.rewrites.first() {
            vec![self.rewrite(memory, pack)]
        } else {
            self.delete(memory, now).into_iter().collect()
        }
    }

    pub(crate) fn recall_steps(&self, memory: &Memory, run: &RunRef) -> Vec<PackStep> {
        let at = packs::locate(memory, run).unwrap().unwrap();
        assert_eq!(at.offset, u64::from(at.frame), "a rewrite keeps offsets");
        self.objects[&at.object][&at.frame].recall_steps()
    }

    /// Returns the runs that have a frame in some object, live or not.
    pub(crate) fn runs(&self) -> impl Iterator<Item = &RunRef> {
        let frames = self.objects.values().flat_map(BTreeMap::values);
        frames.map(|frame| &frame.run().run)
    }

    /// Checks that each live frame is in the store, that no run has two, and that each reads as its
    /// run did before.
    pub(crate) fn check(&self, memory: &Memory) {
        let mut seen = Vec::new();
        for pack in all_packs(memory) {
            for index in (0..pack.frames).filter(|index| pack.is_live(*index)) {
                let frame = &self.objects[&pack.file.object][&index];
                let run = &frame.run().run;
                let is_in_state = read::run(memory, run).unwrap().is_some();
                assert_eq!(pack.is_archived(index), !is_in_state, "{run:?}");
                assert!(pack.may_hold(&frame.run().run_id), "{run:?}");
                self.check_frame(memory, frame);
                seen.push(run);
            }
        }
        seen.sort();
        assert!(seen.is_sorted_by(|a, b| a < b), "a run has two frames");
    }

    fn check_frame(&self, memory: &Memory, frame: &Frame) {
        let (run, run_id) = (&frame.run().run, &frame.run().run_id);
        let (overlay, original) = (Overlay::new(memory, frame).unwrap(), &self.originals[run]);
        assert!(shown(&overlay, &overlay.run()) == *original, "{run:?}");
        let found = read::resolve(&overlay, run.namespace, &run.id, run_id).unwrap();
        assert!(!found.unwrap().is_moved(), "{run:?}");
        let listed = frame.listed();
        let info = |frame| {
            let overlay = Overlay::new(memory, frame).unwrap();
            describe::execution_info(&overlay, &overlay.run()).unwrap()
        };
        assert_eq!(info(&listed), info(frame));
        // Without the frame, a read is right or says that it needs the frame.
        let Some(local) = read::run(memory, run).unwrap() else {
            return;
        };
        let moved = Fault::Moved(run.clone());
        match details(memory, &local) {
            Ok(details) => assert!(details == original.details, "{run:?}"),
            Err(fault) => assert_eq!(fault, moved),
        }
        match local.is_moved() {
            true => assert_eq!(history::event(memory, &local, 1), Err(moved)),
            false => assert!(events(memory, &local) == original.events, "{run:?}"),
        }
    }
}
