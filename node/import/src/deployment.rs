//! Copies worker deployments.

use crate::pass::{MOVED_ON, Mode, Pass, all_pages};
use crate::queue;
use crate::server::{Error, Server, found};
use prost::Message;
use std::collections::BTreeSet;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{ImportDeployment, ImportKind};
use steadfast_proto::temporal::workflowservice::v1 as wire;

async fn names(server: &Server) -> Result<Vec<String>, Error> {
    all_pages(async |next_page_token| {
        let request = wire::ListWorkerDeploymentsRequest {
            namespace: server.namespace(),
            page_size: 100,
            next_page_token,
        };
        let page: wire::ListWorkerDeploymentsResponse = server.call(request).await?;
        Ok((
            page.worker_deployments
                .into_iter()
                .map(|it| it.name)
                .collect(),
            page.next_page_token,
        ))
    })
    .await
}

async fn describe(
    server: &Server,
    name: &str,
) -> Result<Option<wire::DescribeWorkerDeploymentResponse>, Error> {
    let request = wire::DescribeWorkerDeploymentRequest {
        namespace: server.namespace(),
        deployment_name: name.to_owned(),
    };
    found(server.call(request).await)
}

pub(crate) async fn copy_all(pass: &Pass<'_>) -> Result<(), Error> {
    let mut all = BTreeSet::from_iter(names(pass.source).await?);
    if pass.mode != Mode::Check {
        all.extend(names(pass.target).await?);
    }
    for name in all {
        pass.settle(("deployment", &name, ""), copy(pass, &name).await)?;
    }
    Ok(())
}

/// Returns what only clients and workers change. The source drains versions by itself.
fn choices(
    described: Option<&wire::DescribeWorkerDeploymentResponse>,
) -> Option<impl PartialEq + use<>> {
    let info = described?.worker_deployment_info.clone()?;
    let routing = info.routing_config.unwrap_or_default();
    let build_id = |version: Option<_>| {
        version
            .map(
                |it: steadfast_proto::temporal::deployment::v1::WorkerDeploymentVersion| {
                    it.build_id
                },
            )
            .unwrap_or_default()
    };
    let versions: BTreeSet<_> = info
        .version_summaries
        .into_iter()
        .map(|it| build_id(it.deployment_version))
        .collect();
    let routed = [
        routing.current_deployment_version,
        routing.ramping_deployment_version,
    ]
    .map(build_id);
    Some((
        versions,
        routed,
        routing.ramping_version_percentage,
        info.manager_identity,
    ))
}

async fn compare(
    pass: &Pass<'_>,
    name: &str,
    original: Option<&wire::DescribeWorkerDeploymentResponse>,
) -> Result<(), Error> {
    if pass.mode == Mode::Compare
        && choices(original) != choices(describe(pass.target, name).await?.as_ref())
    {
        return Err(Error::Refused(MOVED_ON.to_owned()));
    }
    Ok(())
}

async fn copy(pass: &Pass<'_>, name: &str) -> Result<(), Error> {
    let original = describe(pass.source, name).await?;
    let Some(mut original) = original else {
        compare(pass, name, None).await?;
        return pass
            .write(name, Step::Remove(ImportKind::Deployment.into()))
            .await;
    };
    pass.report().found.deployments += 1;
    let (mut versions, info) = (
        Vec::new(),
        original.worker_deployment_info.get_or_insert_default(),
    );
    for summary in std::mem::take(&mut info.version_summaries) {
        let request = wire::DescribeWorkerDeploymentVersionRequest {
            namespace: pass.source.namespace(),
            deployment_version: summary.deployment_version.clone(),
            ..Default::default()
        };
        let version: Option<wire::DescribeWorkerDeploymentVersionResponse> =
            found(pass.source.call(request).await)?;
        // Temporal can list a version that it does not have.
        if let Some(version) = version {
            for queue in &version.version_task_queues {
                queue::copy_one(pass, &queue.name, queue.r#type()).await?;
            }
            versions.push(version.encode_to_vec().into());
            info.version_summaries.push(summary);
        }
    }
    compare(pass, name, Some(&original)).await?;
    let described = original.encode_to_vec().into();
    pass.write(
        name,
        Step::Deployment(ImportDeployment {
            described,
            versions,
        }),
    )
    .await
}
