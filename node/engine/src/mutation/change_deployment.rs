//! All calls that change a worker deployment, and the first poll of a queue by a version.

use super::handler::{Handler, Source};
use crate::deployment::{DeploymentChange, Open};
use crate::execution::namespace_of;
use crate::reply::{Reply, Stop};
use crate::rules::Rule;
use crate::tables::WriteSet;
use std::collections::BTreeSet;

pub(super) struct ChangeDeployment<'a> {
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) identity: &'a str,
    pub(super) unpolled: &'a BTreeSet<String>,
    pub(super) change: &'a DeploymentChange,
}

impl Handler for ChangeDeployment<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::WorkerDeployments, "a worker deployment")?;
        let namespace = namespace_of(set, self.namespace)?.number;
        let open = Open::load(set, namespace, self.name, self.identity, self.unpolled)?;
        Ok(Reply::Deployment(Box::new(open.apply(self.change)?)))
    }
}
