//! The workers that send heartbeats.

use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, text, time};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::enums::v1::WorkerStatus;
use steadfast_proto::temporal::worker::v1::{WorkerHeartbeat, WorkerSlotsInfo};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

const TITLE: &str = "Workers";
const PAGE_SIZE: i32 = 100;
const REFRESH_SECONDS: u32 = 5;
/// SDKs send a heartbeat at least once a minute.
const SILENT_MS: i64 = 130_000;

pub(crate) async fn show(visit: Visit) -> Response {
    visit.show_live(TITLE, REFRESH_SECONDS, list(&visit).await)
}

async fn list(visit: &Visit) -> Result<View, Status> {
    let request = wire::ListWorkersRequest {
        namespace: visit.namespace.clone(),
        page_size: PAGE_SIZE,
        next_page_token: visit.address.query.page_token()?,
        ..Default::default()
    };
    let listed = visit.api.list_workers(request).await?;
    #[expect(
        deprecated,
        reason = "the newer field has neither slots nor the last heartbeat"
    )]
    let workers = &listed.workers_info;
    let headings = [
        "Identity",
        "State",
        "Task queue",
        "#Workflow slots",
        "#Activity slots",
        "SDK",
        "Host",
        "Last heartbeat",
    ];
    let body = html! {
        h1 { (TITLE) }
        @if workers.is_empty() {
            (parts::nothing("No worker has sent a heartbeat.", &listed.next_page_token))
        } @else {
            (parts::table(TITLE, &headings, &html! {
                @for worker in workers.iter().filter_map(|it| it.worker_heartbeat.as_ref()) {
                    (row(visit, worker))
                }
            }))
        }
        (parts::pages(visit, &listed.next_page_token))
        p.hint {
            "Not every SDK sends heartbeats. The "
            a href=(visit.link(address::TASK_QUEUES)) {
                "task queues"
            } " show all workers that poll."
        }
    };
    Ok(View::new(TITLE, body))
}

fn row(visit: &Visit, worker: &WorkerHeartbeat) -> Markup {
    let heard_ms = time::instant(worker.heartbeat_time);
    let state = match worker.status() {
        WorkerStatus::Running if heard_ms.is_some_and(|ms| visit.now.0 - ms > SILENT_MS) => {
            parts::state(Tone::Warning, "Silent")
        }
        WorkerStatus::Running => parts::state(Tone::Good, "Running"),
        other => parts::state(Tone::Neutral, &text::words(other)),
    };
    html! {
        tr data-key=(worker.worker_instance_key) {
            th scope="row" { (text::whole(&worker.worker_identity)) }
            td { (state) }
            td.name { (parts::queue_link(visit, &worker.task_queue)) }
            td.number { (slots(worker.workflow_task_slots_info.as_ref())) }
            td.number { (slots(worker.activity_task_slots_info.as_ref())) }
            td.name { (text::name(&worker.sdk_name)) " " (text::name(&worker.sdk_version)) }
            td.name { (text::name(worker.host_info.as_ref().map_or("", |host| &host.host_name))) }
            td.tight { (visit.now.stamp(worker.heartbeat_time)) }
        }
    }
}

fn slots(slots: Option<&WorkerSlotsInfo>) -> String {
    let Some(slots) = slots else {
        return "–".to_owned();
    };
    let used = i64::from(slots.current_used_slots);
    match i64::from(slots.current_available_slots) {
        // The worker has no fixed number.
        ..0 => format!("{used} used"),
        free => format!("{used} of {} used", used + free),
    }
}
