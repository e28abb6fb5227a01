//! Which fields of Temporal's messages an engine version knows.
//!
//! prost drops fields that a program does not know. During an upgrade, old programs drop the new
//! fields of a log entry. New programs would store them, and the replicas would differ. So new
//! programs drop these fields as well, until the engine version is raised.

use crate::fields::{next_field, put_field};
use crate::mutation::{ActivityOperation, Mutation};
use crate::proto::Proto;
use crate::tables::WriteSet;
use bytes::Bytes;
use prost::{DecodeError, Message, Name};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The pattern of the mutations that hold no message of Temporal's API.
macro_rules! without_messages {
    () => {
        Mutation::Bootstrap { .. }
            | Mutation::SetConfig { .. }
            | Mutation::LoadConfigFile { .. }
            | Mutation::CreateApiKey { .. }
            | Mutation::RevokeApiKey { .. }
            | Mutation::DeleteNexusEndpoint { .. }
            | Mutation::AddSearchAttributes { .. }
            | Mutation::DeleteWorkflowExecution(_)
            | Mutation::DeleteSlice(_)
            | Mutation::ClaimTask(_)
            | Mutation::ClaimQueuedTask { .. }
            | Mutation::ReturnTask(_)
            | Mutation::FireDue(_)
            | Mutation::FireScheduleOnLowDisk(_)
            | Mutation::DeliverMessage(_)
            | Mutation::DropCall(_)
            | Mutation::ResetStickyTaskQueue(_)
            | Mutation::ShutdownWorker { .. }
            | Mutation::AbandonStickyQueue(_)
            | Mutation::QuarantineRun { .. }
            | Mutation::ReleaseRun(_)
            | Mutation::ReleaseHold
            | Mutation::RaiseEngineVersion(_)
            | Mutation::PurgeNamespace(_)
            | Mutation::EndNotifications { .. }
            | Mutation::Packs(_)
            | Mutation::FailLostWorkflowTask { .. }
            | Mutation::AdvanceBatchOperation { .. }
            | Mutation::DeleteNamespace { .. }
            | Mutation::RemoveSearchAttributes { .. }
    };
}

/// All versions of Temporal's messages, each with the engine version that introduced it. The last
/// one is `proto/temporal.binpb`.
const SCHEMAS: &[(u32, &[u8])] = &[
    (1, steadfast_proto::TEMPORAL_DESCRIPTORS_1),
    (4, steadfast_proto::TEMPORAL_DESCRIPTORS),
];

/// All versions of Temporal's messages except the newest.
pub(crate) static OLDER: LazyLock<Vec<Schema>> = LazyLock::new(|| {
    let replaced = SCHEMAS.iter().zip(&SCHEMAS[1..]);
    replaced
        .map(|((_, descriptors), (until, _))| {
            let set = FileDescriptorSet::decode(*descriptors);
            Schema::new(*until, &set.expect("a test decodes all of them"))
        })
        .collect()
});

/// Limits the depth of messages from which fields are removed. prost refuses deeper messages.
const DEPTH_MAX: u32 = 128;

/// A version of Temporal's messages that a newer one has replaced.
#[derive(Debug)]
pub(crate) struct Schema {
    /// The first engine version that does not use this schema.
    until: u32,
    /// The messages that can contain a newer field, each with the fields that lead to one. A newer
    /// field itself has no type.
    changed: FieldTypes,
}

impl Schema {
    fn new(until: u32, set: &FileDescriptorSet) -> Self {
        let newest = FileDescriptorSet::decode(steadfast_proto::TEMPORAL_DESCRIPTORS);
        let newest = field_types(&newest.expect("a test decodes them"));
        let (known, mut changed) = (field_types(set), FieldTypes::new());
        // Each round finds the messages that contain those of the round before.
        loop {
            let mut next = FieldTypes::new();
            for (name, known) in &known {
                for (tag, inner) in newest.get(name).into_iter().flatten() {
                    let inner = inner.as_ref().filter(|inner| changed.contains_key(*inner));
                    let is_new = !known.contains_key(tag);
                    if is_new || inner.is_some() {
                        let inner = inner.filter(|_| !is_new).cloned();
                        next.entry(name.clone()).or_default().insert(*tag, inner);
                    }
                }
            }
            if next == changed {
                return Self { until, changed };
            }
            changed = next;
        }
    }

