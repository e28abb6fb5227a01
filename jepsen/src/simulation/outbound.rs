//! Carries the notifications of a simulated node to the receiver, in place of HTTP.

use crate::workload::{Receiver, receiver};
use axum::http::{HeaderMap, HeaderValue};
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::Tables;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::outgoing::{Call, CallOutcome, CallRequest};
use steadfast_engine::proto::Proto;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_server::leader::outgoing::Outbound;
use steadfast_server::notification::Secrets;
use steadfast_server::shard::Shard;
use tokio::time::sleep;

/// The time of the request, and that of the answer. The leader can be lost during each.
const ONE_WAY: Duration = Duration::from_millis(40);

/// Gives a node that has started its secret and its way to the receiver.
pub(super) fn connect(shard: &Shard, receiver: &Receiver) {
    let secrets = Secrets::parse(&receiver::secret());
    secrets.expect("the secret is valid").give_to(shard);
    shard.set_outbound(Arc::new(receiver.clone()));
}

impl Outbound for Receiver {
    fn call(
        &self,
        _: &dyn Tables,
        _: NamespaceNumber,
        call: Call,
        _: Duration,
    ) -> BoxFuture<'static, CallOutcome> {
        let receiver = self.clone();
        Box::pin(async move {
            let CallRequest::Notification(post) = call.request else {
                return failed("only notifications leave a simulation".into());
            };
            let mut headers = HeaderMap::new();
            for (name, value) in [
                ("webhook-id", post.id),
                ("webhook-timestamp", post.timestamp.to_string()),
                ("webhook-signature", post.signature),
            ] {
                let value = HeaderValue::try_from(value).expect("a node makes valid headers");
                headers.insert(name, value);
            }
            sleep(ONE_WAY).await;
            let status = receiver.receive(&headers, &post.body);
            sleep(ONE_WAY).await;
            match status.is_success() {
                true => CallOutcome::Accepted,
                false => failed(status.to_string()),
            }
        })
    }
}

fn failed(message: String) -> CallOutcome {
    CallOutcome::Error {
        failure: Proto(Failure {
            message,
            ..Failure::default()
        }),
        retryable: true,
    }
}
