//! The first entry of a cluster: sets its id, its namespaces and its configuration.

use super::handler::{Handler, Source};
use super::set_config::write_config;
use crate::id::uuid_text;
use crate::namespace;
use crate::reply::{Reply, Stop};
use crate::tables::WriteSet;
use std::collections::BTreeMap;
use steadfast_planted::NEXT_ENGINE_VERSION;

/// The engine version of this program. The first leader of a new cluster raises the cluster to this
/// version, or to the highest version that all members support.
pub const ENGINE_VERSION: u32 = 4;
/// The oldest engine version that this program supports: that of the first release. It never
/// changes.
pub const OLDEST_ENGINE_VERSION: u32 = 1;
/// The newest engine version that this program can follow. Test builds support one version more
/// than [`ENGINE_VERSION`], in which a request to cancel without a reason gets a default reason.
pub const NEWEST_ENGINE_VERSION: u32 = if NEXT_ENGINE_VERSION {
    ENGINE_VERSION + 1
} else {
    ENGINE_VERSION
};

pub(super) struct Bootstrap<'a> {
    pub(super) cluster_id: &'a str,
    pub(super) namespaces: &'a [String],
    pub(super) config: &'a [(String, String)],
    pub(super) search_attributes: &'a [(String, i32)],
}

impl Handler for Bootstrap<'_> {
    const SOURCE: Source = Source::Shell;

    /// Does nothing if the cluster has its id already.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self {
            cluster_id,
            namespaces,
            config,
            search_attributes,
        } = *self;
        if !set.meta.cluster_id.is_empty() {
            return Ok(Reply::Done);
        }
        cluster_id.clone_into(&mut set.meta.cluster_id);
        // Every program must start with this version, so that the entry has the same result on all
        // replicas.
        set.meta.engine_version = OLDEST_ENGINE_VERSION;
        let raw: BTreeMap<String, String> = config.iter().cloned().collect();
        write_config(set, raw);
        let mut names = vec![namespace::SYSTEM_NAMESPACE];
        names.extend(
            namespaces
                .iter()
                .map(String::as_str)
                .filter(|name| !name.is_empty()),
        );
        names.dedup();
        for name in names {
            let id = uuid_v4(set.draw());
            let mut new = namespace::new_with_defaults(name, id);
            if name != namespace::SYSTEM_NAMESPACE {
                namespace::add_search_attributes(&mut new, search_attributes)?;
            }
            match namespace::insert(set, new) {
                // The configuration names this namespace twice.
                Ok(()) | Err(Stop::Refused(_)) => {}
                Err(stop) => return Err(stop),
            }
        }
        Ok(Reply::Done)
    }
}

fn uuid_v4(mut bytes: [u8; 16]) -> String {
    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    uuid_text(&bytes)
}