    /// Returns the schema that an engine version uses; `None` if it is the newest.
    pub(crate) fn in_force(older: &[Self], engine_version: u32) -> Option<&Self> {
        older.iter().find(|schema| engine_version < schema.until)
    }

    /// Removes newer fields from an encoded message. Malformed bytes stay, so that decoding them
    /// gives the same error.
    fn known_fields(&self, message: &str, bytes: &[u8], depth: u32) -> Vec<u8> {
        let fields = self.changed.get(message);
        let (mut rest, mut known) = (bytes, Vec::with_capacity(bytes.len()));
        while depth > 0
            && let Some(field) = next_field(&mut rest)
        {
            let change = fields.and_then(|fields| fields.get(&field.tag));
            match (change, field.content) {
                (Some(None), _) => {}
                (Some(Some(inner)), Some(content)) => {
                    let content = self.known_fields(inner, content, depth - 1);
                    put_field(field.tag, &content, &mut known);
                }
                (Some(Some(_)), None) | (None, _) => known.extend(field.bytes),
            }
        }
        known.extend(rest);
        known
    }

    fn decode<M: Message + Name + Default>(&self, bytes: &[u8]) -> Result<M, DecodeError> {
        let known = self.known_fields(&M::full_name(), bytes, DEPTH_MAX);
        M::decode(Bytes::from(known))
    }

    pub(crate) fn strip<M: Message + Name + Default>(&self, request: &mut Proto<M>) {
        let name = M::full_name();
        if !self.changed.contains_key(&name) {
            return;
        }
        let whole = request.encode_to_vec();
        let known = self.known_fields(&name, &whole, DEPTH_MAX);
        if known.len() < whole.len() {
            let known = M::decode(Bytes::from(known));
            *request = Proto(known.expect("what was just encoded can be decoded"));
        }
    }

