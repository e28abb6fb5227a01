//! Runs the state machine: on its own thread in production, and on the calling task in simulations.
//! Only this module starts threads or uses the blocking pool.

use crate::machine::StateMachine;
use crate::watchdog::Watchdog;
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// Decides where the state machine and other blocking work run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApplyMode {
    /// On its own thread. Disk work for snapshots runs on the runtime's blocking pool.
    Thread,
    /// On the calling task, so that one thread runs a whole cluster.
    Inline,
}

type Job = Box<dyn FnOnce(&mut dyn StateMachine) + Send>;

/// Limits the calls that wait for the apply thread. openraft sends one at a time, and snapshots add
/// a few.
const QUEUE: usize = 16;

/// A handle to the state machine. Runs calls one at a time, in order.
#[derive(Clone)]
pub(crate) enum MachineHandle {
    /// `None` ends the thread.
    Thread(mpsc::Sender<Option<Job>>),
    Inline(Arc<Mutex<Option<Box<dyn StateMachine>>>>),
}

impl std::fmt::Debug for MachineHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("MachineHandle")
    }
}

impl MachineHandle {
    /// Starts the state machine. The receiver ends when the state machine has been dropped.
    pub(crate) fn start(
        mode: ApplyMode,
        machine: Box<dyn StateMachine>,
    ) -> io::Result<(MachineHandle, oneshot::Receiver<()>)> {
        let (ended, end) = oneshot::channel();
        match mode {
            ApplyMode::Thread => {
                let (jobs, queue) = mpsc::channel(QUEUE);
                Watchdog::current().thread("apply", move || run(machine, queue, ended))?;
                Ok((MachineHandle::Thread(jobs), end))
            }
            // Here `stop` drops the state machine itself, so no thread has to be awaited.
            ApplyMode::Inline => Ok((
                MachineHandle::Inline(Arc::new(Mutex::new(Some(machine)))),
                end,
            )),
        }
    }

    /// Runs `call` on the state machine. An error means that the state machine was stopped, or that
    /// the apply thread has panicked.
    pub(crate) async fn call<R: Send + 'static>(
        &self,
        call: impl FnOnce(&mut dyn StateMachine) -> R + Send + 'static,
    ) -> io::Result<R> {
        match self {
            MachineHandle::Thread(jobs) => {
                let (answer, answered) = oneshot::channel();
                let job: Job = Box::new(move |machine| drop(answer.send(call(machine))));
                jobs.send(Some(job)).await.map_err(|_| stopped())?;
                answered.await.map_err(|_| stopped())
            }
            MachineHandle::Inline(machine) => {
                let result = {
                    let mut machine = machine.lock();
                    call(&mut **machine.as_mut().ok_or_else(stopped)?)
                };
                tokio::task::yield_now().await;
                Ok(result)
            }
        }
    }

    /// Drops the state machine after the queued calls. Later calls fail.
    pub(crate) async fn stop(&self) {
        match self {
            MachineHandle::Thread(jobs) => drop(jobs.send(None).await),
            MachineHandle::Inline(machine) => {
                drop(machine.lock().take());
            }
        }
    }
}

fn stopped() -> io::Error {
    io::Error::other("the apply thread has ended")
}

fn run(
    mut machine: Box<dyn StateMachine>,
    mut queue: mpsc::Receiver<Option<Job>>,
    ended: oneshot::Sender<()>,
) {
    while let Some(Some(job)) = queue.blocking_recv() {
        job(&mut *machine);
    }
    drop(machine);
    drop(ended);
}

/// Runs work that blocks on a disk, without delaying heartbeats. Its panic reaches the caller.
pub(crate) async fn blocking<R: Send + 'static>(
    mode: ApplyMode,
    work: impl FnOnce() -> R + Send + 'static,
) -> io::Result<R> {
    match mode {
        ApplyMode::Thread => steadfast_net::blocking(work).await,
        ApplyMode::Inline => Ok(work()),
    }
}
