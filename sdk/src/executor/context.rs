//! The state of a run, which workflow code can reach while it is polled.

use crate::converter::{Converter, DataConverter};
use crate::executor::local::{Backoff, LocalActivityRequest};
use crate::executor::operation::{
    CancellationType, ChildCancellationType, Kind, Operation, OperationId,
};
use crate::executor::scope::{ScopeId, Scopes};
use crate::failure::{Failure, Result};
use crate::workflow::Info;
use futures::future::LocalBoxFuture;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::Location;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::SystemTime;
use steadfast_proto::temporal::command::v1::Command;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::common::v1::{Payload, SearchAttributes};
use steadfast_proto::temporal::protocol::v1::Message;
use steadfast_proto::temporal::sdk::v1::EventGroupMarker;

thread_local! {
    static CURRENT: RefCell<Option<Rc<Context>>> = const { RefCell::new(None) };
}

/// The context of one run. The functions of `workflow` use it.
pub(crate) struct Context {
    /// Converts values to payloads.
    pub(crate) converter: Converter,
    /// Converts values and failures, and applies the codec.
    pub(crate) data: DataConverter,
    /// All mutable state. It must not be borrowed while workflow code runs.
    pub(crate) state: RefCell<State>,
}

/// A command that workflow code issued.
#[derive(Debug, Clone)]
pub(crate) struct Issued {
    /// The operation that the command begins or cancels.
    pub(crate) operation: Option<OperationId>,
    pub(crate) command: Command,
}

/// A condition that workflow code waits for.
pub(crate) struct Condition {
    predicate: Option<Box<dyn FnMut() -> bool>>,
    waker: Waker,
    met: bool,
    /// The line of the workflow's code that waits.
    pub(crate) place: &'static Location<'static>,
}

/// The last numbers that were used for the ids of activities and timers.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Counters {
    pub(crate) activity: u32,
    pub(crate) timer: u32,
}

/// The mutable state of a run.
pub(crate) struct State {
    pub(crate) info: Info,
    pub(crate) now: SystemTime,
    pub(crate) replaying: bool,
    /// Why the workflow task must fail: the code made a call that can never work.
    pub(crate) refused: Option<String>,
    /// The name of the read-only code that runs now, a query or a validator; `None` for other code.
    pub(crate) read_only: Option<&'static str>,
    /// Read-only code tried to change the workflow.
    pub(crate) overstepped: bool,
    pub(crate) random: ChaCha8Rng,
    pub(crate) counters: Counters,
    pub(crate) next_operation: OperationId,
    pub(crate) operations: BTreeMap<OperationId, Operation>,
    pub(crate) conditions: BTreeMap<OperationId, Condition>,
    pub(crate) scopes: Scopes,
    /// The commands of the current activation.
    pub(crate) commands: Vec<Issued>,
    pub(crate) messages: Vec<Message>,
    /// The ids of all updates that began, except for rejected updates.
    pub(crate) updates: BTreeSet<String>,
    pub(crate) event_group_markers: Vec<EventGroupMarker>,
    pub(crate) spawned: Vec<LocalBoxFuture<'static, ()>>,
    pub(crate) local_requests: Vec<(OperationId, LocalActivityRequest)>,
    pub(crate) local_cancels: Vec<u32>,
    pub(crate) backoffs: BTreeMap<OperationId, Backoff>,
    /// The patches with a marker in the part of the history that was read.
    pub(crate) patches_in_history: BTreeSet<String>,
    /// For each patch that the code asked about, whether the patched code runs.
    pub(crate) patches: BTreeMap<String, bool>,
    pub(crate) search_attributes: SearchAttributes,
    pub(crate) memo: BTreeMap<String, Payload>,
    pub(crate) cancel_reason: Option<String>,
    /// The workflow is pinned, and new workflows go to another version.
    pub(crate) target_version_changed: bool,
    /// The number of signal and update handlers that have not ended.
    pub(crate) handlers: usize,
    /// The run is being dropped. A future that is dropped then does not cancel its operation.
    pub(crate) closing: bool,
}

/// Makes the context current on this thread until this guard is dropped.
pub(crate) struct Entered(Option<Rc<Context>>);

impl Drop for Entered {
    fn drop(&mut self) {
        CURRENT.with(|current| current.replace(self.0.take()));
    }
}

