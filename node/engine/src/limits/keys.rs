//! The table of all keys that this program uses: how far each can be constrained, and which values it
//! accepts. The scopes are Temporal's.

use super::callback::CallbackKey;
use super::deployment::DeploymentKey;
use super::features::FeatureKey;
use super::nexus::NexusKey;
use super::older::{check_new_value, set_limit};
use super::resolved::NamespaceLimits;
use super::value::{self, Expected};
use crate::budget::BUDGET_KEY;
use crate::packs::PackKey;
use crate::read::visibility::SORT_ROWS_KEY;
use serde_json::Value;

/// The narrowest part of the cluster that can have its own value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Cluster,
    Namespace,
    TaskQueue,
}

/// The values that a key accepts, and where they go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Has the same values in all engine versions; see [`super::older`].
    Plain,
    /// As `Plain`, but the value 0 would refuse or terminate every workflow.
    NeverZero,
    /// A rate limit, which the shell enforces.
    Rate,
    /// A duration, which its user reads with `span_setting`.
    Duration,
    MutationBudget,
    ReuseInterval,
    BacklogAge,
    RetentionMin,
    WorkflowPause,
    Callback(CallbackKey),
    ActivityRetry,
    WorkflowRetry,
    AttributeCount,
    Nexus(NexusKey),
    AttributeBytes,
    AllAttributesBytes,
    Deployment(DeploymentKey),
    Feature(FeatureKey),
    /// A list of patterns for the addresses of outgoing calls.
    Addresses,
    /// A list of texts.
    Texts,
    Text,
    Switch,
    /// A whole number, not negative.
    Count,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct UsedKey {
    pub(super) name: &'static str,
    pub(super) reach: Reach,
    pub(super) kind: Kind,
}

macro_rules! keys {
    ($($reach:ident $kind:ident $name:expr $(=> $part:expr)?;)*) => {
        pub(super) const KEYS: &[UsedKey] = &[
            $(UsedKey { name: $name, reach: Reach::$reach, kind: Kind::$kind $(($part))? },)*
        ];
    };
}

