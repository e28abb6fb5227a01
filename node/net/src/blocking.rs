//! Keeps work that blocks off the threads that serve connections.

use std::io;

/// Runs work on another thread. Its panic reaches the caller, so that the caller's watchdog sees it.
///
/// # Errors
/// Fails if the runtime stops before the work has begun.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| match error.try_into_panic() {
        Ok(panic) => std::panic::resume_unwind(panic),
        Err(cancelled) => io::Error::other(cancelled),
    })
}