impl Context {
    pub(crate) fn new(data: DataConverter, info: Info) -> Rc<Self> {
        let seed = seed(&info.original_run_id);
        let search_attributes = info.search_attributes.clone();
        let memo = info.memo.clone().into_iter().collect();
        let state = State {
            now: info.start_time,
            info,
            replaying: true,
            refused: None,
            read_only: None,
            overstepped: false,
            random: ChaCha8Rng::from_seed(seed),
            counters: Counters::default(),
            next_operation: 0,
            operations: BTreeMap::new(),
            conditions: BTreeMap::new(),
            scopes: Scopes::new(),
            commands: Vec::new(),
            messages: Vec::new(),
            updates: BTreeSet::new(),
            event_group_markers: Vec::new(),
            spawned: Vec::new(),
            local_requests: Vec::new(),
            local_cancels: Vec::new(),
            backoffs: BTreeMap::new(),
            patches_in_history: BTreeSet::new(),
            patches: BTreeMap::new(),
            search_attributes,
            memo,
            cancel_reason: None,
            target_version_changed: false,
            handlers: 0,
            closing: false,
        };
        Rc::new(Self {
            converter: data.converter().clone(),
            data,
            state: RefCell::new(state),
        })
    }

    /// Returns the run whose code is polled on this thread.
    ///
    /// # Panics
    /// Outside of workflow code.
    pub(crate) fn current() -> Rc<Context> {
        let found = CURRENT.with(|current| current.borrow().clone());
        found.expect("functions of `workflow` are for workflow code, while a worker runs it")
    }

    pub(crate) fn enter(self: &Rc<Self>) -> Entered {
        Entered(CURRENT.with(|current| current.replace(Some(Rc::clone(self)))))
    }

    /// Returns the next operation id. Only the order of calls decides it, so a replay gets the same ids.
    pub(crate) fn next_id(&self) -> OperationId {
        let mut state = self.state.borrow_mut();
        state.next_operation += 1;
        state.next_operation
    }

    /// Adds an operation to the current scope. Fails when that scope is cancelled.
    ///
    /// # Panics
    /// In read-only code.
    pub(crate) fn begin(&self, kind: Kind) -> Result<OperationId> {
        self.assert_may_change();
        let id = self.next_id();
        let mut state = self.state.borrow_mut();
        let scope = state.scopes.current;
        let operation = Operation::new(scope, kind);
        if state.scopes.get(scope).canceled.is_some() {
            return Err(operation.canceled_failure());
        }
        state.operations.insert(id, operation);
        Ok(id)
    }

    /// Like [`Context::begin`], but also stores the line of the workflow's code that waits for the operation.
    pub(crate) fn begin_at(
        &self,
        kind: Kind,
        place: &'static Location<'static>,
    ) -> Result<OperationId> {
        let id = self.begin(kind)?;
        if let Some(operation) = self.state.borrow_mut().operations.get_mut(&id) {
            operation.place = Some(place);
        }
        Ok(id)
    }

    /// Fails the workflow task with a message for the author of the workflow.
    ///
    /// # Panics
    /// In read-only code.
    pub(crate) fn fail_task(&self, message: String) {
        self.assert_may_change();
        self.state.borrow_mut().refused.get_or_insert(message);
    }

    /// Adds a command to the current activation.
    pub(crate) fn issue(&self, operation: Option<OperationId>, attributes: Attributes) {
        self.issue_with(operation, attributes, None);
    }

    /// Adds a command with a summary for people.
    pub(crate) fn issue_with(
        &self,
        operation: Option<OperationId>,
        attributes: Attributes,
        summary: Option<Payload>,
    ) {
        self.assert_may_change();
        let mut state = self.state.borrow_mut();
        let mut command = super::matching::command_of(attributes);
        command.event_group_markers = state.event_group_markers.clone();
        command.user_metadata =
            summary.map(|summary| steadfast_proto::temporal::sdk::v1::UserMetadata {
                summary: Some(summary),
                details: None,
            });
        state.commands.push(Issued { operation, command });
    }

    /// Runs read-only code. Afterwards it restores the counters and the random generator, since a replay does
    /// not run this code. The code must not panic.
    pub(crate) fn run_read_only<T>(&self, what: &'static str, code: impl FnOnce() -> T) -> T {
        let before = {
            let mut state = self.state.borrow_mut();
            (state.read_only, state.overstepped) = (Some(what), false);
            (state.counters, state.random.clone())
        };
        let seen = code();
        let mut state = self.state.borrow_mut();
        state.read_only = None;
        (state.counters, state.random) = before;
        seen
    }

