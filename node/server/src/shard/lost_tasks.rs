//! Fails workflow tasks that were lost with a node. A poll's id names the process that held the
//! poll, so the state shows which tasks were sent through a process that is gone. If the process was
//! still heard from a while after a task began, the worker has the task and can finish it through
//! another node. Otherwise the leader fails the task, and any worker may take the next attempt.

use super::{Core, Office};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use steadfast_engine::read::namespace;
use steadfast_engine::resume::{self, StartedWorkflowTask};
use steadfast_engine::rules::Rule;
use steadfast_engine::{Fault, Mutation, Timestamp};
use tokio::time::Instant;

/// A node that was silent for this long counts as dead. Nodes send a message once a second. A wrong
/// guess costs a workflow one more attempt.
const SILENT: Duration = Duration::from_secs(3);
/// A process counts as dead after this many failed connections in a row.
const UNREACHABLE: u32 = 2;
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long to look again after a process died. Tasks may go to its polls until the leader notices
/// that its connections are broken.
const RECHECK_PERIOD: Duration = Duration::from_secs(10);
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A process that lives this long after a task began has sent the task to its worker. A wrong guess
/// delays a workflow until the task's time-out.
const DELIVERY: Duration = Duration::from_millis(500);
/// Number of ended processes to remember.
const ENDED_MAX: usize = 64;
/// Due items per page, and pages per look. Tasks beyond this limit end by their time-out.
const PAGE: usize = 256;
const PAGES_MAX: usize = 80;

/// The processes of the other nodes.
#[derive(Debug)]
pub(super) struct Processes {
    /// When this process started. Other nodes may not have reported yet shortly after that.
    since: Instant,
    peers: Mutex<BTreeMap<u64, Process>>,
    /// Processes that others have replaced, and when they were last heard from.
    ended: Mutex<VecDeque<(u64, Instant)>>,
}

#[derive(Debug)]
struct Process {
    /// Random id of the process; 0 if its program is too old to send one.
    boot: u64,
    heard: Instant,
    unreachable: u32,
}

impl Process {
    fn is_alive(&self) -> bool {
        self.unreachable < UNREACHABLE && self.heard.elapsed() < SILENT
    }
}

impl Processes {
    pub(super) fn new() -> Self {
        Self {
            since: Instant::now(),
            peers: Mutex::default(),
            ended: Mutex::default(),
        }
    }

    pub(super) fn heard(&self, peer: u64, boot: u64) {
        let process = Process {
            boot,
            heard: Instant::now(),
            unreachable: 0,
        };
        let before = self.lock().insert(peer, process);
        if let Some(before) = before.filter(|before| before.boot != boot) {
            let mut ended = self.ended.lock();
            ended.push_back((before.boot, before.heard));
            if ended.len() > ENDED_MAX {
                ended.pop_front();
            }
        }
    }

    pub(super) fn unreachable(&self, peer: u64) {
        if let Some(process) = self.lock().get_mut(&peer) {
            process.unreachable += 1;
        }
    }

    /// Returns the processes that may hold polls, including `own`; `None` while they are not all
    /// known.
    fn alive(&self, own: u64) -> Option<BTreeSet<u64>> {
        let peers = self.lock();
        let alive = peers.values().filter(|process| process.is_alive());
        let mut boots: BTreeSet<u64> = alive.map(|process| process.boot).collect();
        boots.insert(own);
        (self.since.elapsed() >= SILENT && !boots.contains(&0)).then_some(boots)
    }

    /// How long ago a process was last heard from; `None` if this process never heard from it.
    fn silent_for(&self, boot: u64) -> Option<Duration> {
        let peers = self.lock();
        let current = peers.values().find(|process| process.boot == boot);
        let heard = current.map(|process| process.heard).or_else(|| {
            let ended = self.ended.lock();
            let found = ended.iter().find(|(ended, _)| *ended == boot);
            found.map(|(_, heard)| *heard)
        });
        heard.map(|heard| heard.elapsed())
    }

