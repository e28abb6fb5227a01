//! Plays the server for one run: keeps the history, and creates the workflow tasks.

use prost::{Message as _, Name};
use std::sync::Arc;
use steadfast_proto::temporal::command::v1::Command;
use steadfast_proto::temporal::command::v1::command::Attributes as Given;
use steadfast_proto::temporal::common::v1::{Payloads, RetryPolicy, WorkflowType};
use steadfast_proto::temporal::enums::v1::{CommandType, EventType};
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::history::v1::{self as history, HistoryEvent};
use steadfast_proto::temporal::protocol::v1::Message;
use steadfast_proto::temporal::protocol::v1::message::SequencingId;
use steadfast_proto::temporal::query::v1::{WorkflowQuery, WorkflowQueryResult};
use steadfast_proto::temporal::update::v1::{self as update, Acceptance, Response};
use steadfast_sdk::DataConverter;
use steadfast_sdk::converter::{Arguments, Converter};
use steadfast_sdk::executor::{Completion, Run, Setup, Task, TaskFailure};
use steadfast_sdk::workflow::definition::{AnyWorkflow, Registered, WorkflowImpl};
use steadfast_sdk::workflow::interceptor::WorkflowInterceptors;

/// One run of a workflow, with its history.
pub(crate) struct ScriptedRun {
    workflow: Arc<dyn AnyWorkflow>,
    interceptors: WorkflowInterceptors,
    /// The run that a worker would have in its cache.
    kept: Run,
    events: Vec<HistoryEvent>,
    /// The messages of the next task.
    messages: Vec<Message>,
}

pub(crate) fn encode_payloads(given: impl Arguments) -> Option<Payloads> {
    let payloads = given.to_payloads(&Converter::default()).unwrap();
    Some(Payloads { payloads })
}

/// Returns the request of an update.
pub(crate) fn request(update_id: &str, name: &str, input: impl Arguments) -> update::Request {
    update::Request {
        meta: Some(update::Meta {
            update_id: update_id.to_string(),
            ..Default::default()
        }),
        input: Some(update::Input {
            name: name.to_string(),
            args: encode_payloads(input),
            ..Default::default()
        }),
        ..Default::default()
    }
}

fn new_run(workflow: &Arc<dyn AnyWorkflow>, interceptors: &WorkflowInterceptors) -> Run {
    let setup = Setup {
        data: DataConverter::default(),
        namespace: "default".to_string(),
        task_queue: "tests".to_string(),
        workflow_id: "workflow".to_string(),
        run_id: "run".to_string(),
        interceptors: interceptors.clone(),
    };
    Run::new(Arc::clone(workflow), setup)
}

fn handle_task(run: &mut Run, task: &Task) -> Result<Completion, TaskFailure> {
    run.handle(task)?;
    run.complete(task)
}

/// Returns the types of the commands.
pub(crate) fn types(completion: &Completion) -> Vec<CommandType> {
    let commands = completion.commands.iter();
    commands.map(Command::command_type).collect()
}

/// Returns the ids of the messages about updates: the update id with `accept`, `reject` or `complete`.
pub(crate) fn update_message_ids(completion: &Completion) -> Vec<&str> {
    let messages = completion.messages.iter();
    messages.map(|message| message.id.as_str()).collect()
}

impl ScriptedRun {
    /// Starts a run whose retry policy allows three attempts.
    pub(crate) fn start<W: WorkflowImpl>(input: W::Input) -> Self {
        Self::start_with::<W>(input, WorkflowInterceptors::default())
    }

    /// Starts such a run with interceptors around its code.
    pub(crate) fn start_with<W: WorkflowImpl>(
        input: W::Input,
        interceptors: WorkflowInterceptors,
    ) -> Self {
        let workflow: Arc<dyn AnyWorkflow> = Arc::new(Registered::<W>::default());
        let mut scripted = Self {
            kept: new_run(&workflow, &interceptors),
            workflow,
            interceptors,
            events: Vec::new(),
            messages: Vec::new(),
        };
        let name = W::NAME.to_string();
        let started = history::WorkflowExecutionStartedEventAttributes {
            workflow_type: Some(WorkflowType { name }),
            input: encode_payloads(input),
            original_execution_run_id: "run".to_string(),
            retry_policy: Some(RetryPolicy {
                maximum_attempts: 3,
                ..Default::default()
            }),
            ..Default::default()
        };
        scripted.add_event(Event::WorkflowExecutionStartedEventAttributes(started));
        scripted
    }

