//! What is deleted is gone: after a walk, the deletion of its runs or its namespaces leaves none of
//! their records, and no caller waits.

use crate::model::walk::Walk;
use steadfast_engine::id::{ExecutionKind, NamespaceNumber};
use steadfast_engine::mutation::ExecutionTarget;
use steadfast_engine::notification::ENDED_MAX;
use steadfast_engine::outgoing::{self, CallOutcome};
use steadfast_engine::proto::Proto;
use steadfast_engine::tables::{DueKind, VisibilityRow, keys};
use steadfast_engine::time::Span;
use steadfast_engine::{ENGINE_VERSION, Mutation, Record, read, resume};
use steadfast_proto::temporal::workflowservice::v1 as wire;

const WALKS: u64 = 16;
/// More mutations show that a deletion does not end.
const STEPS_MAX: u64 = 20_000;

/// Returns a request to delete an execution. A batch job has none.
fn deletion(namespace: String, row: VisibilityRow) -> Option<Mutation> {
    let (id, run_id) = (row.run.id, row.run_id);
    Some(match row.run.kind {
        ExecutionKind::Workflow => Mutation::DeleteWorkflowExecution(ExecutionTarget {
            namespace,
            workflow_id: id,
            run_id,
        }),
        ExecutionKind::Activity => {
            Mutation::DeleteActivityExecution(Proto(wire::DeleteActivityExecutionRequest {
                namespace,
                activity_id: id,
                run_id,
            }))
        }
        ExecutionKind::NexusOperation => Mutation::DeleteNexusOperationExecution(Proto(
            wire::DeleteNexusOperationExecutionRequest {
                namespace,
                operation_id: id,
                run_id,
            },
        )),
        ExecutionKind::Schedule => Mutation::DeleteSchedule(Proto(wire::DeleteScheduleRequest {
            namespace,
            schedule_id: id,
            ..Default::default()
        })),
        ExecutionKind::BatchJob => return None,
    })
}

impl Walk {
    fn of_version(seed: u64, version: u32) -> Self {
        let mut walk = Self::bootstrapped(seed);
        walk.engine_version_max = version;
        walk.propose(Mutation::RaiseEngineVersion(version));
        walk.walk(1_000);
        walk
    }

    /// Returns the next thing that a leader does. It waits for no due item but the next step of a
    /// namespace's deletion: the others can be years away, so the deletion must remove them.
    fn next_duty(&mut self, since: steadfast_engine::Timestamp) -> Option<Mutation> {
        if let Some(message) = resume::outbox(&self.memory, None, 1).unwrap().pop() {
            return Some(Mutation::DeliverMessage(message));
        }
        if let Some(ended) = self.end_notifications(ENDED_MAX) {
            return Some(ended);
        }
        let ready = self
            .memory
            .0
            .iter()
            .find_map(|(key, record)| match &**record {
                Record::ReadyCall(ready) if *key == ready.key() => Some(ready.clone()),
                _ => None,
            });
        if let Some(ready) = ready {
            let (failure, retryable) = (Proto::default(), true);
            return Some(
                match outgoing::load(&self.memory, &ready.call, self.now).unwrap() {
                    Some(call) => Mutation::RecordCallOutcome {
                        ready,
                        attempt: call.attempt,
                        outcome: CallOutcome::Error { failure, retryable },
                    },
                    None => Mutation::DropCall(ready),
                },
            );
        }
        let items = keys::due_prefix()..keys::prefix_end(&keys::due_prefix());
        let (key, _) = self.memory.0.range(items).find(|(key, record)| {
            let (Record::Due(due), at) = (&***record, keys::due_time(key).unwrap()) else {
                panic!("{record:?}")
            };
            match due.kind {
                DueKind::NamespaceDeletion { .. } | DueKind::Import(_) => true,
                DueKind::Retention
                | DueKind::Repair { .. }
                | DueKind::ResumeRetention { .. }
                | DueKind::RouteTasks(_)
                | DueKind::RouteActivities { .. }
                | DueKind::ScheduledWorkflowClosed { .. } => at <= self.now,
                _ => at <= since,
            }
        })?;
        self.now = self.now.max(keys::due_time(key).unwrap());
        Some(Mutation::FireDue(key.clone()))
    }

    /// Proposes a mutation, and does the duties that follow.
    pub(super) fn settle(&mut self, mutation: Mutation) {
        let (mut next, since) = (Some(mutation), self.now);
        while let Some(mutation) = next {
            assert!(self.step < STEPS_MAX, "{mutation:?} does not end");
            self.propose(mutation);
            next = self.next_duty(since);
        }
    }

