//! The start of a node: checks the data of an earlier run, or makes a new node part of a cluster.

use super::{Environment, StartError};
use crate::shard::{StateRecord, View};
use std::collections::BTreeMap;
use std::time::Duration;
use steadfast_engine::read::namespace;
use steadfast_engine::{ENGINE_VERSION, OLDEST_ENGINE_VERSION};
use steadfast_raft::{BootstrapError, RaftNode, Watchdog};
use steadfast_storage::directory::{Directory, DirectoryError, Identity, LogMarker};
use steadfast_storage::log::{Log, Recovered};
use steadfast_storage::state::StateStore;

/// The pause between two checks whether a new log has data on the disk.
const LOG_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Ties the data directory to a node. A directory that has never held a vote or an entry counts as
/// empty, so that an operator can correct the options of a start that failed.
pub(super) fn establish(
    directory: &mut Directory,
    wanted: Identity,
    environment: &Environment,
) -> Result<Identity, StartError> {
    let established = directory.establish(wanted.clone()).cloned();
    if matches!(established, Err(DirectoryError::Foreign { .. })) && !directory.log_begun()? {
        let (disk, options) = (environment.disk.clone(), environment.sizes.log());
        let (_, _, recovered) = Log::open(disk, &directory.log_dir(), options)?;
        if recovered == Recovered::default() {
            tracing::info!("the data directory was never part of a cluster: the new options apply");
            return Ok(directory.reassign(wanted)?.clone());
        }
    }
    Ok(established?)
}

/// Refuses a log that lost its vote, because a node that forgot its vote may vote twice. Only the
/// first entry of a cluster, of term 0, is written before any vote. All later entries, and so each
/// applied state, come after a vote.
pub(super) fn check_vote(
    directory: &Directory,
    node_id: u64,
    recovered: &Recovered,
    applied: bool,
) -> Result<(), DirectoryError> {
    let elected = recovered.last.is_some_and(|last| last.term > 0);
    if recovered.vote.is_none() && (elected || applied) {
        return Err(directory.log_lost(node_id));
    }
    Ok(())
}

/// Refuses a state whose engine version this program does not support. Returns the newest supported version.
///
/// # Errors
/// [`StartError::EngineVersion`], [`StartError::Engine`].
pub(super) fn check_engine_version(
    store: &StateStore<StateRecord>,
    newest: Option<u32>,
) -> Result<u32, StartError> {
    let (oldest, newest) = (OLDEST_ENGINE_VERSION, newest.unwrap_or(ENGINE_VERSION));
    let found = namespace::meta(&View::of(store))?.engine_version;
    // The version is 0 before the bootstrap.
    if found != 0 && !(oldest..=newest).contains(&found) {
        return Err(StartError::EngineVersion {
            found,
            oldest,
            newest,
        });
    }
    Ok(newest)
}

/// The data that a new node needs to become part of a cluster.
#[derive(Debug)]
pub(super) struct MemberSetup {
    /// The members of a new cluster; empty for a node that is added to a cluster.
    pub members: BTreeMap<u64, String>,
    /// The address of a member that is asked to add this node; empty to wait.
    pub join: String,
    pub log: Log,
    pub marker: LogMarker,
}

/// Creates the cluster, joins it, or waits to be added.
pub(super) async fn become_member(raft: RaftNode, member_setup: MemberSetup, watchdog: Watchdog) {
    let begun = if member_setup.join.is_empty() {
        raft.bootstrap(&member_setup.members).await
    } else {
        raft.join(&member_setup.join).await
    };
    match begun {
        Ok(how) => {
            tracing::debug!(?how, "this node is part of a cluster");
            let log = member_setup.log;
            // The marker is set only after the first durable write. After a crash before that, the
            // node starts again as a new one.
            while log.vote().is_none() || log.counters().syncs == 0 {
                tokio::time::sleep(LOG_CHECK_INTERVAL).await;
            }
            watchdog.fail_on_error(member_setup.marker.set());
        }
        Err(BootstrapError::Stopped) => {}
        Err(error) => watchdog.fail(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use std::path::Path;
    use std::sync::Arc;
    use steadfast_storage::disk::SimulatedDisk;
    use steadfast_storage::log::Position;

    #[test]
    fn a_log_without_its_vote_is_refused() {
        let disk = Arc::new(SimulatedDisk::new());
        let directory = Directory::open(disk, Path::new("data")).unwrap();
        let recovered = |term: Option<u64>, voted: bool| Recovered {
            vote: voted.then(|| Bytes::from_static(b"vote")),
            last: term.map(|term| Position {
                term,
                ..Position::default()
            }),
            ..Recovered::default()
        };
        for (term, voted, applied, good) in [
            (None, false, false, true),
            // The first entry of a cluster comes before the first vote.
            (Some(0), false, false, true),
            (Some(1), true, true, true),
            (Some(1), false, false, false),
            (Some(0), false, true, false),
            (None, false, true, false),
        ] {
            let checked = check_vote(&directory, 7, &recovered(term, voted), applied);
            assert_eq!(checked.is_ok(), good, "{term:?} {voted} {applied}");
            if let Err(error) = checked {
                assert!(error.to_string().contains("remove --member 7"), "{error}");
            }
        }
    }
}
