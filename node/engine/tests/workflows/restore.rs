//! Restores a state in memory, and checks that no worker holds a task afterwards.

use crate::workflows::memory::Memory;
use steadfast_engine::check::check_state;
use steadfast_engine::restore::{OpenRuns, new_cluster, void_activities, void_workflow_task};
use steadfast_engine::tables::keys::{activity_prefix, prefix_end};
use steadfast_engine::tables::{ActivityState, Record, Tables, WorkflowTaskPhase};

/// Restores a state into a cluster with this id, as the shell does. Returns the number of open
/// runs.
pub(crate) fn restore(memory: &mut Memory, cluster_id: &str) -> usize {
    let changes = new_cluster(&*memory, cluster_id).unwrap();
    memory.merge(changes);
    let (mut runs, mut open) = (OpenRuns::default(), 0);
    loop {
        let slice = runs.next(&*memory).unwrap();
        if slice.is_empty() {
            break;
        }
        open += slice.len();
        for run in slice {
            if let Some(changes) = void_workflow_task(&*memory, &run).unwrap() {
                memory.merge(changes);
            }
            let mut from = None;
            while let Some(changes) = void_activities(&*memory, &run, &mut from).unwrap() {
                memory.merge(changes);
            }
        }
    }
    assert_eq!(check_state(&*memory).unwrap(), [""; 0]);
    for record in memory.0.values() {
        let run = match &**record {
            Record::Run(run) if run.close.is_none() && run.quarantined.is_empty() => run,
            _ => continue,
        };
        // The workers of a copy that is held are those of its source.
        if steadfast_engine::read::namespace::by_number(&*memory, run.run.namespace)
            .unwrap()
            .is_some_and(|it| it.is_importing())
        {
            continue;
        }
        assert!(run.sticky.is_none(), "no worker has it in its cache");
        if let Some(task) = &run.workflow_task {
            assert!(!task.sticky);
            let waits = !matches!(task.phase, WorkflowTaskPhase::Started { .. });
            assert!(waits || task.returned != 0, "no worker has its task");
        }
        let prefix = activity_prefix(&run.run);
        let end = prefix_end(&prefix);
        for (_, record) in memory.scan(&prefix, &end, 1_000, false).unwrap() {
            let started = matches!(&*record, Record::Activity(activity)
                if matches!(activity.state, ActivityState::Started { .. }));
            assert!(!started, "no worker has an activity of it");
        }
    }
    open
}
