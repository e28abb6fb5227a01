//! The namespaces that a visitor sees, and the work in each.

use crate::address::{self, Address};
use crate::api::SIDE_LIMIT;
use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::workflows::{self, Counts};
use crate::{task_queues, text, time};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

const PAGE_SIZE: i32 = 200;
/// Queues without a worker come first in the list, so a short page finds them.
const QUEUES_READ: u32 = 20;
const QUEUES_NAMED: usize = 3;

pub(crate) struct Work {
    namespace: String,
    counts: Result<Counts, Status>,
    queues: Result<admin::ListTaskQueuesResponse, Status>,
    import_note: Option<String>,
}

impl Work {
    /// Returns a sentence if tasks wait in a queue that no worker polls.
    pub(crate) fn warning(&self) -> Option<Markup> {
        let mut queues = self.queues.as_ref().ok()?.task_queues.iter();
        let link = Address::new(address::TASK_QUEUES).with("namespace", &self.namespace);
        queues.any(task_queues::lacks_worker).then(|| {
            html! {
                "In the namespace " (text::name(&self.namespace)) ", "
                a href=(link) { "tasks wait without a worker" } "."
            }
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.counts.as_ref().is_ok_and(Vec::is_empty)
    }
}

pub(crate) async fn read_work(visit: &Visit, names: &[String]) -> Vec<Work> {
    let api = &visit.api.within(SIDE_LIMIT);
    let read = |namespace: String| async move {
        let request = admin::ListTaskQueuesRequest {
            namespace: namespace.clone(),
            page_size: QUEUES_READ,
            ..Default::default()
        };
        let (import_note, counts, queues) = tokio::join!(
            crate::visit::read_import_note(api, &namespace),
            workflows::count(api, &namespace, ""),
            api.list_task_queues(request)
        );
        Work {
            namespace,
            counts,
            queues,
            import_note,
        }
    };
    futures::future::join_all(names.iter().cloned().map(read)).await
}

pub(crate) fn work_table(work: &[Work]) -> Markup {
    use WorkflowExecutionStatus::{Completed, Failed, Running, TimedOut};
    let headings = [
        "Namespace",
        "Task queues",
        "#Running",
        "#Completed",
        "#Failed",
        "#Timed out",
    ];
    let rows = html! {
        @for Work { namespace, counts, queues, import_note } in work {
            @let link = |path| Address::new(path).with("namespace", namespace);
            tr data-key=(namespace) {
                th scope="row" { a href=(link(address::WORKFLOWS)) { (text::name(namespace)) } }
                td.name {
                    @match (import_note, queues) {
                        (Some(note), _) => (note),
                        (None, Ok(queues)) => (queues_cell(queues, &link(address::TASK_QUEUES))),
                        (None, Err(status)) => span.quiet { (parts::reason(status)) },
                    }
                }
                @match counts {
                    Ok(counts) => @for status in [Running, Completed, Failed, TimedOut] {
                        td.number {
                            @match counts.iter().find(|(counted, _)| *counted == status) {
                                Some((_, count)) => {
                                    @let list = link(address::WORKFLOWS);
                                    a href=(list.with("status", &format!("{status:?}"))) {
                                        (text::number(*count))
                                    }
                                },
                                None => span.quiet { "0" },
                            }
                        }
                    },
                    Err(status) => td.quiet colspan="4" { (parts::reason(status)) },
                }
            }
        }
    };
    parts::table("Work by namespace", &headings, &rows)
}

fn queues_cell(listed: &admin::ListTaskQueuesResponse, link: &Address) -> Markup {
    let queues = listed.task_queues.iter();
    let mut names: Vec<_> = queues
        .filter(|it| task_queues::lacks_worker(it))
        .map(|it| &it.name)
        .collect();
    names.sort();
    names.dedup();
    html! {
        @if names.is_empty() {
            a href=(link) {
                @if listed.next_page_token.is_empty() { "No task waits without a worker" }
                @else { "All queues" }
            }
        } @else {
            (parts::state(Tone::Bad, "No worker")) " polls "
            a href=(link) {
                @for (index, name) in names.iter().take(QUEUES_NAMED).enumerate() {
                    @if index > 0 { ", " } (text::name(name))
                }
                @if names.len() > QUEUES_NAMED { ", …" }
            }
        }
    }
}

pub(crate) async fn show(visit: Visit) -> Response {
    let view = list(&visit).await;
    visit.show(view.unwrap_or_else(|status| View::failed("Namespaces", &status)))
}

async fn list(visit: &Visit) -> Result<View, Status> {
    let request = wire::ListNamespacesRequest {
        page_size: PAGE_SIZE,
        next_page_token: visit.address.query.page_token()?,
        ..Default::default()
    };
    let listed = visit.api.list_namespaces(request).await?;
    let rows = html! {
        @for namespace in &listed.namespaces {
            @if let Some(info) = &namespace.namespace_info {
                @let config = namespace.config.as_ref();
                @let retention = config.and_then(|it| it.workflow_execution_retention_ttl);
                tr {
                    th scope="row" {
                        a href=(Address::new(address::WORKFLOWS).with("namespace", &info.name)) {
                            (text::whole(&info.name))
                        }
                    }
                    td { (text::words(info.state())) }
                    td.number { (time::duration(time::length(retention))) }
                    td.prose { (text::whole(&info.description)) }
                }
            }
        }
    };
    let body = html! {
        h1 { "Namespaces" }
        (parts::table("Namespaces", &["Name", "State", "#Retention", "Description"], &rows))
        (parts::pages(visit, &listed.next_page_token))
    };
    Ok(View::new("Namespaces", body))
}
