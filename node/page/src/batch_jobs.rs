//! The batch jobs of a namespace, with their progress.

use crate::api::SIDE_LIMIT;
use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, text};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::batch::v1::BatchOperationInfo;
use steadfast_proto::temporal::enums::v1::BatchOperationState;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

const TITLE: &str = "Batch jobs";
/// The progress of each job costs a call.
const PAGE_SIZE: i32 = 20;
const REFRESH_SECONDS: u32 = 5;

pub(crate) async fn show(visit: Visit) -> Response {
    visit.show_live(TITLE, REFRESH_SECONDS, list(&visit).await)
}

async fn list(visit: &Visit) -> Result<View, Status> {
    let request = wire::ListBatchOperationsRequest {
        namespace: visit.namespace.clone(),
        page_size: PAGE_SIZE,
        next_page_token: visit.address.query.page_token()?,
    };
    let listed = visit.api.list_batch_operations(request).await?;
    let jobs = listed.operation_info.iter();
    let rows = futures::future::join_all(jobs.map(|job| row(visit, job))).await;
    let headings = [
        "Job ID",
        "State",
        "Started",
        "Operation",
        "#Done",
        "#Failed",
        "Reason and filter",
    ];
    let body = html! {
        h1 { (TITLE) }
        @if rows.is_empty() {
            (parts::nothing("This namespace has no batch jobs.", &listed.next_page_token))
        } @else {
            (parts::table(TITLE, &headings, &html! { @for row in &rows { (row) } }))
        }
        (parts::pages(visit, &listed.next_page_token))
        p.hint {
            "A command such as " code {
                "temporal workflow cancel --query FILTER"
            } " starts a batch job."
        }
    };
    Ok(View::new(TITLE, body))
}

async fn row(visit: &Visit, job: &BatchOperationInfo) -> Markup {
    let request = wire::DescribeBatchOperationRequest {
        namespace: visit.namespace.clone(),
        job_id: job.job_id.clone(),
    };
    let described = visit
        .api
        .within(SIDE_LIMIT)
        .describe_batch_operation(request)
        .await;
    let tone = match job.state() {
        BatchOperationState::Running => Tone::Active,
        BatchOperationState::Completed => Tone::Good,
        BatchOperationState::Failed => Tone::Bad,
        BatchOperationState::Unspecified => Tone::Neutral,
    };
    html! {
        tr data-key=(job.job_id) {
            th scope="row" { (text::whole(&job.job_id)) }
            td { (parts::state(tone, &text::words(job.state()))) }
            td.tight { (visit.now.stamp(job.start_time)) }
            @match described {
                Ok(job) => {
                    td { (text::words(job.operation_type())) }
                    td.number {
                        (text::number(job.complete_operation_count)) " of "
                        (text::number(job.total_operation_count))
                    }
                    td.number { (text::number(job.failure_operation_count)) }
                    td.prose {
                        (text::whole(&job.reason))
                        @if !job.query.is_empty() {
                            div {
                                a href=(visit.link(address::WORKFLOWS).with("query", &job.query)) {
                                    code { (text::name(&job.query)) }
                                }
                            }
                        }
                    }
                },
                Err(status) => td.quiet colspan="4" { (parts::reason(&status)) },
            }
        }
    }
}
