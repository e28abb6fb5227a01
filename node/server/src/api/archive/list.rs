//! ListArchivedWorkflowExecutions. It goes through the packs and their frames, the newest first. A
//! call that reaches a limit returns what it has, even nothing, with a token.

use super::{FILTERS_AT_ONCE, select};
use crate::api::page::Entries;
use crate::api::status::invalid;
use crate::api::token::{self, ArchiveToken};
use crate::api::{Api, RequiredState, visibility};
use crate::packs::{self, PackError};
use crate::readers::Lane;
use futures::future::join_all;
use prost::Message;
use std::sync::Arc;
use steadfast_engine::budget::{Budget, SLICE_STEPS};
use steadfast_engine::id::ExecutionKind;
use steadfast_engine::packs::Pack;
use steadfast_engine::read::visibility::Filter;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// Limits the packs of one call, and so the Bloom filters that it reads.
const PACKS_MAX: usize = 512;
/// A call reads no further tail after so many tails, or so many stored bytes of them.
const TAILS_MAX: usize = 32;
const TAIL_BYTES_MAX: u64 = 4 * 1024 * 1024;

pub(crate) async fn list_archived_workflow_executions(
    api: &Api,
    request: Request<wire::ListArchivedWorkflowExecutionsRequest>,
) -> Result<wire::ListArchivedWorkflowExecutionsResponse, Status> {
    let request = request.into_inner();
    let name = &request.namespace;
    api.namespace(name, RequiredState::Open).await?;
    if packs::store_url(&api.shard.core).is_none() {
        return Err(invalid(
            "Cluster is not configured for visibility archival.",
        ));
    }
    // Later views, of the namespace too, have all that was acknowledged before this call.
    api.read().await?;
    let namespace = api.namespace(name, RequiredState::Open).await?;
    if namespace.added.archival.is_none() {
        return Err(invalid(
            "Namespace is not configured for visibility archival.",
        ));
    }
    let filter = visibility::filter(api, ExecutionKind::Workflow, &namespace, &request.query);
    let filter = Arc::new(filter.await?);
    if filter.group_by.is_some() || filter.order.is_some() {
        return Err(invalid(
            "invalid query: the archive does not support 'ORDER BY' or 'GROUP BY'",
        ));
    }
    let after = token::read_archive(&request.next_page_token)?.unwrap_or(ArchiveToken {
        pack: u64::MAX,
        frame: 0,
    });
    let listing = Listing {
        api,
        filter: filter.clone(),
        lane: Lane::of(&request.query),
        archives: namespace.archives(),
    };
    let archives = listing.archives;
    let choose = move |pack: Pack, budget: &Budget| {
        let may_match = filter.may_match_in(&pack, &|_| true, budget);
        (may_match && (archives || pack.has_archived())).then_some(pack)
    };
    let below = after.pack.saturating_add(u64::from(after.frame > 0));
    let chosen = select(api, namespace.number, below, PACKS_MAX, choose).await?;
    let mut page = Page {
        entries: Entries::new(visibility::page_size(request.page_size)),
        after,
    };
    let has_more = match listing.fill(&mut page, &chosen).await {
        Ok(has_more) => has_more || chosen.len() == PACKS_MAX,
        Err(error) if page.entries.taken.is_empty() => return Err(error),
        // The next call reports the error.
        Err(_) => true,
    };
    let token = has_more.then(|| token::archive(page.after));
    Ok(wire::ListArchivedWorkflowExecutionsResponse {
        executions: page.entries.taken,
        next_page_token: token.unwrap_or_default(),
    })
}

#[derive(Clone)]
struct Page {
    entries: Entries<WorkflowExecutionInfo>,
    after: ArchiveToken,
}

struct Listing<'a> {
    api: &'a Api,
    filter: Arc<Filter>,
    lane: Lane,
    archives: bool,
}

