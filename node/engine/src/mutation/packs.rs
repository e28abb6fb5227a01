//! One step of the work on packs. See [`crate::packs`].

use super::handler::{Handler, Source};
use crate::packs::PackStep;
use crate::reply::{Reply, Stop};
use crate::rules::Rule;
use crate::tables::WriteSet;

pub(super) struct Packs<'a>(pub(super) &'a PackStep);

impl Handler for Packs<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::Packs, "An object store")?;
        self.0.apply(set)
    }
}
