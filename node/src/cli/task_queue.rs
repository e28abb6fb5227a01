//! `steadfast task-queue`: lists the task queues of a namespace.

use crate::cli::remote::{self, Admin, RemoteArgs};
use crate::cli::{Failure, Output, complain, one_thread_runtime, say};
use serde_json::{Value, json};
use std::time::Duration;
use steadfast_proto::internal::admin::v1::{
    ListTaskQueuesRequest, StatusRequest, TaskQueueSummary,
};
use steadfast_server::config;
use tokio::time::timeout;
use tonic::{Code, Status};

/// Limits the wait for one page. A node waits two seconds for a leader.
const PAGE_LIMIT: Duration = Duration::from_secs(10);
const PAGE_SIZE: u32 = 1_000;
/// Workers repeat their polls within this time after the leader has changed.
const POLLS_RETURN_MS: u64 = 10_000;
/// A longer name, in characters, does not widen the column of the other names.
const NAME_WIDTH_MAX: usize = 48;
const TOO_OLD: &str = "this server cannot list task queues; upgrade all nodes, or ask for one queue \
                       with `temporal task-queue describe`";

/// Options of `steadfast task-queue`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct TaskQueueArgs {
    /// Ask the first of these nodes that answers, instead of TEMPORAL_ADDRESS or 127.0.0.1:7233
    #[arg(long, global = true, env = "STEADFAST_ADDRESS", value_delimiter = ',',
          value_name = "HOST:PORT", value_parser = config::peer_address)]
    address: Vec<String>,
    /// Use this namespace, instead of TEMPORAL_NAMESPACE or `default`
    #[arg(long, global = true, env = "STEADFAST_NAMESPACE")]
    namespace: Option<String>,
    /// Print the result as text or json
    #[arg(long, global = true, env = "STEADFAST_OUTPUT", default_value = "text")]
    output: Output,
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    remote: RemoteArgs,
}

#[derive(Debug, Clone, clap::Subcommand)]
enum Action {
    /// List the queues that have tasks or workers; those with tasks and no worker come first
    List {
        /// List only the queues whose names begin with this text
        #[arg(long, env = "STEADFAST_NAME_PREFIX", value_name = "TEXT")]
        name_prefix: Option<String>,
    },
}

/// Runs one action.
pub(crate) fn run(args: TaskQueueArgs) -> Result<(), Failure> {
    let Action::List { name_prefix } = args.action;
    let profile = args.remote.resolve(&args.address)?;
    let request = ListTaskQueuesRequest {
        namespace: args.namespace.unwrap_or(profile.namespace),
        page_size: PAGE_SIZE,
        name_prefix: name_prefix.unwrap_or_default(),
        ..Default::default()
    };
    one_thread_runtime()?.block_on(async {
        // Asks for no status first, because a reader of one namespace may not see it.
        let mut last = Failure::Usage("--address names no node".into());
        for address in &profile.addresses {
            let mut node = Admin::new(&profile.connection, address)?;
            match read(&mut node, request.clone()).await {
                Ok(queues) => {
                    show(&queues, &request, args.output);
                    return Ok(());
                }
                Err(status) => last = explain(&mut node, address, &status).await,
            }
        }
        Err(last)
    })
}

/// Reads all pages.
async fn read(
    node: &mut Admin,
    mut request: ListTaskQueuesRequest,
) -> Result<Vec<TaskQueueSummary>, Status> {
    let mut queues = Vec::new();
    loop {
        let page = timeout(PAGE_LIMIT, node.list_task_queues(request.clone())).await;
        let page = page.map_err(|_| Status::deadline_exceeded("the node does not answer"))?;
        let page = page?.into_inner();
        queues.extend(page.task_queues);
        request.page_token = page.next_page_token;
        if !request.page_token.is_empty() {
            continue;
        }
        if page.polls_known_ms < POLLS_RETURN_MS && queues.iter().any(|it| it.poller_count == 0) {
            complain("the leader is new, and may not have heard from all workers yet");
        }
        queues.sort_by_cached_key(|it| (it.poller_count > 0, it.backlog == 0, it.name.clone()));
        return Ok(queues);
    }
}

