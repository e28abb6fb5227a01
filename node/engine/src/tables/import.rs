//! The import of a namespace, the ids of imported runs, and events that wait for their run.

use super::Namespace;
use super::key::{INDEXES, Key, KeyWriter, index_family};
use crate::id::{Division, ExecutionKind, NamespaceNumber};
use crate::proto::Proto;
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};
use steadfast_proto::internal::admin::v1::ImportProof;

/// What a namespace with imported executions keeps about them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Import {
    /// The address of the source; empty if only files were imported.
    pub source: String,
    /// The first of the run numbers that are reserved for the import. No run gets this one.
    pub first: u64,
    /// Counts down from the middle of these numbers, for runs whose id has a later run.
    pub older: u64,
    /// Counts up from there, for the others.
    pub newer: u64,
    /// The empty namespace whose name the import has taken. An abort brings it back.
    pub replaced: Option<Namespace>,
    /// The ids of the Nexus endpoints that the import has created.
    pub endpoints: Vec<String>,
}

/// Leads from a run id that another cluster has made to the run's number.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ImportedRun {
    pub number: u64,
    /// The time of the due item that deletes the run, if it was imported as closed.
    pub deletion_at: Option<Timestamp>,
    pub fingerprint: u64,
    /// `None` until the importer has read the copy back.
    pub proof: Option<Proto<ImportProof>>,
}

/// What an import does by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportWork {
    /// Returns held records to their indexes. The item belongs to no run.
    Release,
    /// An imported schedule finds its workflows, and begins to act.
    Schedule,
    /// Deletes the parts of an upload whose run has not come. The item belongs to no run.
    DropParts { upload: u64 },
}

pub fn import_key(namespace: NamespaceNumber) -> Key {
    KeyWriter::new(INDEXES, 6)
        .byte(index_family::IMPORT)
        .u32(namespace.0)
        .done()
}

/// The key is outside of the execution's prefix, where each key counts as one of a run.
pub fn imported_run_key(
    kind: ExecutionKind,
    namespace: NamespaceNumber,
    id: &str,
    run_id: &[u8; 16],
) -> Key {
    KeyWriter::new(INDEXES, 24 + id.len())
        .byte(index_family::IMPORTED_RUN)
        .u32(Division::new(kind, namespace).number())
        .text(id)
        .raw(run_id)
        .done()
}

pub fn import_part_key(namespace: NamespaceNumber, upload: u64, index: u32) -> Key {
    parts(namespace, upload).u32(index).done()
}

pub fn import_parts_prefix(namespace: NamespaceNumber, upload: u64) -> Key {
    parts(namespace, upload).done()
}

fn parts(namespace: NamespaceNumber, upload: u64) -> KeyWriter {
    KeyWriter::new(INDEXES, 18)
        .byte(index_family::IMPORT_PART)
        .u32(namespace.0)
        .u64(upload)
}
