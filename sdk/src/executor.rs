//! The deterministic executor: it turns a workflow's history into commands. It does no I/O and reads no
//! clock, so the same history gives the same commands in a worker, in a test, and in the replayer.
//!
//! A [`Run`] is one run of a workflow with its code. It processes the history one workflow task at a time: it
//! passes the new events to the code, runs the code until it waits, and compares the commands with the events
//! that the task led to. The last task has no such events yet: its commands are the answer to the server.
//!
//! Terms: a *command* is a request of the code to the server; an *operation* is something that the code waits
//! for; a *task* is a future of the run, except for a *workflow task*, which comes from the server.

pub(crate) mod context;
pub(crate) mod local;
pub(crate) mod matching;
pub(crate) mod nexus;
pub(crate) mod operation;
pub(crate) mod patch;
pub(crate) mod run;
pub(crate) mod scope;
pub(crate) mod task_set;

pub use local::{LocalActivityEnd, LocalActivityRequest};
pub use nexus::NexusCancellationType;
pub use operation::{CancellationType, ChildCancellationType};
pub use run::{Completion, Run, Setup, Task, TaskFailure};
