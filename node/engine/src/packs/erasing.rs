//! Changes the record of a pack: its frames die, another object replaces its object, and it ends.

use super::{FrameSet, Pack, PackFile, SLICE_MAX, Settings, objects, outdated, pack, packs_below};
use crate::id::NamespaceNumber;
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{Key, Record, Stage, WriteSet, keys};
use crate::time::{Span, Timestamp};

/// The leader has this long to record all frames of a pack. Then a rewrite erases the others.
const RECORDED_WITHIN: Span = Span::seconds(60);
/// The pause after a rewrite that could not read its object.
const RETRY_AFTER: Span = Span::seconds(3600);

impl Pack {
    /// Asks for a rewrite at this time at the latest.
    pub(super) fn rewrite_by(&mut self, at: Timestamp) {
        self.rewrite_at = Some(self.rewrite_at.map_or(at, |known| known.min(at)));
    }

    /// Returns the keys of the pack's entries in the queues.
    pub(crate) fn queue_keys(&self) -> impl Iterator<Item = Key> + use<> {
        let given_up =
            (self.recorded < self.frames).then(|| self.created_at.after(RECORDED_WITHIN));
        let rewrite_at = self.rewrite_at.into_iter().chain(given_up).min();
        let key = |stage: Stage, at| stage.key(self.namespace, at, self.number);
        let rewrite = rewrite_at.map(|at| key(Stage::Rewrite, at));
        let expiry = (self.has_archived()).then(|| key(Stage::Archived, self.last_close));
        rewrite.into_iter().chain(expiry)
    }
}

/// Stores a pack and its entries in place of `stored`. A pack without live frames ends.
pub(super) fn store(
    set: &mut WriteSet<'_>,
    stored: Option<&Pack>,
    pack: Pack,
) -> Result<(), Fault> {
    if pack.is_empty() && pack.recorded == pack.frames {
        return remove(set, stored.unwrap_or(&pack));
    }
    let old: Vec<Key> = stored.into_iter().flat_map(Pack::queue_keys).collect();
    let new: Vec<Key> = pack.queue_keys().collect();
    for key in old.iter().filter(|key| !new.contains(key)) {
        set.delete(key.clone());
    }
    for key in new.into_iter().filter(|key| !old.contains(key)) {
        set.put(key, Record::QueuedPack(pack.number));
    }
    let key = keys::pack_key(pack.namespace, pack.number);
    set.put(key, Record::Pack(Box::new(pack)));
    Ok(())
}

pub(super) fn remove(set: &mut WriteSet<'_>, stored: &Pack) -> Result<(), Fault> {
    stored.queue_keys().for_each(|key| set.delete(key));
    set.delete(keys::pack_key(stored.namespace, stored.number));
    objects::retire(set, stored)
}

pub(super) fn switch(
    set: &mut WriteSet<'_>,
    (namespace, number): (NamespaceNumber, u64),
    from: &str,
    to: &PackFile,
    kept: &FrameSet,
) -> Result<(), Stop> {
    let stored = pack(set, namespace, number)?;
    let Some(stored) = stored.filter(|stored| stored.file.object == from && !stored.is_empty())
    else {
        return Err(outdated("the pack has ended, or has another object"));
    };
    if (0..stored.frames).any(|frame| stored.is_live(frame) && !kept.contains(frame)) {
        return Err(outdated("the new object lacks a live frame"));
    }
    objects::name(set, &to.object)?;
    objects::retire(set, &stored)?;
    let mut pack = Pack {
        cluster_id: set.meta.cluster_id.clone(),
        file: to.clone(),
        recorded: stored.frames,
        rewrite_at: None,
        ..stored.clone()
    };
    // Frames can die during the upload.
    if pack.live() != *kept {
        let delay = Settings::by_number(set, namespace)?.erased_after();
        pack.rewrite_by(set.now.after(delay));
    }
    Ok(store(set, Some(&stored), pack)?)
}

pub(super) fn delay(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    number: u64,
) -> Result<(), Fault> {
    let Some(stored) = pack(set, namespace, number)? else {
        return Ok(());
    };
    let pack = Pack {
        recorded: stored.frames,
        rewrite_at: Some(set.now.after(RETRY_AFTER)),
        ..stored.clone()
    };
    store(set, Some(&stored), pack)
}

pub(super) fn delete_archived(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    number: u64,
    frame: u32,
) -> Result<(), Stop> {
    let Some(stored) = pack(set, namespace, number)?.filter(|pack| pack.is_live(frame)) else {
        return Err(Refusal::NotFound("the archive does not have the run".to_owned()).into());
    };
    if !stored.is_archived(frame) {
        return Err(outdated("the run has not left the state"));
    }
    let mut pack = stored.clone();
    pack.archived.remove(frame);
    let delay = Settings::by_number(set, namespace)?.erased_after();
    pack.rewrite_by(set.now.after(delay));
    Ok(store(set, Some(&stored), pack)?)
}

/// Ends the next packs of a deleted namespace that has no runs left. Returns whether it ended any.
pub(crate) fn drop_namespace(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
) -> Result<bool, Fault> {
    if super::state(set, namespace)?.is_none() {
        return Ok(false);
    }
    let packs = packs_below(set, namespace, u64::MAX, set.slice(SLICE_MAX))?;
    for pack in &packs {
        remove(set, pack)?;
    }
    if packs.is_empty() {
        set.delete(keys::namespace_packs_key(namespace));
    }
    Ok(!packs.is_empty())
}
