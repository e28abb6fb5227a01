//! The layer that refuses a message with too many elements, a call above a rate limit, and a change
//! of a namespace that is being imported.
//!
//! The leader sees each call, so it counts them, and a limit holds for the whole cluster. No limit
//! of a rate refuses a worker, because that would only leave work undone.

use super::body::{cut_failures, message};
use super::{Answer, Call, Next, Step};
use crate::api::Api;
use crate::api::rpc::{Kind, Rpc};
use crate::api::status::{convert_fault, exhausted_in};
use crate::limiter::Limiter;
use crate::shard::View;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::limits::Scope;
use steadfast_engine::read::namespace::{by_name, has_rate_limits, setting_in};
use steadfast_proto::temporal::enums::v1::{ResourceExhaustedCause, ResourceExhaustedScope};
use tonic::Status;

/// The keys of one limit. A value above 0 of the first key replaces that of the second.
struct Keys {
    limit: [&'static str; 2],
    /// The key of the burst as a multiple of the rate, and its default.
    burst: (&'static str, f64),
}

const CLUSTER: Keys = Keys {
    limit: ["frontend.globalRPS", "frontend.rps"],
    burst: ("", 2.0),
};
const NAMESPACE: Keys = Keys {
    limit: ["frontend.globalNamespaceRPS", "frontend.namespaceRPS"],
    burst: ("frontend.namespaceBurstRatio", 2.0),
};
const LISTS: Keys = Keys {
    limit: [
        "frontend.globalNamespaceRPS.visibility",
        "frontend.namespaceRPS.visibility",
    ],
    burst: ("frontend.namespaceBurstRatio.visibility", 1.0),
};
const OPEN_CALLS: [&str; 2] = ["frontend.globalNamespaceCount", "frontend.namespaceCount"];

/// A namespace that exists, and a key or an RPC. So callers cannot make the tables grow.
type Counted = (Option<NamespaceNumber>, &'static str);

pub(super) struct Limit {
    api: Arc<Api>,
    rates: Mutex<BTreeMap<Counted, Limiter>>,
    /// Each open call holds a clone.
    open: Mutex<BTreeMap<Counted, Arc<()>>>,
}

impl Step for Limit {
    async fn run(&self, mut call: Call, mut next: impl Next) -> Answer {
        let rpc = call.rpc;
        if rpc.kind == Kind::Local || !rpc.service.is_temporal() {
            return next.call(call).await;
        }
        // Also for a forwarded call, because the other node may run an older program.
        self.api.check_size(rpc.name, message(&call.request))?;
        call.request = cut_failures(rpc.name, call.request);
        let namespace = call.facts.route.get().map_or("", |route| &route.namespace);
        if self.api.shard.is_leader() {
            crate::api::import::check_call(&self.api, rpc, namespace)?;
        }
        let _open = self.admit(rpc, namespace)?;
        next.call(call).await
    }
}

impl Limit {
    pub(super) fn new(api: Arc<Api>) -> Self {
        Self {
            api,
            rates: Mutex::default(),
            open: Mutex::default(),
        }
    }

    fn admit(&self, rpc: &Rpc, namespace: &str) -> Result<Option<Arc<()>>, Status> {
        let (view, fault) = (self.api.shard.view(), |fault| convert_fault(&fault));
        if !self.api.shard.is_leader() || !has_rate_limits(&view).map_err(fault)? {
            return Ok(None);
        }
        let number = by_name(&view, namespace)
            .map_err(fault)?
            .map(|it| it.number);
        let rate = match rpc.kind {
            Kind::List => Some(&LISTS),
            Kind::Read | Kind::Wait | Kind::Query | Kind::Write | Kind::Update => Some(&NAMESPACE),
            Kind::Local | Kind::Poll | Kind::Report | Kind::Shutdown => None,
        };
        if let Some(keys) = rate {
            if number.is_some() {
                self.take(&view, keys, namespace, number)?;
            }
            self.take(&view, &CLUSTER, "", None)?;
        }
        let waits = rpc.kind == Kind::Poll || rpc.kind.waits_for_worker();
        let Some((key, limit)) = find(&view, OPEN_CALLS, namespace).filter(|_| waits) else {
            return Ok(None);
        };
        let mut open = self.open.lock();
        let calls = open.entry((number, rpc.name)).or_default();
        if (Arc::strong_count(calls) - 1) as f64 >= limit {
            return Err(exhausted_in(
                ResourceExhaustedScope::Namespace,
                ResourceExhaustedCause::ConcurrentLimit,
                format!("namespace concurrent poller limit exceeded ({key} is {limit})"),
            ));
        }
        Ok(Some(calls.clone()))
    }

    fn take(
        &self,
        view: &View,
        keys: &Keys,
        namespace: &str,
        number: Option<NamespaceNumber>,
    ) -> Result<(), Status> {
        let Some((key, rate)) = find(view, keys.limit, namespace) else {
            return Ok(());
        };
        let seconds = number_of(view, keys.burst.0, namespace).unwrap_or(keys.burst.1);
        let mut rates = self.rates.lock();
        let new = || Limiter::with_burst(rate, seconds);
        let limiter = rates.entry((number, keys.limit[0])).or_insert_with(new);
        if !limiter.is_for(rate, seconds) {
            *limiter = new();
        }
        if rate > 0.0 && limiter.take() {
            return Ok(());
        }
        let (scope, whose) = match number {
            Some(_) => (ResourceExhaustedScope::Namespace, "namespace"),
            None => (ResourceExhaustedScope::System, "service"),
        };
        let text = format!("{whose} rate limit exceeded ({key} is {rate})");
        Err(exhausted_in(scope, ResourceExhaustedCause::RpsLimit, text))
    }
}

/// Returns the key that is in force, and its value.
fn find(view: &View, keys: [&'static str; 2], namespace: &str) -> Option<(&'static str, f64)> {
    let with_value = |key| Some((key, number_of(view, key, namespace)?));
    let global = with_value(keys[0]).filter(|(_, value)| *value > 0.0);
    global.or_else(|| with_value(keys[1]))
}

fn number_of(view: &View, key: &str, namespace: &str) -> Option<f64> {
    let queue = None;
    setting_in(view, key, &Scope { namespace, queue })
        .ok()??
        .as_f64()
}
