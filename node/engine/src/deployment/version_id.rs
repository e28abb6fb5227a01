//! The name of a version, its spellings, and the rules for names.

use crate::id::WorkerVersion;
use crate::reply::Refusal;
use serde::{Deserialize, Serialize};
use std::fmt;
use steadfast_proto::temporal::deployment::v1::{WorkerDeploymentOptions, WorkerDeploymentVersion};
use steadfast_proto::temporal::enums::v1::WorkerVersioningMode;

/// Stands for unversioned workers in the deprecated string fields.
pub const UNVERSIONED: &str = "__unversioned__";
/// Temporal's limit of a deployment name and of a build id.
const NAME_BYTES_MAX: usize = 480;

/// Names a version of a worker deployment. It prints as `deployment:build id`, the spelling of search
/// attributes and most error texts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, prost::Message)]
pub struct VersionId {
    #[prost(string, tag = "1")]
    pub deployment: String,
    #[prost(string, tag = "2")]
    pub build_id: String,
}

impl VersionId {
    #[must_use]
    pub fn new(deployment: &str, build_id: &str) -> Self {
        Self {
            deployment: deployment.to_owned(),
            build_id: build_id.to_owned(),
        }
    }

    /// Reads `d.b` or `d:b`. Returns `None` if a part is missing, as in [`UNVERSIONED`].
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (deployment, build_id) = text.split_once(['.', ':'])?;
        Self::if_named(deployment, build_id)
    }

    /// Returns the version of a versioned worker.
    #[must_use]
    pub fn of_options(options: &WorkerDeploymentOptions) -> Option<Self> {
        let is_versioned = options.worker_versioning_mode() == WorkerVersioningMode::Versioned;
        is_versioned.then(|| Self::if_named(&options.deployment_name, &options.build_id))?
    }

    /// Returns the version of a versioned poller.
    #[must_use]
    pub fn of_worker(worker: &WorkerVersion) -> Option<Self> {
        let named = || Self::if_named(&worker.deployment_name, &worker.build_id);
        worker.use_versioning.then(named)?
    }

    fn if_named(deployment: &str, build_id: &str) -> Option<Self> {
        (!deployment.is_empty() && !build_id.is_empty()).then(|| Self::new(deployment, build_id))
    }

    #[must_use]
    pub fn from_proto(version: &WorkerDeploymentVersion) -> Self {
        Self::new(&version.deployment_name, &version.build_id)
    }

    #[must_use]
    pub fn to_proto(&self) -> WorkerDeploymentVersion {
        WorkerDeploymentVersion {
            deployment_name: self.deployment.clone(),
            build_id: self.build_id.clone(),
        }
    }

    /// Returns `d.b`, the spelling of the deprecated string fields.
    #[must_use]
    pub fn dotted(&self) -> String {
        format!("{}.{}", self.deployment, self.build_id)
    }

    /// Returns `d.b`, or [`UNVERSIONED`].
    #[must_use]
    pub fn dotted_or_unversioned(version: Option<&Self>) -> String {
        version.map_or_else(|| UNVERSIONED.to_owned(), Self::dotted)
    }

    /// Checks both names.
    ///
    /// # Errors
    /// INVALID_ARGUMENT with Temporal's texts.
    pub fn check(&self) -> Result<(), Refusal> {
        check_deployment_name(&self.deployment)?;
        check_build_id(&self.build_id)
    }

    /// Returns false for names that are too long for any stored version.
    #[must_use]
    pub fn fits_keys(&self) -> bool {
        self.deployment.len().max(self.build_id.len()) <= NAME_BYTES_MAX
    }
}

impl fmt::Display for VersionId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.deployment, self.build_id)
    }
}

/// Checks the name of a deployment.
///
/// # Errors
/// INVALID_ARGUMENT with Temporal's texts.
pub fn check_deployment_name(name: &str) -> Result<(), Refusal> {
    check_name(name, "WorkerDeploymentName", &['.', ':'])
}

/// Checks a build id.
///
/// # Errors
/// INVALID_ARGUMENT with Temporal's texts.
pub fn check_build_id(build_id: &str) -> Result<(), Refusal> {
    check_name(build_id, "BuildID", &[])
}

fn check_name(name: &str, field: &str, forbidden: &[char]) -> Result<(), Refusal> {
    let problem = if name.is_empty() {
        format!("{field} cannot be empty")
    } else if name.len() > NAME_BYTES_MAX {
        format!("size of {field} larger than the maximum allowed")
    } else if let Some(found) = forbidden.iter().find(|it| name.contains(**it)) {
        format!("worker deployment name cannot contain '{found}'")
    } else if name.starts_with("__") {
        format!("{field} cannot start with '__'")
    } else {
        return Ok(());
    };
    Err(Refusal::InvalidArgument(problem))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_one_byte_too_many_is_refused_and_fits_no_key() {
        let (full, long) = ("n".repeat(NAME_BYTES_MAX), "n".repeat(NAME_BYTES_MAX + 1));
        let id = VersionId::new(&full, &full);
        assert_eq!((id.check(), id.fits_keys()), (Ok(()), true));
        for (id, field) in [
            (VersionId::new(&long, "b"), "WorkerDeploymentName"),
            (VersionId::new("d", &long), "BuildID"),
        ] {
            let text = format!("size of {field} larger than the maximum allowed");
            assert_eq!(id.check(), Err(Refusal::InvalidArgument(text)));
            assert!(!id.fits_keys());
        }
    }
}
