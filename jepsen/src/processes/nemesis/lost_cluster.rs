//! Destroys all disks while a client sends signals, and restores the cluster from the object store.
//!
//! All other work has ended before the chosen second, so all checkers can read the restored cluster.
//! After that second, an operator deletes the namespace with the archive by mistake.

use super::store_steps::COMES;
use super::{Event, Failure, Nemesis, TICK};
use crate::archive::Archive;
use crate::evidence::{Restored, Violation};
use crate::processes::object_store::ObjectStore;
use crate::program::say;
use crate::workload::{Caller, archived};
use parking_lot::Mutex;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use steadfast_proto::temporal::enums::v1::ArchivalState;
use steadfast_proto::temporal::history::v1::history_event::Attributes as HistoryEvent;
use steadfast_test_nodes::restore;
use tokio::time::sleep;

/// The namespace and the id of the workflow that gets the signals.
const PULSE: &str = "pulse";
const SIGNAL_EVERY: Duration = Duration::from_millis(20);
/// The chosen second comes after so many signals.
const SIGNALS_MIN: usize = 10;

/// When each signal was acknowledged, since 1970.
type Times = Arc<Mutex<Vec<Duration>>>;

fn wall() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

async fn pulse(caller: Caller, times: Times) {
    for number in 0_usize.. {
        archived::signal(&caller, PULSE, PULSE, &number.to_string(), "").await;
        times.lock().push(wall());
        sleep(SIGNAL_EVERY).await;
    }
}

/// Returns the number and the time of each signal in the history.
async fn signals(caller: &Caller) -> Result<Vec<(usize, Duration)>, Violation> {
    let events = archived::history(caller, PULSE, PULSE, "").await;
    let events =
        events.map_err(|why| Violation::new("a_cluster_is_restored", format!("{why:?}")))?;
    let signals = events.into_iter().filter_map(|event| {
        let HistoryEvent::WorkflowExecutionSignaledEventAttributes(signal) = event.attributes?
        else {
            return None;
        };
        let time = SystemTime::try_from(event.event_time?).ok()?;
        let time = time.duration_since(SystemTime::UNIX_EPOCH).ok()?;
        Some((signal.signal_name.parse().ok()?, time))
    });
    Ok(signals.collect())
}

impl Nemesis {
    /// Restores twice: to the newest entry, to measure the loss, and then to the chosen second.
    pub(in crate::processes) async fn lose_cluster(
        &mut self,
        store: &mut ObjectStore,
        out: &Path,
    ) -> Result<Restored, Failure> {
        let caller = self.callers.caller.fork(11_000);
        archived::register(&caller, PULSE, ArchivalState::Disabled).await;
        archived::start(&caller, PULSE, PULSE, "").await;
        let times = Times::default();
        let client = tokio::spawn(pulse(caller.fork(0), times.clone()));
        self.wait_for_signals(&times, SIGNALS_MIN).await?;
        let until = Duration::from_secs(wall().as_secs() + 1);
        self.wait_until_stored(store, until).await?;
        archived::delete_namespace(&caller).await;
        self.wait_until_stored(store, wall()).await?;
        // A piece has just been stored, which is the best moment. So the end comes at a random one.
        let more = self.millis(0, 1_000);
        self.watch_nodes(more).await?;

        let from = self.began.elapsed();
        store.kill_follower();
        client.abort();
        let acknowledged = times.lock().clone();
        self.restore_from_store(store, &out.join("newest"), &["--hold"])
            .await?;
        let kept = signals(&caller).await?.len();
        let lost = acknowledged.get(kept..).unwrap_or_default();
        let span = lost.last().zip(lost.first());
        say(&format!(
            "a restore to the newest entry loses {} of {} acknowledged signals: {:.2} s of work (target: 2 s)",
            lost.len(),
            acknowledged.len(),
            span.map_or(0.0, |(last, first)| (*last - *first).as_secs_f64()),
        ));

        let time = prost_types::Timestamp::from(SystemTime::UNIX_EPOCH + until).to_string();
        self.restore_from_store(store, &out.join("until"), &["--until", &time])
            .await?;
        self.note(Event {
            from,
            to: self.began.elapsed(),
            fault: "lost-cluster",
            what: format!("all disks were destroyed, and the cluster restored to {time}"),
        })?;
        Ok(Restored {
            until,
            acknowledged,
            signals: signals(&caller).await?,
        })
    }

    async fn wait_for_signals(&mut self, times: &Times, count: usize) -> Result<(), Failure> {
        let until = Instant::now() + COMES;
        while times.lock().len() < count && Instant::now() < until {
            self.watch_nodes(TICK).await?;
        }
        Ok(())
    }

    async fn wait_until_stored(
        &mut self,
        store: &mut ObjectStore,
        time: Duration,
    ) -> Result<(), Failure> {
        let until = Instant::now() + COMES;
        while store.stored_until().await <= Some(time) {
            if Instant::now() > until {
                let what = format!("the follower has not stored the log within {COMES:?}");
                return Err(Violation::new("each_step_goes_on", what).into());
            }
            self.watch_with_follower(store).await?;
        }
        Ok(())
    }

    async fn restore_from_store(
        &mut self,
        store: &ObjectStore,
        out: &Path,
        options: &[&str],
    ) -> Result<(), Failure> {
        for at in self.cluster.occupied_hosts() {
            self.destroy(at)?;
        }
        let (series, nodes) = (Path::new(&store.series), self.cluster.nodes());
        let mut command = store.command();
        command.args(restore("jepsen", series, out, &nodes));
        command.args(options);
        self.start_restored(command, out).await.map(drop)
    }

    /// Reads the archive of the restored cluster, and its objects when it has copied the packs. The
    /// objects of the lost cluster keep deleted payloads, because they belong to its backups.
    pub(in crate::processes) async fn read_archive(
        &mut self,
        store: &ObjectStore,
        archive: &mut Archive,
    ) -> Result<(), Failure> {
        archived::read_back(&self.callers.caller, archive).await;
        let until = Instant::now() + COMES;
        while !archive.is_erased() && Instant::now() < until {
            self.watch_nodes(5 * TICK).await?;
            let status = self.cluster.watch.seen().newest.values().next().cloned();
            if let Some((_, status)) = status {
                archive.objects = store.objects_of(&status.cluster_id).await?;
            }
        }
        Ok(())
    }
}
