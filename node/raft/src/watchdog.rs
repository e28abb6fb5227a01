//! Starts the tasks and threads of a node, and holds the reason why the node must end.
//!
//! A node that has lost a task may look healthy and do nothing. So the panic of any task ends the
//! node, and the other nodes take over. `cargo xtask tidy` refuses tasks that start elsewhere.

use futures::FutureExt;
use std::any::Any;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

tokio::task_local! {
    static CURRENT: Watchdog;
}

/// Watches the tasks and threads of one node. Clones share the same state.
#[derive(Debug, Clone, Default)]
pub struct Watchdog {
    failure: watch::Sender<Option<String>>,
    panics: Arc<AtomicU64>,
}

impl Watchdog {
    /// Returns the watchdog of the calling task, or a new one if that task has none.
    #[must_use]
    pub fn current() -> Watchdog {
        CURRENT.try_with(Watchdog::clone).unwrap_or_default()
    }

    /// Starts a task on the calling runtime. Its panic ends the node.
    pub fn task<F>(&self, name: &'static str, work: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        self.task_on(&Handle::current(), name, work)
    }

    /// Starts a task on a runtime. Its panic ends the node.
    pub fn task_on<F>(&self, runtime: &Handle, name: &'static str, work: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        runtime.spawn(self.watched(name, work))
    }

    /// Watches a future that the caller runs. Its panic ends the node, and reaches the caller too.
    pub fn watched<F: Future>(
        &self,
        name: &'static str,
        work: F,
    ) -> impl Future<Output = F::Output> + use<F> {
        let watchdog = self.clone();
        let caught = AssertUnwindSafe(CURRENT.scope(self.clone(), work)).catch_unwind();
        caught.map(move |result| {
            result.unwrap_or_else(|panic| {
                watchdog.report("task", name, &*panic);
                resume_unwind(panic)
            })
        })
    }

    /// Starts a thread. Its panic ends the node.
    pub fn thread(
        &self,
        name: &'static str,
        work: impl FnOnce() + Send + 'static,
    ) -> io::Result<()> {
        let watchdog = self.clone();
        let run = move || {
            if let Err(panic) = catch_unwind(AssertUnwindSafe(work)) {
                watchdog.report("thread", name, &*panic);
            }
        };
        let builder = std::thread::Builder::new().name(name.to_owned());
        builder.spawn(run).map(drop)
    }

    /// Runs the handler of one call. Returns `None` after a panic, which is only counted: the caller
    /// retries, and would end one node after the other.
    pub fn call<F: Future>(&self, handler: F) -> impl Future<Output = Option<F::Output>> {
        AssertUnwindSafe(handler).catch_unwind().map(|result| {
            if result.is_err() {
                self.panics.fetch_add(1, Ordering::Relaxed);
            }
            result.ok()
        })
    }

    /// Tells the node to end. Keeps only the first reason, because later ones follow from it.
    pub fn fail(&self, reason: String) {
        self.failure.send_if_modified(|failure| {
            let first = failure.is_none();
            failure.get_or_insert(reason);
            first
        });
    }

    /// Tells the node to end if the result is an error.
    pub fn fail_on_error(&self, result: Result<(), impl ToString>) {
        if let Err(error) = result {
            self.fail(error.to_string());
        }
    }

    /// Waits until the node must end, and returns the reason.
    pub async fn failed(&self) -> String {
        let mut failure = self.failure.subscribe();
        let reason = failure.wait_for(Option::is_some).await;
        let reason = reason.expect("this watchdog holds the sender");
        reason.clone().unwrap_or_default()
    }

    /// Returns the counter of panics.
    #[must_use]
    pub fn panics(&self) -> Arc<AtomicU64> {
        self.panics.clone()
    }

    fn report(&self, kind: &str, name: &str, panic: &(dyn Any + Send)) {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
        let text = text.unwrap_or("no text").replace('\n', " ");
        self.panics.fetch_add(1, Ordering::Relaxed);
        self.fail(format!(
            "the {kind} `{name}` has panicked: {text}; start the process again, and report this bug"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Runtime;
    use openraft_rt::AsyncRuntime;

    async fn assert_failed(watchdog: &Watchdog, start: &str) {
        let reason = watchdog.failed().await;
        assert!(reason.starts_with(start), "{reason}");
        assert_eq!(watchdog.panics.load(Ordering::Relaxed), 1);
    }

    #[tokio::test]
    async fn the_panic_of_a_thread_is_counted_and_ends_the_node() {
        let watchdog = Watchdog::default();
        watchdog.thread("log", || panic!("two\nlines")).unwrap();
        assert_failed(&watchdog, "the thread `log` has panicked: two lines;").await;
    }

    #[tokio::test]
    async fn the_panic_of_a_task_that_openraft_starts_is_counted_and_ends_the_node() {
        let watchdog = Watchdog::default();
        let core = async { drop(Runtime::spawn(async { panic!("on purpose") })) };
        let start = async { drop(Runtime::spawn(core)) };
        watchdog.task("start", Runtime::scope(1, start));
        assert_failed(&watchdog, "the task `openraft` has panicked: on purpose;").await;
    }

    #[tokio::test]
    async fn a_task_that_ends_or_is_aborted_is_no_failure() {
        let watchdog = Watchdog::default();
        assert_eq!(watchdog.task("ends", async { 7 }).await.unwrap(), 7);
        let waits = watchdog.task("waits", std::future::pending::<()>());
        waits.abort();
        assert!(waits.await.unwrap_err().is_cancelled());
        assert_eq!(watchdog.failed().now_or_never(), None);
    }
}