    /// Adds an event to the history, and returns its id.
    pub(crate) fn add_event(&mut self, attributes: Event) -> i64 {
        let event_id = i64::try_from(self.events.len()).unwrap() + 1;
        self.events.push(HistoryEvent {
            event_id,
            event_type: type_of(&attributes) as i32,
            attributes: Some(attributes),
            ..Default::default()
        });
        event_id
    }

    /// Returns the history so far.
    pub(crate) fn events(&self) -> Vec<HistoryEvent> {
        self.events.clone()
    }

    pub(crate) fn signal(&mut self, name: &str, input: impl Arguments) {
        let signaled = history::WorkflowExecutionSignaledEventAttributes {
            signal_name: name.to_string(),
            input: encode_payloads(input),
            ..Default::default()
        };
        self.add_event(Event::WorkflowExecutionSignaledEventAttributes(signaled));
    }

    pub(crate) fn cancel(&mut self) {
        let canceled = Default::default();
        self.add_event(Event::WorkflowExecutionCancelRequestedEventAttributes(
            canceled,
        ));
    }

    /// Sends an update with the next task.
    pub(crate) fn update(&mut self, update_id: &str, name: &str, input: impl Arguments) {
        let last = i64::try_from(self.events.len()).unwrap();
        self.messages.push(Message {
            id: format!("{update_id}/request"),
            protocol_instance_id: update_id.to_string(),
            sequencing_id: Some(SequencingId::EventId(last)),
            body: Some(prost_types::Any {
                type_url: format!("type.googleapis.com/{}", update::Request::full_name()),
                value: request(update_id, name, input).encode_to_vec(),
            }),
        });
    }

    /// Returns the id of the last event of a type.
    pub(crate) fn last(&self, of_type: EventType) -> i64 {
        let mut events = self.events.iter().rev();
        let found = events.find(|event| event.event_type() == of_type);
        found.expect("there is such an event").event_id
    }

    /// Runs one workflow task. The cached run answers it, and a new run must give the same answer.
    pub(crate) fn task(&mut self) -> Result<Completion, TaskFailure> {
        self.add_event(Event::WorkflowTaskScheduledEventAttributes(
            Default::default(),
        ));
        self.add_event(Event::WorkflowTaskStartedEventAttributes(Default::default()));
        let mut task = Task {
            events: self.events.clone(),
            messages: std::mem::take(&mut self.messages),
            ..Task::default()
        };
        let replayed = handle_task(&mut new_run(&self.workflow, &self.interceptors), &task);
        let known = self.kept.last_event_id();
        task.events.retain(|event| event.event_id > known);
        let completion = handle_task(&mut self.kept, &task)?;
        let replayed = replayed?;
        assert_eq!(replayed.commands, completion.commands);
        assert_eq!(replayed.messages, completion.messages);
        self.add_event(Event::WorkflowTaskCompletedEventAttributes(
            Default::default(),
        ));
        for command in &completion.commands {
            let mut event = event_of(command, &completion.messages);
            if let Event::WorkflowExecutionUpdateAcceptedEventAttributes(accepted) = &mut event
                && self.has_admitted(&accepted.protocol_instance_id)
            {
                accepted.accepted_request = None;
            }
            self.add_event(event);
        }
        Ok(completion)
    }

    /// Returns whether an event has the request of this update already, from before its acceptance.
    fn has_admitted(&self, update_id: &str) -> bool {
        self.events.iter().any(|event| match &event.attributes {
            Some(Event::WorkflowExecutionUpdateAdmittedEventAttributes(found)) => {
                let meta = found.request.as_ref().and_then(|found| found.meta.as_ref());
                meta.is_some_and(|meta| meta.update_id == update_id)
            }
            _ => false,
        })
    }

    /// Sends a query to the cached run.
    pub(crate) fn query(&mut self, name: &str) -> WorkflowQueryResult {
        let task = Task {
            legacy_query: Some(WorkflowQuery {
                query_type: name.to_string(),
                ..Default::default()
            }),
            ..Task::default()
        };
        let completion = handle_task(&mut self.kept, &task).unwrap();
        completion.legacy_query_result.unwrap()
    }

    /// Replays the whole history with a new run.
    pub(crate) fn replay(&self) {
        let mut run = new_run(&self.workflow, &self.interceptors);
        let task = Task {
            events: self.events.clone(),
            ..Task::default()
        };
        run.handle(&task).unwrap();
        run.is_replayed().unwrap();
    }
}

