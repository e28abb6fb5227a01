//! `steadfast bench --known`: workflows whose ids and payloads follow from their numbers. So a later
//! call can check what a cluster has kept, and needs no record of the first call.

use super::terminated::retry;
use super::{BenchArgs, MoreArgs};
use crate::cli::{Failure, say};
use futures::{StreamExt, TryStreamExt, stream};
use std::time::{Duration, SystemTime};
use steadfast_proto::temporal::common::v1::{Payloads, WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::{HistoryEvent, history_event::Attributes};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::RawClient;
use steadfast_sdk::client::{execution, payloads};
use tokio::time::sleep;
use tonic::{Code, Status};

const CALL_LIMIT: Duration = Duration::from_secs(60);
/// The pause between two starts of [`Action::Announce`].
const ANNOUNCE_PAUSE: Duration = Duration::from_millis(5);

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(super) enum Action {
    /// Start each workflow, send it the --signals, and terminate it
    Fill,
    /// Read each history of `fill`, and compare it with what was sent
    Compare,
    /// Start one workflow after the other, and print when each was acknowledged
    Announce,
    /// Count the workflows before the first one that is missing
    Count,
}

/// One workflow, and what it is sent.
#[derive(Debug, Clone, Copy)]
struct Known {
    number: u64,
    signals: u64,
    payload_bytes: usize,
}

/// Acts on --workflows runs, from the number --first on.
pub(super) async fn run(
    client: &RawClient,
    action: Action,
    args: &BenchArgs,
    more: &MoreArgs,
) -> Result<(), Failure> {
    let all = (more.first..more.first.saturating_add(args.workflows)).map(|number| Known {
        number,
        signals: args.signals,
        payload_bytes: args.payload_bytes as usize,
    });
    let in_flight = args.in_flight as usize;
    let completed = match action {
        Action::Fill => for_each(all, in_flight, |known| known.fill(client)).await,
        Action::Compare => for_each(all, in_flight, |known| known.compare(client)).await,
        Action::Announce => for_each(all, 1, |known| known.announce(client)).await,
        Action::Count => count(all, client).await,
    };
    let completed = completed.map_err(Failure::failed)?;
    say(&serde_json::json!({ "completed": completed }).to_string());
    Ok(())
}

async fn for_each<Done: Future<Output = Result<(), Status>>>(
    all: impl Iterator<Item = Known>,
    in_flight: usize,
    act: impl Fn(Known) -> Done,
) -> Result<u64, Status> {
    let done = stream::iter(all).map(act).buffer_unordered(in_flight);
    done.try_fold(0, async |count, ()| Ok(count + 1)).await
}

async fn count(all: impl Iterator<Item = Known>, client: &RawClient) -> Result<u64, Status> {
    let mut count = 0;
    for known in all {
        match client.history(known.execution(), CALL_LIMIT).await {
            Ok(_) => count += 1,
            Err(status) if status.code() == Code::NotFound => break,
            Err(status) => return Err(status),
        }
    }
    Ok(count)
}

impl Known {
    fn id(self) -> String {
        format!("known-{}", self.number)
    }

    fn execution(self) -> WorkflowExecution {
        execution(&self.id(), "")
    }

    /// Returns the input of the start (0) or of a signal. It does not compress.
    fn payload(self, index: u64) -> Payloads {
        let mut state = (self.number << 32 | index).wrapping_mul(0x2545_f491_4f6c_dd1d);
        let mut bytes = vec![0; self.payload_bytes.next_multiple_of(8)];
        for word in bytes.as_chunks_mut::<8>().0 {
            // This is SplitMix64.
            state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
            *word = (mixed ^ (mixed >> 31)).to_le_bytes();
        }
        payloads(&bytes[..self.payload_bytes])
    }

    async fn start(self, client: &RawClient) -> Result<(), Status> {
        let request = wire::StartWorkflowExecutionRequest {
            namespace: client.namespace().to_owned(),
            workflow_id: self.id(),
            request_id: self.id(),
            workflow_type: Some(WorkflowType {
                name: "bench".into(),
            }),
            task_queue: Some(TaskQueue {
                name: "bench-known".into(),
                ..Default::default()
            }),
            input: Some(self.payload(0)),
            ..Default::default()
        };
        let service = || client.service(self.number as usize);
        retry(async || service().start_workflow_execution(request.clone()).await).await
    }

    async fn announce(self, client: &RawClient) -> Result<(), Status> {
        self.start(client).await?;
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        say(&format!("acknowledged {}", now.as_millis()));
        sleep(ANNOUNCE_PAUSE).await;
        Ok(())
    }

    async fn fill(self, client: &RawClient) -> Result<(), Status> {
        self.start(client).await?;
        for index in 1..=self.signals {
            let input = Some(self.payload(index));
            let signal = client.signal(self.execution(), "bench", input, CALL_LIMIT);
            signal.await?;
        }
        match retry(async || client.terminate(self.execution(), "", CALL_LIMIT).await).await {
            // An earlier try has terminated the workflow.
            Err(status) if status.code() == Code::NotFound => Ok(()),
            ended => ended,
        }
    }

    async fn compare(self, client: &RawClient) -> Result<(), Status> {
        let events = client.history(self.execution(), CALL_LIMIT).await?;
        let signals = (1..=self.signals).map(|index| {
            let input = Some(self.payload(index));
            (EventType::WorkflowExecutionSignaled, input)
        });
        let begin = [
            (EventType::WorkflowExecutionStarted, Some(self.payload(0))),
            (EventType::WorkflowTaskScheduled, None),
        ];
        let end = [(EventType::WorkflowExecutionTerminated, None)];
        let sent = (1..).zip(begin.into_iter().chain(signals).chain(end));
        let numbered = |event: HistoryEvent| (event.event_id, (event.event_type(), input(event)));
        if events.into_iter().map(numbered).eq(sent) {
            return Ok(());
        }
        let text = format!("the history of {} is not what was sent", self.id());
        Err(Status::data_loss(text))
    }
}

fn input(event: HistoryEvent) -> Option<Payloads> {
    match event.attributes? {
        Attributes::WorkflowExecutionStartedEventAttributes(started) => started.input,
        Attributes::WorkflowExecutionSignaledEventAttributes(signaled) => signaled.input,
        _ => None,
    }
}
