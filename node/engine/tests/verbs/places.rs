//! The limits of running work in scripts.

use super::{Args, Script};
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::places::read;
use steadfast_proto::temporal::common::v1::Priority;
use steadfast_proto::temporal::taskqueue::v1::ConcurrencyLimit;
use steadfast_proto::temporal::workflowservice::v1::update_task_queue_config_request::ConcurrencyLimitUpdate;

/// `priority=` and `key=`, the fairness key.
pub(super) fn priority(args: &Args) -> Option<Priority> {
    let (priority, key) = (args.get("priority"), args.get("key"));
    (priority.is_some() || key.is_some()).then(|| Priority {
        priority_key: priority.map_or(0, |it| it.parse().unwrap()),
        fairness_key: key.unwrap_or_default(),
        ..Default::default()
    })
}

/// `running=`, with a number or `none`.
pub(super) fn concurrency(args: &Args) -> Option<ConcurrencyLimitUpdate> {
    let limit = args.get("running")?.parse().ok();
    Some(ConcurrencyLimitUpdate {
        concurrency_limit: limit.map(|concurrent_tasks| ConcurrencyLimit { concurrent_tasks }),
        reason: "a test".to_owned(),
    })
}

/// `places`: prints the limits with their counts, and the runs that wait.
pub(super) fn show(script: &mut Script) {
    let (memory, default) = (&script.world.memory, NamespaceNumber(2));
    let mut lines = Vec::new();
    for (rule, counts) in read::workflow_rules(memory, default).unwrap() {
        let (name, running, waiting) = (rule.name, counts.running, counts.waiting);
        lines.push(format!("rule {name}: {running} run, {waiting} wait"));
    }
    let mut runs = script.world.runs();
    runs.sort_by_key(|run| run.run.number);
    for run in runs {
        if let Some(wait) = read::wait_of(memory, &run).unwrap() {
            let (id, key, ahead) = (run.run.id, wait.lane.key, wait.ahead);
            lines.push(format!("{id} waits for {key:?} behind {ahead}"));
        }
    }
    for (queue, limit) in read::activity_limits(memory, default).unwrap() {
        let running = read::running_activities(memory, &queue, None).unwrap();
        let (name, most) = (queue.name, limit.running);
        lines.push(format!("queue {name}: {running} run of {most:?}"));
    }
    script.say(lines.join("\n"));
}
