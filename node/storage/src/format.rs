//! Formats of a data directory. Every later release can open the format of an earlier release.
//!
//! The format number covers the layout of everything in the directory: log, state files and
//! manifest. A directory keeps its format until the cluster's engine version is raised, so that
//! users can go back until then. New fields of records and new kinds of records and mutations need
//! no new format (`docs/operate/upgrade.md`).

use serde::{Deserialize, Serialize};

/// The formats that this program reads and writes. The order is stored: append only.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Format {
    /// That of the first release: state files without index or compression.
    #[default]
    Three,
    /// State files with compressed pages, an index and filters, in layers of several files.
    /// It is released and frozen: another layout needs a new format and a new engine version.
    Four,
}

impl Format {
    #[must_use]
    pub fn number(self) -> u32 {
        match self {
            Self::Three => 3,
            Self::Four => 4,
        }
    }

    /// Returns the format with this number, if this program can open it.
    #[must_use]
    pub fn of(number: u32) -> Option<Self> {
        let mut all = [Self::Three, Self::Four].into_iter();
        all.find(|format| format.number() == number)
    }

    /// Returns the error text for a format that cannot be opened.
    #[must_use]
    pub fn refusal(found: impl std::fmt::Display) -> String {
        format!(
            "it has format {found}, and this program opens formats 3 to 4; use the newer program \
             that wrote it"
        )
    }
}
