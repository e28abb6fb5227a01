//! The parts of a run or an activity that can have megabytes, and that few calls need.
//!
//! A small part lies in the record of its *holder*. When the holder is stored, a large part moves to a
//! record of its own, and the holder keeps only its size. So the holder's field can be empty although
//! the part exists: read and change these fields only through a [`Part`].

use super::key::{Key, run_family};
use super::{Activity, Record, Run, Tables, WriteSet, keys, wrong_record};
use crate::id::RunRef;
use crate::proto::Proto;
use crate::reply::Fault;
use prost::Message;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{Header, Memo, Payloads};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::sdk::v1::UserMetadata;

/// The storage caches no record of this many bytes, so each read decodes it again. Another value
/// needs a new engine version.
pub(super) const LARGE_BYTES: u64 = 4 * 1024;
/// Stands in place of a size until the holder is stored: the part's record has an old value.
const REPLACED: u64 = 0;

/// The bytes of the parts that have records of their own, by the number of the part.
pub type PartSizes = BTreeMap<u32, u64>;

/// A record that has parts.
pub trait Holder {
    /// The bytes of its key that follow the prefix of the run.
    const OWN_KEY_BYTES: usize;

    fn key(&self, run: &RunRef) -> Key;

    fn apart(&self) -> &PartSizes;

    fn apart_mut(&mut self) -> &mut PartSizes;
}

impl Holder for Run {
    const OWN_KEY_BYTES: usize = 1;

    fn key(&self, run: &RunRef) -> Key {
        keys::run_key(run)
    }

    fn apart(&self) -> &PartSizes {
        &self.added.parts_apart
    }

    fn apart_mut(&mut self) -> &mut PartSizes {
        &mut self.added.parts_apart
    }
}

impl Holder for Activity {
    const OWN_KEY_BYTES: usize = 9;

    fn key(&self, run: &RunRef) -> Key {
        keys::activity_key(run, self.scheduled_event_id)
    }

    fn apart(&self) -> &PartSizes {
        &self.added.parts_apart
    }

    fn apart_mut(&mut self) -> &mut PartSizes {
        &mut self.added.parts_apart
    }
}

/// A field of a holder `H` with a value `V`.
#[derive(Debug)]
pub struct Part<H, V> {
    /// Is stored, so it must never be reused.
    number: u32,
    inline_bytes: fn(&H) -> usize,
    inline: fn(&H) -> Option<V>,
    set_inline: fn(&mut H, Option<V>),
}

/// Returns the value of a field, without its wrapper.
fn copy<V: Clone>(field: &impl std::borrow::Borrow<V>) -> V {
    field.borrow().clone()
}

/// Defines a part whose field is an `Option` of its value, perhaps inside a wrapper.
macro_rules! optional {
    ($number:literal, $($field:ident).+, $wrap:expr) => {
        Part {
            number: $number,
            inline_bytes: |holder| holder.$($field).+.as_ref().map_or(0, |it| it.encoded_len()),
            inline: |holder| holder.$($field).+.as_ref().map(copy),
            set_inline: |holder, value| holder.$($field).+ = value.map($wrap),
        }
    };
}

pub const MEMO: Part<Run, Memo> = Part {
    number: 1,
    inline_bytes: |run| {
        let fields = run.memo.iter();
        fields.map(|(name, it)| name.len() + it.encoded_len()).sum()
    },
    inline: |run| {
        let fields = run
            .memo
            .iter()
            .map(|(name, it)| (name.clone(), it.0.clone()));
        let fields = fields.collect();
        Some(Memo { fields })
    },
    set_inline: |run, memo| {
        let fields = memo.into_iter().flat_map(|memo| memo.fields);
        // A small value must not keep the whole record of the part in memory.
        run.memo = fields
            .map(|(name, it)| (name, Proto::detached(&it)))
            .collect();
    },
};
pub const USER_METADATA: Part<Run, UserMetadata> = optional!(2, user_metadata, Proto);
pub const LAST_RESULT: Part<Run, Payloads> = optional!(3, last_completion_result, Proto);
pub(crate) const LAST_FAILURE: Part<Run, Failure> = optional!(4, continued_failure, Proto);
pub const HEARTBEAT_DETAILS: Part<Activity, Payloads> = optional!(5, heartbeat_details, Proto);
pub const INPUT: Part<Activity, Payloads> = optional!(6, scheduled.input, From::from);
pub const HEADER: Part<Activity, Header> = optional!(7, scheduled.header, From::from);