/// An older node knows the call for its status. Another port or another server does not.
async fn explain(node: &mut Admin, address: &str, status: &Status) -> Failure {
    let is_unknown = |status: &Status| status.code() == Code::Unimplemented;
    if is_unknown(status)
        && let Ok(answer) = timeout(PAGE_LIMIT, node.status(StatusRequest {})).await
        && !answer.is_err_and(|status| is_unknown(&status))
    {
        return Failure::failed(format!("{address}: {TOO_OLD}"));
    }
    remote::failure(address, status)
}

fn show(queues: &[TaskQueueSummary], request: &ListTaskQueuesRequest, output: Output) {
    match output {
        Output::Json => say(&queues.iter().map(as_json).collect::<Value>().to_string()),
        Output::Text if queues.is_empty() => say(&format!(
            "no {}task queue of the namespace {} has tasks or workers",
            if request.name_prefix.is_empty() {
                ""
            } else {
                "such "
            },
            printable(&request.namespace)
        )),
        Output::Text => table(queues).iter().for_each(|line| say(line)),
    }
}

fn table(queues: &[TaskQueueSummary]) -> Vec<String> {
    let head = ["task queue", "kind", "backlog", "oldest task", "workers"].map(str::to_owned);
    let rows: Vec<_> = [head].into_iter().chain(queues.iter().map(row)).collect();
    let widths = rows.iter().map(|[name, ..]| name.chars().count());
    let width = widths.max().unwrap_or_default().min(NAME_WIDTH_MAX);
    let line = |[name, kind, backlog, oldest, workers]: [String; 5]| {
        format!("{name:<width$}  {kind:<8}  {backlog:>7}  {oldest:>11}  {workers}")
    };
    rows.into_iter().map(line).collect()
}

fn row(queue: &TaskQueueSummary) -> [String; 5] {
    let more = if queue.backlog_is_lower_bound {
        "+"
    } else {
        ""
    };
    let oldest = match queue.backlog {
        0 => "-".to_owned(),
        _ => age(queue.oldest_task_age_ms),
    };
    let workers = queue.pollers.first().map_or("none".to_owned(), |latest| {
        let when = match latest.last_poll_age_ms {
            0 => "polls now".to_owned(),
            ms => format!("polled {} ago", age(ms)),
        };
        let (count, identity) = (queue.poller_count, printable(&latest.identity));
        format!("{count} ({identity} {when})")
    });
    let backlog = format!("{}{more}", queue.backlog);
    let (name, kind) = (printable(&queue.name), printable(&queue.kind));
    [name, kind, backlog, oldest, workers]
}

/// Quotes and escapes a text that could move the cursor, or that does not look like one word.
pub(super) fn printable(text: &str) -> String {
    let quoted = format!("{text:?}");
    let is_plain = quoted.len() == text.len() + 2 && !text.is_empty() && !text.contains(' ');
    if is_plain { text.to_owned() } else { quoted }
}

pub(super) fn age(ms: u64) -> String {
    match ms / 1_000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7_200 => format!("{} min", seconds / 60),
        seconds @ ..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

fn as_json(queue: &TaskQueueSummary) -> Value {
    let pollers = queue.pollers.iter();
    let pollers =
        pollers.map(|it| json!({"identity": it.identity, "last_poll_age_ms": it.last_poll_age_ms}));
    json!({
        "name": queue.name, "kind": queue.kind, "backlog": queue.backlog,
        "backlog_is_lower_bound": queue.backlog_is_lower_bound,
        "oldest_task_age_ms": queue.oldest_task_age_ms,
        "poller_count": queue.poller_count, "pollers": pollers.collect::<Value>(),
    })
}