fn type_of(attributes: &Event) -> EventType {
    use EventType as T;
    match attributes {
        Event::WorkflowExecutionStartedEventAttributes(_) => T::WorkflowExecutionStarted,
        Event::WorkflowExecutionSignaledEventAttributes(_) => T::WorkflowExecutionSignaled,
        Event::WorkflowExecutionCancelRequestedEventAttributes(_) => {
            T::WorkflowExecutionCancelRequested
        }
        Event::WorkflowExecutionUpdateAdmittedEventAttributes(_) => {
            T::WorkflowExecutionUpdateAdmitted
        }
        Event::WorkflowExecutionUpdateAcceptedEventAttributes(_) => {
            T::WorkflowExecutionUpdateAccepted
        }
        Event::WorkflowExecutionUpdateCompletedEventAttributes(_) => {
            T::WorkflowExecutionUpdateCompleted
        }
        Event::WorkflowExecutionCompletedEventAttributes(_) => T::WorkflowExecutionCompleted,
        Event::WorkflowExecutionFailedEventAttributes(_) => T::WorkflowExecutionFailed,
        Event::WorkflowExecutionCanceledEventAttributes(_) => T::WorkflowExecutionCanceled,
        Event::WorkflowExecutionContinuedAsNewEventAttributes(_) => {
            T::WorkflowExecutionContinuedAsNew
        }
        Event::WorkflowTaskScheduledEventAttributes(_) => T::WorkflowTaskScheduled,
        Event::WorkflowTaskStartedEventAttributes(_) => T::WorkflowTaskStarted,
        Event::WorkflowTaskCompletedEventAttributes(_) => T::WorkflowTaskCompleted,
        Event::TimerStartedEventAttributes(_) => T::TimerStarted,
        Event::TimerFiredEventAttributes(_) => T::TimerFired,
        Event::TimerCanceledEventAttributes(_) => T::TimerCanceled,
        Event::ActivityTaskScheduledEventAttributes(_) => T::ActivityTaskScheduled,
        Event::ActivityTaskCancelRequestedEventAttributes(_) => T::ActivityTaskCancelRequested,
        Event::ActivityTaskCompletedEventAttributes(_) => T::ActivityTaskCompleted,
        Event::StartChildWorkflowExecutionInitiatedEventAttributes(_) => {
            T::StartChildWorkflowExecutionInitiated
        }
        Event::ChildWorkflowExecutionStartedEventAttributes(_) => T::ChildWorkflowExecutionStarted,
        Event::ChildWorkflowExecutionCompletedEventAttributes(_) => {
            T::ChildWorkflowExecutionCompleted
        }
        Event::RequestCancelExternalWorkflowExecutionInitiatedEventAttributes(_) => {
            T::RequestCancelExternalWorkflowExecutionInitiated
        }
        Event::NexusOperationScheduledEventAttributes(_) => T::NexusOperationScheduled,
        Event::NexusOperationStartedEventAttributes(_) => T::NexusOperationStarted,
        Event::NexusOperationCompletedEventAttributes(_) => T::NexusOperationCompleted,
        Event::NexusOperationCancelRequestedEventAttributes(_) => T::NexusOperationCancelRequested,
        Event::NexusOperationCancelRequestCompletedEventAttributes(_) => {
            T::NexusOperationCancelRequestCompleted
        }
        Event::NexusOperationCancelRequestFailedEventAttributes(_) => {
            T::NexusOperationCancelRequestFailed
        }
        Event::WorkflowExecutionPausedEventAttributes(_) => T::WorkflowExecutionPaused,
        Event::WorkflowExecutionUnpausedEventAttributes(_) => T::WorkflowExecutionUnpaused,
        Event::WorkflowExecutionOptionsUpdatedEventAttributes(_) => {
            T::WorkflowExecutionOptionsUpdated
        }
        other => panic!("no test has {other:?}"),
    }
}

