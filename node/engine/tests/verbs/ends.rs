//! Verbs for what follows the end of a run: its notifications and its retention.

use super::{Args, Script, packs};
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::notification::{self, NotificationEnd};
use steadfast_engine::tables::NotificationRuleRef;
use steadfast_engine::{Mutation, Timestamp, read};
use steadfast_proto::temporal::enums::v1::{ActivityExecutionStatus, WorkflowExecutionStatus};

pub(super) fn step(script: &mut Script, args: &Args) {
    match args.verb.as_str() {
        "notifications" => show(script),
        "notified" => end(script, args, NotificationEnd::Sent),
        "drop_notifications" => end(script, args, NotificationEnd::Dropped),
        "current" => current(script, args),
        "reset_points" => reset_points(script),
        "places" => super::places::show(script),
        _ => packs::step(script, args),
    }
}

fn waiting(script: &Script) -> Vec<(NotificationRuleRef, Vec<u64>)> {
    let memory = &script.world.memory;
    let rules = notification::backlogs(memory).map(|backlog| backlog.unwrap().rule);
    let all = |rule: &_| notification::sequences(memory, rule, 0..u64::MAX, 100).unwrap();
    rules.map(|rule| (rule.clone(), all(&rule))).collect()
}

/// `notifications`: prints those that wait, by rule.
fn show(script: &mut Script) {
    for (rule, sequences) in waiting(script) {
        let receiver = notification::receiver(&script.world.memory, &rule).unwrap();
        let url = receiver.map_or_else(|| "nobody".to_owned(), |it| it.url);
        script.say(format!("{} to {url}", rule.name));
        for sequence in sequences {
            let info = notification::workflow(&script.world.memory, &rule, sequence);
            let info = info.unwrap().unwrap();
            let (status, events) = (info.status(), info.history_length);
            let id = info.execution.unwrap().workflow_id;
            script.say(format!("  {id} {status:?}, {events} events"));
        }
    }
}

/// `notified RULE [twice]`, `drop_notifications RULE`: ends all notifications of a rule.
fn end(script: &mut Script, args: &Args, end: NotificationEnd) {
    let mut all = waiting(script).into_iter();
    let (rule, sequences) = all
        .find(|it| Some(&it.0.name) == args.name().as_ref())
        .unwrap();
    let mutation = Mutation::EndNotifications {
        rule,
        sequences,
        end,
    };
    if args.has("twice") {
        script.apply(mutation.clone());
    }
    script.apply(mutation);
}

/// `current [ID]`: prints what a caller finds without a run id.
fn current(script: &mut Script, args: &Args) {
    let (memory, id, namespace) = (&script.world.memory, args.name_or("wf"), NamespaceNumber(2));
    let workflow = read::target::current_run(memory, namespace, &id).unwrap();
    let activity = read::activity::newest_activity_run(memory, namespace, &id).unwrap();
    let workflow = workflow.map(|it| WorkflowExecutionStatus::try_from(it.status).unwrap());
    let activity = activity.map(|it| ActivityExecutionStatus::try_from(it.status).unwrap());
    script.say(match (workflow, activity) {
        (Some(status), _) => format!("workflow {status:?}"),
        (None, Some(status)) => format!("activity {status:?}"),
        (None, None) => "none".to_owned(),
    });
}

/// `reset_points`: prints when the points of each run expire.
fn reset_points(script: &mut Script) {
    for (nth, run) in (1..).zip(script.world.runs()) {
        for point in &run.reset_points {
            let expires =
                (point.expires_at != Timestamp(0)).then(|| script.clock(point.expires_at));
            script.say(format!(
                "run {nth}: {}",
                expires.as_deref().unwrap_or("not known")
            ));
        }
    }
}