keys! {
    Namespace NeverZero "limit.blobSize.error";
    Namespace Plain "limit.memoSize.error";
    Namespace NeverZero "limit.historyCount.error";
    Namespace NeverZero "limit.historySize.error";
    Namespace Plain "limit.historyCount.suggestContinueAsNew";
    Namespace Plain "limit.historySize.suggestContinueAsNew";
    Namespace Plain "limit.numPendingActivities.error";
    Namespace Plain "limit.numPendingChildExecutions.error";
    Namespace Plain "limit.numPendingSignals.error";
    Namespace Plain "limit.numPendingCancelRequests.error";
    Cluster NeverZero "limit.maxIDLength";
    Namespace Plain "history.maximumSignalsPerExecution";
    Cluster Plain "history.maximumBufferedEventsBatch";
    Cluster Plain "history.maximumBufferedEventsSizeInBytes";
    Namespace Plain "history.maxInFlightUpdates";
    Namespace Plain "history.maxInFlightUpdatePayloads";
    Namespace Plain "history.maxTotalUpdates";
    Namespace Plain "history.maxTotalUpdates.suggestContinueAsNewThreshold";
    Cluster Plain "history.discardSpeculativeWorkflowTaskMaximumEventsCount";
    Namespace ReuseInterval "history.workflowIdReuseMinimalInterval";
    Namespace ActivityRetry "history.defaultActivityRetryPolicy";
    Namespace WorkflowRetry "history.defaultWorkflowRetryPolicy";
    Cluster Plain "history.maxBufferedQueryCount";
    Cluster MutationBudget BUDGET_KEY;
    Cluster Plain "system.enableCrossNamespaceCommands";
    Namespace Plain "system.enableActivityEagerExecution";
    Namespace Plain "system.enableEagerWorkflowStart";
    Cluster RetentionMin "system.namespaceMinRetentionLocal";
    TaskQueue BacklogAge "matching.backlogNegligibleAge";
    TaskQueue Plain "matching.enableFairness";
    Namespace Deployment "system.enableDeploymentVersions" => DeploymentKey::Enabled;
    Namespace Deployment "history.enableVersionReactivationSignals" => DeploymentKey::Reactivates;
    Namespace Deployment "system.enableSendTargetVersionChanged" => DeploymentKey::SendsTargetChange;
    Namespace Deployment "matching.maxDeployments" => DeploymentKey::Deployments;
    Namespace Deployment "matching.maxVersionsInDeployment" => DeploymentKey::Versions;
    Namespace Deployment "matching.maxTaskQueuesInDeploymentVersion" => DeploymentKey::QueuesInVersion;
    Namespace Deployment "matching.maxVersionsInTaskQueue" => DeploymentKey::VersionsInQueue;
    Namespace Deployment "matching.wv.VersionDrainageStatusVisibilityGracePeriod" => DeploymentKey::DrainageGrace;
    Namespace Deployment "matching.wv.VersionDrainageStatusRefreshInterval" => DeploymentKey::DrainageInterval;
    Namespace Deployment "matching.PollerHistoryTTL" => DeploymentKey::PollerRetention;
    Namespace Plain "worker.batcherRPS";
    Namespace Callback "callback.maxPerExecution" => CallbackKey::Count;
    Namespace Callback "system.maxCallbacksPerUpdateID" => CallbackKey::PerUpdate;
    Namespace Callback "frontend.callbackURLMaxLength" => CallbackKey::UrlBytes;
    Namespace Callback "frontend.callbackHeaderMaxLength" => CallbackKey::HeaderBytes;
    Namespace Callback "history.enableUpdateCallbacks" => CallbackKey::OnUpdates;
    Namespace Callback "activity.enableCallbacks" => CallbackKey::OnActivities;
    Namespace WorkflowPause "frontend.WorkflowPauseEnabled";
    Namespace AttributeCount "frontend.searchAttributesNumberOfKeysLimit";
    Namespace AttributeBytes "frontend.searchAttributesSizeOfValueLimit";
    Namespace AllAttributesBytes "frontend.searchAttributesTotalSizeLimit";
    Namespace Addresses "callback.allowedAddresses";
    Namespace Addresses "component.callbacks.allowedAddresses";
    Cluster Text "component.nexusoperations.callback.endpoint.template";
    Cluster Texts "frontend.nexusRequestHeadersBlacklist";
    Namespace Nexus "component.nexusoperations.limit.operation.concurrency" => NexusKey::Pending;
    Namespace Nexus "component.nexusoperations.limit.service.name.length" => NexusKey::Service;
    Namespace Nexus "component.nexusoperations.limit.operation.name.length" => NexusKey::Operation;
    Namespace Nexus "component.nexusoperations.limit.operation.token.length" => NexusKey::Token;
    Namespace Nexus "component.nexusoperations.limit.header.size" => NexusKey::Header;
    Cluster Nexus "component.nexusoperations.disallowedHeaders" => NexusKey::ReservedHeaders;
    Namespace Nexus "component.nexusoperations.limit.scheduleToCloseTimeout" => NexusKey::ScheduleToClose;
    Namespace Nexus "component.nexusoperations.limit.request.timeout.min" => NexusKey::CallTime;
    Cluster Nexus "component.nexusoperations.recordCancelRequestCompletionEvents" => NexusKey::CancelEvents;
    Cluster Nexus "frontend.allowDeleteNamespaceIfNexusEndpointTarget" => NexusKey::DeleteTargets;
    Cluster Nexus "limit.endpointNameMaxLength" => NexusKey::EndpointName;
    Cluster Nexus "limit.endpointExternalURLMaxLength" => NexusKey::EndpointUrl;
    Cluster Nexus "limit.endpointDescriptionMaxSize" => NexusKey::EndpointDescription;
    Namespace Switch "nexusoperation.enableStandalone";
    Cluster Switch "component.nexusoperations.useSystemCallbackURL";
    TaskQueue Duration "matching.longPollExpirationInterval";
    Namespace Duration "history.longPollExpirationInterval";
    Cluster Rate "frontend.rps";
    Cluster Rate "frontend.globalRPS";
    Namespace Rate "frontend.namespaceRPS";
    Namespace Rate "frontend.globalNamespaceRPS";
    Namespace Rate "frontend.namespaceBurstRatio";
    Namespace Rate "frontend.namespaceRPS.visibility";
    Namespace Rate "frontend.globalNamespaceRPS.visibility";
    Namespace Rate "frontend.namespaceBurstRatio.visibility";
    Namespace Rate "frontend.namespaceCount";
    Namespace Rate "frontend.globalNamespaceCount";
    Cluster Duration "component.nexusoperations.retryPolicy.initialInterval";
    Cluster Duration "component.nexusoperations.retryPolicy.maxInterval";
    Namespace Duration "component.nexusoperations.request.timeout";
    Cluster Duration "component.callbacks.retryPolicy.initialInterval";
    Cluster Duration "component.callbacks.retryPolicy.maxInterval";
    Namespace Duration "component.callbacks.request.timeout";
    Cluster Duration "callback.retryPolicy.initialInterval";
    Cluster Duration "callback.retryPolicy.maxInterval";
    Namespace Duration "callback.request.timeout";
    Namespace Switch "system.visibilityDisableOrderByClause";
    Namespace Count SORT_ROWS_KEY;
    Namespace Feature "steadfast.workflowLimits" => FeatureKey::WorkflowLimits;
    Namespace Feature "steadfast.queueConcurrency" => FeatureKey::ActivityLimits;
    Namespace Feature "steadfast.retention" => FeatureKey::Retention;
    Namespace Feature "steadfast.notifications" => FeatureKey::Notifications;
    Namespace Feature "steadfast.historyLocalRetention" => FeatureKey::Packs(PackKey::LocalRetention);
    Namespace Feature "steadfast.archiveRetention" => FeatureKey::Packs(PackKey::ArchiveRetention);
    Namespace Feature "steadfast.packInterval" => FeatureKey::Packs(PackKey::Interval);
}

