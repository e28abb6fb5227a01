//! Reads the tokens that the source gave out: Temporal's, or those of another Steadfast cluster.
//! They name only imported runs.

use super::has_imports;
use crate::id::{ExecutionKind, NamespaceNumber, RunRef, TaskKind, uuid_bytes};
use crate::mutation::TaskToken;
use crate::nexus::{call::find_by_token, stored};
use crate::outgoing::{CallbackToken, SYSTEM_CALLBACK_URL};
use crate::read::namespace::{by_id, page};
use crate::read::nexus_execution;
use crate::read::target::{current_run, imported_run};
use crate::reply::Fault;
use crate::tables::{KEY_BYTES_MAX, Tables, keys};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use prost::Message;

/// The namespaces that are read at once.
const NAMESPACES_AT_ONCE: usize = 256;

/// The fields of Temporal's task token that name the attempt.
#[derive(Message)]
struct TemporalTask {
    #[prost(string, tag = "1")]
    namespace_id: String,
    #[prost(string, tag = "2")]
    workflow_id: String,
    #[prost(string, tag = "3")]
    run_id: String,
    #[prost(int64, tag = "4")]
    scheduled_event_id: i64,
    #[prost(int32, tag = "5")]
    attempt: i32,
    #[prost(string, tag = "6")]
    activity_id: String,
    /// Is set for a standalone activity.
    #[prost(message, optional, tag = "14")]
    component: Option<Component>,
}

/// The fields of Temporal's callback token that name the operation.
#[derive(Message)]
struct TemporalCompletion {
    #[prost(string, tag = "1")]
    namespace_id: String,
    #[prost(string, tag = "2")]
    workflow_id: String,
    #[prost(string, tag = "5")]
    request_id: String,
    /// Newer servers set this instead of the first two.
    #[prost(message, optional, tag = "6")]
    component: Option<Component>,
}

#[derive(Clone, PartialEq, Message)]
struct Component {
    #[prost(string, tag = "1")]
    namespace_id: String,
    #[prost(string, tag = "2")]
    id: String,
    #[prost(string, tag = "3")]
    run_id: String,
}

/// Returns the number of the claim that an attempt has at its import. Later claims count on from it,
/// and never reach that of another attempt.
pub(crate) fn foreign_claim(attempt: i32) -> u64 {
    u64::from(attempt.cast_unsigned()) << 32
}

/// The content of another cluster's task token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForeignTask {
    /// `None` if the token does not tell it.
    pub namespace_id: Option<String>,
    /// Its numbers of namespace, run and claim mean nothing here.
    pub token: TaskToken,
}

impl ForeignTask {
    /// Returns `None` if the bytes are not a token of Temporal.
    pub fn of_temporal(bytes: &[u8]) -> Option<Self> {
        let task = TemporalTask::decode(bytes).ok()?;
        let is_workflow_task = task.component.is_none() && task.activity_id.is_empty();
        let (kind, scheduled_event_id, named) = match task.component {
            Some(component) => (ExecutionKind::Activity, 0, component),
            None => (
                ExecutionKind::Workflow,
                task.scheduled_event_id,
                Component {
                    namespace_id: task.namespace_id,
                    id: task.workflow_id,
                    run_id: task.run_id,
                },
            ),
        };
        uuid_bytes(&named.namespace_id).and(uuid_bytes(&named.run_id))?;
        let token = TaskToken {
            kind: if is_workflow_task {
                TaskKind::Workflow
            } else {
                TaskKind::Activity
            },
            run: RunRef {
                namespace: NamespaceNumber(0),
                id: named.id,
                number: 0,
                kind,
            },
            run_id: named.run_id,
            scheduled_event_id,
            started_event_id: 0,
            attempt: task.attempt,
            claim: 0,
        };
        Some(Self {
            namespace_id: Some(named.namespace_id),
            token,
        })
    }

