//! Checks completion callbacks, and brings them into the form that is stored.

use super::link;
use crate::access::{Caller, Role};
use crate::api::Api;
use crate::api::status::{convert_fault, invalid};
use crate::leader::outgoing::http::allowed_addresses;
use steadfast_engine::Fault;
use steadfast_engine::callback::CallbackLimits;
use steadfast_engine::import::{callback_token, stays_inside};
use steadfast_engine::outgoing::{CALLBACK_TOKEN_HEADER, CallbackToken};
use steadfast_engine::read::completion::belongs_to_another;
use steadfast_engine::read::namespace;
use steadfast_engine::rules::Rule;
use steadfast_nexus::AllowedAddresses;
use steadfast_proto::temporal::common::v1::callback::Variant;
use steadfast_proto::temporal::common::v1::{Callback, Link};
use steadfast_proto::temporal::update::v1::Request as UpdateRequest;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

/// What the callbacks of one namespace must meet.
struct Rules<'a> {
    api: &'a Api,
    namespace: &'a str,
    /// `None` without access control.
    caller: Option<&'a Caller>,
    limits: CallbackLimits,
    addresses: AllowedAddresses,
}

/// Checks the callbacks of a workflow's start. A link that a callback has leaves the request's links.
pub(crate) fn workflow_callbacks(
    api: &Api,
    caller: Option<&Caller>,
    request: &mut wire::StartWorkflowExecutionRequest,
) -> Result<(), Status> {
    let callbacks = &mut request.completion_callbacks;
    if callbacks.is_empty() {
        return Ok(());
    }
    Rules::of(api, caller, &request.namespace)?.check(callbacks, &request.links)?;
    let is_in_callback = |link: &Link| callbacks.iter().any(|it| it.links.contains(link));
    request.links.retain(|link| !is_in_callback(link));
    Ok(())
}

/// Checks the callbacks of an update, also if the namespace ignores them.
pub(crate) fn update_callbacks(
    api: &Api,
    caller: Option<&Caller>,
    request: &mut wire::UpdateWorkflowExecutionRequest,
) -> Result<(), Status> {
    let has_callbacks = |update: &&mut UpdateRequest| !update.completion_callbacks.is_empty();
    let Some(update) = request.request.as_mut().filter(has_callbacks) else {
        return Ok(());
    };
    Rules::of(api, caller, &request.namespace)?
        .check(&mut update.completion_callbacks, &update.links)?;
    if update.request_id.is_empty() {
        return Err(invalid(
            "invalid *update.Request: request_id is required when completion_callbacks are set",
        ));
    }
    Ok(())
}

/// Checks the callbacks of a standalone activity's start.
pub(crate) fn activity_callbacks(
    api: &Api,
    caller: Option<&Caller>,
    request: &mut wire::StartActivityExecutionRequest,
) -> Result<(), Status> {
    if request.completion_callbacks.is_empty() {
        return Ok(());
    }
    if !limits(api, &request.namespace)?.on_activities {
        return Err(invalid(
            "completion callbacks are not enabled for this namespace",
        ));
    }
    Rules::of(api, caller, &request.namespace)?
        .check(&mut request.completion_callbacks, &request.links)
}

fn limits(api: &Api, namespace: &str) -> Result<CallbackLimits, Status> {
    namespace::callback_limits(&api.shard.view(), namespace).map_err(|fault| convert_fault(&fault))
}

impl<'a> Rules<'a> {
    fn of(api: &'a Api, caller: Option<&'a Caller>, namespace: &'a str) -> Result<Self, Status> {
        api.require_rule(Rule::Callbacks)?;
        let addresses = allowed_addresses(&api.shard.view(), namespace);
        Ok(Self {
            api,
            namespace,
            caller,
            limits: limits(api, namespace)?,
            addresses: addresses.map_err(|fault| convert_fault(&fault))?,
        })
    }

    /// Checks callbacks, and writes the names of their headers in lower case. Their links and the
    /// other links of the request share one limit.
    fn check(&self, callbacks: &mut [Callback], links: &[Link]) -> Result<(), Status> {
        let most = self.limits.count_max;
        if callbacks.len() as u64 > most {
            return Err(invalid(format!(
                "cannot attach more than {most} callbacks to an execution"
            )));
        }
        callbacks.iter_mut().try_for_each(|it| self.check_one(it))?;
        let mut all: Vec<Link> = callbacks.iter().flat_map(|it| it.links.clone()).collect();
        let own = links.iter().filter(|link| !all.contains(link));
        let own: Vec<Link> = own.cloned().collect();
        all.extend(own);
        link::links(&all)
    }

    fn check_one(&self, callback: &mut Callback) -> Result<(), Status> {
        let nexus = match &mut callback.variant {
            Some(Variant::Nexus(nexus)) => nexus,
            Some(Variant::Internal(_)) => {
                return Err(invalid(
                    "unsupported callback variant: *common.Callback_Internal_",
                ));
            }
            Some(Variant::NexusHandler(_)) | None => {
                return Err(Status::unimplemented(
                    "unknown callback variant: only `nexus` is supported",
                ));
            }
        };
        let (url_max, header_max) = (self.limits.url_bytes_max, self.limits.header_bytes_max);
        if nexus.url.len() as u64 > url_max {
            return Err(invalid(format!(
                "invalid url: url length longer than max length allowed of {url_max}"
            )));
        }
        self.addresses.check_callback(&nexus.url).map_err(invalid)?;
        let sizes = nexus.header.iter();
        let bytes: usize = sizes.map(|(name, value)| name.len() + value.len()).sum();
        if bytes as u64 > header_max {
            return Err(invalid(format!(
                "invalid header: header size longer than max allowed size of {header_max}"
            )));
        }
        let given = std::mem::take(&mut nexus.header).into_iter();
        nexus.header = given
            .map(|(name, value)| (name.to_lowercase(), value))
            .collect();
        let token = nexus.header.get(CALLBACK_TOKEN_HEADER);
        let fault = |fault| convert_fault(&fault);
        if let (Some(caller), Some(token)) = (self.caller, token)
            && stays_inside(&self.api.shard.view(), &nexus.url, token).map_err(fault)?
            && let Some(token) = callback_token(&self.api.shard.view(), token).map_err(fault)?
            && !self.may_complete(caller, &token).map_err(fault)?
        {
            return Err(Status::permission_denied(
                "the callback would complete a Nexus operation of another namespace; start the \
                 work in the namespace of its endpoint, or use a key that may write in the caller's",
            ));
        }
        Ok(())
    }

    /// A token proves nothing, because each reader of the caller's history can build it.
    fn may_complete(&self, caller: &Caller, token: &CallbackToken) -> Result<bool, Fault> {
        let view = self.api.shard.view();
        let theirs = namespace::by_number(&view, token.run.namespace)?;
        let (Some(theirs), Some(own)) = (theirs, namespace::by_name(&view, self.namespace)?) else {
            return Ok(true);
        };
        Ok(theirs.number == own.number
            || caller.has(Role::Write, Some(&theirs.name))
            || !belongs_to_another(&view, token, own.number)?)
    }
}