impl UsedKey {
    pub(super) fn find(name: &str) -> Option<&'static Self> {
        KEYS.iter().find(|key| key.name.eq_ignore_ascii_case(name))
    }

    /// Checks a value. The error is the end of a sentence that begins with the key.
    pub(super) fn check(&self, value: &Value) -> Result<(), String> {
        if self.kind == Kind::NeverZero && value.as_i64() == Some(0) {
            return Err("0 would stop every workflow; for no limit, set a large number".to_owned());
        }
        self.set(&mut NamespaceLimits::default(), value)
    }

    /// Puts a value into the limits. Only checks the values that the shell reads.
    pub(super) fn set(&self, limits: &mut NamespaceLimits, value: &Value) -> Result<(), String> {
        if let Kind::Feature(key) = self.kind {
            return key.set(&mut limits.features, value);
        }
        self.set_simple(limits, value)
            .map_err(|expected| format!("expected {expected}, got {}", value::shown(value)))
    }

    fn set_simple(&self, limits: &mut NamespaceLimits, value: &Value) -> Result<(), Expected> {
        let attributes = &mut limits.search_attributes;
        match self.kind {
            Kind::Plain | Kind::NeverZero => {
                let lower = self.name.to_ascii_lowercase();
                check_new_value(&lower, value)?;
                set_limit(&mut limits.plain, &lower, value)?;
            }
            Kind::Feature(_) => unreachable!("`set` reads these keys"),
            Kind::Rate => value::check_rate(value)?,
            Kind::Deployment(key) => key.set(&mut limits.deployments, value)?,
            Kind::Duration => value::span(value).map(drop)?,
            Kind::MutationBudget => limits.mutation_steps = value::mutation_steps(value)?,
            Kind::ReuseInterval => limits.plain.workflow_id_reuse_interval = value::span(value)?,
            Kind::BacklogAge => limits.plain.backlog_negligible_age = value::span(value)?,
            Kind::RetentionMin => limits.retention_min = value::span(value)?,
            Kind::Callback(key) => key.set(&mut limits.callbacks, value)?,
            Kind::Nexus(key) => limits.nexus.set(key, value)?,
            Kind::WorkflowPause => limits.allows_pause = value.as_bool().ok_or("true or false")?,
            Kind::ActivityRetry => limits.activity_retry = value::retry_defaults(value)?,
            Kind::WorkflowRetry => limits.workflow_retry = value::retry_defaults(value)?,
            Kind::Addresses => value::check_addresses(value)?,
            Kind::Texts => value::check_texts(value)?,
            Kind::Switch => value.as_bool().map(drop).ok_or("true or false")?,
            Kind::Count => value.as_u64().map(drop).ok_or("a whole number from 0")?,
            Kind::Text => value.as_str().map(drop).ok_or("a text")?,
            Kind::AttributeCount => attributes.count_max = value::attribute_count(value)?,
            Kind::AttributeBytes => attributes.value_bytes_max = value::attribute_bytes(value)?,
            Kind::AllAttributesBytes => {
                attributes.total_bytes_max = value::all_attributes_bytes(value)?;
            }
        }
        Ok(())
    }
}
