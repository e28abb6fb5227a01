//! Makes the calls to URLs over HTTP. Each attempt checks its address against the configuration.

use super::{Outbound, outcome};
use crate::open_files;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::limits::Scope;
use steadfast_engine::outgoing::{
    Call, CallKind, CallOutcome, CallRequest, Completion, CompletionOutcome, Target,
};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::namespace::{by_number, setting, setting_in};
use steadfast_engine::tables::Namespace;
use steadfast_engine::{Fault, Tables, Timestamp};
use steadfast_nexus::client::{Client, callback_url, post_json};
use steadfast_nexus::completion::{Completion as HttpCompletion, Outcome};
use steadfast_nexus::failure::call_error;
use steadfast_nexus::{AllowedAddresses, link};
use steadfast_proto::temporal::nexus::v1::request::Variant;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

const TEMPLATE_KEY: &str = "component.nexusoperations.callback.endpoint.template";
const SYSTEM_URL_KEY: &str = "component.nexusoperations.useSystemCallbackURL";

/// The way out of a real node.
#[derive(Debug)]
pub(crate) struct HttpOutbound {
    client: Arc<Client>,
    /// A node ends when its storage gets no file descriptor, so the calls have a fixed share.
    connections: Arc<Semaphore>,
    /// Notifications get half of that share, so that a receiver that hangs delays no callback.
    notifications: Arc<Semaphore>,
}

impl Default for HttpOutbound {
    fn default() -> Self {
        let connections = open_files::outgoing_connections(open_files::limit());
        Self {
            client: Arc::default(),
            connections: Arc::new(Semaphore::new(connections)),
            notifications: Arc::new(Semaphore::new(connections.div_ceil(2))),
        }
    }
}

/// Makes a call when a connection is free. The call gets what is left of `limit`.
async fn with_connection<F: Future<Output = CallOutcome>>(
    connections: Arc<Semaphore>,
    limit: Duration,
    call: impl FnOnce(Duration) -> F,
) -> CallOutcome {
    let begun = Instant::now();
    let Ok(Ok(_connection)) = timeout(limit, connections.acquire()).await else {
        let why = "all outgoing connections are in use; raise the node's limit of open files";
        return outcome::error(call_error(why, true));
    };
    call(limit.saturating_sub(begun.elapsed())).await
}

impl Outbound for HttpOutbound {
    fn call(
        &self,
        tables: &dyn Tables,
        caller: NamespaceNumber,
        call: Call,
        limit: Duration,
    ) -> BoxFuture<'static, CallOutcome> {
        // The call is retried, because the operator can mend the configuration.
        let refused = |why| ready(outcome::error(call_error(why, true))).boxed();
        self.begin(tables, caller, call, limit)
            .unwrap_or_else(refused)
    }
}

impl HttpOutbound {
    fn begin(
        &self,
        tables: &dyn Tables,
        caller: NamespaceNumber,
        call: Call,
        limit: Duration,
    ) -> Result<BoxFuture<'static, CallOutcome>, String> {
        let caller = by_number(tables, caller).map_err(unreadable)?;
        let (Some(caller), Target::Url(url)) = (caller, &call.target) else {
            return Err("the call has no namespace or no URL".to_owned());
        };
        let allowed = allowed_addresses(tables, &caller.name).map_err(unreadable)?;
        let address = allowed.check(url);
        let address = address.map_err(|why| format!("{why}; see callback.allowedAddresses"))?;
        let (client, connections) = (self.client.clone(), self.connections.clone());
        match call.request {
            CallRequest::Nexus(mut request) => {
                let mut kind = CallKind::CancelOperation;
                if let Some(Variant::StartOperation(start)) = &mut request.variant {
                    start.callback = own_callback_url(tables, &caller)?;
                    // A Temporal server that does not know the source would call itself back.
                    start.callback_header.remove("source");
                    kind = CallKind::StartOperation;
                }
                let call = move |limit| async move {
                    outcome::of(kind, client.invoke(&address, &request, limit).await)
                };
                Ok(Box::pin(with_connection(connections, limit, call)))
            }
            CallRequest::Notification(post) => {
                let send = move |limit| async move {
                    let headers = [
                        ("webhook-id", post.id),
                        ("webhook-timestamp", post.timestamp.to_string()),
                        ("webhook-signature", post.signature),
                    ];
                    let sent = post_json(&address, &headers, post.body, limit).await;
                    let failed = |why| outcome::error(call_error(why, true));
                    sent.map_or_else(failed, |()| CallOutcome::Accepted)
                };
                let call = move |limit| with_connection(connections, limit, send);
                let share = self.notifications.clone();
                Ok(Box::pin(with_connection(share, limit, call)))
            }
            CallRequest::Completion(mut completion) => {
                let call = move |limit| async move {
                    let headers = std::mem::take(&mut completion.headers);
                    let sent = client.complete(&address, to_http(completion), headers, limit);
                    let sent = sent.await;
                    sent.map_or_else(outcome::error, |()| CallOutcome::Accepted)
                };
                Ok(Box::pin(with_connection(connections, limit, call)))
            }
        }
    }
}

