//! `steadfast cluster quarantine`: executions that were set aside because they met a bug.

use super::{Admin, change, done};
use crate::cli::{Failure, Output, complain};
use steadfast_proto::internal::admin::v1 as admin;

/// What to do with quarantined executions.
#[derive(Debug, Clone, clap::Subcommand)]
pub(super) enum QuarantineAction {
    /// List the quarantined executions, with the reasons
    List,
    /// Let quarantined executions run again, after an upgrade that fixes the bug
    Release {
        /// The id of a workflow, standalone activity or schedule, in any namespace
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        id: Option<String>,
        /// Release all quarantined executions
        #[arg(long, env = "STEADFAST_ALL")]
        all: bool,
    },
}

pub(super) async fn act(
    action: QuarantineAction,
    mut leader: Admin,
    output: Output,
) -> Result<(), Failure> {
    let mut executions = read(&mut leader).await?;
    let health = change(leader.health(admin::HealthRequest {})).await;
    if health.is_ok_and(|health| !health.has_majority) {
        complain(
            "the last leader reaches no majority, so its list may be out of date; see `steadfast cluster status`",
        );
    }
    let QuarantineAction::Release { id, .. } = action else {
        return show(&executions, "", output);
    };
    if let Some(id) = id {
        executions.retain(|execution| execution.id == id);
        if executions.is_empty() {
            return Err(Failure::failed(format!(
                "no quarantined execution has the id {id:?}; see `steadfast cluster quarantine list`"
            )));
        }
    }
    for execution in &executions {
        let handle = execution.handle.clone();
        change(leader.release_quarantined(admin::ReleaseQuarantinedRequest { handle })).await?;
    }
    show(&executions, "released ", output)
}

async fn read(leader: &mut Admin) -> Result<Vec<admin::QuarantinedExecution>, Failure> {
    let (mut executions, mut request) = (Vec::new(), admin::ListQuarantinedRequest::default());
    loop {
        let page = change(leader.list_quarantined(request.clone())).await?;
        executions.extend(page.executions);
        if page.next_page_token.is_empty() {
            return Ok(executions);
        }
        request.page_token = page.next_page_token;
    }
}

fn show(
    executions: &[admin::QuarantinedExecution],
    verb: &str,
    output: Output,
) -> Result<(), Failure> {
    let (mut lines, mut objects) = (Vec::new(), Vec::new());
    for execution in executions {
        let admin::QuarantinedExecution {
            namespace,
            kind,
            id,
            run_id,
            reason,
            handle: _,
        } = execution;
        let run = if run_id.is_empty() {
            String::new()
        } else {
            format!(", run {run_id}")
        };
        // The quotes escape control characters in users' text.
        lines.push(format!(
            "{verb}{kind} {id:?} of namespace {namespace:?}{run}: {reason:?}"
        ));
        objects.push(serde_json::json!({
            "namespace": namespace, "kind": kind, "id": id, "run_id": run_id, "reason": reason,
        }));
    }
    if lines.is_empty() {
        lines.push("no execution is quarantined".to_owned());
    }
    done(
        output,
        &lines.join("\n"),
        &serde_json::json!({ "executions": objects }),
    )
}
