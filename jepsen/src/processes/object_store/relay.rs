//! Carries all requests to the S3 server, and stops the answers as soon as a chosen step has sent a
//! request. So a kill meets that step for certain: the store has its request, and its sender waits.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// A kind of work that writes to the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::processes) enum Step {
    /// The command stores a file of a backup.
    Backup,
    /// The command stores a piece of the log.
    Following,
    /// The leader stores a new pack.
    Moving,
    /// The leader stores an older pack again, without its deleted runs.
    Erasing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::processes) enum Gate {
    Open,
    /// Open until this step sends a request.
    Awaits(Step),
    /// Requests pass, and answers wait.
    Holds,
    /// Connections end at once, as those of a dead server do.
    Closed,
}

/// Clones share the gate.
#[derive(Debug, Clone)]
pub(in crate::processes) struct Relay {
    pub(super) port: u16,
    gate: watch::Sender<Gate>,
    /// The highest number of a pack that was written, by folder.
    newest: Arc<Mutex<BTreeMap<String, u64>>>,
}

impl Relay {
    /// Relays from a free port to a port, both on loopback, until the runtime ends.
    pub(super) async fn listen(server: u16) -> io::Result<Relay> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let relay = Relay {
            port: listener.local_addr()?.port(),
            gate: watch::Sender::new(Gate::Open),
            newest: Arc::default(),
        };
        let served = relay.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(served.clone().carry(client, server));
            }
        });
        Ok(relay)
    }

    pub(in crate::processes) fn gate(&self) -> Gate {
        *self.gate.borrow()
    }

    pub(in crate::processes) fn set(&self, gate: Gate) {
        self.gate.send_replace(gate);
    }

    async fn wait_for(&self, is_reached: impl Fn(Gate) -> bool) {
        // `wait_for` fails only without a sender, and `self` holds the sender.
        drop(self.gate.subscribe().wait_for(|it| is_reached(*it)).await);
    }

    async fn carry(self, mut client: TcpStream, server: u16) -> io::Result<()> {
        let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, server)).await?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let ((mut requests, mut to_client), (mut answers, mut to_server)) =
            (client.split(), server.split());
        let (mut request, mut answer) = (vec![0; 1 << 16], vec![0; 1 << 16]);
        let forward = async {
            while let count @ 1.. = requests.read(&mut request).await? {
                let step = self.step_of(&request[..count]);
                if step.is_some_and(|step| self.gate() == Gate::Awaits(step)) {
                    self.set(Gate::Holds);
                }
                to_server.write_all(&request[..count]).await?;
            }
            Ok(())
        };
        let back = async {
            while let count @ 1.. = answers.read(&mut answer).await? {
                self.wait_for(|gate| gate != Gate::Holds).await;
                to_client.write_all(&answer[..count]).await?;
            }
            Ok(())
        };
        tokio::select! {
            biased;
            () = self.wait_for(|gate| gate == Gate::Closed) => Ok(()),
            ended = forward => ended,
            ended = back => ended,
        }
    }

    /// A client sends a request only after the last answer, so a request begins what one read gets.
    fn step_of(&self, bytes: &[u8]) -> Option<Step> {
        let path = bytes
            .strip_prefix(b"PUT ")?
            .split(|it| *it == b' ')
            .next()?;
        let (folder, name) = str::from_utf8(path).ok()?.rsplit_once('/')?;
        let has = |part| folder.split('/').any(|it| it == part);
        if has("files") || has("backups") {
            return Some(Step::Backup);
        }
        if has("log") {
            return Some(Step::Following);
        }
        let (number, _) = name.strip_suffix(".pack")?.split_once('-')?;
        let (number, mut newest) = (number.parse::<u64>().ok()?, self.newest.lock());
        let newest = newest.entry(folder.to_owned()).or_default();
        let before = std::mem::replace(newest, number.max(*newest));
        match number.cmp(&before) {
            std::cmp::Ordering::Greater => Some(Step::Moving),
            std::cmp::Ordering::Less => Some(Step::Erasing),
            // The leader repeats an upload, or erases in the newest pack.
            std::cmp::Ordering::Equal => None,
        }
    }
}
