//! The audit log: one line of JSON for each change and each refused call.
//!
//! A call reserves the room for its line before it runs. So if the file cannot be written, calls
//! are refused, and no change goes unrecorded.

use crate::limiter::Limiter;
use parking_lot::Mutex;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use steadfast_raft::Watchdog;
use tokio::sync::mpsc::{self, OwnedPermit};
use tokio::sync::oneshot;

/// Limits the lines that wait for the file, or for the end of their call.
const LINES_MAX: usize = 32_768;
const BATCH_LINES: usize = 512;
/// Limits a text in a line, in bytes. Callers choose ids and namespaces.
const TEXT_BYTES_MAX: usize = 1_000;
/// Strangers must not fill the disk.
const REFUSALS_PER_SECOND: f64 = 100.0;
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// One call. It has no field for a payload or a key.
#[derive(Debug, Default, serde::Serialize)]
pub(crate) struct Line {
    pub(crate) time: String,
    pub(crate) address: String,
    /// The header `x-forwarded-for`. Only a proxy that replaces it makes it trustworthy.
    pub(crate) forwarded_for: String,
    /// The owner of the API key, or the subject of the token.
    pub(crate) caller: String,
    pub(crate) key_id: String,
    /// The subject of the client certificate.
    pub(crate) certificate: String,
    pub(crate) method: &'static str,
    pub(crate) namespace: String,
    /// The workflow, schedule, member or key that the call is about.
    pub(crate) id: String,
    pub(crate) code: String,
    /// The refusals before this line that have no line.
    pub(crate) skipped: u64,
}

/// A handle of the log. The writer ends when all handles are dropped.
#[derive(Debug, Clone)]
pub struct Audit {
    lines: mpsc::Sender<Message>,
    /// The limit of refusals, and the number of those that it has skipped.
    refusals: Arc<Mutex<(Limiter, u64)>>,
}

#[derive(Debug)]
enum Message {
    Line(Box<Line>),
    /// Dropped when the lines before it are written.
    Flush(oneshot::Sender<()>),
}

/// The room for one line.
#[derive(Debug)]
pub(crate) struct Reserved(OwnedPermit<Message>);

impl Reserved {
    pub(crate) fn write(self, mut line: Line) {
        for text in [
            &mut line.caller,
            &mut line.namespace,
            &mut line.id,
            &mut line.forwarded_for,
        ] {
            text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
            text.shrink_to_fit();
        }
        self.0.send(Message::Line(Box::new(line)));
    }
}

impl Audit {
    /// Starts the writer. The path `-` stands for the standard output.
    pub fn start(path: &Path, watchdog: &Watchdog) -> io::Result<Self> {
        append(path, b"")?;
        let (lines, queue) = mpsc::channel(LINES_MAX);
        let path = path.to_owned();
        watchdog.thread("audit", move || write_all(&path, queue))?;
        let refusals = Arc::new(Mutex::new((Limiter::new(REFUSALS_PER_SECOND), 0)));
        Ok(Self { lines, refusals })
    }

    /// Returns `None` if the writer is too far behind.
    pub(crate) fn reserve(&self) -> Option<Reserved> {
        self.lines.clone().try_reserve_owned().ok().map(Reserved)
    }

    /// Writes the line of a refused call, unless there are too many.
    pub(crate) fn refused(&self, line: impl FnOnce() -> Line) {
        let (limiter, skipped) = &mut *self.refusals.lock();
        match limiter.take().then(|| self.reserve()).flatten() {
            Some(reserved) => reserved.write(Line {
                skipped: std::mem::take(skipped),
                ..line()
            }),
            None => *skipped += 1,
        }
    }

    /// Waits until the lines so far are written.
    pub async fn flush(&self) {
        let (written, wait) = oneshot::channel();
        self.lines.send(Message::Flush(written)).await.ok();
        wait.await.ok();
    }
}

fn write_all(path: &Path, mut queue: mpsc::Receiver<Message>) {
    let mut batch = Vec::new();
    while queue.blocking_recv_many(&mut batch, BATCH_LINES) > 0 {
        let (mut text, mut flushes) = (Vec::new(), Vec::new());
        for message in batch.drain(..) {
            match message {
                Message::Line(line) => {
                    serde_json::to_writer(&mut text, &line).expect("texts and numbers are JSON");
                    text.push(b'\n');
                }
                Message::Flush(flush) => flushes.push(flush),
            }
        }
        while let Err(error) = append(path, &text) {
            tracing::error!(
                %error,
                "cannot write the audit log {}; changes are refused once {LINES_MAX} lines wait",
                path.display()
            );
            std::thread::sleep(RETRY_PAUSE);
            // The failed write may have left half a line.
            if !text.starts_with(b"\n") {
                text.insert(0, b'\n');
            }
        }
    }
}

/// Opens the file for each batch, so that it can be rotated by a rename.
fn append(path: &Path, text: &[u8]) -> io::Result<()> {
    if path == Path::new("-") {
        return io::stdout().write_all(text);
    }
    let mut options = File::options();
    let mut file = options.create(true).append(true).mode(0o600).open(path)?;
    file.write_all(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_line_too_many_gets_no_room_and_a_flood_of_refusals_is_counted() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let audit = Audit::start(file.path(), &Watchdog::default()).unwrap();
        let reserved: Vec<_> = std::iter::from_fn(|| audit.reserve()).collect();
        assert_eq!(reserved.len(), LINES_MAX);
        audit.refused(Line::default);
        drop(reserved);
        audit.refused(|| Line {
            id: "é\n".repeat(TEXT_BYTES_MAX),
            ..Line::default()
        });
        audit.flush().await;
        let text = std::fs::read_to_string(&file).unwrap();
        let line: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!((text.lines().count(), &line["skipped"]), (1, &1.into()));
        assert!(line["id"].as_str().unwrap().len() <= TEXT_BYTES_MAX);
    }
}
