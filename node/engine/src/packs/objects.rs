//! The objects that mutations have named, and when the leader may delete them.

use super::{Pack, Settings, outdated};
use crate::read::namespace::meta;
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{PackHold, PackObject, Record, Tables, WriteSet, keys, wrong_record};
use crate::time::{Span, Timestamp};

/// Limits the bytes of an object's name, as S3 does.
const NAME_BYTES_MAX: usize = 1_024;
/// Limits the holds. Each series of backups has one, and all are in one record.
pub const HOLDS_MAX: usize = 256;
const HOLD_NAME_BYTES_MAX: usize = 1_000;
/// Limits how long a series that was given up keeps deleted data in the store.
const HOLD_DAYS_MAX: i64 = 400;
/// Limits how long a retired object stays for the reads that are under way.
const READ_TIME_MAX: Span = Span::seconds(60);

/// Limits the records from which a sample is taken.
const SAMPLED_MAX: usize = 1_024;

/// An object that nothing needs any more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retired {
    pub object: String,
    /// False if another cluster wrote it. That cluster may still need it.
    pub is_own: bool,
}

fn of_record(record: &Record) -> Result<&PackObject, Fault> {
    match record {
        Record::PackObject(object) => Ok(object),
        other => Err(wrong_record(other)),
    }
}

fn find(tables: &dyn Tables, name: &str) -> Result<Option<PackObject>, Fault> {
    if name.len() > NAME_BYTES_MAX {
        return Ok(None);
    }
    let record = tables.get(&keys::pack_object_key(name))?;
    record.map(|record| of_record(&record).cloned()).transpose()
}

/// Returns whether an object is in use or retired.
pub fn is_named(tables: &dyn Tables, object: &str) -> Result<bool, Fault> {
    Ok(find(tables, object)?.is_some())
}

/// Returns the names of up to `limit` objects that are in use, from different packs and namespaces.
pub fn sample_in_use(tables: &dyn Tables, limit: usize) -> Result<Vec<String>, Fault> {
    let prefix = keys::pack_object_key("");
    let mut names = Vec::new();
    // Retired objects gather at the start of each namespace.
    for (_, record) in tables.scan(&prefix, &keys::prefix_end(&prefix), SAMPLED_MAX, true)? {
        let object = of_record(&record)?;
        names.extend(object.retired_at.is_none().then(|| object.name.clone()));
    }
    let step = names.len().div_ceil(limit).max(1);
    Ok(names.into_iter().step_by(step).collect())
}

/// Notes a new object. A name serves once, because its retirement would delete it under a second user.
pub(super) fn name(set: &mut WriteSet<'_>, name: &str) -> Result<(), Stop> {
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
        let text = format!("the name of an object has 1 to {NAME_BYTES_MAX} bytes");
        return Err(Refusal::InvalidArgument(text).into());
    }
    if is_named(set, name)? {
        return Err(outdated("the name of the object is taken"));
    }
    let object = Box::new(PackObject {
        name: name.to_owned(),
        cluster_id: set.meta.cluster_id.clone(),
        retired_at: None,
        readable_until: Timestamp::default(),
    });
    set.put(keys::pack_object_key(name), Record::PackObject(object));
    Ok(())
}

/// Notes that a pack stops using its object.
pub(super) fn retire(set: &mut WriteSet<'_>, pack: &Pack) -> Result<(), Fault> {
    let name = &pack.file.object;
    let interval = Settings::by_number(set, pack.namespace)?.interval;
    let record = Record::PackObject(Box::new(PackObject {
        name: name.clone(),
        cluster_id: pack.cluster_id.clone(),
        retired_at: Some(set.now),
        readable_until: set.now.after(interval.min(READ_TIME_MAX)),
    }));
    set.put(keys::retired_object_key(set.now, name), record.clone());
    set.put(keys::pack_object_key(name), record);
    Ok(())
}

/// Returns up to `limit` retired objects that no reader and no backup needs, the oldest first.
pub fn deletable(tables: &dyn Tables, now: Timestamp, limit: usize) -> Result<Vec<Retired>, Fault> {
    let held = holds(tables)?.into_iter().filter(|it| it.expires_at > now);
    let until = held.map(|hold| hold.since).min();
    let key = |at| keys::retired_object_key(at, "");
    let (from, to) = (Timestamp(i64::MIN), until.unwrap_or(Timestamp(i64::MAX)));
    let mut retired = Vec::new();
    for (_, record) in tables.scan(&key(from), &key(to), limit, false)? {
        let object = of_record(&record)?;
        if object.readable_until <= now {
            retired.push(Retired {
                object: object.name.clone(),
                is_own: object.cluster_id == meta(tables)?.cluster_id,
            });
        }
    }
    Ok(retired)
}

pub(super) fn forget(set: &mut WriteSet<'_>, names: &[String]) -> Result<(), Fault> {
    for name in names {
        if let Some(at) = find(set, name)?.and_then(|object| object.retired_at) {
            set.delete(keys::retired_object_key(at, name));
            set.delete(keys::pack_object_key(name));
        }
    }
    Ok(())
}

/// Returns the holds. Expired ones are among them until the next change.
pub fn holds(tables: &dyn Tables) -> Result<Vec<PackHold>, Fault> {
    match tables.get(&keys::pack_holds_key())?.as_deref() {
        Some(Record::PackHolds(holds)) => Ok(holds.clone()),
        Some(other) => Err(wrong_record(other)),
        None => Ok(Vec::new()),
    }
}

pub(super) fn keep(
    set: &mut WriteSet<'_>,
    name: &str,
    since: Timestamp,
    lifetime: Span,
) -> Result<(), Stop> {
    if !(1..=HOLD_NAME_BYTES_MAX).contains(&name.len())
        || lifetime > Span::seconds(HOLD_DAYS_MAX * 24 * 3600)
    {
        return Err(Refusal::InvalidArgument(format!(
            "a hold has a name of 1 to {HOLD_NAME_BYTES_MAX} bytes, and lasts at most \
             {HOLD_DAYS_MAX} days"
        ))
        .into());
    }
    let mut holds = holds(set)?;
    holds.retain(|hold| hold.name != name && hold.expires_at > set.now);
    holds.extend((lifetime > Span::ZERO).then(|| PackHold {
        name: name.to_owned(),
        since,
        expires_at: set.now.after(lifetime),
    }));
    if holds.len() > HOLDS_MAX {
        let text = format!("at most {HOLDS_MAX} series of backups can keep packs");
        return Err(Refusal::FailedPrecondition(text).into());
    }
    match holds.is_empty() {
        true => set.delete(keys::pack_holds_key()),
        false => set.put(keys::pack_holds_key(), Record::PackHolds(holds)),
    }
    Ok(())
}
