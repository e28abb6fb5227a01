//! Sends the common calls to an embedded node, one kind in each phase. `cargo xtask bench --costs` runs
//! this program under callgrind, and counts the instructions and allocations of each phase.
//!
//! The node has the main thread for itself, so that callgrind can leave out the client.

mod calls;

use calls::Caller;
use mimalloc::MiMalloc;
use std::io::{self, Write};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use steadfast::clock::RealClock;
use steadfast::node::{Environment, Node, NodeOptions};
use steadfast::shard::{Class, Shard};
use steadfast_engine::Mutation;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

/// The allocator of the server.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// The state files hold this many open executions, and the overlay holds as many more.
const STORED: u32 = 1_000;
/// The number of calls in each phase.
const CALLS: u32 = 100;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn main() -> Outcome {
    runtime()?.block_on(async {
        let mut environment = Environment::embedded(Arc::new(RealClock::default()))?;
        // A mark would add its cost to a random phase.
        environment.sizes.mark_every = Duration::from_secs(86_400);
        let node = Node::start_with(NodeOptions::embedded(), environment).await?;
        node.lead().await?;
        let (address, shard) = (node.addresses().grpc.clone(), node.shard().clone());
        let (ends, end) = oneshot::channel();
        node.shard().watchdog().thread("client", move || {
            let run = || runtime()?.block_on(run_client(&address, &shard));
            // The send fails only when the program ends.
            ends.send(run()).ok();
        })?;
        end.await?
    })
}

fn runtime() -> io::Result<Runtime> {
    Builder::new_current_thread().enable_all().build()
}

async fn run_client(address: &str, shard: &Shard) -> Outcome {
    let mut caller = Caller::connect(address).await?;
    for number in 0..2 * STORED {
        if number == STORED {
            shard.take_mark().await?;
        }
        caller.start(number, "stored").await?;
    }
    let first = 2 * STORED;
    // The first workflows of a queue also create the queue.
    run_workflows(&mut caller, first..first + CALLS, |_| Ok(())).await?;
    end_phase("preparation")?;
    let counted = |name: &str| end_phase(&format!("{CALLS} {name}"));
    run_workflows(&mut caller, first + CALLS..first + 2 * CALLS, counted).await?;
    let rule = format!(r#"{{"costs": {{"per": "fairnessKey", "running": {CALLS}}}}}"#);
    let mutation = Mutation::SetConfig {
        key: "steadfast.workflowLimits".to_owned(),
        value: Some(rule),
    };
    shard.propose(Class::Drains, mutation).await??;
    end_phase("preparation")?;
    run_limited(&mut caller, first + 2 * CALLS, counted).await
}

/// Runs twice as many workflows as the rule has places.
async fn run_limited(
    caller: &mut Caller,
    first: u32,
    end: impl Fn(&str) -> io::Result<()>,
) -> Outcome {
    for (first, outcome) in [(first, "takes"), (first + CALLS, "waits for")] {
        for number in first..first + CALLS {
            caller.start(number, calls::QUEUE).await?;
        }
        end(&format!("start a workflow that {outcome} a place"))?;
    }
    for outcome in ["admit the next", "free its place"] {
        let tokens = caller.poll_workflow_tasks(CALLS as usize).await?;
        end_phase("preparation")?;
        for token in tokens {
            caller.complete_task(token, calls::result()).await?;
        }
        end(&format!("complete a workflow and {outcome}"))?;
    }
    Ok(())
}

/// Takes workflows of one activity through their life, all in step. No poll waits, so each task needs a
/// claim.
async fn run_workflows(
    caller: &mut Caller,
    numbers: Range<u32>,
    end: impl Fn(&str) -> io::Result<()>,
) -> Outcome {
    for number in numbers.clone() {
        caller.start(number, calls::QUEUE).await?;
    }
    end("start a workflow")?;
    for number in numbers.clone() {
        caller.signal(number).await?;
    }
    end("signal a workflow")?;
    let tokens = caller.poll_workflow_tasks(numbers.len()).await?;
    end("claim the first workflow task")?;
    for token in tokens {
        caller.complete_task(token, calls::activity()).await?;
    }
    end("complete a workflow task with an activity")?;
    let tokens = caller.poll_activity_tasks(numbers.len()).await?;
    end("claim an activity task")?;
    for token in tokens {
        caller.complete_activity(token).await?;
    }
    end("complete an activity")?;
    let tokens = caller.poll_workflow_tasks(numbers.len()).await?;
    end("claim the second workflow task")?;
    for token in tokens {
        caller.complete_task(token, calls::result()).await?;
    }
    end("complete a workflow")?;
    for number in numbers {
        caller.describe(number).await?;
    }
    Ok(end("describe a workflow")?)
}

/// Prints the number of calls and the name of a phase. Callgrind knows this function by its name, and
/// writes a file at each call.
#[inline(never)]
fn end_phase(line: &str) -> io::Result<()> {
    writeln!(io::stdout(), "{line}")
}
