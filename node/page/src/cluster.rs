//! The first page: is the cluster well?

mod plot;

use crate::api::SIDE_LIMIT;
use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::{self, Visit};
use crate::{address, connect, namespaces, text, time};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::internal::admin::v1 as admin;
use tonic::{Code, Status};

const REFRESH_SECONDS: u32 = 2;
/// Each namespace on this page costs two calls.
const NAMESPACES_SHOWN: usize = 6;
/// A member reports once a second. An older report says nothing about its present state.
const REPORT_AGE_MAX_MS: u64 = 5000;
const DISK_FREE_PERCENT_LOW: u64 = 10;

pub(crate) async fn show(visit: Visit) -> Response {
    let api = visit.api.within(SIDE_LIMIT);
    let status = visit.api.status(admin::StatusRequest {}).await;
    // A node without a majority can still name its last leader.
    let has_no_leader = status
        .as_ref()
        .is_ok_and(|status| status.leader == 0 || sentence(status).0 == Tone::Bad);
    let (health, overview, work) = tokio::join!(
        api.health(admin::HealthRequest {}),
        api.overview(admin::OverviewRequest {}),
        read_work(&visit, has_no_leader),
    );
    let is_empty = work
        .as_ref()
        .is_ok_and(|(work, has_more)| !has_more && work.iter().all(namespaces::Work::is_empty));
    let listed = work.iter().flat_map(|(work, _)| work);
    let warnings: Vec<_> = listed.filter_map(namespaces::Work::warning).collect();
    let body = html! {
        h1 { "Cluster" @if let Ok(status) = &status { " " (text::name(&status.cluster_name)) } }
        @match &status {
            Ok(status) => (verdict(status, health.as_ref().ok(), warnings)),
            Err(status) if status.code() == Code::PermissionDenied => {
                (parts::summary(Tone::Neutral, &html! {
                    "To see the members, your key needs the role read in temporal-system."
                }, &[]))
            },
            Err(status) => (parts::summary(Tone::Bad, &parts::reason(status), &[])),
        }
        @if is_empty {
            section #connect {
                h2 { "No workflows yet: connect a client" } (connect::clients(&visit))
            }
        }
        @if let Ok(status) = &status {
            section #members { h2 { "Members" } (members(status, overview.as_ref().ok())) }
        }
        section #work {
            h2 { "Work" }
            @match &work {
                Ok((work, has_more)) => {
                    (namespaces::work_table(work))
                    @if *has_more {
                        p { a href=(visit.link(address::NAMESPACES)) { "All namespaces" } }
                    }
                },
                Err(status) => (parts::problem(status)),
            }
        }
        @if status.is_ok() {
            section #load {
                h2 { "The last hour" }
                @match &overview {
                    Ok(overview) => (plot::all(overview)),
                    Err(status) => (parts::problem(status)),
                }
            }
        }
        section #monitor { h2 { "Monitor" } (connect::probes()) }
    };
    visit.show(View::new("Cluster", body).live(REFRESH_SECONDS))
}

/// Returns the work of the first namespaces, and whether there are more.
async fn read_work(
    visit: &Visit,
    has_no_leader: bool,
) -> Result<(Vec<namespaces::Work>, bool), Status> {
    if has_no_leader {
        return Err(Status::unavailable("it has no leader."));
    }
    let names = visit::namespace_names(&visit.api).await?;
    let shown = &names[..names.len().min(NAMESPACES_SHOWN)];
    Ok((
        namespaces::read_work(visit, shown).await,
        shown.len() < names.len(),
    ))
}

fn verdict(
    status: &admin::StatusResponse,
    health: Option<&admin::HealthResponse>,
    warnings: Vec<Markup>,
) -> Markup {
    let (mut tone, sentence) = sentence(status);
    let problems = health.iter().flat_map(|health| &health.problems);
    let problems: Vec<_> = problems
        .map(|problem| text::whole(problem))
        .chain(warnings)
        .collect();
    if tone == Tone::Good && !problems.is_empty() {
        tone = Tone::Warning;
    }
    parts::summary(tone, &html! { (sentence) }, &problems)
}

/// Says how many voters answer, and how many of them the cluster can lose.
fn sentence(status: &admin::StatusResponse) -> (Tone, String) {
    let voters = || status.nodes.iter().filter(|node| node.role != "learner");
    let (all, up) = (
        voters().count(),
        voters().filter(|node| node.reachable).count(),
    );
    if all == 0 {
        return (
            Tone::Warning,
            "The nodes wait for each other to begin the cluster.".to_owned(),
        );
    }
    let tone = if up == all { Tone::Good } else { Tone::Warning };
    let (tone, outlook) = match up.checked_sub(all / 2 + 1) {
        None => (
            Tone::Bad,
            "no majority: calls fail until more members return".to_owned(),
        ),
        Some(_) if status.leader == 0 => (
            Tone::Bad,
            "no leader: calls wait for an election".to_owned(),
        ),
        Some(0) => (tone, "none may fail".to_owned()),
        Some(1) => (tone, "one may fail".to_owned()),
        Some(2) => (tone, "two may fail".to_owned()),
        Some(spare) => (tone, format!("{spare} may fail")),
    };
    (
        tone,
        format!("{up} of {}, {outlook}.", text::count(all as u64, "member")),
    )
}

