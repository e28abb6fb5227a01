//! Nexus: operations that one team offers and the workflows of other teams call.
//!
//! A [`NexusOperation`] is the contract of both sides. A workflow calls it with
//! [`workflow::nexus_operation`](crate::workflow::nexus_operation). A worker serves it with
//! [`WorkerBuilder::nexus_operation`](crate::worker::WorkerBuilder::nexus_operation) or
//! [`WorkerBuilder::nexus_workflow_operation`](crate::worker::WorkerBuilder::nexus_workflow_operation). An
//! [endpoint](crate::client::endpoint) leads from the caller to the worker's task queue.

mod context;
mod link;
pub(crate) mod timeout;
pub(crate) mod token;

pub use crate::failure::HandlerErrorType;
pub use context::{NexusContext, Started};
pub(crate) use context::{Progress, RequestInfo, handler_error_of};

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

/// An operation of a Nexus service, with input `I` and result `O`.
///
/// ```
/// use steadfast_sdk::NexusOperation;
///
/// const CHARGE: NexusOperation<u64, String> = NexusOperation::named("payments", "charge");
/// # assert_eq!((CHARGE.service(), CHARGE.name()), ("payments", "charge"));
/// ```
pub struct NexusOperation<I, O> {
    service: Cow<'static, str>,
    name: Cow<'static, str>,
    types: PhantomData<fn() -> (I, O)>,
}

impl<I, O> NexusOperation<I, O> {
    /// Creates the definition of a service's operation.
    pub const fn named(service: &'static str, name: &'static str) -> Self {
        Self {
            service: Cow::Borrowed(service),
            name: Cow::Borrowed(name),
            types: PhantomData,
        }
    }

    /// Creates a definition with names that are only known at run time.
    pub fn of_name(service: impl Into<String>, name: impl Into<String>) -> Self {
        Self {
            service: Cow::Owned(service.into()),
            name: Cow::Owned(name.into()),
            types: PhantomData,
        }
    }

    /// Returns the name of the service.
    pub fn service(&self) -> &str {
        &self.service
    }

    /// Returns the name of the operation.
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl<I, O> Clone for NexusOperation<I, O> {
    fn clone(&self) -> Self {
        Self {
            service: self.service.clone(),
            name: self.name.clone(),
            types: PhantomData,
        }
    }
}

impl<I, O> fmt::Debug for NexusOperation<I, O> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut tuple = formatter.debug_tuple("NexusOperation");
        tuple.field(&self.service).field(&self.name).finish()
    }
}

#[cfg(test)]
mod tests;
