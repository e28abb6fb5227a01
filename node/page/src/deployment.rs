//! One worker deployment: its routing, its versions with their drainage, and the queues of one version.

use crate::api::SIDE_LIMIT;
use crate::deployments::{self, REFRESH_SECONDS, version_link, workers};
use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, payload, text, time};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::deployment::v1::worker_deployment_info::WorkerDeploymentVersionSummary;
use steadfast_proto::temporal::deployment::v1::{RoutingConfig, WorkerDeploymentVersion};
use steadfast_proto::temporal::enums::v1::VersionDrainageStatus;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

pub(crate) async fn show(visit: Visit) -> Response {
    visit.show_live("Deployment", REFRESH_SECONDS, view(&visit).await)
}

async fn view(visit: &Visit) -> Result<View, Status> {
    let request = wire::DescribeWorkerDeploymentRequest {
        namespace: visit.namespace.clone(),
        deployment_name: visit.field("name").to_owned(),
    };
    let described = visit.api.describe_worker_deployment(request).await?;
    let info = described.worker_deployment_info.unwrap_or_default();
    let routing = info.routing_config.unwrap_or_default();
    let newest = info
        .version_summaries
        .first()
        .and_then(|it| it.deployment_version.clone());
    let chosen = match visit.field("build") {
        "" => routing.current_deployment_version.clone().or(newest),
        build_id => Some(WorkerDeploymentVersion {
            deployment_name: info.name.clone(),
            build_id: build_id.to_owned(),
        }),
    };
    let details = match chosen {
        Some(version) => details(visit, version).await,
        None => html! {},
    };
    let name = |identity: &str| html! { @if !identity.is_empty() { (text::name(identity)) } };
    let (tone, sentence) = verdict(&routing);
    let headings = ["Build ID", "State", "Drainage", "Created", "Workflows"];
    let body = html! {
        h1 { (text::whole(&info.name)) }
        (parts::summary(tone, &sentence, &[]))
        (parts::facts(&[
            ("Created", visit.now.stamp(info.create_time)),
            ("Current since", visit.now.stamp(routing.current_version_changed_time)),
            ("Ramp changed", visit.now.stamp(routing.ramping_version_percentage_changed_time)),
            ("Last changed by", name(&info.last_modifier_identity)),
            ("Manager", name(&info.manager_identity)),
        ]))
        section #versions {
            h2 { "Versions" }
            @if info.version_summaries.is_empty() {
                (parts::nothing("No worker has polled with this deployment's name.", &[]))
            } @else {
                (parts::table("Versions", &headings, &html! {
                    @for version in &info.version_summaries { (version_row(visit, version)) }
                }))
            }
        }
        (details)
    };
    Ok(View::new(&info.name, body))
}

fn verdict(routing: &RoutingConfig) -> (Tone, Markup) {
    let current = routing.current_deployment_version.as_ref();
    let ramp = deployments::ramp(routing);
    let tone = match (current, &ramp) {
        (_, Some(_)) => Tone::Active,
        (Some(_), None) => Tone::Good,
        (None, None) => Tone::Warning,
    };
    let sentence = html! {
        @if current.is_some() { "New workflows go to " } @else { "No version is current, so new workflows go to " }
        (workers(current))
        @if let Some(ramp) = ramp { ", and " (ramp) }
        "."
    };
    (tone, sentence)
}

fn version_row(visit: &Visit, summary: &WorkerDeploymentVersionSummary) -> Markup {
    let version = summary.deployment_version.clone().unwrap_or_default();
    let drainage = summary.drainage_info.unwrap_or_default();
    let name = format!("{}:{}", version.deployment_name, version.build_id);
    let filter = address::equals("TemporalWorkerDeploymentVersion", &name);
    let running = format!("{filter} AND ExecutionStatus = \"Running\"");
    html! {
        tr data-key=(version.build_id) {
            th scope="row" { a href=(version_link(visit, &version)) { (text::name(&version.build_id)) } }
            td { (deployments::state(summary.status())) }
            td.prose {
                @match drainage.status() {
                    VersionDrainageStatus::Draining => {
                        "Pinned workflows may still need it; checked at "
                        (visit.now.stamp(drainage.last_checked_time))
                    },
                    VersionDrainageStatus::Drained => {
                        "No open workflow is pinned to it since "
                        (visit.now.stamp(drainage.last_changed_time))
                    },
                    VersionDrainageStatus::Unspecified => "–",
                }
            }
            td.tight { (visit.now.stamp(summary.create_time)) }
            td { a href=(visit.link(address::WORKFLOWS).with("query", &running)) { "Running" } }
        }
    }
}

/// Shows the queues and the metadata of one version.
async fn details(visit: &Visit, version: WorkerDeploymentVersion) -> Markup {
    let title = html! { h2 { "Task queues of " (workers(Some(&version))) } };
    let request = wire::DescribeWorkerDeploymentVersionRequest {
        namespace: visit.namespace.clone(),
        deployment_version: Some(version),
        report_task_queue_stats: true,
        ..Default::default()
    };
    let api = visit.api.within(SIDE_LIMIT);
    let described = match api.describe_worker_deployment_version(request).await {
        Ok(described) => described,
        Err(status) => return html! { section #queues { (title) (parts::problem(&status)) } },
    };
    let metadata = described
        .worker_deployment_version_info
        .and_then(|info| info.metadata);
    let metadata = payload::named(metadata.iter().flat_map(|it| &it.entries));
    let headings = ["Queue", "Tasks", "#Backlog", "#Oldest task"];
    html! {
        section #queues {
            (title)
            @if described.version_task_queues.is_empty() {
                (parts::nothing("No worker of this version has polled yet.", &[]))
            } @else {
                (parts::table("Task queues", &headings, &html! {
                    @for queue in &described.version_task_queues {
                        @let stats = queue.stats.unwrap_or_default();
                        @let kind = text::words(queue.r#type()).to_lowercase();
                        tr data-key={ (kind) " " (queue.name) } {
                            th scope="row" { (parts::queue_link(visit, &queue.name)) }
                            td { (kind) }
                            td.number { (text::number(stats.approximate_backlog_count)) }
                            td.number {
                                @if stats.approximate_backlog_count > 0 {
                                    (time::duration(time::length(stats.approximate_backlog_age)))
                                } @else { "–" }
                            }
                        }
                    }
                }))
            }
        }
        @if !metadata.is_empty() {
            section #metadata { h2 { "Metadata" } (text::block(visit, "metadata", &metadata)) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::without_tags;

    #[test]
    fn one_sentence_says_where_new_workflows_go() {
        let version = |build_id: &str| {
            (!build_id.is_empty()).then(|| WorkerDeploymentVersion {
                build_id: build_id.to_owned(),
                ..Default::default()
            })
        };
        for (current, ramping, share, expected) in [
            (
                "",
                "",
                0.0,
                "No version is current, so new workflows go to unversioned workers.",
            ),
            ("7", "", 0.0, "New workflows go to version 7."),
            (
                "7",
                "8",
                12.5,
                "New workflows go to version 7, and 12.5 % to version 8.",
            ),
            (
                "7",
                "",
                5.0,
                "New workflows go to version 7, and 5 % to unversioned workers.",
            ),
        ] {
            let routing = RoutingConfig {
                current_deployment_version: version(current),
                ramping_deployment_version: version(ramping),
                ramping_version_percentage: share,
                ..Default::default()
            };
            assert_eq!(without_tags(&verdict(&routing).1), expected);
        }
    }
}
