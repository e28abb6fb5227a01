//! What callers attach to a version: metadata, and the compute configuration. The server only stores
//! them, and starts no workers.

use super::change::Open;
use super::put_version;
use crate::proto::Proto;
use crate::reply::{Refusal, Stop};
use crate::tables::DeploymentVersion;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::temporal::compute::v1::{
    ComputeConfig, ComputeConfigScalingGroup as Group, ComputeConfigScalingGroupUpdate,
};
use steadfast_proto::temporal::deployment::v1::VersionMetadata;
use steadfast_proto::temporal::enums::v1::TaskQueueType;
use steadfast_proto::temporal::workflowservice::v1::UpdateWorkerDeploymentVersionComputeConfigRequest;

/// Limits the metadata of a version, and its compute configuration. Each check of a drainage writes
/// both again.
const ATTACHED_BYTES_MAX: usize = 256 * 1024;
/// Limits the name of a scaling group and the type of a provider, which summaries repeat.
const NAME_BYTES_MAX: usize = 255;

impl Open<'_, '_> {
    /// Temporal keeps a version in a workflow, and its refusal says so.
    fn existing(&self, build_id: &str) -> Result<DeploymentVersion, Stop> {
        let id = self.id(build_id);
        let text =
            format!("workflow not found for ID: temporal-sys-worker-deployment-version:{id}");
        Ok(self.version(build_id)?.ok_or(Refusal::NotFound(text))?)
    }

    pub(super) fn update_metadata(
        &mut self,
        build_id: &str,
        upserts: &VersionMetadata,
        removals: &[String],
    ) -> Result<VersionMetadata, Stop> {
        let mut version = self.existing(build_id)?;
        let mut metadata = version.metadata.take().unwrap_or_default().0;
        metadata.entries.extend(upserts.entries.clone());
        for key in removals {
            metadata.entries.remove(key);
        }
        check_size("metadata", &metadata)?;
        version.metadata = Some(Proto::detached(&metadata));
        self.identity.clone_into(&mut version.last_modifier);
        put_version(self.set, self.namespace, version);
        Ok(metadata)
    }

    pub(super) fn update_compute_config(
        &mut self,
        build_id: &str,
        request: &UpdateWorkerDeploymentVersionComputeConfigRequest,
    ) -> Result<(), Stop> {
        let mut version = self.existing(build_id)?;
        let config = changed_compute_config(
            version.compute_config.take().unwrap_or_default().0,
            &request.compute_config_scaling_groups,
            &request.remove_compute_config_scaling_groups,
        )?;
        version.compute_config = Some(Proto::detached(&config));
        self.identity.clone_into(&mut version.last_modifier);
        put_version(self.set, self.namespace, version);
        Ok(())
    }
}

/// Applies upserts and then removals of scaling groups.
///
/// # Errors
/// INVALID_ARGUMENT for an unknown path of a mask, or if the result is invalid.
pub fn changed_compute_config(
    mut config: ComputeConfig,
    upserts: &BTreeMap<String, ComputeConfigScalingGroupUpdate>,
    removals: &[String],
) -> Result<ComputeConfig, Refusal> {
    for (name, update) in upserts {
        let given = update.scaling_group.clone().unwrap_or_default();
        let Some(group) = config.scaling_groups.get_mut(name) else {
            config.scaling_groups.insert(name.clone(), given);
            continue;
        };
        let paths = update.update_mask.iter().flat_map(|mask| &mask.paths);
        for path in BTreeSet::from_iter(paths) {
            copy_field(path, given.clone(), group)?;
        }
    }
    for name in removals {
        config.scaling_groups.remove(name);
    }
    check(&config)?;
    Ok(config)
}

