//! Asks the leader whether it serves. A follower forwards calls to the leader, so a follower can
//! serve only while the leader does.

use crate::http::{OWN_ANSWER, OwnAnswer};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use steadfast_net::Dialer;
use steadfast_net::http_get::HttpConnection;
use tokio::sync::Mutex;

/// Limits the wait for the leader's answer. The limit of the page that needs this answer is shorter.
const LEADER_LIMIT: Duration = Duration::from_millis(500);

/// Sends requests to the leader's HTTP address, on one connection that stays open.
#[derive(Debug, Default)]
pub struct LeaderProbe {
    kept: Mutex<Option<(String, HttpConnection)>>,
    dialer: Dialer,
    applied: AtomicU64,
}

impl LeaderProbe {
    pub(crate) fn new(dialer: Dialer) -> Self {
        Self {
            dialer,
            ..Self::default()
        }
    }

    /// Returns the last log entry that a leader had applied when it was asked.
    pub(crate) fn applied(&self) -> u64 {
        self.applied.load(Ordering::Relaxed)
    }

    /// Returns whether the node at this HTTP address is the leader and serves linearizable reads.
    pub async fn serves(&self, http_address: &str) -> bool {
        let mut kept = self.kept.lock().await;
        // Takes the connection out, so that a cancelled request does not leave a half-read connection.
        let connection = kept.take().filter(|(to, _)| to == http_address);
        let connection = connection.map(|(_, connection)| connection);
        match ask(connection, &self.dialer, http_address).await {
            Ok((OwnAnswer { answer, applied }, connection)) => {
                self.applied.fetch_max(applied, Ordering::Relaxed);
                *kept = Some((http_address.to_string(), connection));
                answer.leads && answer.ready
            }
            Err(_) => false,
        }
    }
}

async fn ask(
    connection: Option<HttpConnection>,
    dialer: &Dialer,
    address: &str,
) -> io::Result<(OwnAnswer, HttpConnection)> {
    let mut connection = match connection {
        Some(connection) => connection,
        None => HttpConnection::dial(dialer, address, LEADER_LIMIT).await?,
    };
    let (_, body) = connection.get(OWN_ANSWER, LEADER_LIMIT).await?;
    let answer = serde_json::from_slice(&body).map_err(io::Error::other)?;
    Ok((answer, connection))
}
