//! Failures of workflows and activities, in the form that all Temporal SDKs understand.

mod nexus;
pub mod wire;

pub use nexus::{HandlerError, HandlerErrorType, NexusOperationFailure};

use crate::converter::{Arguments, BoxError, ConversionError, Converter};
use std::error::Error;
use std::fmt;
use std::panic::Location;
use std::time::Duration;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::enums::v1::{RetryState, TimeoutType};

/// The result of workflow code and activities.
pub type Result<T, E = Failure> = std::result::Result<T, E>;

/// Why a workflow, an activity or an update failed, with its causes.
///
/// `?` converts any error that is `Send + Sync` into an application failure: those of
/// [`std::error::Error`], `anyhow::Error`, `Box<dyn Error + Send + Sync>` and texts. The failure has the
/// name of the error's type as its type, and file and line of the `?` as its stack trace. So this type
/// itself is no [`std::error::Error`]. [`Failure::from_any`] takes errors that are not `Send + Sync`.
#[derive(Clone, PartialEq)]
pub struct Failure(Box<Content>);

/// The parts of a failure.
#[derive(Debug, Clone, PartialEq)]
pub struct Content {
    /// The message for people.
    pub message: String,
    /// The kind of failure.
    pub kind: FailureKind,
    /// The cause.
    pub cause: Option<Failure>,
    /// The stack trace, in the format of its language. May be empty.
    pub stack_trace: String,
    /// The SDK that created the failure, such as `PythonSDK`. Empty for the server.
    pub source: String,
}

/// The kinds of failures.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum FailureKind {
    /// The code of a workflow or an activity returned an error.
    Application(Application),
    /// A time-out passed.
    Timeout {
        /// The time-out that passed.
        timeout_type: TimeoutType,
        /// The details of the activity's last heartbeat.
        last_heartbeat_details: Vec<Payload>,
    },
    /// The work was canceled.
    Canceled {
        /// Details of the cancellation.
        details: Vec<Payload>,
    },
    /// The workflow was terminated.
    Terminated,
    /// The server failed.
    Server {
        /// Whether the failure must not be retried.
        non_retryable: bool,
    },
    /// An activity failed. The cause says why.
    Activity(ActivityFailure),
    /// A child workflow failed. The cause says why.
    ChildWorkflow(ChildWorkflowFailure),
    /// The workflow continues as a new run. Only workflows of this SDK return it. In a handler it has no
    /// effect, and callers see an application failure.
    ContinueAsNew(Box<crate::workflow::ContinueAsNew>),
    /// A kind that this SDK does not know. Only the message is available.
    Other,
    /// A Nexus operation failed. The cause says why.
    NexusOperation(NexusOperationFailure),
    /// The handler of a Nexus operation could not serve a request.
    NexusHandler(HandlerError),
}

/// An error that code returned.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Application {
    /// The type of the error. Retry policies and callers use it to tell errors apart.
    pub error_type: String,
    /// Whether the error must not be retried.
    pub non_retryable: bool,
    /// Details for callers.
    pub details: Vec<Payload>,
    /// The time until the next attempt. It overrides the retry policy.
    pub next_retry_delay: Option<Duration>,
    /// An expected error. It is logged at debug level and not counted as a failure.
    pub benign: bool,
}

/// The activity that failed.
#[derive(Debug, Clone, PartialEq)]
pub struct ActivityFailure {
    /// The activity id.
    pub activity_id: String,
    /// The activity type.
    pub activity_type: String,
    /// The id of the event that scheduled the activity.
    pub scheduled_event_id: i64,
    /// The id of the event that started the activity, or 0 if it never started.
    pub started_event_id: i64,
    /// The identity of the last worker.
    pub identity: String,
    /// The reason why the activity is not retried.
    pub retry_state: RetryState,
}

/// The child workflow that failed.
#[derive(Debug, Clone, PartialEq)]
pub struct ChildWorkflowFailure {
    /// The namespace of the child.
    pub namespace: String,
    /// The workflow id of the child.
    pub workflow_id: String,
    /// The run id of the child.
    pub run_id: String,
    /// The workflow type of the child.
    pub workflow_type: String,
    /// The id of the event that requested the start.
    pub initiated_event_id: i64,
    /// The id of the event that started the child, or 0 if it never started.
    pub started_event_id: i64,
    /// The reason why the child is not retried.
    pub retry_state: RetryState,
}

