//! One attempt to send a notification, or to drop some, up to the mutation that ends them.

use crate::leader::LeaderDuties;
use crate::leader::outgoing::request_timeout;
use crate::notification::{NO_SECRET, signed_post};
use crate::shard::{Class, Core, Office, Unavailable};
use futures::future::BoxFuture;
use std::time::Duration;
use steadfast_engine::Mutation;
use steadfast_engine::notification::{self, NotificationEnd, Receiver};
use steadfast_engine::outgoing::{Call, CallKind, CallOutcome, CallRequest, Target};
use steadfast_engine::tables::NotificationRuleRef as RuleRef;
use steadfast_planted::{Bug, planted};
use tokio::time::sleep;

/// The pause after a mutation that was not accepted.
const PAUSE: Duration = Duration::from_millis(100);
/// Limits the proposals of one end while the leader is overloaded. Then the job is done again.
const PROPOSALS_MAX: usize = 50;

#[derive(Debug)]
pub(super) enum Job {
    Send(Receiver, u64),
    Drop(Vec<u64>),
}

/// The error says why the notifications may still wait.
pub(super) type Finished = (RuleRef, Job, Result<(), String>);

impl Job {
    pub(super) async fn run(self, core: &Core, office: &Office, rule: RuleRef) -> Finished {
        let end = |sequences: &[u64], end| Mutation::EndNotifications {
            rule: rule.clone(),
            sequences: sequences.to_vec(),
            end,
        };
        let result = match &self {
            Self::Send(receiver, sequence) => match send(core, &rule, receiver, *sequence).await {
                Err(why) if !planted(Bug::NotificationIsLost) => Err(why),
                Ok(()) | Err(_) => {
                    propose(core, office, end(&[*sequence], NotificationEnd::Sent)).await
                }
            },
            Self::Drop(sequences) => {
                let dropped = propose(core, office, end(sequences, NotificationEnd::Dropped)).await;
                let count = sequences.len() as u64;
                dropped.map(|()| {
                    core.telemetry.notifications_dropped.add(count);
                    let (rule, why) = (&rule.name, "their rule or namespace is gone");
                    tracing::warn!(rule, count, "notifications were dropped, because {why}");
                })
            }
        };
        (rule, self, result)
    }
}

async fn send(
    core: &Core,
    rule: &RuleRef,
    receiver: &Receiver,
    sequence: u64,
) -> Result<(), String> {
    let result = match begin(core, rule, receiver, sequence) {
        Ok(call) => match call.await {
            CallOutcome::Accepted => Ok(()),
            CallOutcome::Error { failure, .. } => Err(failure.0.message),
            CallOutcome::Completed { .. }
            | CallOutcome::Started { .. }
            | CallOutcome::Unsuccessful { .. } => Err("the answer is of another call".to_owned()),
        },
        Err(why) => Err(why),
    };
    match result {
        Ok(()) => core.telemetry.notifications_sent.add(1),
        Err(_) => core.telemetry.notifications_failed.add(1),
    }
    result
}

fn begin(
    core: &Core,
    rule: &RuleRef,
    receiver: &Receiver,
    sequence: u64,
) -> Result<BoxFuture<'static, CallOutcome>, String> {
    let (duties, view) = (LeaderDuties::of(core), core.view());
    let secrets = duties.notification_secrets.load_full().ok_or(NO_SECRET)?;
    let outbound = duties.outbound.get();
    let outbound = outbound.ok_or("this node makes no HTTP calls")?;
    let workflow = notification::workflow(&view, rule, sequence).map_err(|it| it.to_string())?;
    let workflow = workflow.ok_or("it has ended meanwhile")?;
    let limit = request_timeout(&view, CallKind::Callback, &receiver.namespace);
    let limit = limit.map_err(|it| it.to_string())?;
    // The receiver compares the time with its own clock, and cluster time can be ahead of all clocks.
    let post = signed_post(&secrets, receiver, &workflow, core.time.clock().wall())?;
    let call = Call {
        attempt: 0,
        deadline: None,
        target: Target::Url(receiver.url.clone()),
        request: CallRequest::Notification(post),
        links: Vec::new(),
    };
    Ok(outbound.call(&view, rule.namespace, call, limit))
}

async fn propose(core: &Core, office: &Office, mutation: Mutation) -> Result<(), String> {
    for _ in 0..PROPOSALS_MAX {
        let is_overloaded = match core.propose(office, Class::Drains, mutation.clone()) {
            Ok(reply) => match reply.await {
                Ok(Ok(Ok(_))) => return Ok(()),
                Ok(_) | Err(_) => false,
            },
            Err(error) => matches!(error, Unavailable::Overloaded),
        };
        sleep(PAUSE).await;
        if !is_overloaded {
            break;
        }
    }
    Err("the cluster could not record its end".to_owned())
}
