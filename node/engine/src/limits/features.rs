//! The keys of the features that Temporal lacks. Most values are objects; see [`super::object`].

use super::object::Object;
use crate::notification::NotificationRules;
use crate::packs::{Configured, PackKey};
use crate::places::{ActivityLimits, WorkflowLimits};
use crate::retention::RetentionRules;
use crate::rules::Rule;
use serde_json::Value;
use std::sync::Arc;

/// The values of these keys in one namespace. Read them only under the rule of their key: older
/// engine versions store any value.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Features {
    pub(crate) workflow_limits: Arc<WorkflowLimits>,
    pub(crate) activity_limits: Arc<ActivityLimits>,
    pub(crate) retention: Arc<RetentionRules>,
    pub(crate) notifications: Arc<NotificationRules>,
    pub(crate) packs: Configured,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FeatureKey {
    WorkflowLimits,
    ActivityLimits,
    Retention,
    Notifications,
    Packs(PackKey),
}

impl FeatureKey {
    pub(super) fn rule(self) -> Rule {
        match self {
            Self::WorkflowLimits => Rule::WorkflowLimits,
            Self::ActivityLimits => Rule::ActivityLimits,
            Self::Retention => Rule::RetentionByStatus,
            Self::Notifications => Rule::Notifications,
            Self::Packs(_) => Rule::Packs,
        }
    }

    pub(super) fn set(self, to: &mut Features, value: &Value) -> Result<(), String> {
        let object = || Object::new(value);
        match self {
            Self::WorkflowLimits => to.workflow_limits = WorkflowLimits::parse(object()?)?.into(),
            Self::ActivityLimits => to.activity_limits = ActivityLimits::parse(object()?)?.into(),
            Self::Retention => to.retention = RetentionRules::parse(object()?)?.into(),
            Self::Notifications => to.notifications = NotificationRules::parse(object()?)?.into(),
            Self::Packs(key) => to.packs.set(key, value).map_err(|expected| {
                format!("expected {expected}, got {}", super::value::shown(value))
            })?,
        }
        Ok(())
    }
}
