//! One step of an import. See [`crate::import`].

use super::handler::{Handler, Source};
use super::settings_size;
use crate::reply::{Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};
use steadfast_proto::internal::admin::v1::ImportRequest;
use steadfast_proto::internal::admin::v1::import_request::Step;

pub(super) struct Import<'a>(pub(super) &'a ImportRequest);

impl Handler for Import<'_> {
    const SOURCE: Source = Source::Shell;

    fn check(&self, tables: &dyn Tables) -> Result<(), Stop> {
        match self.0.step {
            Some(Step::Begin(_)) => settings_size::check(tables, self, "the namespace"),
            Some(_) | None => Ok(()),
        }
    }

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::Imports, "An import")?;
        crate::import::apply(set, self.0).map(Reply::Imported)
    }
}