fn members(status: &admin::StatusResponse, overview: Option<&admin::OverviewResponse>) -> Markup {
    let headings = [
        "Node",
        "Role",
        "State",
        "#Lag",
        "#Free disk",
        "#Memory",
        "Version",
        "gRPC",
        "HTTP",
    ];
    let rows = html! {
        @for node in &status.nodes {
            @let member = node.member.clone().unwrap_or_default();
            @let report = overview.and_then(|it| it.members.iter().find(|it| it.id == member.id));
            @let fresh = report.filter(|report| report.age_ms <= REPORT_AGE_MAX_MS);
            tr data-key=(member.id) {
                th.tight scope="row" {
                    (member.id) @if member.id == status.node_id { span.quiet { " (this node)" } }
                }
                td { @if member.id == status.leader { b { (node.role) } } @else { (node.role) } }
                td.tight { (member_state(node, report)) }
                td.number {
                    @if let Some(report) = fresh { (text::number(report.lag)) } @else { "–" }
                }
                td.number { (fresh.and_then(disk).unwrap_or_else(|| html! { "–" })) }
                td.number {
                    @match fresh.filter(|report| report.memory_bytes > 0) {
                        Some(report) => (text::bytes(report.memory_bytes)),
                        None => "–",
                    }
                }
                td.tight { (text::name(report.map_or(&node.version, |report| &report.version))) }
                td.tight { (text::name(&member.grpc_address)) }
                td.tight { (text::name(&member.http_address)) }
            }
        }
    };
    html! {
        (parts::table("Members", &headings, &rows))
        p.hint {
            "Term " (status.term) ", engine version " (status.engine_version)
            ". Lag counts log entries."
        }
    }
}

fn member_state(node: &admin::NodeStatus, report: Option<&admin::MemberReport>) -> Markup {
    html! {
        @if !node.reachable {
            (parts::state(Tone::Bad, "Unreachable"))
            @if let Some(report) = report { span.quiet { " for " (time::duration(report.age_ms)) } }
        } @else if node.snapshot_needed_bytes > 0 {
            (parts::state(Tone::Warning, "Copies the state")) " "
            (text::bytes(node.snapshot_received_bytes)) " of "
            (text::bytes(node.snapshot_needed_bytes))
        } @else {
            (parts::state(Tone::Good, "Up"))
        }
    }
}

fn disk(report: &admin::MemberReport) -> Option<Markup> {
    let percent = report
        .disk_free_bytes
        .saturating_mul(100)
        .checked_div(report.disk_total_bytes)?;
    Some(html! {
        @if percent < DISK_FREE_PERCENT_LOW { (parts::state(Tone::Warning, "Low")) " " }
        (text::bytes(report.disk_free_bytes)) span.quiet { " (" (percent) "%)" }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sentence_says_how_many_voters_may_fail() {
        // A letter is a member: u is up, d is down, and l is a learner.
        for (members, leader, tone, expected) in [
            ("uuu", 1, Tone::Good, "3 of 3 members, one may fail."),
            ("uuul", 1, Tone::Good, "3 of 3 members, one may fail."),
            ("uuuuu", 1, Tone::Good, "5 of 5 members, two may fail."),
            ("uuuu", 1, Tone::Good, "4 of 4 members, one may fail."),
            ("u", 1, Tone::Good, "1 of 1 member, none may fail."),
            ("uud", 1, Tone::Warning, "2 of 3 members, none may fail."),
            ("uud", 0, Tone::Bad, "2 of 3 members, no leader"),
            ("uddl", 1, Tone::Bad, "1 of 3 members, no majority"),
            ("", 0, Tone::Warning, "The nodes wait"),
        ] {
            let node = |letter| admin::NodeStatus {
                role: if letter == 'l' { "learner" } else { "follower" }.to_owned(),
                reachable: letter != 'd',
                ..Default::default()
            };
            let status = admin::StatusResponse {
                nodes: members.chars().map(node).collect(),
                leader,
                ..Default::default()
            };
            let said = sentence(&status);
            assert!(
                said.0 == tone && said.1.starts_with(expected),
                "{members}: {said:?}"
            );
        }
    }
}
