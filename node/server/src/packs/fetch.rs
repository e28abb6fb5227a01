//! Reads one part of a pack with one request, and decodes it on a reader's thread.

use super::PackError;
use super::cache::{Cache, Place};
use super::format::{Damage, Filter, Layout, Tail, decode_frame};
use crate::readers::Lane;
use crate::shard::Core;
use bytes::Bytes;
use std::any::Any;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::packs::{self, Frame, Pack};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout_at};

/// A client's read ends after this time, and a second more for each MiB. SDKs wait for ten seconds.
const READ_LIMIT: Duration = Duration::from_secs(8);
/// The leader's read of a whole pack ends after this time at the latest.
const OBJECT_READ_LIMIT: Duration = Duration::from_secs(1_200);
/// Limits the reads in progress. A large read counts as several.
const READS_MAX: u32 = 64;
/// Smaller parts are decoded in the lane of short reads.
const SHORT_BYTES_MAX: usize = 256 << 10;
/// A frame or an index leaves the memory when nobody has used it for this long.
const UNUSED_MAX: Duration = Duration::from_secs(30);
/// The memory of a decoded record, beside its payloads.
const RECORD_BYTES: usize = 512;
/// Limits how often one read follows its pack to a new object.
const ATTEMPTS_MAX: usize = 4;

/// The caches and the limit of a node's reads.
#[derive(Debug)]
pub(crate) struct Reads {
    parts: Cache,
    /// The one part that is larger than `parts`. Each page of a long history would else read it again.
    large_part: Cache,
    filters: Cache,
    places: Semaphore,
    place_bytes: u64,
}

impl Reads {
    pub(super) fn new(cache_bytes: usize) -> Self {
        Self {
            parts: Cache::new(cache_bytes / 4 * 3),
            large_part: Cache::new(0),
            filters: Cache::new(cache_bytes / 4),
            places: Semaphore::new(READS_MAX as usize),
            place_bytes: (cache_bytes as u64 / u64::from(READS_MAX)).max(1),
        }
    }

    pub(crate) fn drop_unused(&self) {
        self.parts.drop_unused(UNUSED_MAX);
        self.large_part.drop_unused(UNUSED_MAX);
    }

    fn cached<T: Part>(&self, place: &Place) -> Option<Arc<T>> {
        let mut caches = [&self.parts, &self.large_part, &self.filters].into_iter();
        caches.find_map(|cache| cache.get(place))
    }

    async fn enter(&self, bytes: u64, until: Instant) -> Result<SemaphorePermit<'_>, PackError> {
        let places = u32::try_from(bytes.div_ceil(self.place_bytes)).unwrap_or(READS_MAX);
        let entered = timeout_at(until, self.places.acquire_many(places.clamp(1, READS_MAX)));
        let busy = || PackError::Unavailable("too many reads wait for the object store".to_owned());
        entered.await.ok().and_then(Result::ok).ok_or_else(busy)
    }
}

trait Part: Any + Send + Sync + Sized {
    fn parse(bytes: &[u8]) -> Result<Self, Damage>;
    fn weight(&self) -> usize;

    fn cache(reads: &Reads, weight: usize) -> &Cache {
        match weight <= reads.parts.bytes_max {
            true => &reads.parts,
            false => &reads.large_part,
        }
    }
}

impl Part for Frame {
    fn parse(bytes: &[u8]) -> Result<Self, Damage> {
        decode_frame(bytes)
    }

    fn weight(&self) -> usize {
        let payloads = usize::try_from(self.bytes()).unwrap_or(usize::MAX / 2);
        payloads + RECORD_BYTES * self.records().count()
    }
}

impl Part for Tail {
    fn parse(bytes: &[u8]) -> Result<Self, Damage> {
        Self::decode(bytes)
    }

    fn weight(&self) -> usize {
        self.memory_bytes()
    }
}

impl Part for Filter {
    fn parse(bytes: &[u8]) -> Result<Self, Damage> {
        Self::decode(bytes)
    }

    fn weight(&self) -> usize {
        self.memory_bytes()
    }

    fn cache(reads: &Reads, _: usize) -> &Cache {
        &reads.filters
    }
}