    /// Returns this cluster's token for the attempt; `None` if its run was not imported into the
    /// namespace.
    pub fn translate(
        &self,
        tables: &dyn Tables,
        namespace: NamespaceNumber,
    ) -> Result<Option<TaskToken>, Fault> {
        let (token, named) = (&self.token, &self.token.run);
        let run_id = uuid_bytes(&token.run_id).filter(|_| named.id.len() <= KEY_BYTES_MAX);
        let key =
            run_id.map(|run_id| keys::imported_run_key(named.kind, namespace, &named.id, &run_id));
        let Some(imported) = key.map_or(Ok(None), |key| imported_run(tables, &key))? else {
            return Ok(None);
        };
        let run = RunRef {
            namespace,
            number: imported.number,
            ..named.clone()
        };
        // Attempts of workflow tasks begin at 1 for each task, so the event tells them apart.
        let event = match token.kind {
            TaskKind::Workflow => token.scheduled_event_id.cast_unsigned() & u64::from(u32::MAX),
            TaskKind::Activity | TaskKind::Nexus => 0,
        };
        Ok(Some(TaskToken {
            run,
            claim: foreign_claim(token.attempt) + event,
            ..token.clone()
        }))
    }
}

fn temporal_completion(text: &str) -> Option<TemporalCompletion> {
    let json: serde_json::Value = serde_json::from_str(text).ok()?;
    let data = json.get("d")?.as_str()?.trim_end_matches('=');
    let mut token = TemporalCompletion::decode(&*URL_SAFE_NO_PAD.decode(data).ok()?).ok()?;
    if let Some(component) = token.component.take() {
        (token.namespace_id, token.workflow_id) = (component.namespace_id, component.id);
    }
    Some(token).filter(|token| token.workflow_id.len() <= KEY_BYTES_MAX)
}

/// Returns whether a callback needs no HTTP. The URL of Temporal's token names the old server, also
/// if its namespace has moved here.
pub fn stays_inside(tables: &dyn Tables, url: &str, token: &str) -> Result<bool, Fault> {
    Ok(url == SYSTEM_CALLBACK_URL
        || token.starts_with('{') && callback_token(tables, token)?.is_some())
}

/// Reads a callback token of this cluster, or translates one of a source. It is translated at each
/// use, because histories keep the old text.
pub fn callback_token(tables: &dyn Tables, text: &str) -> Result<Option<CallbackToken>, Fault> {
    let Some(own) = CallbackToken::from_text(text) else {
        let Some(given) = temporal_completion(text) else {
            return Ok(None);
        };
        let Some(namespace) = by_id(tables, &given.namespace_id)?.filter(|it| it.has_imports())
        else {
            return Ok(None);
        };
        let found = find_operation(
            tables,
            namespace.number,
            &given.workflow_id,
            &given.request_id,
        )?;
        // No operation has this token, but it names the namespace and the id.
        return Ok(found.or(Some(CallbackToken {
            run: RunRef::workflow(namespace.number, given.workflow_id, 0),
            scheduled_event_id: 0,
            request_id: given.request_id,
        })));
    };
    if own.run.id.len() > KEY_BYTES_MAX || find_by_token(tables, &own)?.is_some() {
        return Ok(Some(own));
    }
    // The numbers may be those of another Steadfast cluster, which the token does not name.
    let mut after = NamespaceNumber(0);
    loop {
        let namespaces = page(tables, after, NAMESPACES_AT_ONCE)?;
        for namespace in namespaces
            .iter()
            .filter(|namespace| namespace.has_imports())
        {
            if let Some(found) =
                find_operation(tables, namespace.number, &own.run.id, &own.request_id)?
            {
                return Ok(Some(found));
            }
        }
        match namespaces.last() {
            Some(last) => after = last.number,
            None => return Ok(Some(own)),
        }
    }
}

fn find_operation(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    id: &str,
    request_id: &str,
) -> Result<Option<CallbackToken>, Fault> {
    debug_assert_eq!(has_imports(tables, namespace), Ok(true));
    let workflow = current_run(tables, namespace, id)?.map(|run| run.run.clone());
    let standalone = nexus_execution::resolve(tables, namespace, id, "")?.ok();
    for run in workflow
        .into_iter()
        .chain(standalone.map(|run| run.run.clone()))
    {
        let mut operations = stored::all(tables, &run)?.into_iter();
        if let Some(found) = operations.find(|operation| operation.request_id == request_id) {
            return Ok(Some(CallbackToken {
                run,
                scheduled_event_id: found.scheduled_event_id,
                request_id: found.request_id,
            }));
        }
    }
    Ok(None)
}
