//! Holds a restored cluster until the operator releases it.
//!
//! The hold is one record, whatever the size of the state. It changes no run and no namespace, so an
//! import keeps its own state. While the record exists, the leader starts none of its loops, hands
//! out no task, and proposes only the mutations that [pass](Mutation::passes_hold).
//!
//! Only a restore writes the record, before there is a log. So no entry is on its way when a hold
//! begins, and `apply` need not look for one.

use crate::mutation::Mutation;
use crate::packs::PackStep;
use crate::reply::{Fault, Refusal};
use crate::rules::Rule;
use crate::tables::{Changes, Hold, Record, Tables, WriteSet, keys, wrong_record};
use crate::time::Timestamp;

/// What refused calls, the log and the cluster's status say during the hold.
pub const TEXT: &str = "the cluster is held after a restore: it fires nothing and takes only reads \
                        until `steadfast cluster release-hold`";

/// The key in the data of each namespace's description during the hold. Its value is [`TEXT`].
pub const NOTE_KEY: &str = "steadfast.hold";

/// Returns the changes that hold a backup's state. Call this before
/// [`new_cluster`](crate::restore::new_cluster), which replaces the old cluster's id.
///
/// An older engine version is refused, because the programs that may run it do not know the record.
pub fn begin(tables: &dyn Tables) -> Result<Result<Changes, Refusal>, Fault> {
    let mut set = WriteSet::new(tables, Timestamp::default(), [0; 16], Vec::new())?;
    if !set.follows(Rule::RestoreHold) {
        return Ok(Err(Refusal::FailedPrecondition(format!(
            "--hold needs engine version {}, and the old cluster had {}; restore without --hold, \
             and keep workers and clients away until you have looked",
            Rule::RestoreHold.since(),
            set.meta.engine_version
        ))));
    }
    let hold = Hold {
        from_cluster_id: set.meta.cluster_id.clone(),
        time: set.meta.applied_at,
    };
    set.put(keys::hold_key(), Record::Hold(hold));
    Ok(Ok(set.finish().0))
}

/// Returns the hold, if the cluster has one.
pub fn find(tables: &dyn Tables) -> Result<Option<Hold>, Fault> {
    match tables.get(&keys::hold_key())?.as_deref() {
        Some(Record::Hold(hold)) => Ok(Some(hold.clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

impl Mutation {
    /// Returns whether a held cluster takes this mutation. The operator may need to set the cluster
    /// up, to give access to it and to back it up before the release.
    #[must_use]
    pub fn passes_hold(&self) -> bool {
        matches!(
            self,
            Self::ReleaseHold
                | Self::SetConfig { .. }
                | Self::LoadConfigFile { .. }
                | Self::CreateApiKey { .. }
                | Self::RevokeApiKey { .. }
                | Self::RaiseEngineVersion(_)
                | Self::Packs(PackStep::Keep { .. })
        )
    }
}
