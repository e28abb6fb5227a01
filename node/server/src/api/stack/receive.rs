//! The layer that takes the whole message within the node's memory, and reads its route.

use super::body::message;
use super::forward::NO_DEADLINE;
use super::large_result;
use super::malformed::is_too_large;
use super::room::Room;
use super::{Answer, Call, Next, Step};
use crate::api::call::FORWARDED_HEADER;
use crate::api::route::Route;
use crate::api::rpc::{Kind, Service};
use crate::api::status::convert_unavailable;
use crate::api::{Api, nexus_http};
use crate::shard::Unavailable;
use std::sync::Arc;
use tokio::time::timeout;

pub(super) struct Receive(pub(super) Arc<Api>, pub(super) Arc<Room>);

impl Step for Receive {
    async fn run(&self, mut call: Call, mut next: impl Next) -> Answer {
        let (Self(api, room), rpc) = (self, call.rpc);
        if rpc.kind == Kind::Local {
            call.facts.route.get_or_init(Route::default);
            return next.call(call).await;
        }
        if call.parts.headers.contains_key(FORWARDED_HEADER) && !api.shard.is_leader() {
            return Err(convert_unavailable(Unavailable::NotLeader));
        }
        let (mut body, mut head) = (std::mem::take(&mut call.body), Vec::new());
        if rpc.name == large_result::RPC {
            let peeked = timeout(NO_DEADLINE, large_result::peek(body)).await;
            (head, body) =
                peeked.map_err(|_| convert_unavailable(Unavailable::DeadlineExceeded))?;
        }
        let refusals = &api.shard.telemetry().overloaded;
        let received = room.receive(rpc.kind, &call.parts.headers, body, refusals);
        let (request, _admitted) = match received.await {
            Err(refusal) if is_too_large(&refusal) => {
                (large_result::failure_instead(&head).ok_or(refusal)?, None)
            }
            received => received?,
        };
        // The body changes here, and the leader refuses a body of another length than announced.
        call.parts.headers.remove(http::header::CONTENT_LENGTH);
        let route = || match rpc.service == Service::Nexus {
            true => nexus_http::route(api, message(&request)),
            false => Route::read(rpc.name, message(&request)),
        };
        call.facts.route.get_or_init(route);
        call.request = request;
        next.call(call).await
    }
}
