//! The file with the identity of a data directory, and its copy. No other node could heal it.

use super::{DirectoryError, IDENTITY, Identity, LOG_BEGUN, failed};
use crate::damage::is_bad_block;
use crate::disk::Disk;
use crate::format::Format;
use std::collections::BTreeMap;
use std::path::Path;

const NEW: &str = "IDENTITY.new";
const COPY: &str = "IDENTITY.copy";
const TITLE: &str = "steadfast data directory";
/// Limits the read of the identity file, which may be damaged or foreign.
const MAX_IDENTITY_BYTES: u64 = 64 << 10;

pub(super) fn members_text(identity: &Identity) -> String {
    let members: Vec<String> = identity
        .initial_members
        .iter()
        .map(|(id, address)| format!("{id}={address}"))
        .collect();
    members.join(",")
}

/// Formats the identity as readable lines, followed by a checksum.
fn to_text(identity: &Identity, format: Format) -> Result<String, DirectoryError> {
    let (members, format) = (members_text(identity), format.number());
    for (field, text) in [
        ("the cluster name", &identity.cluster_name),
        ("the initial members", &members),
    ] {
        if text.contains(['\n', '\r']) || text.len() as u64 > MAX_IDENTITY_BYTES / 4 {
            return Err(DirectoryError::Unstorable { field });
        }
    }
    let mut text = format!(
        "{TITLE}\nformat {format}\ncluster_name {}\nnode_id {}\nnode_uuid {}\ninitial_members {members}\n",
        identity.cluster_name, identity.node_id, identity.node_uuid,
    );
    let crc = crc32fast::hash(text.as_bytes());
    text.push_str(&format!("crc {crc:08x}\n"));
    Ok(text)
}

