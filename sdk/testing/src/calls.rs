//! Counts the running calls of the test's client, on the client's side.

use crate::patience::Patience;
use parking_lot::{Mutex, MutexGuard};
use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::{Answer, ClientInterceptor, Next};
use tonic::Status;

/// Counts calls. Clones share the count.
#[derive(Debug, Clone, Default)]
pub(crate) struct Calls(Arc<State>);

#[derive(Debug, Default)]
struct State {
    patience: Patience,
    under_way: AtomicUsize,
    last: Mutex<Last>,
}

/// When the last call began, and when the last call ended.
#[derive(Debug, Default, Clone, Copy)]
struct Last {
    began: Option<Instant>,
    ended: Option<Instant>,
}

/// Counts a call as running until it is dropped.
struct UnderWay(Calls);

impl Calls {
    /// Returns a counter whose calls end when `patience` gives up all waits.
    pub(crate) fn new(patience: Patience) -> Self {
        Self(Arc::new(State {
            patience,
            ..State::default()
        }))
    }

    /// Returns the number of running calls.
    pub(crate) fn under_way(&self) -> usize {
        self.0.under_way.load(Ordering::SeqCst)
    }

    /// Returns whether a call has ended within this time. Its caller may be about to make the next call.
    pub(crate) fn ended_within(&self, time: Duration) -> bool {
        let ended = self.lock_last().ended;
        ended.is_some_and(|ended| ended.elapsed() < time)
    }

    /// Returns when the last call began. Ignores calls that only continue an earlier wait.
    pub(crate) fn began(&self) -> Option<Instant> {
        self.lock_last().began
    }

    fn begin(&self, request: &dyn Any) -> UnderWay {
        if !continues_wait(request) {
            self.lock_last().began = Some(Instant::now());
        }
        self.0.under_way.fetch_add(1, Ordering::SeqCst);
        UnderWay(self.clone())
    }

    fn lock_last(&self) -> MutexGuard<'_, Last> {
        self.0.last.lock()
    }
}

/// Returns whether a request continues an earlier wait. A long wait takes several calls, because the server
/// holds each call for only a few seconds.
fn continues_wait(request: &dyn Any) -> bool {
    let history = request.downcast_ref::<wire::GetWorkflowExecutionHistoryRequest>();
    history.is_some_and(|history| !history.next_page_token.is_empty())
        || request.is::<wire::PollWorkflowExecutionUpdateRequest>()
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.0.lock_last().ended = Some(Instant::now());
        self.0.0.under_way.fetch_sub(1, Ordering::SeqCst);
    }
}

macro_rules! counted {
    ($($name:ident($request:ident) -> $response:ident;)+) => {
        impl ClientInterceptor for Calls {
            $(fn $name<'a>(
                &'a self,
                request: wire::$request,
                next: Next<'a, wire::$request, wire::$response>,
            ) -> Answer<'a, wire::$response> {
                let under_way = self.begin(&request);
                let answer = self.0.patience.wait_for(next.run(request));
                Box::pin(async move {
                    let answer = answer.await;
                    drop(under_way);
                    answer.unwrap_or_else(|why| Err(Status::aborted(why).into()))
                })
            })+
        }
    };
}

counted! {
    start(StartWorkflowExecutionRequest) -> StartWorkflowExecutionResponse;
    signal_with_start(SignalWithStartWorkflowExecutionRequest)
        -> SignalWithStartWorkflowExecutionResponse;
    signal(SignalWorkflowExecutionRequest) -> SignalWorkflowExecutionResponse;
    query(QueryWorkflowRequest) -> QueryWorkflowResponse;
    update(UpdateWorkflowExecutionRequest) -> UpdateWorkflowExecutionResponse;
    poll_update(PollWorkflowExecutionUpdateRequest) -> PollWorkflowExecutionUpdateResponse;
    update_with_start(ExecuteMultiOperationRequest) -> ExecuteMultiOperationResponse;
    cancel(RequestCancelWorkflowExecutionRequest) -> RequestCancelWorkflowExecutionResponse;
    terminate(TerminateWorkflowExecutionRequest) -> TerminateWorkflowExecutionResponse;
    describe(DescribeWorkflowExecutionRequest) -> DescribeWorkflowExecutionResponse;
    history(GetWorkflowExecutionHistoryRequest) -> GetWorkflowExecutionHistoryResponse;
    history_reverse(GetWorkflowExecutionHistoryReverseRequest)
        -> GetWorkflowExecutionHistoryReverseResponse;
    reset(ResetWorkflowExecutionRequest) -> ResetWorkflowExecutionResponse;
    list(ListWorkflowExecutionsRequest) -> ListWorkflowExecutionsResponse;
    count(CountWorkflowExecutionsRequest) -> CountWorkflowExecutionsResponse;
    create_schedule(CreateScheduleRequest) -> CreateScheduleResponse;
    describe_schedule(DescribeScheduleRequest) -> DescribeScheduleResponse;
    update_schedule(UpdateScheduleRequest) -> UpdateScheduleResponse;
    patch_schedule(PatchScheduleRequest) -> PatchScheduleResponse;
    delete_schedule(DeleteScheduleRequest) -> DeleteScheduleResponse;
    list_schedules(ListSchedulesRequest) -> ListSchedulesResponse;
    start_batch_operation(StartBatchOperationRequest) -> StartBatchOperationResponse;
    stop_batch_operation(StopBatchOperationRequest) -> StopBatchOperationResponse;
    describe_batch_operation(DescribeBatchOperationRequest) -> DescribeBatchOperationResponse;
    list_batch_operations(ListBatchOperationsRequest) -> ListBatchOperationsResponse;
    update_options(UpdateWorkflowExecutionOptionsRequest) -> UpdateWorkflowExecutionOptionsResponse;
    describe_deployment(DescribeWorkerDeploymentRequest) -> DescribeWorkerDeploymentResponse;
    set_current_version(SetWorkerDeploymentCurrentVersionRequest)
        -> SetWorkerDeploymentCurrentVersionResponse;
    set_ramping_version(SetWorkerDeploymentRampingVersionRequest)
        -> SetWorkerDeploymentRampingVersionResponse;
    complete_activity(RespondActivityTaskCompletedRequest)
        -> RespondActivityTaskCompletedResponse;
    complete_activity_by_id(RespondActivityTaskCompletedByIdRequest)
        -> RespondActivityTaskCompletedByIdResponse;
    fail_activity(RespondActivityTaskFailedRequest) -> RespondActivityTaskFailedResponse;
    fail_activity_by_id(RespondActivityTaskFailedByIdRequest)
        -> RespondActivityTaskFailedByIdResponse;
    cancel_activity(RespondActivityTaskCanceledRequest) -> RespondActivityTaskCanceledResponse;
    cancel_activity_by_id(RespondActivityTaskCanceledByIdRequest)
        -> RespondActivityTaskCanceledByIdResponse;
    heartbeat(RecordActivityTaskHeartbeatRequest) -> RecordActivityTaskHeartbeatResponse;
    heartbeat_by_id(RecordActivityTaskHeartbeatByIdRequest)
        -> RecordActivityTaskHeartbeatByIdResponse;
}
