//! Raises the engine version once all replicas support the new version. The version never goes
//! down.

use super::bootstrap::NEWEST_ENGINE_VERSION;
use super::handler::{Handler, Source};
use crate::repair;
use crate::reply::{Fault, Reply, Stop};
use crate::rules::Rule;
use crate::tables::WriteSet;
use crate::visibility;

pub(super) struct RaiseEngineVersion<'a>(pub(super) &'a u32);

impl Handler for RaiseEngineVersion<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(&version) = *self;
        if version > NEWEST_ENGINE_VERSION {
            return Err(Fault::UnknownMutation(format!("engine version {version}")).into());
        }
        let had_index = set.follows(Rule::SearchIndex);
        let was_repaired = set.follows(Rule::NoDroppedWork);
        set.meta.engine_version = set.meta.engine_version.max(version);
        if !had_index && set.follows(Rule::SearchIndex) {
            visibility::begin_index(set)?;
        }
        if !was_repaired && set.follows(Rule::NoDroppedWork) {
            repair::begin_all(set)?;
        }
        Ok(Reply::Done)
    }
}
