//! Imports in a walk, and the move of a whole walk to another cluster.

use crate::model::memory::Memory;
use crate::model::walk::Walk;
use crate::workflows::export::{self, ABORT, RELEASE, request};
use steadfast_engine::read::{self, namespace};
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::{DueKind, Run, WorkflowTaskKind};
use steadfast_engine::{ENGINE_VERSION, Mutation, Record, Reply};
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{ImportOutcome, ImportPart, ImportRequest};
use steadfast_proto::temporal::workflowservice::v1::DescribeWorkflowExecutionResponse;

const COPY: &str = "copy";

impl Walk {
    /// Copies runs of the walk into a second namespace, which is never released: its runs would compete
    /// with their originals.
    pub(crate) fn import_step(&mut self) -> Option<Mutation> {
        if !namespace::meta(&self.memory)
            .unwrap()
            .follows(Rule::Imports)
            || self.draw(150) > 0
        {
            return None;
        }
        let has_begun = namespace::by_name(&self.memory, COPY).unwrap().is_some();
        let recent = self
            .runs
            .last()
            .and_then(|run| read::run(&self.memory, run).unwrap());
        let step = match (self.draw(10), recent) {
            (0, _) => request("", "", ABORT),
            (1, _) => request("", "", Step::Part(ImportPart::default())),
            (_, Some(run))
                if has_begun && run.added.packing.as_ref().is_none_or(|it| it.pack == 0) =>
            {
                let step = Step::Workflow(export::workflow(&self.memory, &run));
                request(&run.run.id, &run.run_id, step)
            }
            _ => request("", "", Step::Begin(export::begin(&self.memory))),
        };
        let namespace = COPY.into();
        Some(export::mutation(ImportRequest { namespace, ..step }))
    }

    pub(super) fn abort_copy(&mut self) {
        if namespace::by_name(&self.memory, COPY).unwrap().is_none() {
            return;
        }
        let namespace = COPY.into();
        self.settle(export::mutation(ImportRequest {
            namespace,
            ..request("", "", ABORT)
        }));
    }

    fn import(&mut self, step: &ImportRequest) {
        loop {
            match self.answer(export::mutation(step.clone())) {
                Ok(Reply::Imported(ImportOutcome::Again)) => {}
                Ok(_) => return,
                Err(refusal) => panic!("{} {}: {refusal}", step.id, step.run_id),
            }
        }
    }
}

fn workflows(memory: &Memory) -> Vec<Run> {
    let listed = memory.0.values().filter_map(|record| match &**record {
        Record::Visibility(row) if row.run.namespace.0 == 2 => memory
            .0
            .get(&steadfast_engine::tables::keys::run_key(&row.run)),
        _ => None,
    });
    let runs = listed.filter_map(|record| match &**record {
        Record::Run(run) => Some((**run).clone()),
        _ => None,
    });
    let mut runs: Vec<_> = runs.collect();
    runs.sort_by(|a, b| a.run_id.cmp(&b.run_id));
    runs
}

/// Returns a description without what each cluster counts for itself.
fn comparable(memory: &Memory, run: &Run) -> DescribeWorkflowExecutionResponse {
    let mut described = export::described(memory, run);
    let info = described.workflow_execution_info.as_mut().unwrap();
    (info.history_size_bytes, info.state_transition_count) = (0, 0);
    described
        .callbacks
        .sort_by_key(|it| format!("{:?}", it.callback));
    // The task of an update that is not accepted does not move.
    let task = run.workflow_task.as_ref();
    if task.is_some_and(|task| task.kind == WorkflowTaskKind::Speculative) {
        described.pending_workflow_task = None;
    }
    described
}

fn lines_that_differ(original: &dyn std::fmt::Debug, copy: &dyn std::fmt::Debug) -> String {
    let (original, copy) = (format!("{original:#?}"), format!("{copy:#?}"));
    let pairs = original.lines().zip(copy.lines());
    let first = pairs.take_while(|(a, b)| a == b).count().saturating_sub(6);
    let part = |text: &str| {
        text.lines()
            .skip(first)
            .take(40)
            .collect::<Vec<_>>()
            .join("\n")
    };
    format!("{}\n-- the copy --\n{}", part(&original), part(&copy))
}

fn assert_equal(source: &Memory, target: &Memory, seed: u64) {
    let (originals, copies) = (workflows(source), workflows(target));
    assert_eq!(originals.len(), copies.len(), "seed {seed}");
    for (original, copy) in originals.iter().zip(&copies) {
        assert!(
            export::events(source, original) == export::events(target, copy),
            "seed {seed}"
        );
        let (own, other) = (comparable(source, original), comparable(target, copy));
        assert!(
            own == other,
            "seed {seed}, {}:\n{}",
            original.run_id,
            lines_that_differ(&own, &other)
        );
    }
}

fn fires_only_retentions(memory: &Memory) -> bool {
    memory.0.iter().all(|(key, record)| match &**record {
        Record::Due(due) if key.starts_with(&steadfast_engine::tables::keys::due_prefix()) => {
            due.kind == DueKind::Retention
        }
        _ => true,
    }) && steadfast_engine::resume::outbox(memory, None, 1)
        .unwrap()
        .is_empty()
}

fn move_a_walk(seed: u64) {
    let (mut source, mut target) = (Walk::bootstrapped(seed), Walk::bootstrapped(!seed));
    source.packer.is_off = true;
    source.propose(Mutation::RaiseEngineVersion(ENGINE_VERSION));
    target.propose(Mutation::RaiseEngineVersion(ENGINE_VERSION));
    // The second pass replaces the copies of the first.
    for steps in [300, 400 + seed % 5 * 100] {
        source.walk(steps);
        target.now = source.now;
        let steps = export::steps(&source.memory, source.now);
        for run in workflows(&target.memory) {
            if !steps.iter().any(|step| step.run_id == run.run_id) {
                target.import(&request(&run.run.id, &run.run_id, Step::Remove(0)));
            }
        }
        steps.iter().for_each(|step| target.import(step));
        assert_equal(&source.memory, &target.memory, seed);
        target.check_all();
    }
    assert!(fires_only_retentions(&target.memory), "seed {seed}");
    if seed.is_multiple_of(4) {
        target.settle(export::mutation(request("", "", ABORT)));
        assert_eq!(
            target.faults(super::emptied::is_of_empty_namespace),
            [""; 0],
            "seed {seed}"
        );
        return;
    }
    let moved = Vec::from_iter(workflows(&source.memory).into_iter().map(|run| run.run));
    source.owed.forget_deleted(&source.memory, &moved);
    target.owed = std::mem::take(&mut source.owed);
    target.settle(export::mutation(request("", "", RELEASE)));
    target.check_all();
    target.walk(target.step + 500);
    target.delete_namespaces();
    assert_eq!(
        target.faults(super::emptied::is_of_cluster),
        [""; 0],
        "seed {seed}"
    );
}

#[test]
fn a_walk_moves_to_another_cluster_and_goes_on_there() {
    let first = super::number("MODEL_CHECK_SEED", 1);
    for seed in first..first + super::number("MODEL_CHECK_MOVES", 24) {
        move_a_walk(seed);
    }
}