impl<H: Holder, V: Message + Default> Part<H, V> {
    fn bytes_apart(&self, holder: &H) -> Option<u64> {
        let bytes = holder.apart().get(&self.number).copied();
        bytes.filter(|bytes| *bytes != REPLACED)
    }

    /// Returns the key that the part has if it is large.
    pub(crate) fn key(&self, run: &RunRef, holder: &H) -> Key {
        part_key::<H>(&holder.key(run), self.number)
    }

    /// Returns the size of the value, and reads nothing.
    pub fn bytes(&self, holder: &H) -> u64 {
        let inline = || (self.inline_bytes)(holder) as u64;
        self.bytes_apart(holder).unwrap_or_else(inline)
    }

    /// Returns the value. `holder` must come from the same tables.
    pub fn read(&self, tables: &dyn Tables, run: &RunRef, holder: &H) -> Result<Option<V>, Fault> {
        if self.bytes_apart(holder).is_none() {
            return Ok((self.inline)(holder));
        }
        match tables.get(&self.key(run, holder))?.as_deref() {
            Some(Record::LargePart(encoded)) => V::decode(encoded.clone())
                .map(Some)
                .map_err(|error| Fault::Decode(error.to_string())),
            Some(other) => Err(wrong_record(other)),
            None => Err(Fault::Decode("a large part has no record".to_owned())),
        }
    }

    /// Gives the part another value. No record changes until the holder is stored.
    pub(crate) fn replace(&self, holder: &mut H, value: Option<V>) {
        (self.set_inline)(holder, value);
        if let Some(bytes) = holder.apart_mut().get_mut(&self.number) {
            *bytes = REPLACED;
        }
    }

    /// Brings the value back into the holder's field, where the caller can change it.
    pub(crate) fn bring_back(
        &self,
        tables: &dyn Tables,
        run: &RunRef,
        holder: &mut H,
    ) -> Result<(), Fault> {
        if self.bytes_apart(holder).is_some() {
            let value = self.read(tables, run, holder)?;
            self.replace(holder, value);
        }
        Ok(())
    }

    fn store(&self, set: &mut WriteSet<'_>, holder_key: &[u8], holder: &mut H) {
        let bytes = (self.inline_bytes)(holder) as u64;
        if bytes >= LARGE_BYTES
            && let Some(value) = (self.inline)(holder)
        {
            let record = Record::LargePart(value.encode_to_vec().into());
            set.put(part_key::<H>(holder_key, self.number), record);
            (self.set_inline)(holder, None);
            holder.apart_mut().insert(self.number, bytes);
        } else if holder.apart().get(&self.number) == Some(&REPLACED) {
            set.delete(part_key::<H>(holder_key, self.number));
            holder.apart_mut().remove(&self.number);
        }
    }
}

/// Moves the large parts out of a record that is about to be stored, also out of one that older rules
/// wrote.
pub(super) fn store_apart(set: &mut WriteSet<'_>, key: &[u8], record: &mut Record) {
    if let Record::Run(run) = record {
        MEMO.store(set, key, run);
        USER_METADATA.store(set, key, run);
        LAST_RESULT.store(set, key, run);
        LAST_FAILURE.store(set, key, run);
    } else if let Record::Activity(activity) = record {
        HEARTBEAT_DETAILS.store(set, key, activity);
        INPUT.store(set, key, activity);
        HEADER.store(set, key, activity);
    }
}

/// Deletes the record of a holder, and those of its parts.
pub(crate) fn delete_holder<H: Holder>(set: &mut WriteSet<'_>, run: &RunRef, holder: &H) {
    for key in part_keys(run, holder) {
        set.delete(key);
    }
    set.delete(holder.key(run));
}

/// Returns the keys of the parts that have records of their own.
pub(crate) fn part_keys<H: Holder>(run: &RunRef, holder: &H) -> Vec<Key> {
    let numbers = holder.apart().keys();
    numbers
        .map(|number| part_key::<H>(&holder.key(run), *number))
        .collect()
}

/// Parts have a family of their own, so that no scan of their holders reads them.
fn part_key<H: Holder>(holder_key: &[u8], number: u32) -> Key {
    let (run, own) = holder_key.split_at(holder_key.len() - H::OWN_KEY_BYTES);
    [run, &[run_family::LARGE_PART], own, &number.to_be_bytes()]
        .concat()
        .into()
}

/// All parts of a run and of its activities.
#[must_use]
pub fn large_part_prefix(run: &RunRef) -> Key {
    super::key::run_writer(run, 1)
        .byte(run_family::LARGE_PART)
        .done()
}