impl Listing<'_> {
    /// Returns whether it has stopped before the end of these packs.
    async fn fill(&self, page: &mut Page, packs: &[Pack]) -> Result<bool, Status> {
        let (mut tails, mut tail_bytes) = (0, 0);
        for packs in packs.chunks(FILTERS_AT_ONCE) {
            let mut checks = Vec::new();
            for pack in packs {
                checks.push(self.may_match(pack));
            }
            for (pack, may_match) in packs.iter().zip(join_all(checks).await) {
                if unless_gone(pack, may_match)? == Some(true) {
                    if tails == TAILS_MAX || tail_bytes >= TAIL_BYTES_MAX {
                        return Ok(true);
                    }
                    tails += 1;
                    tail_bytes += pack.file.bytes - pack.file.tail_offset;
                    if let Some(longer) = unless_gone(pack, self.add(page.clone(), pack).await)? {
                        *page = longer;
                    }
                    if page.entries.has_more {
                        return Ok(true);
                    }
                }
                (page.after.pack, page.after.frame) = (pack.number, 0);
            }
        }
        Ok(false)
    }

    /// Reads a pack's Bloom filter if the query needs certain workflow ids.
    async fn may_match(&self, pack: &Pack) -> Result<bool, PackError> {
        if self.may_match_with(pack, |_| false).await? {
            return Ok(true);
        }
        let ids = packs::filter(&self.api.shard.core, pack).await?;
        self.may_match_with(pack, move |id| ids.may_have(id)).await
    }

    async fn may_match_with(
        &self,
        pack: &Pack,
        may_have_id: impl Fn(&str) -> bool + Send + 'static,
    ) -> Result<bool, PackError> {
        let (filter, pack) = (self.filter.clone(), pack.clone());
        let check = move || filter.may_match_in(&pack, &may_have_id, &Budget::new(SLICE_STEPS));
        Ok(match self.lane {
            Lane::Short => check(),
            Lane::Long => self.api.shard.readers().slice(self.lane, check).await?,
        })
    }

    /// Adds the matching runs of a pack, as far as they fit.
    async fn add(&self, page: Page, pack: &Pack) -> Result<Page, PackError> {
        let tail = packs::tail(&self.api.shard.core, pack).await?;
        let is_before = |frame| (pack.number, frame) < (page.after.pack, page.after.frame);
        let mut left = tail.entries.partition_point(|entry| is_before(entry.frame));
        let (view, pack) = (self.api.shard.view(), pack.clone());
        let (filter, archives) = (self.filter.clone(), self.archives);
        let advance = move |(page, damage): &mut (Page, Option<PackError>), budget: &Budget| {
            let Some(entry) = tail.entries[..left].last() else {
                return Ok(true);
            };
            left -= 1;
            if !shows(&pack, entry.frame, archives) {
                return Ok(false);
            }
            let listed = match entry.listed() {
                Ok(listed) => listed,
                Err(error) => {
                    *damage = Some(error.into());
                    return Ok(true);
                }
            };
            if let Some(info) = filter.entry_of(&view, &listed, budget)? {
                let bytes = info.encoded_len();
                if !page.entries.add(info, bytes) {
                    return Ok(true);
                }
            }
            (page.after.pack, page.after.frame) = (pack.number, entry.frame);
            Ok(false)
        };
        let readers = self.api.shard.readers();
        let (page, damage) = readers.run(self.lane, (page, None), advance).await?;
        damage.map_or(Ok(page), Err)
    }
}

/// Returns whether a frame belongs to the archive. While a namespace archives, its packed runs do
/// so before their retention ends, as on Temporal.
fn shows(pack: &Pack, frame: u32, archives: bool) -> bool {
    pack.is_archived(frame) || archives && pack.is_live(frame)
}

/// A pack that was deleted meanwhile has no runs. For a lost one, the caller learns how to skip it.
fn unless_gone<T>(pack: &Pack, read: Result<T, PackError>) -> Result<Option<T>, Status> {
    match read {
        Ok(value) => Ok(Some(value)),
        Err(PackError::Gone) => Ok(None),
        Err(PackError::Lost(text)) => {
            let advice = format!(
                "{text}; to list older runs, add the filter CloseTime < '{}'",
                pack.first_close.to_proto()
            );
            Err(PackError::Lost(advice).into())
        }
        Err(error @ (PackError::Unavailable(_) | PackError::Read(_))) => Err(error.into()),
    }
}