    /// Returns whether a task that was sent through a dead process may not have reached its worker.
    fn may_have_lost(&self, task: &StartedWorkflowTask, now: Timestamp) -> bool {
        let age = Duration::from_nanos(now.since(task.started_at).0.unsigned_abs());
        let silent = self.silent_for(task.poll.boot);
        silent.is_none_or(|silent| age < silent + DELIVERY)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Process>> {
        self.peers.lock()
    }
}

/// Looks for lost tasks.
pub(crate) async fn watch(core: &Core, office: &Office) {
    let mut before: Option<BTreeSet<u64>> = None;
    let mut recheck_until = Instant::now();
    let mut looked = Instant::now();
    loop {
        core.beat(CHECK_INTERVAL).await;
        let Some(alive) = core.tasks.processes.alive(core.boot) else {
            continue;
        };
        let is_complete = before
            .as_ref()
            .is_some_and(|before| before.is_subset(&alive));
        if !is_complete {
            recheck_until = Instant::now() + RECHECK_PERIOD;
        }
        let again = Instant::now() < recheck_until && looked.elapsed() >= RECHECK_INTERVAL;
        if !is_complete || again {
            looked = Instant::now();
            if let Err(fault) = fail_lost_tasks(core, office, &alive).await {
                tracing::error!(%fault, "the search for lost workflow tasks failed");
            }
        }
        before = Some(alive);
    }
}

async fn fail_lost_tasks(core: &Core, office: &Office, alive: &BTreeSet<u64>) -> Result<(), Fault> {
    if !namespace::meta(&core.view())?.follows(Rule::LostWorkflowTasks) {
        return Ok(());
    }
    let mut after = None;
    for _ in 0..PAGES_MAX {
        let page =
            resume::started_workflow_tasks(&core.view(), after.as_ref(), core.sizes.batch(PAGE))?;
        for task in page.tasks {
            let lost = !alive.contains(&task.poll.boot)
                && core.tasks.processes.may_have_lost(&task, core.time.now());
            if lost {
                tracing::info!(
                    workflow_id = task.run.id,
                    "a workflow task was on its way through a node that is gone: it is tried again"
                );
                let lost = Mutation::FailLostWorkflowTask {
                    run: task.run,
                    task: task.number,
                    poll: task.poll,
                };
                core.propose_detached(office, lost);
            }
        }
        after = page.last;
        if after.is_none() {
            break;
        }
        tokio::task::yield_now().await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_engine::id::{NamespaceNumber, PollId, RunRef};
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn a_process_is_gone_when_it_is_silent_or_another_has_its_place_or_nobody_listens() {
        let processes = Processes::new();
        processes.heard(2, 20);
        assert_eq!(processes.alive(10), None, "others may not have told yet");
        advance(SILENT).await;
        processes.heard(2, 20);
        processes.heard(3, 30);
        assert_eq!(processes.alive(10), Some(BTreeSet::from([10, 20, 30])));
        processes.heard(3, 31);
        processes.unreachable(2);
        assert_eq!(processes.alive(10), Some(BTreeSet::from([10, 20, 31])));
        processes.unreachable(2);
        assert_eq!(processes.alive(10), Some(BTreeSet::from([10, 31])));
        advance(SILENT).await;
        assert_eq!(processes.alive(10), Some(BTreeSet::from([10])));
        processes.heard(2, 0);
        assert_eq!(processes.alive(10), None, "an older program tells nothing");
    }

    const NOW: Timestamp = Timestamp(100_000_000_000);

    #[tokio::test(start_paused = true)]
    async fn a_worker_has_its_task_if_the_process_lived_on_after_the_task_began() {
        let task = |boot, age: Duration| StartedWorkflowTask {
            run: RunRef::workflow(NamespaceNumber(1), "order".to_owned(), 1),
            number: 1,
            poll: PollId { boot, sequence: 1 },
            started_at: Timestamp(NOW.0 - i64::try_from(age.as_nanos()).unwrap()),
        };
        let processes = Processes::new();
        processes.heard(2, 20);
        advance(Duration::from_secs(4)).await;
        let silent = Duration::from_secs(4);
        let long_before = task(20, silent + DELIVERY);
        let shortly_before = task(20, silent + DELIVERY / 2);
        assert!(!processes.may_have_lost(&long_before, NOW));
        assert!(processes.may_have_lost(&shortly_before, NOW));
        processes.heard(2, 21);
        assert!(!processes.may_have_lost(&long_before, NOW), "replaced");
        assert!(processes.may_have_lost(&shortly_before, NOW), "replaced");
        assert!(
            processes.may_have_lost(&task(30, silent * 9), NOW),
            "unknown"
        );
    }
}