impl Failure {
    /// Creates a failure of this kind.
    pub fn new(message: impl Into<String>, kind: FailureKind) -> Self {
        Self(Box::new(Content {
            message: message.into(),
            kind,
            cause: None,
            stack_trace: String::new(),
            source: String::new(),
        }))
    }

    /// Creates an application failure that can be retried.
    pub fn application(error_type: impl Into<String>, message: impl Into<String>) -> Self {
        let application = Application {
            error_type: error_type.into(),
            ..Application::default()
        };
        Self::new(message, FailureKind::Application(application))
    }

    /// Creates an application failure that is not retried.
    pub fn non_retryable(error_type: impl Into<String>, message: impl Into<String>) -> Self {
        let application = Application {
            error_type: error_type.into(),
            non_retryable: true,
            ..Application::default()
        };
        Self::new(message, FailureKind::Application(application))
    }

    /// Converts an error that need not be `Send` or `Sync`, with its causes.
    #[track_caller]
    pub fn from_any<E: Error + 'static>(error: E) -> Self {
        let mut failure = Failure::application(error_type::<E>(), error.to_string());
        failure.0.stack_trace = Location::caller().to_string();
        failure.0.cause = convert_causes(failure.message(), error.source());
        failure
    }

    /// Creates the failure of canceled work.
    pub fn canceled(message: impl Into<String>) -> Self {
        let details = Vec::new();
        Self::new(message, FailureKind::Canceled { details })
    }

    /// Adds details for callers. Only application failures and cancellations have details. They are
    /// encoded in the built-in formats.
    ///
    /// # Errors
    /// Returns an error if the details cannot be encoded.
    pub fn with_details<T: Arguments>(mut self, given: T) -> Result<Self, ConversionError> {
        let given = given.to_payloads(&Converter::default())?;
        match &mut self.0.kind {
            FailureKind::Application(Application { details, .. })
            | FailureKind::Canceled { details } => *details = given,
            FailureKind::Timeout { .. }
            | FailureKind::Terminated
            | FailureKind::Server { .. }
            | FailureKind::Activity(_)
            | FailureKind::ChildWorkflow(_)
            | FailureKind::ContinueAsNew(_)
            | FailureKind::NexusOperation(_)
            | FailureKind::NexusHandler(_)
            | FailureKind::Other => {}
        }
        Ok(self)
    }

    /// Sets the cause.
    pub fn with_cause(mut self, cause: Failure) -> Self {
        self.0.cause = Some(cause);
        self
    }

    /// Converts the failure to an application failure, the only kind that servers accept from activities.
    /// A failure of another kind becomes the cause.
    pub(crate) fn into_application(self) -> Self {
        let (error_type, non_retryable) = match self.kind() {
            FailureKind::Application(_) => return self,
            FailureKind::Timeout { .. } => ("TimeoutError", false),
            FailureKind::Canceled { .. } => ("CanceledError", false),
            FailureKind::Terminated => ("TerminatedError", false),
            FailureKind::Server { non_retryable } => ("ServerError", *non_retryable),
            FailureKind::Activity(_) => ("ActivityError", false),
            FailureKind::ChildWorkflow(_) => ("ChildWorkflowError", false),
            FailureKind::ContinueAsNew(_) => ("ContinueAsNewError", false),
            FailureKind::NexusOperation(_) => ("NexusOperationError", false),
            FailureKind::NexusHandler(error) => ("HandlerError", !error.is_retryable()),
            FailureKind::Other => ("Error", false),
        };
        let application = Application {
            error_type: error_type.to_string(),
            non_retryable,
            ..Application::default()
        };
        let kind = FailureKind::Application(application);
        Self::new(self.message(), kind).with_cause(self)
    }

    /// Returns the parts of the failure.
    pub fn content(&self) -> &Content {
        &self.0
    }

    /// Returns the parts of the failure for changing them.
    pub fn content_mut(&mut self) -> &mut Content {
        &mut self.0
    }

    /// Returns the message.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// Returns the kind.
    pub fn kind(&self) -> &FailureKind {
        &self.0.kind
    }

    /// Returns the cause.
    pub fn cause(&self) -> Option<&Failure> {
        self.0.cause.as_ref()
    }

    /// Returns the first cause, or the failure itself if it has no cause.
    pub fn root_cause(&self) -> &Failure {
        let mut failure = self;
        while let Some(cause) = failure.cause() {
            failure = cause;
        }
        failure
    }

    /// Decodes the details of an application failure or a cancellation. For a time-out it decodes the details
    /// of the last heartbeat. Missing details read as null.
    ///
    /// # Errors
    /// Returns an error if the details have another type.
    pub fn details<T: Arguments>(&self) -> Result<T, ConversionError> {
        let details = match self.kind() {
            FailureKind::Application(Application { details, .. })
            | FailureKind::Canceled { details } => details.clone(),
            FailureKind::Timeout {
                last_heartbeat_details,
                ..
            } => last_heartbeat_details.clone(),
            FailureKind::Terminated
            | FailureKind::Server { .. }
            | FailureKind::Activity(_)
            | FailureKind::ChildWorkflow(_)
            | FailureKind::ContinueAsNew(_)
            | FailureKind::NexusOperation(_)
            | FailureKind::NexusHandler(_)
            | FailureKind::Other => Vec::new(),
        };
        T::from_payloads(&Converter::default(), details)
    }

    /// Returns whether it is a cancellation, or was caused by the cancellation of an activity, a child or a
    /// Nexus operation.
    #[doc(alias = "is_cancelled")]
    pub fn is_canceled(&self) -> bool {
        match self.kind() {
            FailureKind::Canceled { .. } => true,
            FailureKind::Activity(_)
            | FailureKind::ChildWorkflow(_)
            | FailureKind::NexusOperation(_) => self.cause().is_some_and(Failure::is_canceled),
            FailureKind::Application(_)
            | FailureKind::Timeout { .. }
            | FailureKind::Terminated
            | FailureKind::Server { .. }
            | FailureKind::ContinueAsNew(_)
            | FailureKind::NexusHandler(_)
            | FailureKind::Other => false,
        }
    }

    /// Returns whether the failure is a time-out, or a failed activity or child that timed out.
    pub fn is_timeout(&self) -> bool {
        matches!(self.root_cause().kind(), FailureKind::Timeout { .. })
    }

    /// Returns the type of the application failure, or of the one that caused this failure.
    pub fn error_type(&self) -> Option<&str> {
        match self.kind() {
            FailureKind::Application(application) => Some(&application.error_type),
            _ => self.cause().and_then(Failure::error_type),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.message())?;
        match self.cause() {
            Some(cause) => write!(formatter, ": {cause}"),
            None => Ok(()),
        }
    }
}

