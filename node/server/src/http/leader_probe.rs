//! Asks the leader whether it serves. A follower forwards calls to the leader, so a follower can
//! serve only while the leader does.

use crate::http::{OWN_ANSWER, OwnAnswer};
use futures::future::{BoxFuture, FutureExt, Shared};
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use steadfast_net::Dialer;
use steadfast_net::http_get::HttpConnection;
use steadfast_raft::{Timing, Watchdog};
use tokio::task::AbortHandle;

/// The leader has this many heartbeat intervals to accept a connection, and as many to answer. The
/// limit of the page that needs this answer is shorter.
const HEARTBEATS_MAX: u32 = 7;

/// Sends requests to the leader's HTTP address, on one connection that stays open.
#[derive(Debug)]
pub struct LeaderProbe {
    last: Mutex<Option<Question>>,
    dialer: Dialer,
    limit: Duration,
    applied: Arc<AtomicU64>,
}

/// A question runs on a task of its own. At a distance, the first one takes longer than a probe
/// waits, and the next probe needs its connection.
#[derive(Debug)]
struct Question {
    address: String,
    connection: Arc<Mutex<Option<HttpConnection>>>,
    task: AbortHandle,
    answer: Shared<BoxFuture<'static, bool>>,
}

impl Default for LeaderProbe {
    fn default() -> Self {
        Self::new(Dialer::Plaintext, Timing::default().heartbeat)
    }
}

impl LeaderProbe {
    pub(crate) fn new(dialer: Dialer, heartbeat: Duration) -> Self {
        Self {
            last: Mutex::default(),
            dialer,
            limit: heartbeat * HEARTBEATS_MAX,
            applied: Arc::default(),
        }
    }

    /// Returns the last log entry that a leader had applied when it was asked.
    pub(crate) fn applied(&self) -> u64 {
        self.applied.load(Ordering::Relaxed)
    }

    /// Returns whether the node at this HTTP address is the leader and serves linearizable reads.
    pub async fn serves(&self, http_address: &str) -> bool {
        let answer = {
            let mut last = self.last.lock();
            let question = match last.take().filter(|last| last.address == http_address) {
                // Probes share an open question. In a row, their round trips would add up.
                Some(open) if !open.task.is_finished() => open,
                Some(finished) => self.begin(http_address, finished.connection),
                None => self.begin(http_address, Arc::default()),
            };
            last.insert(question).answer.clone()
        };
        answer.await
    }

    fn begin(&self, address: &str, connection: Arc<Mutex<Option<HttpConnection>>>) -> Question {
        let (dialer, limit, applied) = (self.dialer.clone(), self.limit, self.applied.clone());
        let (kept, to) = (connection.clone(), address.to_owned());
        let task = Watchdog::current().task("leader probe", async move {
            let open = kept.lock().take();
            let Ok((own, open)) = ask(open, &dialer, &to, limit).await else {
                return false;
            };
            applied.fetch_max(own.applied, Ordering::Relaxed);
            *kept.lock() = Some(open);
            own.answer.leads && own.answer.ready
        });
        Question {
            address: address.to_owned(),
            connection,
            task: task.abort_handle(),
            answer: task.map(|serves| serves.unwrap_or(false)).boxed().shared(),
        }
    }
}

async fn ask(
    connection: Option<HttpConnection>,
    dialer: &Dialer,
    address: &str,
    limit: Duration,
) -> io::Result<(OwnAnswer, HttpConnection)> {
    let mut connection = match connection {
        Some(connection) => connection,
        None => HttpConnection::dial(dialer, address, limit).await?,
    };
    let (_, body) = connection.get(OWN_ANSWER, limit).await?;
    let answer = serde_json::from_slice(&body).map_err(io::Error::other)?;
    Ok((answer, connection))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    const LEADS: &str = r#"{"node_id":1,"leads":true,"ready":true,"leader_grpc":null}"#;

    #[tokio::test]
    async fn a_probe_that_gives_up_leaves_its_connection_to_the_next_ones() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let probe = LeaderProbe::new(Dialer::Plaintext, Duration::from_secs(10));
        assert_eq!(probe.serves(&address).now_or_never(), None);
        let (mut socket, _) = listener.accept().await.unwrap();
        drop(listener);
        for _ in 0..2 {
            let answer_once = async {
                assert!(socket.read(&mut [0; 1024]).await.unwrap() > 0);
                let length = LEADS.len();
                let text = format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{LEADS}");
                socket.write_all(text.as_bytes()).await.unwrap();
            };
            let answers = tokio::join!(probe.serves(&address), probe.serves(&address), answer_once);
            assert_eq!(answers, (true, true, ()));
        }
    }
}