    fn next_deletion(&self) -> Option<Mutation> {
        self.memory.0.values().find_map(|record| match &**record {
            Record::Visibility(row) => {
                let namespace = read::namespace::by_number(&self.memory, row.run.namespace);
                deletion(namespace.unwrap()?.name.clone(), row.clone())
            }
            _ => None,
        })
    }

    fn delete_runs(&mut self) {
        self.abort_copy();
        while let Some(deletion) = self.next_deletion() {
            self.settle(deletion);
        }
        self.finish_packs();
    }

    pub(super) fn delete_namespaces(&mut self) {
        self.abort_copy();
        let records = self.memory.0.values().cloned().collect::<Vec<_>>();
        for record in &records {
            if let Record::NexusEndpoint(endpoint) = &**record {
                let id = endpoint.id.clone();
                self.propose(Mutation::DeleteNexusEndpoint { id });
            }
        }
        for record in &records {
            if let Record::Namespace(namespace) = &**record {
                let (number, delay) = (namespace.number, Span::ZERO);
                self.settle(Mutation::DeleteNamespace { number, delay });
            }
        }
        self.finish_packs();
        assert_eq!(self.packer.store.runs().next(), None);
    }

    /// Describes the records that may not stay, and the violations of the invariants.
    pub(super) fn faults(&self, may_stay: impl Fn(&Record) -> bool) -> Vec<String> {
        let records = self.memory.0.values().filter(|it| !may_stay(it));
        let left = records.map(|it| format!("{:.200}", format!("{it:?}")));
        left.chain(self.strict_violations()).collect()
    }
}

/// Returns whether a record belongs to no namespace that can be deleted. A deleted schedule leaves a
/// record without contents for one retention.
pub(super) fn is_of_cluster(record: &Record) -> bool {
    match record {
        Record::Namespace(namespace) => namespace.number == NamespaceNumber(1),
        Record::NamespaceName(number) => *number == 1,
        Record::Meta(_) | Record::Config(_) | Record::ConfigFile(_) | Record::ApiKey(_) => true,
        Record::Hold(_) => true,
        Record::PackHolds(_) => true,
        Record::Schedule(schedule) => schedule.closed_at.is_some(),
        Record::Due(due) => {
            due.run.kind == ExecutionKind::Schedule && due.kind == DueKind::Retention
        }
        _ => false,
    }
}

/// Returns whether a namespace without runs can have a record.
pub(super) fn is_of_empty_namespace(record: &Record) -> bool {
    match record {
        Record::Namespace(_)
        | Record::NamespaceName(_)
        | Record::Import(_)
        | Record::NexusEndpoint(_)
        | Record::NexusEndpointName(_)
        | Record::QueueConfig(_)
        | Record::ClosedQueue(_)
        | Record::Deployment(_)
        | Record::DeploymentVersion(_)
        | Record::QueueVersions(_)
        | Record::BatchJob(_)
        | Record::NamespacePacks(_)
        | Record::QueuedPack(_)
        | Record::PackObject(_)
        | Record::BatchProgress(_) => true,
        Record::Pack(pack) => pack.has_archived(),
        Record::Visibility(row) => row.run.kind == ExecutionKind::BatchJob,
        Record::Due(due)
            if due.run.kind == ExecutionKind::BatchJob
                || matches!(due.kind, DueKind::Drainage(_)) =>
        {
            true
        }
        other => is_of_cluster(other),
    }
}

#[test]
fn deleted_runs_leave_the_records_of_an_empty_namespace() {
    for seed in 0..WALKS {
        let mut walk = Walk::of_version(seed, ENGINE_VERSION);
        walk.delete_runs();
        let faults = walk.faults(is_of_empty_namespace);
        assert!(faults.is_empty(), "seed {seed}: {faults:#?}");
    }
}

#[test]
fn deleted_namespaces_leave_no_record() {
    for seed in 0..WALKS {
        let mut walk = Walk::of_version(seed, ENGINE_VERSION);
        walk.delete_namespaces();
        let faults = walk.faults(is_of_cluster);
        assert!(faults.is_empty(), "seed {seed}: {faults:#?}");
    }
}

#[test]
fn the_invariants_find_what_engine_version_3_leaves() {
    let mut found = String::new();
    for seed in 0..WALKS / 2 {
        let mut walk = Walk::of_version(seed, 3);
        if seed.is_multiple_of(2) {
            walk.delete_runs();
        } else {
            walk.delete_namespaces();
        }
        found.extend(walk.strict_violations());
    }
    for sign in ["Retention", "CallRetry", "QueueTask", "nothing will call"] {
        assert!(found.contains(sign), "{sign}: {found}");
    }
}
