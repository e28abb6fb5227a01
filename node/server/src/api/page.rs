//! Limits the pages of all lists, by entries and by bytes.

/// Limits the entries of a page, in bytes. With its token, a page must fit the 4 MiB that clients
/// receive by default.
pub(super) const PAGE_BYTES_MAX: usize = 4 * 1024 * 1024 - 64 * 1024;
/// The tags and lengths around an entry take at most this many bytes.
const FRAME_BYTES: usize = 16;

/// The entries of a page.
#[derive(Debug, Clone)]
pub(super) struct Entries<T> {
    pub(super) taken: Vec<T>,
    /// Whether an entry did not fit. The next page begins with it.
    pub(super) has_more: bool,
    wanted: usize,
    bytes: usize,
}

impl<T> Entries<T> {
    pub(super) fn new(wanted: usize) -> Self {
        Self {
            taken: Vec::new(),
            has_more: false,
            wanted,
            bytes: 0,
        }
    }

    /// Adds an entry of this size, and returns whether it fitted. The first entry always fits, so
    /// that each page advances.
    pub(super) fn add(&mut self, entry: T, bytes: usize) -> bool {
        self.bytes += bytes + FRAME_BYTES;
        let is_full = self.taken.len() == self.wanted || self.bytes > PAGE_BYTES_MAX;
        self.has_more = is_full && !self.taken.is_empty();
        if !self.has_more {
            self.taken.push(entry);
        }
        !self.has_more
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entry_that_exceeds_a_limit_is_left_for_the_next_page() {
        let taken = |wanted, sizes: &[usize]| {
            let mut entries = Entries::new(wanted);
            sizes
                .iter()
                .filter(|bytes| entries.add((), **bytes))
                .count()
        };
        let half = PAGE_BYTES_MAX / 2 - FRAME_BYTES;
        assert_eq!(taken(2, &[1, 1, 1]), 2);
        assert_eq!(taken(9, &[half, half]), 2);
        assert_eq!(taken(9, &[half, half + 1, 1]), 1);
        assert_eq!(taken(9, &[PAGE_BYTES_MAX, 1]), 1);
    }
}
