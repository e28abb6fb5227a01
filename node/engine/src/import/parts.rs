//! Keeps the beginning of a long history until the request with its end comes.

use super::{conflict, invalid};
use crate::id::{NamespaceNumber, RunRef};
use crate::reply::{Fault, Stop};
use crate::tables::{DueKind, ImportWork, Record, Tables, WriteSet, keys, wrong_record};
use crate::time::Span;
use bytes::Bytes;
use steadfast_proto::internal::admin::v1::{ImportPart, ImportWorkflow};

/// Limits the parts of a history. Each has about 2 MiB.
const PARTS_MAX: u32 = 1_024;
/// The parts of an importer that was killed are deleted after this time.
const KEPT: Span = Span::seconds(3_600);

pub(super) fn store(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    part: &ImportPart,
) -> Result<(), Stop> {
    if part.index >= PARTS_MAX {
        return Err(invalid(format!("a history has at most {PARTS_MAX} parts")));
    }
    let (no_run, upload) = (RunRef::workflow(namespace, String::new(), 0), part.upload);
    set.add_due(
        set.now.after(KEPT),
        no_run,
        DueKind::Import(ImportWork::DropParts { upload }),
    );
    let key = keys::import_part_key(namespace, upload, part.index);
    set.put(key, Record::LargePart(Bytes::copy_from_slice(&part.events)));
    Ok(())
}

/// Returns the encoded events of a workflow, part by part.
pub(super) fn read(
    set: &WriteSet<'_>,
    namespace: NamespaceNumber,
    given: &ImportWorkflow,
    bytes_max: u64,
) -> Result<Vec<Bytes>, Stop> {
    let (mut parts, mut bytes) = (Vec::new(), 0);
    for index in 0..=given.parts {
        let part = match set
            .get(&keys::import_part_key(namespace, given.upload, index))?
            .as_deref()
        {
            _ if index == given.parts => given.events.clone(),
            Some(Record::LargePart(events)) => events.clone(),
            Some(other) => return Err(wrong_record(other).into()),
            None => {
                return Err(conflict(format!(
                    "part {index} of the history is missing; repeat the command"
                )));
            }
        };
        bytes += part.len() as u64;
        if bytes > bytes_max {
            return Err(invalid(
                "the history is far larger than limit.historySize.error; raise that limit",
            ));
        }
        parts.push(part);
    }
    Ok(parts)
}

pub(super) fn delete(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    upload: u64,
) -> Result<(), Fault> {
    let prefix = keys::import_parts_prefix(namespace, upload);
    for key in set.keys(
        &prefix,
        &keys::prefix_end(&prefix),
        PARTS_MAX as usize,
        false,
    )? {
        set.delete(key);
    }
    Ok(())
}