/// The reason why a text is not a valid identity.
enum Unreadable {
    Format(String),
    Damaged(&'static str),
}

fn has_its_checksum(bytes: &[u8]) -> bool {
    let body = &bytes[..bytes.len().saturating_sub("crc 12345678\n".len())];
    bytes[body.len()..] == *format!("crc {:08x}\n", crc32fast::hash(body)).as_bytes()
}

fn from_bytes(bytes: &[u8]) -> Result<(Identity, Format), Unreadable> {
    if bytes.is_empty() {
        return Err(Unreadable::Damaged("it is missing or empty"));
    }
    let text = str::from_utf8(bytes).map_err(|_| Unreadable::Damaged("it is not text"))?;
    let mut lines = text.lines();
    if lines.next() != Some(TITLE) {
        return Err(Unreadable::Damaged("it does not begin as it should"));
    }
    // The format is read before the checksum, because a later format may use another checksum.
    let mut value = |name: &str| {
        let line = lines.next().and_then(|line| line.strip_prefix(name));
        line.and_then(|rest| rest.strip_prefix(' '))
            .ok_or(Unreadable::Damaged("a line is missing"))
    };
    let format = value("format")?;
    let known = format.parse().ok().and_then(Format::of);
    let format = known.ok_or_else(|| Unreadable::Format(Format::refusal(format)))?;
    if !has_its_checksum(bytes) {
        return Err(Unreadable::Damaged("its checksum does not hold"));
    }
    let number = |_| Unreadable::Damaged("a number is not one");
    let cluster_name = value("cluster_name")?.to_owned();
    let node_id = value("node_id")?.parse().map_err(number)?;
    let node_uuid = value("node_uuid")?
        .parse()
        .map_err(|_| Unreadable::Damaged("a uuid is not one"))?;
    let mut initial_members = BTreeMap::new();
    for member in value("initial_members")?
        .split(',')
        .filter(|member| !member.is_empty())
    {
        let (id, address) = member
            .split_once('=')
            .ok_or(Unreadable::Damaged("a member has no address"))?;
        initial_members.insert(id.parse().map_err(number)?, address.to_owned());
    }
    let identity = Identity {
        cluster_name,
        node_id,
        node_uuid,
        initial_members,
    };
    Ok((identity, format))
}

/// Raises the format in the identity of a data directory, durably, if it has one.
pub(crate) fn record_format(
    disk: &dyn Disk,
    dir: &Path,
    format: Format,
) -> Result<(), DirectoryError> {
    if let Some((identity, before)) = read_identity(disk, dir)? {
        // Also for the same format, because a killed process may not have synced it.
        write_identity(disk, dir, &identity, format.max(before))?;
    }
    Ok(())
}

/// Reads the identity, from its copy if the file is damaged.
pub(super) fn read_identity(
    disk: &dyn Disk,
    dir: &Path,
) -> Result<Option<(Identity, Format)>, DirectoryError> {
    let bytes = match read(disk, &dir.join(IDENTITY))? {
        Some(bytes) => bytes,
        // A new identity would disown the votes in the log.
        None if disk.exists(&dir.join(LOG_BEGUN)).is_ok_and(|begun| begun) => Vec::new(),
        None => return Ok(None),
    };
    let unreadable = match from_bytes(&bytes) {
        Ok(found) => return Ok(Some(found)),
        Err(unreadable) => unreadable,
    };
    if !has_its_checksum(&bytes)
        && let Some(Ok(copy)) = read(disk, &dir.join(COPY))?.map(|it| from_bytes(&it))
    {
        return Ok(Some(copy));
    }
    Err(match unreadable {
        Unreadable::Format(what) => DirectoryError::UnknownFormat {
            dir: dir.to_path_buf(),
            what,
        },
        Unreadable::Damaged(what) => DirectoryError::Damaged {
            file: dir.join(IDENTITY),
            what: what.to_owned(),
        },
    })
}

/// Writes both files again if they differ: one is damaged, or an older program wrote no copy.
pub(super) fn mend_identity(disk: &dyn Disk, dir: &Path) -> Result<(), DirectoryError> {
    let (bytes, copy) = (
        read(disk, &dir.join(IDENTITY))?,
        read(disk, &dir.join(COPY))?,
    );
    if bytes != copy
        && let Some((identity, format)) = read_identity(disk, dir)?
    {
        let is_whole = |bytes: Vec<u8>| has_its_checksum(&bytes);
        if !bytes.is_some_and(is_whole) || !copy.is_none_or(is_whole) {
            tracing::warn!(
                "the file {IDENTITY} or its copy was damaged, and is healed; check the disk"
            );
        }
        write_identity(disk, dir, &identity, format)?;
    }
    Ok(())
}

/// Returns no bytes for a file that is too long or has a bad block.
fn read(disk: &dyn Disk, path: &Path) -> Result<Option<Vec<u8>>, DirectoryError> {
    if !disk.exists(path).map_err(failed("read", path))? {
        return Ok(None);
    }
    let file = disk.open(path).map_err(failed("open", path))?;
    let len = file.len().map_err(failed("read", path))?;
    let len = Some(len).filter(|len| *len <= MAX_IDENTITY_BYTES);
    let mut bytes = vec![0; usize::try_from(len.unwrap_or(0)).unwrap_or(0)];
    let read = match file.read_at(0, &mut bytes) {
        Err(error) if is_bad_block(&error) => 0,
        read => read.map_err(failed("read", path))?,
    };
    bytes.truncate(read);
    Ok(Some(bytes))
}

pub(super) fn write_identity(
    disk: &dyn Disk,
    dir: &Path,
    identity: &Identity,
    format: Format,
) -> Result<(), DirectoryError> {
    let text = to_text(identity, format)?;
    let new = dir.join(NEW);
    for name in [COPY, IDENTITY] {
        if disk.exists(&new).map_err(failed("read", &new))? {
            // A crash interrupted an earlier creation.
            disk.remove(&new).map_err(failed("remove", &new))?;
        }
        let file = disk.create(&new).map_err(failed("create", &new))?;
        file.write_at(0, text.as_bytes())
            .map_err(failed("write", &new))?;
        file.sync_data().map_err(failed("sync", &new))?;
        disk.rename(&new, &dir.join(name))
            .map_err(failed("rename", &new))?;
        disk.sync_dir(dir).map_err(failed("sync", dir))?;
    }
    Ok(())
}