    /// # Panics
    /// In read-only code.
    pub(crate) fn assert_may_change(&self) {
        let mut state = self.state.borrow_mut();
        if let Some(what) = state.read_only {
            state.overstepped = true;
            drop(state);
            panic!("{what} may look at the workflow, but not make it do anything");
        }
    }

    /// Returns the result of an operation that has ended. Otherwise wakes `waker` when it ends.
    pub(crate) fn poll(&self, id: OperationId, waker: &Waker) -> Poll<Result<Vec<Payload>>> {
        let mut state = self.state.borrow_mut();
        let operation = state
            .operations
            .get_mut(&id)
            .expect("an operation lives as long as its future");
        match operation.resolution.take() {
            Some(resolution) => {
                state.operations.remove(&id);
                Poll::Ready(resolution)
            }
            None => {
                operation.waker = Some(waker.clone());
                Poll::Pending
            }
        }
    }

    /// Handles the drop of an operation's future: cancels the operation if it has not ended.
    pub(crate) fn forget_operation(&self, id: OperationId) {
        let Ok(state) = self.state.try_borrow() else {
            return;
        };
        let open = match state.operations.get(&id) {
            Some(operation) => !operation.is_over(),
            None => return,
        };
        let closing = state.closing;
        drop(state);
        if open && !closing {
            self.cancel_operation(id);
        }
        let mut state = self.state.borrow_mut();
        let Some(operation) = state.operations.get_mut(&id) else {
            return;
        };
        operation.abandoned = true;
        if operation.is_over() {
            state.operations.remove(&id);
        }
    }

    /// Cancels a scope, the scopes inside it, and all operations that began in them.
    pub(crate) fn cancel_scope(&self, scope: ScopeId, reason: &str) {
        self.assert_may_change();
        let reached = self.state.borrow_mut().scopes.cancel(scope, reason);
        let within: Vec<OperationId> = self
            .state
            .borrow()
            .operations
            .iter()
            .filter(|(_, operation)| reached.contains(&operation.scope) && !operation.is_over())
            .map(|(id, _)| *id)
            .collect();
        for id in within {
            self.cancel_operation(id);
        }
    }

    /// Cancels an operation. If its command was not sent yet, removes the command.
    pub(crate) fn cancel_operation(&self, id: OperationId) {
        let mut state = self.state.borrow_mut();
        let Some(operation) = state.operations.get_mut(&id) else {
            return;
        };
        if operation.canceled || operation.is_over() {
            return;
        }
        operation.canceled = true;
        let failure = operation.canceled_failure();
        let unsent = state
            .commands
            .iter()
            .position(|issued| issued.operation == Some(id));
        let operation = state.operations.get_mut(&id).expect("it was there");
        let kind = &operation.kind;
        if matches!(kind, Kind::Nexus(_)) {
            drop(state);
            return self.cancel_nexus_operation(id, unsent, failure);
        }
        if let Some(index) = unsent
            && !matches!(kind, Kind::ChildStart { .. })
        {
            operation.resolve(Err(failure.clone()));
            if let Kind::Child(child) = &operation.kind {
                let start = child.start;
                if let Some(start) = state.operations.get_mut(&start) {
                    start.resolve(Err(failure));
                }
            }
            state.commands.remove(index);
            return;
        }
        drop(state);
        self.cancel_sent(id, failure);
    }

