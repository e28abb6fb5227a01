//! What is deleted is gone: after a walk, the deletion of its namespaces leaves none of their records.

use crate::model::walk::Walk;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::tables::{DueKind, keys};
use steadfast_engine::time::Span;
use steadfast_engine::{ENGINE_VERSION, Mutation, Record, resume};

/// Returns whether an item continues a deletion, or ends by itself within a day or a retention.
fn ends_soon(kind: &DueKind) -> bool {
    matches!(
        kind,
        DueKind::NamespaceDeletion { .. }
            | DueKind::Retention
            | DueKind::CallRetry { .. }
            | DueKind::Repair { .. }
            | DueKind::RouteTasks(_)
            | DueKind::RouteActivities { .. }
            | DueKind::Drainage(_)
            | DueKind::ScheduledWorkflowClosed { .. }
    )
}

impl Walk {
    /// Returns the next thing that a leader does. It fires no timer and no time-out: these can be
    /// years away, so the deletion must remove them.
    fn next_duty(&mut self) -> Option<Mutation> {
        if let Some(message) = resume::outbox(&self.memory, None, 1).unwrap().pop() {
            return Some(Mutation::DeliverMessage(message));
        }
        let mut records = self.memory.0.iter();
        let due =
            records.find(|(_, it)| matches!(&***it, Record::Due(due) if ends_soon(&due.kind)));
        if let Some((key, _)) = due {
            self.now = self.now.max(keys::due_time(key).unwrap());
            return Some(Mutation::FireDue(key.clone()));
        }
        self.memory.0.values().find_map(|record| match &**record {
            Record::ReadyCall(ready) => Some(Mutation::DropCall(ready.clone())),
            _ => None,
        })
    }

    fn delete_namespaces(&mut self) {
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
                self.propose(Mutation::DeleteNamespace { number, delay });
            }
        }
    }
}

#[test]
fn deleted_namespaces_leave_no_record() {
    for seed in 0..12 {
        let mut walk = Walk::bootstrapped(seed);
        walk.propose(Mutation::RaiseEngineVersion(ENGINE_VERSION));
        walk.walk(1_000);
        walk.delete_namespaces();
        while let Some(duty) = walk.next_duty() {
            assert!(walk.step < 20_000, "seed {seed}: {duty:?} does not end");
            walk.propose(duty);
        }
        let is_left = |record: &&Record| match record {
            Record::Namespace(namespace) => namespace.number != NamespaceNumber(1),
            Record::NamespaceName(number) => *number != 1,
            Record::Meta(_) | Record::Config(_) | Record::ConfigFile(_) | Record::ApiKey(_) => {
                false
            }
            _ => true,
        };
        let left = walk.memory.0.values().map(|it| &**it).filter(is_left);
        let left: Vec<_> = left
            .map(|it| format!("{:.200}", format!("{it:?}")))
            .collect();
        assert!(left.is_empty(), "seed {seed}: {left:#?}");
    }
}
