//! Says why a run cannot move, as far as its description shows.

use super::{Described, compare, history::Reader};
use crate::executions::Named;
use crate::pass::{Mode, Pass};
use crate::server::{Error, found};
use steadfast_engine::event::Attributes;
use steadfast_engine::outgoing::SYSTEM_CALLBACK_URL;
use steadfast_engine::places::WAITS_FOR;
use steadfast_engine::tables::Limits;
use steadfast_proto::temporal::common::v1::callback::Variant;
use steadfast_proto::temporal::workflowservice::v1::{
    DescribeNamespaceRequest, DescribeNamespaceResponse,
};

pub(super) async fn check(pass: &Pass<'_>, described: &Described) -> Result<(), Error> {
    note_callbacks(pass, described);
    if !described.is_open() {
        return Ok(());
    }
    let (info, limits) = (&described.info, Limits::default());
    let attributes = info.search_attributes.as_ref();
    if attributes.is_some_and(|it| it.indexed_fields.contains_key(WAITS_FOR)) {
        pass.note("Workflows wait for a place. Give steadfast.workflowLimits the source's value before the copy, or they all start at the release.");
    }
    if info.history_size_bytes > limits.history_bytes_max
        || info.history_length > limits.history_count_max
    {
        pass.note("A history exceeds the default limits. Give limit.historySize.error and limit.historyCount.error the source's values first.");
    }
    if let Some(reason) = own_obstacle(pass, described) {
        return Err(Error::Refused(reason));
    }
    // A copy meets the same refusals in the cluster.
    if pass.mode == Mode::Check {
        check_relatives(pass, described).await?;
    }
    Ok(())
}

async fn check_relatives(pass: &Pass<'_>, described: &Described) -> Result<(), Error> {
    let is_missing = async |namespace: &str, id: &str| {
        let request = DescribeNamespaceRequest {
            namespace: namespace.to_owned(),
            id: id.to_owned(),
            ..Default::default()
        };
        Ok::<_, Error>(
            found(
                pass.target
                    .call::<_, DescribeNamespaceResponse>(request)
                    .await,
            )?
            .is_none(),
        )
    };
    let parent = &described.info.parent_namespace_id;
    if ![&pass.namespace_id, ""].contains(&&**parent) && is_missing("", parent).await? {
        return Err(Error::Refused(format!(
            "its parent is in the namespace with the id {parent}; import that one too"
        )));
    }
    let children = &described.rest.pending_children;
    if children.is_empty() {
        return Ok(());
    }
    // Only the events name the namespace of a child.
    let run = Named::workflow(described.info.execution.clone().unwrap_or_default());
    let mut events = Reader::new(pass.source, &run, &described.info);
    while let Some(event) = found(events.next().await)?.flatten() {
        if let Some(Attributes::StartChildWorkflowExecutionInitiatedEventAttributes(child)) =
            event.attributes
            && ![&*pass.source.namespace(), ""].contains(&&*child.namespace)
            && children.iter().any(|it| it.initiated_id == event.event_id)
            && is_missing(&child.namespace, "").await?
        {
            return Err(Error::Refused(format!(
                "it waits for a workflow in the namespace {}; import that one too",
                child.namespace
            )));
        }
    }
    Ok(())
}

#[expect(
    deprecated,
    reason = "these fields show the versioning that is deprecated"
)]
fn own_obstacle(pass: &Pass<'_>, described: &Described) -> Option<String> {
    let (info, rest) = (&described.info, &described.rest);
    let has_deployment = info
        .versioning_info
        .as_ref()
        .is_some_and(|it| it.deployment_version.is_some());
    let stamp = info
        .most_recent_worker_version_stamp
        .as_ref()
        .filter(|_| !has_deployment);
    if !info.assigned_build_id.is_empty() || stamp.is_some_and(|stamp| stamp.use_versioning) {
        return Some("it uses the deprecated versioning by build ids; move it to a worker deployment, or let it end".to_owned());
    }
    if rest
        .workflow_extended_info
        .as_ref()
        .is_some_and(|it| it.time_skipping_info.is_some())
    {
        return Some(
            "it skips time, which this server cannot do for one workflow; let it end".to_owned(),
        );
    }
    let problems = info
        .search_attributes
        .as_ref()
        .and_then(|it| it.indexed_fields.get("TemporalReportedProblems"));
    if problems.is_some_and(|it| it.data.starts_with(b"[\"category=Quarantined\"")) {
        return Some("it is quarantined; release or delete it first".to_owned());
    }
    let missing = pass.missing_endpoints.borrow();
    let operation = rest
        .pending_nexus_operations
        .iter()
        .find(|it| missing.contains(&it.endpoint))?;
    Some(format!(
        "it waits for the Nexus endpoint {}; import the namespace of that endpoint too",
        operation.endpoint
    ))
}

fn note_callbacks(pass: &Pass<'_>, described: &Described) {
    for owed in compare::owed_callbacks(described) {
        if let Some(Variant::Nexus(nexus)) =
            owed.callback.as_ref().and_then(|it| it.variant.as_ref())
            && nexus.url != SYSTEM_CALLBACK_URL
        {
            let origin: Vec<_> = nexus.url.splitn(4, '/').take(3).collect();
            pass.note(format!(
                "Callbacks go to {}. Allow that address here, unless their callers move too.",
                origin.join("/")
            ));
        }
    }
}
