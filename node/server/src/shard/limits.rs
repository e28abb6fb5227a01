//! Lists the limits of running work with their counts, for the admin API and for the metrics.

use super::work_metrics::BACKLOG_MAX;
pub(crate) use super::work_metrics::COUNTED_TASKS_MAX;
use super::{Core, View};
use crate::telemetry::{LABELS_MAX, Page};
use steadfast_engine::Fault;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::places::read::{activity_limits, running_activities, workflow_rules};
use steadfast_engine::read::{namespace, queue};
use steadfast_proto::internal::admin::v1 as wire;

/// Limits the namespaces that the metrics read.
const NAMESPACES_MAX: usize = 10_000;

/// Returns the limits of a namespace. Counts at most `tasks_left` waiting activities.
pub(crate) fn describe(
    view: &View,
    number: NamespaceNumber,
    tasks_left: &mut usize,
) -> Result<wire::DescribeLimitsResponse, Fault> {
    let mut answer = wire::DescribeLimitsResponse::default();
    for (rule, counts) in workflow_rules(view, number)? {
        answer.workflow_limits.push(wire::WorkflowLimit {
            per: rule.per(),
            name: rule.name,
            workflow_type: rule.workflow_type.unwrap_or_default(),
            task_queue: rule.task_queue.unwrap_or_default(),
            running_max: rule.running,
            waiting_max: rule.waiting,
            running: counts.running,
            waiting: counts.waiting,
        });
    }
    let limits = activity_limits(view, number)?;
    let share = (*tasks_left / limits.len().max(1)).clamp(1, BACKLOG_MAX);
    for (queue, limit) in limits {
        let waiting = queue::backlog(view, &queue, share + 1)?.count;
        *tasks_left = tasks_left.saturating_sub(waiting);
        answer.activity_limits.push(wire::ActivityLimit {
            running_max: limit.running,
            per_fairness_key_max: limit.per_fairness_key,
            running: running_activities(view, &queue, None)?,
            waiting: waiting.min(share) as u64,
            has_more_waiting: waiting > share,
            task_queue: queue.name,
        });
    }
    Ok(answer)
}

/// The labels of a limit, and its running and waiting work.
type Row = ([String; 3], u64, u64);

pub(super) fn render(core: &Core, page: &mut Page) {
    let rows = core.in_office().then(|| rows(&core.view()).ok());
    let rows = rows.flatten().unwrap_or_default();
    let running = rows.iter().map(|row| (row.0.each_ref(), row.1 as f64));
    page.gauges("steadfast_limit_running", running);
    let waiting = rows.iter().map(|row| (row.0.each_ref(), row.2 as f64));
    page.gauges("steadfast_limit_waiting", waiting);
}

fn rows(view: &View) -> Result<Vec<Row>, Fault> {
    let (mut rows, mut tasks_left) = (Vec::new(), COUNTED_TASKS_MAX);
    for found in namespace::page(view, NamespaceNumber(0), NAMESPACES_MAX)? {
        if found.is_deleted() || found.name == steadfast_engine::namespace::SYSTEM_NAMESPACE {
            continue;
        }
        let limits = describe(view, found.number, &mut tasks_left)?;
        let labels = |work: &str, name| [found.name.clone(), work.to_owned(), name];
        for it in limits.workflow_limits {
            rows.push((labels("workflow", it.name), it.running, it.waiting));
        }
        for it in limits.activity_limits {
            rows.push((labels("activity", it.task_queue), it.running, it.waiting));
        }
        if rows.len() >= LABELS_MAX {
            rows.truncate(LABELS_MAX);
            break;
        }
    }
    Ok(rows)
}
