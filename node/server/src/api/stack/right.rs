//! The layer that checks the caller's roles. It never asks whether a named namespace exists, so a
//! forbidden namespace looks like a missing one.

use super::body::message;
use super::{Answer, Call, Facts, Next, Step, bearer};
use crate::access::{Caller, Callers, Denied, Right, Role, check_stored_key};
use crate::api::Api;
use crate::api::route::{Hidden, Reach};
use crate::api::rpc::{Kind, Rpc, Service};
use crate::api::status::convert_fault;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use steadfast_engine::read::namespace;
use tonic::Status;

/// Holds `None` on a node without access control.
pub(super) struct CheckRight(pub(super) Arc<Api>, pub(super) Option<Arc<Callers>>);

impl Step for CheckRight {
    async fn run(&self, call: Call, mut next: impl Next) -> Answer {
        let (api, rpc, facts) = (&*self.0, call.rpc, call.facts.clone());
        let is_open = matches!(rpc.right, Right::Anyone | Right::Peer);
        let Some(callers) = self.1.as_ref().filter(|_| !is_open) else {
            return next.call(call).await;
        };
        let reach = || Reach::read(rpc.name, message(&call.request));
        facts.reach.get_or_init(reach);
        let mut revocations = api.shard.revocations();
        let is_follower = !api.shard.is_leader();
        facts.is_checked_by_follower.store(is_follower, Relaxed);
        check(api, rpc, &facts)?;
        if rpc.kind != Kind::Poll && !rpc.kind.changes_nothing() {
            return next.call(call).await;
        }
        // A call that waits ends with its key or token.
        let token = bearer(&call.parts.headers, false)?.into_owned();
        let caller = facts.caller.get().ok_or(Denied::Missing)?;
        let mut refusal = std::pin::pin!(callers.refusal(&token, caller));
        let mut answer = std::pin::pin!(next.call(call));
        loop {
            tokio::select! {
                biased;
                Ok(()) = revocations.changed() => check(api, rpc, &facts)?,
                answer = &mut answer => return answer,
                denied = &mut refusal => return Err(denied.into()),
            }
        }
    }
}

/// Checks again if this node has become the leader since the first check.
pub(super) fn check_as_leader(api: &Api, rpc: &Rpc, facts: &Facts) -> Result<(), Status> {
    match facts.is_checked_by_follower.swap(false, Relaxed) {
        true => check(api, rpc, facts),
        false => Ok(()),
    }
}

fn check(api: &Api, rpc: &Rpc, facts: &Facts) -> Result<(), Status> {
    let caller = facts.caller.get().ok_or(Denied::Missing)?;
    check_stored_key(&api.shard, caller)?;
    let in_system = |role: Role| match caller.has(role, None) {
        true => Ok(()),
        false => Err(Denied::SystemRole(role.name()).into()),
    };
    let roles: &[Role] = match rpc.right {
        Right::Anyone | Right::Peer => return Ok(()),
        Right::AnyRole if caller.grants.is_empty() => return Err(Denied::NoRole.into()),
        Right::AnyRole => return Ok(()),
        Right::SystemReader => return in_system(Role::Read),
        Right::SystemAdmin => return in_system(Role::Admin),
        Right::Reader => &[Role::Read],
        Right::ReaderOrWorker => &[Role::Read, Role::Worker],
        Right::Worker => &[Role::Worker],
        Right::Writer => &[Role::Write],
        Right::Admin => &[Role::Admin],
    };
    // This node may not know the endpoint or the namespace yet, so the leader decides.
    let is_unknown = facts.route.get().is_some_and(|it| it.namespace.is_empty());
    if rpc.service == Service::Nexus && is_unknown && facts.is_checked_by_follower.load(Relaxed) {
        return Ok(());
    }
    check_namespaces(api, caller, roles, facts)
}

fn check_namespaces(
    api: &Api,
    caller: &Caller,
    roles: &[Role],
    facts: &Facts,
) -> Result<(), Status> {
    let has = |name: Option<&str>| roles.iter().any(|role| caller.has(*role, name));
    let lacks = || Status::from(Denied::Role(roles[0].name()));
    let (Some(route), Some(reach)) = (facts.route.get(), facts.reach.get()) else {
        return Err(lacks());
    };
    let is_follower = facts.is_checked_by_follower.load(Relaxed);
    let own = match (&*route.namespace, &reach.hidden) {
        ("", Some(hidden)) if !has(None) => match name_of(api, hidden)? {
            // This node may be behind, so the leader decides, also for a forbidden namespace.
            found if is_follower && !has(found.as_deref()) => return Ok(()),
            found => found,
        },
        ("", _) => None,
        // Handlers refuse an id or a token of another namespace than the named one.
        (name, _) => Some(name.to_owned()),
    };
    if !has(own.as_deref()) {
        return Err(lacks());
    }
    let may_write = |name: Option<&str>| caller.has(Role::Write, name);
    let is_allowed = match &reach.others {
        Some(names) => names
            .iter()
            .all(|name| Some(name) == own.as_ref() || may_write(Some(name))),
        None => may_write(None),
    };
    match is_allowed {
        true => Ok(()),
        false => Err(Denied::Role(Role::Write.name()).into()),
    }
}

fn name_of(api: &Api, hidden: &Hidden) -> Result<Option<String>, Status> {
    let view = api.shard.view();
    let found = match hidden {
        Hidden::Number(number) => namespace::by_number(&view, *number),
        Hidden::Id(id) => namespace::by_id(&view, id),
    };
    let found = found.map_err(|fault| convert_fault(&fault))?;
    Ok(found.map(|found| found.name.clone()))
}
