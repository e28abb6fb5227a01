//! Finds namespaces and runs by the names that callers use.

use super::Execution;
use crate::id::NamespaceNumber;
use crate::mutation::ExecutionTarget;
use crate::read;
use crate::read::namespace::StoredNamespace;
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{Namespace, WriteSet};
use steadfast_proto::temporal::enums::v1::NamespaceState;

/// Temporal's text for any call that would change a closed run.
pub(crate) const ALREADY_COMPLETED: &str = "workflow execution already completed";

/// Returns a copy of a namespace by name, for calls on its executions.
///
/// # Errors
/// Refused when it is unknown, deleted or being imported.
pub fn namespace_of(set: &WriteSet<'_>, name: &str) -> Result<Namespace, Stop> {
    Ok(Namespace::clone(&*find_namespace(set, name)?))
}

/// As [`namespace_of`], without a copy. A namespace may have hundreds of search attributes.
pub(crate) fn find_namespace(set: &WriteSet<'_>, name: &str) -> Result<StoredNamespace, Stop> {
    let Some(record) = set.namespace_by_name(name)? else {
        return Err(Refusal::NamespaceNotFound(name.to_owned()).into());
    };
    let namespace = StoredNamespace::new(record)?;
    if namespace.state == i32::from(NamespaceState::Deleted) {
        let (namespace, state) = (name.to_owned(), namespace.state);
        return Err(Refusal::NamespaceInvalidState { namespace, state }.into());
    }
    // During the release, the first schedules already start their workflows.
    if namespace.is_held() {
        return Err(Refusal::FailedPrecondition(namespace.importing_text()).into());
    }
    Ok(namespace)
}

/// Returns the namespace of an existing run. A missing namespace is a [`Fault`].
pub(crate) fn namespace_by_number(
    set: &WriteSet<'_>,
    number: NamespaceNumber,
) -> Result<StoredNamespace, Fault> {
    read::namespace::by_number(set, number)?
        .ok_or_else(|| Fault::Decode("a run's namespace is gone".to_owned()))
}

impl<'set, 'tables> Execution<'set, 'tables> {
    /// Loads the run that a caller names. Without a run id, loads the newest run.
    ///
    /// # Errors
    /// Refused when namespace or run do not exist, or the run is quarantined.
    pub fn find(set: &'set mut WriteSet<'tables>, target: &ExecutionTarget) -> Result<Self, Stop> {
        let execution = Self::find_any(set, target)?;
        execution.check_quarantine()?;
        Ok(execution)
    }

    /// As [`Execution::find`], but also finds quarantined runs, so that they can be deleted.
    ///
    /// # Errors
    /// Refused when namespace or run do not exist.
    pub fn find_any(
        set: &'set mut WriteSet<'tables>,
        target: &ExecutionTarget,
    ) -> Result<Self, Stop> {
        let namespace = find_namespace(set, &target.namespace)?;
        let (workflow_id, run_id) = (&target.workflow_id, &target.run_id);
        let run = read::resolve(&*set, namespace.number, workflow_id, run_id)??;
        let run = Box::new((*run).clone());
        Ok(Self::new(set, run)?)
    }

    /// Refuses a run that is quarantined.
    ///
    /// # Errors
    /// INTERNAL with the reason.
    pub fn check_quarantine(&self) -> Result<(), Refusal> {
        if self.run.quarantined.is_empty() {
            return Ok(());
        }
        let text = format!(
            "workflow execution is quarantined: {}",
            self.run.quarantined
        );
        Err(Refusal::Quarantined(text))
    }

    /// Refuses a closed run.
    ///
    /// # Errors
    /// NOT_FOUND with Temporal's text.
    pub fn check_open(&self) -> Result<(), Refusal> {
        if self.is_open() {
            return Ok(());
        }
        Err(Refusal::NotFound(ALREADY_COMPLETED.to_owned()))
    }
}
