//! The keys of the dynamic configuration that control packs.

use crate::id::NamespaceNumber;
use crate::limits::span_of;
use crate::read::namespace::{by_number, meta, with_config};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Namespace, Tables};
use crate::time::Span;
use serde_json::Value;

const DEFAULT_INTERVAL: Span = Span::seconds(600);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PackKey {
    LocalRetention,
    ArchiveRetention,
    Interval,
}

/// The values of the keys in one namespace; `None` for a default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Configured {
    local_retention: Option<Span>,
    archive_retention: Option<Span>,
    interval: Option<Span>,
}

impl Configured {
    /// The error says which values the key accepts.
    pub(crate) fn set(&mut self, key: PackKey, value: &Value) -> Result<(), &'static str> {
        // Elsewhere a number means seconds. Here `30`, meant as days, would delete the archive.
        let has_unit = |span: &Span| {
            let text = value.as_str().unwrap_or_default();
            *span == Span::ZERO || text.ends_with(char::is_alphabetic)
        };
        let span_of = |value| span_of(value).filter(has_unit);
        // A word lets one namespace turn off what the value for all others turns on.
        let span_or = |word| match value.as_str() == Some(word) {
            true => Some(None),
            false => span_of(value).map(Some),
        };
        match key {
            PackKey::LocalRetention => {
                let expected = r#"a duration like "0s", "1h" or "7d", or "never""#;
                self.local_retention = span_or("never").ok_or(expected)?;
            }
            PackKey::ArchiveRetention => {
                // Zero could be meant as "no limit", and would delete the whole archive.
                let span = span_or("forever").filter(|span| *span != Some(Span::ZERO));
                let expected = r#"a duration above 0 like "365d", or "forever""#;
                self.archive_retention = span.ok_or(expected)?;
            }
            PackKey::Interval => {
                self.interval = Some(span_of(value).ok_or(r#"a duration like "10m""#)?);
            }
        }
        Ok(())
    }
}

/// What a namespace does with its closed runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Settings {
    /// A history leaves the state this long after the close; `None` if it never does.
    pub local_retention: Option<Span>,
    /// The archive keeps a run until this long after the close; `None` for ever.
    pub archive_retention: Option<Span>,
    /// Limits how long a run waits for a fuller pack.
    pub interval: Span,
    /// Whether runs go to the archive when their retention ends.
    pub archives: bool,
}

impl Settings {
    const OFF: Self = Self {
        local_retention: None,
        archive_retention: None,
        interval: DEFAULT_INTERVAL,
        archives: false,
    };

    /// Returns whether closed runs are packed.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.packed_after().is_some()
    }

    /// Returns how long after its close a run is ready for a pack. The archive shows it soon. Without
    /// an archive, no run is uploaded that expires before it would move.
    pub(super) fn packed_after(&self) -> Option<Span> {
        self.archives.then_some(Span::ZERO).or(self.local_retention)
    }

    /// Returns how long deletions are collected before one rewrite erases all of them.
    pub(super) fn erased_after(&self) -> Span {
        self.interval.min(DEFAULT_INTERVAL)
    }

    pub(super) fn by_number(tables: &dyn Tables, number: NamespaceNumber) -> Result<Self, Fault> {
        by_number(tables, number)?.map_or(Ok(Self::OFF), |found| settings(tables, &found))
    }
}

/// Returns the settings of a namespace. Under older rules, packs are off.
pub fn settings(tables: &dyn Tables, namespace: &Namespace) -> Result<Settings, Fault> {
    let configured = with_config(tables, |config| {
        Ok(config.resolved().limits_in(&namespace.name).features.packs)
    })?;
    let archives = namespace.archives() && !namespace.is_deleted();
    if configured == Configured::default() && !archives || !meta(tables)?.follows(Rule::Packs) {
        return Ok(Settings::OFF);
    }
    Ok(Settings {
        local_retention: configured.local_retention,
        archive_retention: configured.archive_retention,
        interval: configured.interval.unwrap_or(DEFAULT_INTERVAL),
        archives,
    })
}
