//! Learns the members from the nodes, so that the proxy outlives the nodes that it was started with.

use super::backend::{Backend, Backends, Lane, NODES_MAX};
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;
use steadfast_net::Dialer;
use steadfast_net::http_get::HttpConnection;
use steadfast_server::http::{MEMBERS_PAGE, Member, Members};
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(5);
const ASK_LIMIT: Duration = Duration::from_secs(2);

pub(super) struct Learner {
    pub(super) backends: Backends,
    pub(super) dialer: Dialer,
    pub(super) api_key: Option<String>,
}

impl Learner {
    /// Runs until it is dropped. Logs each warning once, for as long as it holds.
    pub(super) async fn run(self) {
        let mut warned = BTreeSet::new();
        loop {
            sleep(INTERVAL).await;
            let warnings = self.learn().await;
            for warning in warnings.difference(&warned) {
                tracing::warn!("{warning}");
            }
            warned = warnings;
        }
    }

    /// Adds each member that the proxy does not reach yet. Returns warnings.
    async fn learn(&self) -> BTreeSet<String> {
        let nodes = (0..self.backends.len()).map(|index| self.backends.node(index));
        let known: Vec<&str> = nodes.map(|node| node.address(Lane::Http)).collect();
        let answers = join_all(known.iter().map(|address| self.ask(address))).await;
        let lists: Vec<&Members> = answers.iter().flatten().collect();
        let mut warnings = BTreeSet::new();
        let Some(first) = lists.iter().find(|list| !list.cluster_id.is_empty()) else {
            let errors = answers.iter().filter_map(|answer| answer.as_ref().err());
            let refusals = errors.filter(|error| error.kind() == io::ErrorKind::PermissionDenied);
            return refusals.map(ToString::to_string).collect();
        };
        let own = lists
            .iter()
            .filter(|list| list.cluster_id == first.cluster_id);
        let members = own.flat_map(|list| &list.members);
        let members: BTreeMap<&str, &Member> = members.map(|it| (&*it.http, it)).collect();
        let is_reached = |member: &Member| lists.iter().any(|list| list.node_id == member.id);
        for member in members.values().filter(|member| !is_reached(member)) {
            if !known.contains(&&*member.http) {
                warnings.extend(self.add(member, &first.cluster_id).await.err());
            }
        }
        if members.values().all(|member| is_reached(member)) {
            let silent = known.iter().zip(&answers).filter(|(_, it)| it.is_err());
            warnings.extend(silent.map(|(address, _)| {
                format!("{address} is no member any more; take it out of --node")
            }));
        }
        warnings
    }

    async fn add(&self, member: &Member, cluster_id: &str) -> Result<(), String> {
        let Member { id, grpc, http } = member.clone();
        // From here, an advertised address can lead to another machine than from the nodes.
        let answer = self.ask(&http).await;
        if !answer.is_ok_and(|it| it.node_id == id && it.cluster_id == cluster_id) {
            return Err(format!(
                "node {id} does not answer at {http}; if it runs, give the proxy its address with --node"
            ));
        }
        if !self.backends.add(Backend { grpc, http }) {
            return Err(format!(
                "the proxy knows {NODES_MAX} addresses, and cannot add node {id}; restart it with \
                 today's nodes"
            ));
        }
        tracing::info!(node = member.grpc, "the proxy has learned of node {id}");
        Ok(())
    }

    async fn ask(&self, address: &str) -> io::Result<Members> {
        let mut connection = HttpConnection::dial(&self.dialer, address, ASK_LIMIT).await?;
        if let Some(key) = &self.api_key {
            connection = connection.with_key(key)?;
        }
        let why = match connection.get(MEMBERS_PAGE, ASK_LIMIT).await? {
            (200, body) => return serde_json::from_slice(&body).map_err(io::Error::other),
            (401 | 403, _) => {
                "it needs --api-key-file with the role temporal-system:read, and nodes that \
                 require no client certificate"
            }
            (404, _) => "the nodes run an older program",
            (code, _) => return Err(io::Error::other(format!("the status is {code}"))),
        };
        let text = format!("the proxy cannot learn the members, so keep --node up to date: {why}");
        Err(io::Error::new(io::ErrorKind::PermissionDenied, text))
    }
}
