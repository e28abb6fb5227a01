//! RegisterNamespace.

use super::handler::{Handler, Source};
use super::settings_size;
use crate::namespace;
use crate::reply::{Refusal, Reply, Stop};
use crate::tables::{Tables, WriteSet};
use steadfast_proto::temporal::namespace::v1::NamespaceConfig;
use steadfast_proto::temporal::workflowservice::v1::RegisterNamespaceRequest;

pub(super) struct RegisterNamespace<'a> {
    pub(super) request: &'a RegisterNamespaceRequest,
    pub(super) id: &'a str,
}

impl Handler for RegisterNamespace<'_> {
    const SOURCE: Source = Source::Shell;

    fn check(&self, tables: &dyn Tables) -> Result<(), Stop> {
        settings_size::check(tables, self, "the namespace")
    }

    /// The proposer has drawn the id.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { request, id } = *self;
        if request.is_global_namespace {
            let text = "Cannot register global namespace when not enabled";
            return Err(Refusal::InvalidArgument(text.to_owned()).into());
        }
        let retention = request.workflow_execution_retention_period.as_ref();
        let retention = namespace::parse_retention(set, retention)?;
        namespace::check_clusters(&request.active_cluster_name, &request.clusters)?;
        let mut new = namespace::new_with_defaults(&request.namespace, id.to_owned());
        new.description.clone_from(&request.description);
        new.owner_email.clone_from(&request.owner_email);
        new.data.clone_from(&request.data);
        new.retention = retention;
        new.config = namespace::encode_config(&NamespaceConfig::default());
        let history = request.history_archival_state();
        namespace::archival::change(set, &mut new, history, request.visibility_archival_state())?;
        namespace::insert(set, new)?;
        Ok(Reply::NamespaceRegistered { id: id.to_owned() })
    }
}