fn unreadable(fault: Fault) -> String {
    tracing::error!(%fault, "a read failed");
    "the node's storage failed".to_owned()
}

/// Returns the addresses to which the calls of a namespace may go.
pub(crate) fn allowed_addresses(
    tables: &dyn Tables,
    namespace: &str,
) -> Result<AllowedAddresses, Fault> {
    let queue = None;
    let value = |key| setting_in(tables, key, &Scope { namespace, queue });
    // Temporal 1.31 has the second name.
    let value =
        value("callback.allowedAddresses")?.or(value("component.callbacks.allowedAddresses")?);
    Ok(AllowedAddresses::from_json(&value.unwrap_or_default()))
}

/// Returns the URL at which a worker completes the operations of a namespace; `None` for the
/// cluster's own way without HTTP.
pub(super) fn callback_url_for_workers(
    tables: &dyn Tables,
    caller: NamespaceNumber,
) -> Result<Option<String>, String> {
    let uses_system = setting(tables, SYSTEM_URL_KEY).map_err(unreadable)?;
    if uses_system.and_then(|it| it.as_bool()) != Some(false) {
        return Ok(None);
    }
    let caller = by_number(tables, caller).map_err(unreadable)?;
    caller.map(|it| own_callback_url(tables, &it)).transpose()
}

/// Returns the URL at which an external endpoint completes the operations of a namespace.
fn own_callback_url(tables: &dyn Tables, caller: &Namespace) -> Result<String, String> {
    let template = setting(tables, TEMPLATE_KEY).map_err(unreadable)?;
    match template.as_ref().and_then(|template| template.as_str()) {
        // The second is Temporal's default.
        None | Some("" | "unset") => Err(format!("a callback over HTTP needs {TEMPLATE_KEY}")),
        Some(template) => callback_url(template, &caller.name, &caller.id)
            .map_err(|why| format!("{TEMPLATE_KEY}: {why}")),
    }
}

fn to_http(completion: Completion) -> HttpCompletion {
    let links = completion.links.iter();
    HttpCompletion {
        links: links.filter_map(|it| link::to_nexus(it)).collect(),
        outcome: match completion.outcome {
            CompletionOutcome::Succeeded(result) => Outcome::Succeeded(result.map(|it| it.0)),
            CompletionOutcome::Failed(failure) => Outcome::Failed(failure.0),
            CompletionOutcome::Canceled(failure) => Outcome::Canceled(failure.0),
        },
        operation_token: completion.operation_token,
        start_time: completion.start_time.map(Timestamp::to_proto),
        close_time: completion.close_time.map(Timestamp::to_proto),
    }
}

/// Converts a completion that has arrived over HTTP.
pub(crate) fn from_http(completion: HttpCompletion) -> Completion {
    let links = link::all_from_nexus(&completion.links);
    Completion {
        outcome: match completion.outcome {
            Outcome::Succeeded(result) => CompletionOutcome::Succeeded(result.map(Proto)),
            Outcome::Failed(failure) => CompletionOutcome::Failed(Proto(failure)),
            Outcome::Canceled(failure) => CompletionOutcome::Canceled(Proto(failure)),
        },
        operation_token: completion.operation_token,
        start_time: completion.start_time.as_ref().map(Timestamp::from_proto),
        close_time: completion.close_time.as_ref().map(Timestamp::from_proto),
        links: links.into_iter().map(Proto).collect(),
        headers: [].into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;

    #[tokio::test(start_paused = true)]
    async fn a_call_beyond_the_share_of_connections_waits_and_then_is_retried() {
        let share = open_files::outgoing_connections(1_024);
        let connections = Arc::new(Semaphore::new(share));
        for (busy_seconds, last_is_made) in [(9, true), (11, false)] {
            let call = |_| async move {
                tokio::time::sleep(Duration::from_secs(busy_seconds)).await;
                CallOutcome::Accepted
            };
            let limit = Duration::from_secs(10);
            let calls = (0..=share).map(|_| with_connection(connections.clone(), limit, call));
            let outcomes = join_all(calls).await;
            assert!(
                outcomes[..share]
                    .iter()
                    .all(|it| matches!(it, CallOutcome::Accepted))
            );
            let is_retried = matches!(
                outcomes[share],
                CallOutcome::Error {
                    retryable: true,
                    ..
                }
            );
            assert_eq!(is_retried, !last_is_made);
        }
    }
}