/// Returns the records of one run.
pub(crate) async fn frame(
    core: &Core,
    pack: &Pack,
    frame: u32,
    range: Range<u64>,
) -> Result<Arc<Frame>, PackError> {
    let range = |now: &Pack| now.is_live(frame).then(|| range.clone());
    follow(core, pack, range).await
}

pub(crate) async fn tail(core: &Core, pack: &Pack) -> Result<Arc<Tail>, PackError> {
    follow(core, pack, |now| Some(layout(now).index())).await
}

pub(crate) async fn filter(core: &Core, pack: &Pack) -> Result<Arc<Filter>, PackError> {
    follow(core, pack, |now| Some(layout(now).filter())).await
}

/// Reads a whole pack, and converts it on a reader's thread.
pub(crate) async fn object<T: Send + 'static>(
    core: &Core,
    pack: &Pack,
    convert: impl FnOnce(Bytes, Layout) -> Result<T, Damage> + Send + 'static,
) -> Result<T, PackError> {
    let (store, layout) = (&core.packs().attached()?.store, layout(pack));
    let read = async {
        let object = store.get(&pack.file.object, 0..layout.bytes, OBJECT_READ_LIMIT);
        let object = object.await?;
        let converted = core
            .readers
            .slice(Lane::Long, move || convert(object, layout));
        Ok(converted.await??)
    };
    match read.await {
        Err(PackError::Lost(why)) => Err(report_loss(core, pack, &why)),
        other => other,
    }
}

fn layout(pack: &Pack) -> Layout {
    Layout {
        bytes: pack.file.bytes,
        tail_offset: pack.file.tail_offset,
        frames: pack.frames,
    }
}

/// Reads a part of a pack. The pack may get a new object meanwhile, and the old one may be deleted.
/// So an object is lost only if the newest state still names it.
async fn follow<T: Part>(
    core: &Core,
    pack: &Pack,
    range: impl Fn(&Pack) -> Option<Range<u64>>,
) -> Result<Arc<T>, PackError> {
    let mut pack = pack.clone();
    for _ in 0..ATTEMPTS_MAX {
        let wanted = range(&pack).ok_or(PackError::Gone)?;
        let why = match fetch(core, &pack.file.object, wanted).await {
            Err(PackError::Lost(why)) => why,
            other => return other,
        };
        let now = packs::pack(&core.read().await?, pack.namespace, pack.number)?;
        let now = now.ok_or(PackError::Gone)?;
        if now.file.object == pack.file.object {
            return Err(report_loss(core, &pack, &why));
        }
        pack = now;
    }
    let why = "the object was replaced during each attempt to read it";
    Err(PackError::Unavailable(why.to_owned()))
}

async fn fetch<T: Part>(core: &Core, object: &str, range: Range<u64>) -> Result<Arc<T>, PackError> {
    let attached = core.packs().attached()?;
    let (reads, place) = (&attached.reads, (object.to_owned(), range.start));
    reads.drop_unused();
    if let Some(part) = reads.cached(&place) {
        return Ok(part);
    }
    let bytes = range.end.saturating_sub(range.start);
    let until = Instant::now() + READ_LIMIT + Duration::from_secs(bytes >> 20);
    let _place = reads.enter(bytes, until).await?;
    // The read that held the place may have brought the same part.
    if let Some(part) = reads.cached(&place) {
        return Ok(part);
    }
    let within = until.saturating_duration_since(Instant::now());
    let stored = attached.store.get(object, range, within).await?;
    let lane = match stored.len() <= SHORT_BYTES_MAX {
        true => Lane::Short,
        false => Lane::Long,
    };
    let parse = move || T::parse(&stored).map(|part| (part.weight(), Arc::new(part)));
    let (weight, part) = core.readers.slice(lane, parse).await??;
    T::cache(reads, weight).insert(place, part.clone(), weight);
    Ok(part)
}

pub(super) fn report_loss(core: &Core, pack: &Pack, why: &str) -> PackError {
    let object = &pack.file.object;
    let text = format!(
        "the object {object} is missing or damaged ({why}); check that --object-store names the \
         right place, then put the object back from a copy"
    );
    core.packs().losses.add(1);
    tracing::error!("{text}");
    PackError::Lost(text)
}
