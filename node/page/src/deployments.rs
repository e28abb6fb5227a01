//! The list of worker deployments, and the words for versions and their routing.

use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, text};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::deployment::v1::{RoutingConfig, WorkerDeploymentVersion};
use steadfast_proto::temporal::enums::v1::WorkerDeploymentVersionStatus as VersionStatus;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;
use wire::list_worker_deployments_response::WorkerDeploymentSummary;

const TITLE: &str = "Deployments";
const PAGE_SIZE: i32 = 100;
pub(crate) const REFRESH_SECONDS: u32 = 5;

pub(crate) async fn show(visit: Visit) -> Response {
    visit.show_live(TITLE, REFRESH_SECONDS, list(&visit).await)
}

async fn list(visit: &Visit) -> Result<View, Status> {
    let request = wire::ListWorkerDeploymentsRequest {
        namespace: visit.namespace.clone(),
        page_size: PAGE_SIZE,
        next_page_token: visit.address.query.page_token()?,
    };
    let listed = visit.api.list_worker_deployments(request).await?;
    let headings = ["Deployment", "Current", "Ramp", "Newest version", "Created"];
    let body = html! {
        h1 { (TITLE) }
        @if listed.worker_deployments.is_empty() {
            (parts::nothing("This namespace has no worker deployments.", &listed.next_page_token))
            p.hint { "A worker with a deployment name and a build ID makes one when it polls." }
        } @else {
            (parts::table(TITLE, &headings, &html! {
                @for deployment in &listed.worker_deployments { (row(visit, deployment)) }
            }))
        }
        (parts::pages(visit, &listed.next_page_token))
    };
    Ok(View::new(TITLE, body))
}

fn row(visit: &Visit, deployment: &WorkerDeploymentSummary) -> Markup {
    let routing = deployment.routing_config.clone().unwrap_or_default();
    html! {
        tr data-key=(deployment.name) {
            th scope="row" {
                a href=(visit.link(address::DEPLOYMENT).with("name", &deployment.name)) {
                    (text::name(&deployment.name))
                }
            }
            td.name { (workers(routing.current_deployment_version.as_ref())) }
            td.name { (ramp(&routing).unwrap_or_else(|| html! { "–" })) }
            td.name {
                @if let Some(newest) = &deployment.latest_version_summary {
                    (workers(newest.deployment_version.as_ref())) " " (state(newest.status()))
                } @else { "–" }
            }
            td.tight { (visit.now.stamp(deployment.create_time)) }
        }
    }
}

/// Names the workers of a version of a known deployment.
pub(crate) fn workers(version: Option<&WorkerDeploymentVersion>) -> Markup {
    html! {
        @match version {
            Some(version) => { "version " b { (text::name(&version.build_id)) } },
            None => "unversioned workers",
        }
    }
}

/// Names a version and its deployment.
pub(crate) fn version_name(version: &WorkerDeploymentVersion) -> Markup {
    html! { (workers(Some(version))) " of " (text::name(&version.deployment_name)) }
}

/// Returns `None` without a ramp.
pub(crate) fn ramp(routing: &RoutingConfig) -> Option<Markup> {
    let (version, share) = (
        routing.ramping_deployment_version.as_ref(),
        routing.ramping_version_percentage,
    );
    (version.is_some() || share > 0.0)
        .then(|| html! { (share.to_string()) " % to " (workers(version)) })
}

pub(crate) fn state(status: VersionStatus) -> Markup {
    let tone = match status {
        VersionStatus::Current => Tone::Good,
        VersionStatus::Ramping | VersionStatus::Draining => Tone::Active,
        VersionStatus::Created
        | VersionStatus::Inactive
        | VersionStatus::Drained
        | VersionStatus::Unspecified => Tone::Neutral,
    };
    parts::state(tone, &text::words(status))
}

pub(crate) fn version_link(visit: &Visit, version: &WorkerDeploymentVersion) -> address::Address {
    let link = visit
        .link(address::DEPLOYMENT)
        .with("name", &version.deployment_name);
    link.with("build", &version.build_id)
}
