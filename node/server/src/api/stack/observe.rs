//! The outermost layer: counts each call of a client, and writes its line of the audit log.

use super::{Answer, Call, CallParts, Facts, Next, Step};
use crate::access::{Audit, Line, Right};
use crate::api::Api;
use crate::api::call::{Arrived, FORWARDED_HEADER, POLL_HEADER};
use crate::api::rpc::{Kind, Rpc, Service};
use crate::telemetry::{Answered, OTHER_METHOD};
use http::{Request, Response};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use steadfast_net::{Origin, Trust};
use tokio::time::Instant;
use tonic::body::Body;
use tonic::{Code, Status};

/// A call that takes longer is slow. Polls are not, because they wait.
const SLOW: Duration = Duration::from_secs(1);
const PANICKED: &str = "the call met a bug in the server; please report it with the node's log";
const AUDIT_BEHIND: &str = "the audit log cannot be written fast enough; see the node's log";

pub(super) struct Observe(pub(super) Arc<Api>, pub(super) Option<Audit>);

/// A call of a client. It is observed only at the node that has the client's connection.
struct Observed<'a> {
    observe: &'a Observe,
    rpc: &'static Rpc,
    origin: Option<Origin>,
    facts: Arc<Facts>,
    /// Stays so if the caller leaves. The call may take effect all the same.
    code: Code,
}

impl Observe {
    pub(super) async fn run(&self, request: Request<Body>, mut next: impl Next) -> Response<Body> {
        let (arrived, (mut parts, body)) = (Instant::now(), request.into_parts());
        let origin = parts.extensions.get::<Origin>().cloned();
        if !origin.iter().any(|origin| origin.trust().may_be_peer()) {
            parts.headers.remove(FORWARDED_HEADER);
            parts.headers.remove(POLL_HEADER);
        }
        let is_forwarded = parts.headers.contains_key(FORWARDED_HEADER);
        let rpc = match Rpc::of(parts.uri.path()) {
            Ok(rpc) => rpc,
            Err(status) => {
                let telemetry = self.0.shard.telemetry();
                telemetry.rpc(OTHER_METHOD, status.code().into(), 0);
                return status.into_http();
            }
        };
        let facts = Arc::new(Facts::default());
        if let (Some(_), Some(value)) = (&self.1, parts.headers.get("x-forwarded-for")) {
            let text = || String::from_utf8_lossy(value.as_bytes()).into_owned();
            facts.forwarded_for.get_or_init(text);
        }
        parts.extensions.insert(Arrived(arrived));
        parts.extensions.insert(facts.clone());
        let mut observed = (!is_forwarded).then(|| Observed::begin(self, rpc, origin, &facts));
        let call = Box::new(CallParts {
            rpc,
            parts,
            body,
            request: Default::default(),
            arrived,
            facts,
        });
        let answer = self.0.shard.watchdog().call(next.call(call)).await;
        let answer: Answer = answer.unwrap_or_else(|| Err(Status::internal(PANICKED)));
        let answer = answer.unwrap_or_else(Status::into_http);
        if let Some(observed) = &mut observed {
            observed.answered(&answer, arrived.elapsed());
        }
        answer
    }
}

/// The layer that reserves a call's line of the audit log. It follows the check of the right, so
/// strangers cannot use up the room.
pub(super) struct ReserveLine(pub(super) Option<Audit>);

impl Step for ReserveLine {
    async fn run(&self, call: Call, mut next: impl Next) -> Answer {
        if let Some(audit) = &self.0
            && is_audited(call.rpc)
            && !call.parts.headers.contains_key(FORWARDED_HEADER)
        {
            let line = audit.reserve();
            *call.facts.line.lock() = Some(line.ok_or_else(|| Status::unavailable(AUDIT_BEHIND))?);
        }
        next.call(call).await
    }
}

/// Changes and the calls of system admins get a line. Reads and the calls of workers do not.
fn is_audited(rpc: &Rpc) -> bool {
    // With these calls, a person decides the result of an activity.
    let is_by_hand = rpc.name.ends_with("ById") && rpc.name.starts_with("Respond");
    matches!(rpc.kind, Kind::Write | Kind::Update) || rpc.right == Right::SystemAdmin || is_by_hand
}