    /// Cancels an operation that the server or the worker has already begun.
    fn cancel_sent(&self, id: OperationId, failure: Failure) {
        use super::matching::{cancel_activity, cancel_child, cancel_timer};
        let mut state = self.state.borrow_mut();
        let operation = state.operations.get_mut(&id).expect("it was there");
        let command = match &operation.kind {
            Kind::Timer { timer_id } => {
                let command = (!operation.ended).then(|| cancel_timer(timer_id));
                operation.resolve(Err(failure));
                command
            }
            // The event that ended the operation is already known and gives the result.
            Kind::Activity { .. } | Kind::Child(_) if operation.ended => None,
            Kind::Activity {
                scheduled_event_id,
                cancellation,
                ..
            } => {
                let command = match cancellation {
                    CancellationType::Abandon => None,
                    CancellationType::TryCancel | CancellationType::WaitCancellationCompleted => {
                        Some(cancel_activity(*scheduled_event_id))
                    }
                };
                if *cancellation != CancellationType::WaitCancellationCompleted {
                    operation.resolve(Err(failure));
                }
                command
            }
            Kind::LocalActivity {
                seq, cancellation, ..
            } => {
                let seq = *seq;
                if *cancellation != CancellationType::WaitCancellationCompleted {
                    operation.resolve(Err(failure));
                }
                state.local_cancels.push(seq);
                None
            }
            Kind::Child(child) => {
                let command = match child.cancellation {
                    ChildCancellationType::Abandon => None,
                    ChildCancellationType::TryCancel
                    | ChildCancellationType::WaitCancellationCompleted
                    | ChildCancellationType::WaitCancellationRequested => Some(cancel_child(child)),
                };
                let at_once = matches!(
                    child.cancellation,
                    ChildCancellationType::Abandon | ChildCancellationType::TryCancel
                );
                if at_once {
                    operation.resolve(Err(failure));
                }
                command
            }
            Kind::ChildStart { child: end } | Kind::NexusStart { end } => {
                let end = *end;
                drop(state);
                return self.cancel_operation(end);
            }
            // `cancel_nexus_operation` cancels it.
            Kind::Nexus(_) => None,
            // A message to another workflow cannot be taken back.
            Kind::SignalExternal | Kind::CancelExternal => None,
        };
        drop(state);
        if let Some(command) = command {
            self.issue(Some(id), command);
        }
    }

    /// Adds a condition, or updates the waker of a known condition.
    pub(crate) fn register_condition(
        &self,
        id: OperationId,
        predicate: Option<Box<dyn FnMut() -> bool>>,
        waker: &Waker,
        place: &'static Location<'static>,
    ) {
        let mut state = self.state.borrow_mut();
        match state.conditions.get_mut(&id) {
            Some(condition) => condition.waker = waker.clone(),
            None => {
                let condition = Condition {
                    predicate,
                    waker: waker.clone(),
                    met: false,
                    place,
                };
                state.conditions.insert(id, condition);
            }
        }
    }

    pub(crate) fn is_met(&self, id: OperationId) -> bool {
        let state = self.state.borrow();
        state.conditions.get(&id).is_some_and(|found| found.met)
    }

    /// Removes a condition when its future is dropped.
    pub(crate) fn forget_condition(&self, id: OperationId) {
        if let Ok(mut state) = self.state.try_borrow_mut() {
            let forgotten = state.conditions.remove(&id);
            drop(state);
            drop(forgotten);
        }
    }

    /// Returns whether a future of this SDK will wake the code. If not, blocked code waits for something
    /// outside of the workflow.
    pub(crate) fn can_be_woken(&self) -> bool {
        let state = self.state.borrow();
        let mut operations = state.operations.values();
        operations.any(|found| found.waker.is_some() && !found.is_over())
            || !state.conditions.is_empty()
            || state.scopes.are_waited_for()
    }

    /// Checks all conditions, in the order in which code began to wait. Returns whether a condition became
    /// true.
    pub(crate) fn check_conditions(&self) -> bool {
        let ids: Vec<OperationId> = self.state.borrow().conditions.keys().copied().collect();
        let mut any = false;
        for id in ids {
            let taken = match self.state.borrow_mut().conditions.get_mut(&id) {
                Some(condition) if !condition.met => condition.predicate.take(),
                Some(_) | None => None,
            };
            let Some(mut predicate) = taken else {
                continue;
            };
            let met = predicate();
            if let Some(condition) = self.state.borrow_mut().conditions.get_mut(&id) {
                condition.predicate = Some(predicate);
                condition.met = met;
                if met {
                    condition.waker.wake_by_ref();
                }
            }
            any |= met;
        }
        any
    }
}

/// Derives the random seed of a run from its id, so that a replay draws the same numbers.
pub(crate) fn seed(run_id: &str) -> [u8; 32] {
    let mut seed = [0_u8; 32];
    for (index, byte) in run_id.bytes().enumerate() {
        let place = &mut seed[index % 32];
        *place = place.rotate_left(3) ^ byte;
    }
    seed
}

impl fmt::Debug for Context {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Context").finish_non_exhaustive()
    }
}
