//! Copies the limits of task queues. Temporal cannot list the queues that have limits, so the import
//! asks for each queue that it meets.

use crate::hidden::Access;
use crate::pass::{Mode, Pass, all_pages};
use crate::server::{Error, Server, or_none};
use prost::Message;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{ExportRequest, ExportResponse, ImportQueue};
use steadfast_proto::temporal::enums::v1::{TaskQueueKind, TaskQueueType};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1::{
    DescribeTaskQueueRequest, DescribeTaskQueueResponse,
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

async fn configured(server: &Server) -> Result<Vec<ImportQueue>, Error> {
    all_pages(async |page_token| {
        let request = ExportRequest {
            namespace: server.namespace(),
            page_token,
            ..Default::default()
        };
        let page: ExportResponse = server.call(request).await?;
        Ok((page.queues, page.next_page_token))
    })
    .await
}

/// Copies the limits that an earlier pass has found, those that the operator names, and all of a
/// source that lists them.
pub(crate) async fn copy_known(pass: &Pass<'_>) -> Result<(), Error> {
    if pass.access == Access::Steadfast {
        for queue in configured(pass.source).await? {
            is_new(pass, &queue.name, queue.kind);
            write(pass, queue).await?;
        }
    }
    if pass.mode != Mode::Check {
        for copy in configured(pass.target).await? {
            if is_new(pass, &copy.name, copy.kind) {
                write(pass, read(pass, &copy.name, copy.kind).await?).await?;
            }
        }
    }
    for name in pass.options.task_queues {
        copy_both(pass, name).await?;
        copy_one(pass, name, TaskQueueType::Nexus).await?;
    }
    Ok(())
}

/// Activities mostly have the queue of their workflow.
pub(crate) async fn copy_both(pass: &Pass<'_>, name: &str) -> Result<(), Error> {
    copy_one(pass, name, TaskQueueType::Workflow).await?;
    copy_one(pass, name, TaskQueueType::Activity).await
}

pub(crate) async fn copy_one(
    pass: &Pass<'_>,
    name: &str,
    kind: TaskQueueType,
) -> Result<(), Error> {
    if pass.access == Access::Steadfast || name.is_empty() || !is_new(pass, name, kind.into()) {
        return Ok(());
    }
    match pass.settle(
        ("task queue", name, ""),
        read(pass, name, kind.into()).await,
    )? {
        Some(queue) if !queue.config.is_empty() => write(pass, queue).await,
        Some(_) | None => Ok(()),
    }
}

fn is_new(pass: &Pass<'_>, name: &str, kind: i32) -> bool {
    let hash = xxh3_64_with_seed(name.as_bytes(), kind.unsigned_abs().into());
    pass.queues.borrow_mut().insert(hash)
}

async fn read(pass: &Pass<'_>, name: &str, kind: i32) -> Result<ImportQueue, Error> {
    let request = DescribeTaskQueueRequest {
        namespace: pass.source.namespace(),
        task_queue: Some(TaskQueue {
            name: name.to_owned(),
            kind: TaskQueueKind::Normal.into(),
            normal_name: String::new(),
        }),
        task_queue_type: kind,
        report_config: true,
        ..Default::default()
    };
    let described: DescribeTaskQueueResponse = or_none(pass.source.call(request).await)?;
    let config = described.config.unwrap_or_default().encode_to_vec().into();
    Ok(ImportQueue {
        kind,
        config,
        name: name.to_owned(),
    })
}

async fn write(pass: &Pass<'_>, queue: ImportQueue) -> Result<(), Error> {
    pass.report().found.queue_limits += u64::from(!queue.config.is_empty());
    let name = queue.name.clone();
    pass.settle(
        ("task queue", &name, ""),
        pass.write(&name, Step::Queue(queue)).await,
    )
    .map(drop)
}
