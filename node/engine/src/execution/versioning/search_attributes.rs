//! The search attributes that show a run's version.

use super::super::Execution;
use super::super::own_search_attributes::{BUILD_IDS, UNVERSIONED};
use crate::deployment::VersionId;
use crate::proto::{Proto, keyword_list_payload, keyword_payload};
use crate::reply::Fault;
use crate::routing::Behavior;
use crate::tables::keys;
use crate::visibility;
use steadfast_proto::temporal::common::v1::Payload;

const DEPLOYMENT: &str = "TemporalWorkerDeployment";
const VERSION: &str = "TemporalWorkerDeploymentVersion";
const BEHAVIOR: &str = "TemporalWorkflowVersioningBehavior";
const USED_VERSIONS: &str = "TemporalUsedWorkerDeploymentVersions";
const PINNED_PREFIX: &str = "pinned:";
/// Limits the list of used versions. The oldest version makes room for a new one.
const USED_BYTES_MAX: usize = 2 * 1024;

impl Execution<'_, '_> {
    /// Makes the search attributes show the run's behavior. `used` has completed a workflow task.
    pub(super) fn write_version_attributes(
        &mut self,
        used: Option<&VersionId>,
    ) -> Result<(), Fault> {
        let behavior = self.run.behavior();
        let version = behavior.version().map(VersionId::to_string);
        let behavior_name = match behavior {
            Behavior::Unversioned => "",
            Behavior::AutoUpgrade(_) => "AutoUpgrade",
            Behavior::Pinned(_) => "Pinned",
        };
        let values = [
            (DEPLOYMENT, keyword(&self.run.deployment_name())),
            (VERSION, keyword(&version.unwrap_or_default())),
            (BEHAVIOR, keyword(behavior_name)),
            (BUILD_IDS, keyword_list(&self.builds_with(&behavior))),
            (USED_VERSIONS, keyword_list(&self.used_versions_with(used))),
        ];
        let attributes = &mut self.run.search_attributes;
        if values
            .iter()
            .all(|(name, value)| attributes.get(*name) == value.as_ref())
        {
            return Ok(());
        }
        let before = attributes.clone();
        for (name, value) in values {
            match value {
                Some(value) => attributes.insert(name.to_owned(), value),
                None => attributes.remove(name),
            };
        }
        if self.is_new {
            return Ok(());
        }
        let row = keys::visibility_key(&self.run.run, self.run.times.started_at, None);
        visibility::change_attributes(self.set, &row, &before, &self.run.search_attributes)
    }

    /// Returns the builds with at most one entry for the behavior, in the first place.
    fn builds_with(&self, behavior: &Behavior) -> Vec<String> {
        let mut builds = self.keyword_list(BUILD_IDS);
        builds.retain(|build| build != UNVERSIONED && !build.starts_with(PINNED_PREFIX));
        match behavior {
            Behavior::Pinned(version) => builds.insert(0, format!("{PINNED_PREFIX}{version}")),
            Behavior::Unversioned => builds.insert(0, UNVERSIONED.to_owned()),
            Behavior::AutoUpgrade(_) => {}
        }
        builds
    }

    fn used_versions_with(&self, used: Option<&VersionId>) -> Vec<String> {
        let mut versions = self.keyword_list(USED_VERSIONS);
        let used = used.map(VersionId::to_string);
        if let Some(used) = used.filter(|used| !versions.contains(used)) {
            versions.push(used);
            while versions.len() > 1 && keyword_list_payload(&versions).data.len() > USED_BYTES_MAX
            {
                versions.remove(0);
            }
        }
        versions
    }
}

fn keyword(value: &str) -> Option<Proto<Payload>> {
    (!value.is_empty()).then(|| Proto(keyword_payload(value)))
}

fn keyword_list(values: &[String]) -> Option<Proto<Payload>> {
    (!values.is_empty()).then(|| Proto(keyword_list_payload(values)))
}