impl fmt::Debug for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// Converts any error by `?`. The place of the `?` becomes the stack trace.
impl<E: Into<BoxError>> From<E> for Failure {
    #[track_caller]
    fn from(error: E) -> Self {
        let place = Location::caller();
        let error: BoxError = error.into();
        let mut failure = Failure::application(error_type::<E>(), error.to_string());
        failure.0.stack_trace = place.to_string();
        failure.0.cause = convert_causes(failure.message(), error.source());
        failure
    }
}

/// Converts the rest of a chain of errors, whose types are unknown. It leaves out an error whose text is part
/// of the message before it.
fn convert_causes(parent_message: &str, error: Option<&(dyn Error + 'static)>) -> Option<Failure> {
    let error = error?;
    let message = error.to_string();
    if parent_message.contains(&message) {
        return convert_causes(parent_message, error.source());
    }
    let mut failure = Failure::application("", message);
    failure.0.cause = convert_causes(failure.message(), error.source());
    Some(failure)
}

/// Returns the name of an error's type. Boxes, texts and `anyhow::Error` become `Error`.
fn error_type<E>() -> &'static str {
    match short_name::<E>() {
        "Box" | "String" | "&str" | "str" | "Cow" => "Error",
        name => name,
    }
}

/// Returns the name of a type without its path and parameters.
pub(crate) fn short_name<T>() -> &'static str {
    let whole = std::any::type_name::<T>();
    let bare = whole.split('<').next().unwrap_or(whole);
    bare.rsplit("::").next().unwrap_or(bare)
}