impl<'a> Observed<'a> {
    fn begin(
        observe: &'a Observe,
        rpc: &'static Rpc,
        origin: Option<Origin>,
        facts: &Arc<Facts>,
    ) -> Self {
        let observed = Self {
            observe,
            rpc,
            origin,
            facts: facts.clone(),
            code: Code::Cancelled,
        };
        observed.count_pending(1);
        observed
    }

    fn count_pending(&self, change: i64) {
        if self.rpc.service.is_temporal() {
            let calls = &self.observe.0.shard.telemetry().calls;
            calls.change_pending(self.rpc.name, change);
        }
    }

    /// Each answer is a single message, so an error is always in the headers.
    fn answered(&mut self, answer: &Response<Body>, took: Duration) {
        let status = answer.headers().get("grpc-status");
        self.code = status.map_or(Code::Ok, |status| Code::from_bytes(status.as_bytes()));
        if !self.rpc.service.is_temporal() {
            return;
        }
        let (api, code, method) = (&self.observe.0, self.code, self.rpc.name);
        let route = self.facts.route.get();
        let namespace = route.map_or("", |route| &route.namespace);
        let answered = Answered {
            method,
            is_operator: self.rpc.service == Service::Operator,
            namespace,
            code,
            is_callers_fault: self.facts.has_new_issuer_key.load(Relaxed),
            took,
        };
        let calls = &api.shard.telemetry().calls;
        calls.count(&answered, |name| api.has_namespace(name));
        if code != Code::Ok || (took >= SLOW && !method.starts_with("Poll")) {
            let id = route.map(|route| &route.id);
            tracing::debug!(
                method,
                namespace,
                id,
                ?code,
                ?took,
                "a call failed or was slow"
            );
        }
    }

    fn line(&self) -> Line {
        let (caller, route) = (self.facts.caller.get(), self.facts.route.get());
        let subject = self.facts.subject.get().or(route.map(|route| &route.id));
        let certificate = self
            .origin
            .as_ref()
            .and_then(|origin| match origin.trust() {
                Trust::Client(subject) => subject.as_ref(),
                Trust::Unchecked | Trust::Peer(_) | Trust::Refused(_) => None,
            });
        let key_id = caller.and_then(|caller| caller.key_id.as_ref());
        let text = |text: Option<&String>| text.cloned().unwrap_or_default();
        Line {
            time: self.observe.0.shard.known_time().to_proto().to_string(),
            address: self
                .origin
                .iter()
                .map(|it| it.address.to_string())
                .collect(),
            forwarded_for: text(self.facts.forwarded_for.get()),
            caller: text(caller.map(|caller| &caller.name)),
            key_id: text(key_id.or(self.facts.ended_key.get())),
            certificate: text(certificate),
            method: self.rpc.name,
            namespace: text(route.map(|route| &route.namespace)),
            id: text(subject),
            code: format!("{:?}", self.code),
            skipped: 0,
        }
    }
}

impl Drop for Observed<'_> {
    fn drop(&mut self) {
        self.count_pending(-1);
        let Some(audit) = &self.observe.1 else { return };
        let reserved = self.facts.line.lock().take();
        match (reserved, self.code) {
            (_, Code::PermissionDenied | Code::Unauthenticated) => audit.refused(|| self.line()),
            (Some(reserved), _) => reserved.write(self.line()),
            (None, _) if is_audited(self.rpc) => audit.refused(|| self.line()),
            (None, _) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::RealClock;
    use crate::node::{Environment, Node, NodeOptions};
    use futures::FutureExt;

    async fn broken_handler(_: Call) -> Answer {
        panic!("on purpose")
    }

    #[tokio::test]
    async fn the_panic_of_a_handler_is_counted_and_fails_only_its_call() {
        let environment = Environment::embedded(Arc::new(RealClock::default())).unwrap();
        let node = Node::start_with(NodeOptions::embedded(), environment)
            .await
            .unwrap();
        let observe = Observe(Arc::new(Api::new(node.shard().clone())), None);
        let request = Request::post("/grpc.health.v1.Health/Check").body(Body::empty());
        let handler = tower::service_fn(broken_handler);
        let answer = observe.run(request.unwrap(), handler).await;
        let status = Status::from_header_map(answer.headers()).unwrap();
        assert_eq!(status.code(), Code::Internal);
        assert_eq!(node.shard().telemetry().panics.get(), 1);
        assert_eq!(node.failed().now_or_never(), None);
        node.stop().await;
    }
}
