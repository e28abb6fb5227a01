//! A receiver on a free loopback port.

use super::SECRET;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use steadfast_server::notification::Secrets;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

/// Long enough for a slow machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// Gets the workflow id and the number of earlier posts with the same `webhook-id`. `None` hangs.
type Answer = fn(&str, usize) -> Option<u16>;

#[derive(Debug, Clone)]
pub(super) struct Post {
    pub(super) target: String,
    pub(super) id: String,
    pub(super) body: Value,
    is_valid: bool,
}

pub(super) struct Receiver {
    address: String,
    state: Arc<Mutex<(Answer, Vec<Post>)>>,
    _server: AbortOnDropHandle<()>,
}

pub(super) async fn until(what: &str, holds: impl Fn() -> bool) {
    let wait = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, wait).await.expect(what);
}

impl Receiver {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let answer: Answer = |_, _| Some(200);
        let state = Arc::new(Mutex::new((answer, Vec::new())));
        let shared = state.clone();
        let server = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((socket, _)) = listener.accept().await {
                connections.spawn(serve(BufReader::new(socket), shared.clone()));
            }
        });
        Self {
            address,
            state,
            _server: AbortOnDropHandle::new(server),
        }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}/hook", self.address)
    }

    pub(super) fn allowed(&self) -> Value {
        json!({"Pattern": self.address, "AllowInsecure": true})
    }

    pub(super) fn answer_with(&self, answer: Answer) {
        self.state.lock().0 = answer;
    }

    /// Returns the posts so far, and requires that each was valid.
    pub(super) fn posts(&self) -> Vec<Post> {
        let posts = self.state.lock().1.clone();
        assert!(posts.iter().all(|post| post.is_valid), "{posts:?}");
        posts
    }
}

async fn serve(mut socket: BufReader<TcpStream>, state: Arc<Mutex<(Answer, Vec<Post>)>>) {
    let Some(post) = read(&mut socket).await else {
        return;
    };
    let status = {
        let (answer, posts) = &mut *state.lock();
        let earlier = posts.iter().filter(|it| it.id == post.id).count();
        let id = post.body["data"]["workflow"]["execution"]["workflowId"].as_str();
        let status = answer(id.unwrap_or_default(), earlier);
        posts.push(post.clone());
        status.map(|status| if post.is_valid { status } else { 401 })
    };
    if let Some(status) = status {
        // The body never comes. Only the status counts.
        let head = format!("HTTP/1.1 {status} X\r\ncontent-length: 9999999\r\n\r\n");
        socket.write_all(head.as_bytes()).await.ok();
    }
    socket.read_u8().await.ok();
}

async fn read(socket: &mut BufReader<TcpStream>) -> Option<Post> {
    let mut lines = (&mut *socket).lines();
    let first = lines.next_line().await.ok()??;
    let mut headers = BTreeMap::new();
    while let Some((name, value)) = lines.next_line().await.ok()??.split_once(": ") {
        headers.insert(name.to_owned(), value.to_owned());
    }
    let mut body = vec![0; headers["content-length"].parse().unwrap()];
    socket.read_exact(&mut body).await.ok()?;
    let (id, sent_at) = (&headers["webhook-id"], &headers["webhook-timestamp"]);
    let sent_at: i64 = sent_at.parse().unwrap();
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    // The test vector shows that `sign` follows the specification.
    let signature = Secrets::parse(SECRET).unwrap().sign(id, sent_at, &body);
    Some(Post {
        target: first.strip_prefix("POST ")?.split(' ').next()?.to_owned(),
        id: id.clone(),
        body: serde_json::from_slice(&body).unwrap(),
        is_valid: headers["webhook-signature"] == signature
            && headers["content-type"] == "application/json"
            && now.abs_diff(sent_at.unsigned_abs()) < 300,
    })
}