    /// Returns a mutation whose requests have only known fields.
    pub(crate) fn known_part(&self, mutation: &Mutation) -> Mutation {
        let mut known = mutation.clone();
        match &mut known {
            Mutation::RegisterNamespace { request, .. } => self.strip(request),
            Mutation::UpdateNamespace(request) => self.strip(request),
            Mutation::StartWorkflowExecution(request) => self.strip(request),
            Mutation::SignalWorkflowExecution(request) => self.strip(request),
            Mutation::SignalWithStartWorkflowExecution(request) => self.strip(request),
            Mutation::RequestCancelWorkflowExecution(request) => self.strip(request),
            Mutation::TerminateWorkflowExecution(request) => self.strip(request),
            Mutation::RespondWorkflowTaskCompleted { request, .. } => self.strip(request),
            Mutation::RespondWorkflowTaskFailed { request, .. } => self.strip(request),
            Mutation::RespondActivityTaskCompleted { request, .. } => self.strip(request),
            Mutation::RespondActivityTaskFailed { request, .. } => self.strip(request),
            Mutation::RespondActivityTaskCanceled { request, .. } => self.strip(request),
            Mutation::RecordActivityTaskHeartbeat { request, .. } => self.strip(request),
            Mutation::UpdateWorkflowExecution(request) => self.strip(request),
            Mutation::ExecuteMultiOperation { start, update } => {
                self.strip(start);
                self.strip(update);
            }
            Mutation::ResetWorkflowExecution(request) => self.strip(request),
            Mutation::ShutdownWorkerInstance(request) => self.strip(request),
            Mutation::StartActivityExecution(request) => self.strip(request),
            Mutation::RequestCancelActivityExecution(request) => self.strip(request),
            Mutation::TerminateActivityExecution(request) => self.strip(request),
            Mutation::PauseWorkflowExecution { event, .. } => self.strip(event),
            Mutation::UnpauseWorkflowExecution { event, .. } => self.strip(event),
            Mutation::DeleteActivityExecution(request) => self.strip(request),
            Mutation::StartNexusOperationExecution(request) => self.strip(request),
            Mutation::RequestCancelNexusOperationExecution(request) => self.strip(request),
            Mutation::TerminateNexusOperationExecution(request) => self.strip(request),
            Mutation::DeleteNexusOperationExecution(request) => self.strip(request),
            Mutation::CreateSchedule(request) => self.strip(request),
            Mutation::UpdateSchedule(request) => self.strip(request),
            Mutation::PatchSchedule(request) => self.strip(request),
            Mutation::DeleteSchedule(request) => self.strip(request),
            Mutation::StartBatchOperation(request) => self.strip(request),
            Mutation::StopBatchOperation(request) => self.strip(request),
            Mutation::UpdateTaskQueueConfig(request) => self.strip(request),
            Mutation::UpdateWorkflowExecutionOptions(request) => self.strip(request),
            Mutation::OperateActivities { operation, .. }
            | Mutation::OperateActivitiesOnce { operation, .. } => {
                if let ActivityOperation::UpdateOptions { options, .. } = operation {
                    self.strip(&mut **options);
                }
            }
            Mutation::CreateNexusEndpoint(spec) | Mutation::UpdateNexusEndpoint { spec, .. } => {
                self.strip(spec);
            }
            Mutation::RecordCallOutcome { outcome, .. } => outcome.strip(self),
            Mutation::CompleteNexusOperation { completion, .. } => completion.strip(self),
            Mutation::ChangeDeployment { change, .. } => change.strip(self),
            // It holds the messages as bytes, and `WriteSet::decode` drops their unknown fields.
            Mutation::Import(_) => {}
            without_messages!() => {}
        }
        known
    }
}

impl WriteSet<'_> {
    /// Decodes a message that a request holds as bytes, with the fields that the engine version
    /// knows.
    pub(crate) fn decode<M: Message + Name + Default>(
        &self,
        bytes: &[u8],
    ) -> Result<M, DecodeError> {
        match self.older_schema {
            Some(schema) => schema.decode(bytes),
            None => M::decode(bytes),
        }
    }
}

/// Message types by name, with their fields by tag. A field of a message or enum has that type.
type FieldTypes = BTreeMap<String, BTreeMap<u32, Option<String>>>;

pub(crate) fn field_types(set: &FileDescriptorSet) -> FieldTypes {
    let field = |field: &FieldDescriptorProto| {
        let tag = u32::try_from(field.number()).unwrap_or_default();
        let inner = field.type_name().strip_prefix('.').map(str::to_owned);
        (tag, inner)
    };
    messages(set)
        .into_iter()
        .map(|(name, message)| (name, message.field.iter().map(field).collect()))
        .collect()
}

/// Returns all message types by name.
fn messages(set: &FileDescriptorSet) -> BTreeMap<String, &DescriptorProto> {
    let mut found = BTreeMap::new();
    let files = set.file.iter();
    let mut open: Vec<(String, &DescriptorProto)> = files
        .flat_map(|file| {
            file.message_type
                .iter()
                .map(move |own| (file.package(), own))
        })
        .map(|(package, message)| (format!("{package}.{}", message.name()), message))
        .collect();
    while let Some((name, message)) = open.pop() {
        let nested = message.nested_type.iter();
        open.extend(nested.map(|inner| (format!("{name}.{}", inner.name()), inner)));
        found.insert(name, message);
    }
    found
}

#[cfg(test)]
mod tests;