/// Returns the event for a command, with the fields that workers read.
fn event_of(command: &Command, messages: &[Message]) -> Event {
    match command.attributes.clone().unwrap() {
        Given::ScheduleActivityTaskCommandAttributes(given) => {
            Event::ActivityTaskScheduledEventAttributes(
                history::ActivityTaskScheduledEventAttributes {
                    activity_id: given.activity_id,
                    activity_type: given.activity_type,
                    ..Default::default()
                },
            )
        }
        Given::RequestCancelActivityTaskCommandAttributes(given) => {
            Event::ActivityTaskCancelRequestedEventAttributes(
                history::ActivityTaskCancelRequestedEventAttributes {
                    scheduled_event_id: given.scheduled_event_id,
                    ..Default::default()
                },
            )
        }
        Given::StartTimerCommandAttributes(given) => {
            Event::TimerStartedEventAttributes(history::TimerStartedEventAttributes {
                timer_id: given.timer_id,
                ..Default::default()
            })
        }
        Given::CancelTimerCommandAttributes(given) => {
            Event::TimerCanceledEventAttributes(history::TimerCanceledEventAttributes {
                timer_id: given.timer_id,
                ..Default::default()
            })
        }
        Given::StartChildWorkflowExecutionCommandAttributes(given) => {
            Event::StartChildWorkflowExecutionInitiatedEventAttributes(
                history::StartChildWorkflowExecutionInitiatedEventAttributes {
                    workflow_id: given.workflow_id,
                    workflow_type: given.workflow_type,
                    ..Default::default()
                },
            )
        }
        Given::ProtocolMessageCommandAttributes(given) => {
            let mut messages = messages.iter();
            update_event(
                messages
                    .find(|message| message.id == given.message_id)
                    .unwrap(),
            )
        }
        Given::RequestCancelExternalWorkflowExecutionCommandAttributes(given) => {
            let mut initiated =
                history::RequestCancelExternalWorkflowExecutionInitiatedEventAttributes::default();
            initiated
                .workflow_execution
                .get_or_insert_default()
                .workflow_id = given.workflow_id;
            Event::RequestCancelExternalWorkflowExecutionInitiatedEventAttributes(initiated)
        }
        other => nexus_event_of(other),
    }
}

fn nexus_event_of(command: Given) -> Event {
    match command {
        Given::ScheduleNexusOperationCommandAttributes(given) => {
            Event::NexusOperationScheduledEventAttributes(
                history::NexusOperationScheduledEventAttributes {
                    service: given.service,
                    operation: given.operation,
                    ..Default::default()
                },
            )
        }
        Given::RequestCancelNexusOperationCommandAttributes(given) => {
            Event::NexusOperationCancelRequestedEventAttributes(
                history::NexusOperationCancelRequestedEventAttributes {
                    scheduled_event_id: given.scheduled_event_id,
                    ..Default::default()
                },
            )
        }
        last => last_event_of(last),
    }
}

fn last_event_of(command: Given) -> Event {
    match command {
        Given::CompleteWorkflowExecutionCommandAttributes(_) => {
            Event::WorkflowExecutionCompletedEventAttributes(Default::default())
        }
        Given::FailWorkflowExecutionCommandAttributes(_) => {
            Event::WorkflowExecutionFailedEventAttributes(Default::default())
        }
        Given::CancelWorkflowExecutionCommandAttributes(_) => {
            Event::WorkflowExecutionCanceledEventAttributes(Default::default())
        }
        Given::ContinueAsNewWorkflowExecutionCommandAttributes(given) => {
            Event::WorkflowExecutionContinuedAsNewEventAttributes(
                history::WorkflowExecutionContinuedAsNewEventAttributes {
                    workflow_type: given.workflow_type,
                    ..Default::default()
                },
            )
        }
        other => panic!("no test has {other:?}"),
    }
}

fn update_event(message: &Message) -> Event {
    let update_id = message.protocol_instance_id.clone();
    let body = message.body.clone().unwrap();
    if message.id.ends_with("/accept") {
        let accepted = Acceptance::decode(&body.value[..]).unwrap();
        return Event::WorkflowExecutionUpdateAcceptedEventAttributes(
            history::WorkflowExecutionUpdateAcceptedEventAttributes {
                protocol_instance_id: update_id,
                accepted_request_message_id: accepted.accepted_request_message_id,
                accepted_request_sequencing_event_id: accepted.accepted_request_sequencing_event_id,
                accepted_request: accepted.accepted_request,
            },
        );
    }
    let response = Response::decode(&body.value[..]).unwrap();
    Event::WorkflowExecutionUpdateCompletedEventAttributes(
        history::WorkflowExecutionUpdateCompletedEventAttributes {
            meta: response.meta,
            outcome: response.outcome,
            ..Default::default()
        },
    )
}
