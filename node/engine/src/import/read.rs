//! What an importer asks of the cluster that takes a namespace, and of one that gives it.

use super::{begin, existing, find, place};
use crate::fields::put_field;
use crate::id::NamespaceNumber;
use crate::read::target::imported_run;
use crate::reply::Fault;
use crate::tables::{
    Key, Namespace, Record, Records, Run, ScheduleProgress, Tables, keys, wrong_record,
};
use prost::Message;
use steadfast_proto::internal::admin::v1::{
    DescribeImportRequest, DescribeImportResponse, ExportResponse, ImportAction, ImportQueue,
    ImportedRun,
};

/// Limits the bytes of the configurations on a page.
const PAGE_BYTES_MAX: usize = 1024 * 1024;
/// The tag of the events in a `History`.
const EVENTS: u32 = 1;

pub fn describe(
    tables: &dyn Tables,
    request: DescribeImportRequest,
) -> Result<DescribeImportResponse, Fault> {
    let obstacle = begin::obstacle(tables, &request.namespace, None)?.unwrap_or_default();
    let namespace = existing(tables, &request.namespace)?;
    let number = namespace
        .as_ref()
        .map_or(NamespaceNumber(0), |found| found.number);
    let look_up = |run: ImportedRun| {
        let key = place::key_of_named(number, &run);
        let found = key.map_or(Ok(None), |key| imported_run(tables, &key))?;
        Ok(ImportedRun {
            exists: found.is_some(),
            proof: found.and_then(|found| found.proof).map(|proof| proof.0),
            // The caller has the ids, which can be long.
            ..ImportedRun::default()
        })
    };
    Ok(DescribeImportResponse {
        runs: request
            .runs
            .into_iter()
            .map(look_up)
            .collect::<Result<_, Fault>>()?,
        source: find(tables, number)?
            .map(|import| import.source)
            .unwrap_or_default(),
        state: namespace.as_ref().map_or(0, |found| found.added.import),
        namespace_id: namespace.map(|found| found.id).unwrap_or_default(),
        obstacle,
    })
}

/// Returns the sentence that the description of a namespace shows during its import.
pub fn note(tables: &dyn Tables, namespace: &Namespace) -> Result<Option<String>, Fault> {
    let import = namespace
        .is_importing()
        .then(|| find(tables, namespace.number));
    let import = import.transpose()?.flatten();
    Ok(import.map(|import| format!("This namespace is being imported from {}.", import.source)))
}

/// Returns the buffered events of a run.
pub fn export_run(tables: &dyn Tables, run: &Run) -> Result<ExportResponse, Fault> {
    let mut buffered = Vec::new();
    for found in Records::under(tables, &keys::buffered_prefix(&run.run)) {
        match &*found?.1 {
            Record::BufferedEvent(waiting) => put_field(EVENTS, &waiting.event, &mut buffered),
            other => return Err(wrong_record(other)),
        }
    }
    Ok(ExportResponse {
        next_event_id: run.next_event_id,
        buffered: buffered.into(),
        ..ExportResponse::default()
    })
}

/// Returns the buffer and the backfills of a schedule.
pub fn export_schedule(progress: &ScheduleProgress) -> ExportResponse {
    let starts = progress.buffer.iter().map(|start| ImportAction {
        nominal: start.nominal.0,
        actual: start.actual.0,
        overlap_policy: start.overlap_policy,
        manual: start.manual,
        ..ImportAction::default()
    });
    let backfills = progress.backfills.iter().map(|backfill| ImportAction {
        actual: backfill.after.0,
        until: Some(backfill.until.0),
        overlap_policy: backfill.overlap_policy,
        manual: true,
        ..ImportAction::default()
    });
    ExportResponse {
        actions: starts.chain(backfills).collect(),
        taken_until: progress.taken_until.0,
        ..ExportResponse::default()
    }
}

/// Returns a page of the queues that have a configuration.
pub fn export_queues(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    token: &[u8],
) -> Result<ExportResponse, Fault> {
    let prefix = keys::queue_config_prefix(namespace);
    let from = Key::from([&prefix, token].concat());
    let (mut page, mut bytes) = (ExportResponse::default(), 0);
    for found in Records::between(tables, from, keys::prefix_end(&prefix)) {
        let (key, record) = found?;
        if bytes > PAGE_BYTES_MAX {
            page.next_page_token = key.slice(prefix.len()..);
            break;
        }
        let (Some(queue), Record::QueueConfig(config)) =
            (keys::queue_of_config_key(&key), &*record)
        else {
            return Err(wrong_record(&record));
        };
        let queue = ImportQueue {
            kind: queue.kind.to_proto().into(),
            config: config.encode_to_vec().into(),
            name: queue.name,
        };
        bytes += queue.encoded_len();
        page.queues.push(queue);
    }
    Ok(page)
}
