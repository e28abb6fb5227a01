//! Looks for work in all namespaces, and proposes the work that needs no store.

use super::{Backoff, Did, propose};
use crate::leader::Leader;
use crate::packs::{NEEDS_STORE, PackError};
use crate::readers::Lane;
use crate::shard::{Core, Office, View};
use std::sync::atomic::Ordering;
use std::time::Duration;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::packs::{self, PackStep};
use steadfast_engine::read::namespace;
use steadfast_engine::time::Span;
use steadfast_engine::{Fault, Reply, Timestamp};

/// The pause between two surveys. A shorter `steadfast.packInterval` lowers it.
const INTERVAL: Duration = Duration::from_secs(1);
const INTERVAL_MIN: Duration = Duration::from_millis(50);
/// The pause of a node without a store. It finds work only if the option was removed.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// Limits the namespaces of one read.
const NAMESPACES_MAX: usize = 64;
/// Limits the slices of one namespace before the next one has its turn.
const SLICES_MAX: usize = 32;

/// The work of one namespace.
#[derive(Debug)]
struct Found {
    namespace: NamespaceNumber,
    tidies: bool,
    writes: bool,
    rewrites: bool,
    /// How long the oldest run has waited, beyond the time that it may wait for a fuller pack.
    backlog: Duration,
    /// `None` if the namespace uses no packs.
    interval: Option<Duration>,
}

/// Runs until cancelled.
pub(super) async fn run(core: &Core, office: &Office) {
    let (packs, mut backoff) = (core.packs(), Backoff::default());
    loop {
        let mut interval = match packs.attached() {
            Ok(attached) => {
                attached.reads.drop_unused();
                INTERVAL
            }
            Err(_) => IDLE_INTERVAL,
        };
        let surveyed = survey(core, office, &mut interval);
        backoff.run("work on packs", surveyed).await;
        Leader::of(office).packs.surveyed.notify_one();
        tokio::select! {
            biased;
            () = packs.woken.notified() => {}
            () = core.beat(interval) => {}
        }
    }
}

/// Lowers `interval` to what the namespaces need.
async fn survey(core: &Core, office: &Office, interval: &mut Duration) -> Result<Did, PackError> {
    let shared = &Leader::of(office).packs;
    let (mut after, mut backlog) = (Some(NamespaceNumber(0)), Duration::ZERO);
    let mut result = Ok(Did::Something);
    while let Some(last) = after {
        let (view, now) = (core.view(), core.time.now());
        let read = core
            .readers
            .slice(Lane::Long, move || look(&view, last, now));
        let page = read.await??;
        after = page.get(NAMESPACES_MAX - 1).map(|last| last.namespace);
        for found in page {
            backlog = backlog.max(found.backlog);
            if let Some(wanted) = found.interval {
                *interval = wanted.clamp(INTERVAL_MIN, INTERVAL).min(*interval);
            }
            if found.writes {
                shared.writes.add(found.namespace);
            }
            if found.rewrites {
                shared.rewrites.add(found.namespace);
            }
            if (found.writes || found.rewrites) && core.packs().attached().is_err() {
                let why = format!("a namespace {NEEDS_STORE}");
                result = Err(PackError::Unavailable(why));
            }
            // A namespace that fails must not stop the others.
            if found.tidies {
                let tidied = tidy(core, office, found.namespace).await;
                result = tidied.and(result);
            }
        }
    }
    let seconds = backlog.as_secs();
    shared.backlog_seconds.store(seconds, Ordering::Relaxed);
    result
}

fn look(view: &View, after: NamespaceNumber, now: Timestamp) -> Result<Vec<Found>, Fault> {
    let duration = |span: Span| Duration::from_nanos(span.0.max(0).cast_unsigned());
    let mut found = Vec::new();
    for namespace in namespace::page(view, after, NAMESPACES_MAX)? {
        let settings = packs::settings(view, &namespace)?;
        let work = packs::work(view, &namespace, now)?;
        found.push(Found {
            namespace: namespace.number,
            tidies: work.tidies,
            writes: !work.runs.is_empty(),
            rewrites: !work.rewrites.is_empty(),
            backlog: duration(work.backlog).saturating_sub(duration(settings.interval)),
            interval: settings.is_on().then(|| duration(settings.interval)),
        });
    }
    Ok(found)
}

async fn tidy(core: &Core, office: &Office, namespace: NamespaceNumber) -> Result<(), PackError> {
    for _ in 0..SLICES_MAX {
        let reply = propose(core, office, PackStep::Tidy(namespace)).await?;
        if reply != (Reply::Deleting { more: true }) {
            return Ok(());
        }
    }
    core.packs().woken.notify_one();
    Ok(())
}
