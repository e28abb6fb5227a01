//! A client that sends exactly the bytes of a test: no library corrects a path or adds a header.

use crate::security::secured::LIMIT;
use serde_json::Value;
use steadfast_net::Dialer;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};

pub(crate) const JSON: &str = "Content-Type: application/json";

/// The HTTP port of a server.
pub(crate) struct Port {
    pub(crate) dialer: Dialer,
    pub(crate) address: String,
}

#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) code: u16,
    /// In lower case.
    pub(crate) headers: String,
    pub(crate) text: String,
}

impl Answer {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|_| self.text.clone().into())
    }
}

impl Port {
    pub(crate) fn plain(address: &str) -> Self {
        Self {
            dialer: Dialer::Plaintext,
            address: address.to_owned(),
        }
    }

    /// Sends a request such as `GET /api/v1/system-info`. Dropping the result closes the connection.
    pub(crate) async fn begin(
        &self,
        request: &str,
        headers: &[&str],
        body: &str,
    ) -> impl AsyncRead + Unpin + use<> {
        // With version 1.0 the answer has no chunks, and ends with the connection.
        let (host, length) = (&self.address, body.len());
        let head = format!("{request} HTTP/1.0\r\nHost: {host}\r\nContent-Length: {length}");
        let text = [&[&*head], headers, &["", body]].concat().join("\r\n");
        let mut stream = self.dialer.connect(host).await.unwrap();
        stream.write_all(text.as_bytes()).await.unwrap();
        stream.flush().await.unwrap();
        stream
    }

    pub(crate) async fn send(&self, request: &str, headers: &[&str], body: &str) -> Answer {
        finish(self.begin(request, headers, body).await).await
    }
}

pub(crate) async fn finish(mut stream: impl AsyncRead + Unpin) -> Answer {
    let mut bytes = Vec::new();
    // A server that has not read the whole request resets the connection after its answer.
    let ended = tokio::time::timeout(LIMIT, stream.read_to_end(&mut bytes)).await;
    let text = String::from_utf8(bytes).unwrap();
    let Some((head, text)) = text.split_once("\r\n\r\n") else {
        panic!("no answer: {ended:?}");
    };
    Answer {
        code: head.split(' ').nth(1).unwrap().parse().unwrap(),
        headers: head.to_lowercase(),
        text: text.to_owned(),
    }
}