fn copy_field(path: &str, from: Group, to: &mut Group) -> Result<(), Refusal> {
    let provider = from.provider.clone().unwrap_or_default();
    let scaler = from.scaler.clone().unwrap_or_default();
    match path {
        "task_queue_types" => to.task_queue_types = from.task_queue_types,
        "provider" => to.provider = from.provider,
        "provider.type" => to.provider.get_or_insert_default().r#type = provider.r#type,
        "provider.details" => to.provider.get_or_insert_default().details = provider.details,
        "provider.nexus_endpoint" => {
            to.provider.get_or_insert_default().nexus_endpoint = provider.nexus_endpoint;
        }
        "scaler" => to.scaler = from.scaler,
        "scaler.type" => to.scaler.get_or_insert_default().r#type = scaler.r#type,
        "scaler.details" => to.scaler.get_or_insert_default().details = scaler.details,
        _ => {
            let text = format!("a scaling group has no field '{path:.100}'");
            return Err(Refusal::InvalidArgument(text));
        }
    }
    Ok(())
}

/// Checks that each group has a provider, and that no type of queue has two groups. A group without
/// types takes all remaining types.
pub(super) fn check(config: &ComputeConfig) -> Result<(), Refusal> {
    let mut taken = BTreeSet::new();
    for (name, group) in &config.scaling_groups {
        let provider = group.provider.as_ref().map_or("", |it| &it.r#type);
        let types = &group.task_queue_types;
        let is_known = |kind: &i32| *kind != 0 && TaskQueueType::try_from(*kind).is_ok();
        let problem = if provider.is_empty() {
            "has no provider type"
        } else if name.len().max(provider.len()) > NAME_BYTES_MAX {
            "has a name or a provider type of more than 255 bytes"
        } else if !types.iter().all(is_known) {
            "has an unknown task queue type"
        } else if types.is_empty() && !taken.insert(0) {
            "is a second group without task queue types"
        } else if !types.iter().all(|kind| taken.insert(*kind)) {
            "repeats a task queue type"
        } else {
            continue;
        };
        return Err(Refusal::InvalidArgument(format!(
            "invalid compute config: scaling group '{name:.100}' {problem}"
        )));
    }
    check_size("compute config", config)
}

fn check_size(what: &str, message: &impl Message) -> Result<(), Refusal> {
    if message.encoded_len() <= ATTACHED_BYTES_MAX {
        return Ok(());
    }
    Err(Refusal::InvalidArgument(format!(
        "the {what} of a version exceeds the limit of {ATTACHED_BYTES_MAX} bytes"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_proto::temporal::compute::v1::ComputeProvider;

    fn config(name_bytes: usize, type_bytes: usize, endpoint_bytes: usize) -> ComputeConfig {
        let provider = ComputeProvider {
            r#type: "t".repeat(type_bytes),
            nexus_endpoint: "e".repeat(endpoint_bytes),
            ..ComputeProvider::default()
        };
        let group = Group {
            provider: Some(provider),
            ..Group::default()
        };
        let scaling_groups = BTreeMap::from([("n".repeat(name_bytes), group)]);
        ComputeConfig { scaling_groups }
    }

    #[test]
    fn a_group_name_or_a_provider_type_with_one_byte_too_many_is_refused() {
        let most = NAME_BYTES_MAX;
        assert_eq!(check(&config(most, most, 0)), Ok(()));
        for long in [config(most + 1, 1, 0), config(1, most + 1, 0)] {
            let refusal = check(&long).unwrap_err().to_string();
            assert!(refusal.contains("more than 255 bytes"), "{refusal}");
        }
    }

    #[test]
    fn a_compute_config_with_one_byte_too_many_is_refused() {
        let most = ATTACHED_BYTES_MAX;
        let other_bytes = config(1, 1, most).encoded_len() - most;
        let full = config(1, 1, most - other_bytes);
        assert_eq!((full.encoded_len(), check(&full)), (most, Ok(())));
        let large = config(1, 1, most - other_bytes + 1);
        let refusal = check(&large).unwrap_err().to_string();
        assert!(refusal.contains("limit of 262144 bytes"), "{refusal}");
    }
}
