//! Tests which queues a worker polls when it has few slots.

use crate::worker::server::{LIMIT, ScriptedServer, run};
use steadfast_proto::temporal::enums::v1::TaskQueueKind;
use steadfast_sdk::{Result, WorkerOptions, workflow};
use tokio::time::timeout;

#[workflow]
async fn nothing() -> Result<()> {
    Ok(())
}

#[tokio::test]
async fn with_little_room_both_queues_are_polled() {
    for (room, queues) in [
        (1, &[TaskQueueKind::Normal][..]),
        (2, &[TaskQueueKind::Normal, TaskQueueKind::Sticky]),
        (3, &[TaskQueueKind::Normal, TaskQueueKind::Sticky]),
    ] {
        let (server, _answers, address) = ScriptedServer::serve().await;
        let options = WorkerOptions {
            max_concurrent_workflow_tasks: room,
            ..WorkerOptions::default()
        };
        let _worker = run(&[address], |worker| {
            worker.options(options).workflow::<Nothing>()
        });
        for kind in queues {
            let polled = server.wait_for_polls(*kind, |waiting| waiting > 0);
            let polled = timeout(LIMIT, polled).await;
            assert!(polled.is_ok(), "{kind:?} with room for {room}");
        }
    }
}
