//! Moves a pinned workflow to a newer version of its deployment.

use super::{ContinueAsNewOptions, next_run};
use crate::converter::Arguments;
use crate::executor::context::Context;
use crate::failure::Result;
use steadfast_proto::temporal::enums::v1::ContinueAsNewVersioningBehavior;

/// The version on which the next run begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum NextVersion {
    /// The version that a new workflow with this id would get: the current or the ramping one.
    Target,
    /// The ramping version, whatever its percentage; the current one if there is none.
    Ramping,
}

/// Returns whether this workflow is pinned while new workflows with its id would get another version. The
/// workflow learns of it with its next task: a change of the version does not wake it.
#[doc(alias = "is_target_worker_deployment_version_changed")]
pub fn target_version_changed() -> bool {
    Context::current().state.borrow().target_version_changed
}

/// As [`continue_as_new_with`](super::continue_as_new_with), but the next run does not inherit the version of
/// a pinned workflow. The code of that version must be able to read the input. A pinned override still wins.
///
/// # Errors
/// Always, as [`continue_as_new`](super::continue_as_new).
pub fn continue_as_new_onto<O, I: Arguments>(
    version: NextVersion,
    input: I,
    options: ContinueAsNewOptions,
) -> Result<O> {
    let behavior = match version {
        NextVersion::Target => ContinueAsNewVersioningBehavior::AutoUpgrade,
        NextVersion::Ramping => ContinueAsNewVersioningBehavior::UseRampingVersion,
    };
    next_run(input, options, behavior)
}
