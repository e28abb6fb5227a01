//! The patterns of `LIKE`.

use crate::budget::Budget;
use std::cell::Cell;
use std::str::Chars;

/// The characters that a backslash in a pattern makes ordinary.
pub(super) const ESCAPED: [char; 3] = ['%', '_', '\\'];
/// The characters that one step compares.
const COMPARISONS_PER_STEP: u64 = 64;

/// The characters between two `%`. `None` stands for any one character.
type Piece = Vec<Option<char>>;

/// A pattern, split at each `%`.
#[derive(Debug, Clone)]
pub(super) struct Pattern {
    first: Piece,
    others: Vec<Piece>,
}

impl Pattern {
    pub(super) fn new(written: &str) -> Self {
        let (mut first, mut others) = (Piece::new(), Vec::new());
        let mut characters = written.chars();
        while let Some(character) = characters.next() {
            let piece = others.last_mut().unwrap_or(&mut first);
            match character {
                '%' => others.push(Piece::new()),
                '_' => piece.push(None),
                '\\' => piece.push(characters.next().or(Some('\\'))),
                _ => piece.push(Some(character)),
            }
        }
        Self { first, others }
    }

    pub(super) fn matches(&self, text: &str, work: &Budget) -> bool {
        let compared = Cell::new(self.others.len() as u64);
        let matches = self.compare(text.chars(), &compared).is_some();
        work.spend(1 + compared.get() / COMPARISONS_PER_STEP);
        matches
    }

    fn compare(&self, mut rest: Chars<'_>, compared: &Cell<u64>) -> Option<()> {
        take(self.first.iter(), &mut rest, compared)?;
        let Some((last, inner)) = self.others.split_last() else {
            return rest.as_str().is_empty().then_some(());
        };
        take(last.iter().rev(), &mut rest.by_ref().rev(), compared)?;
        // The earliest place of a piece leaves the most text to the next ones, so no piece is ever
        // placed again.
        for piece in inner {
            loop {
                let mut after = rest.clone();
                if take(piece.iter(), &mut after, compared).is_some() {
                    rest = after;
                    break;
                }
                rest.next()?;
            }
        }
        Some(())
    }
}

/// Removes a piece from the beginning of a text. Returns `None` if the text begins otherwise.
fn take<'piece>(
    mut piece: impl Iterator<Item = &'piece Option<char>>,
    text: &mut impl Iterator<Item = char>,
    compared: &Cell<u64>,
) -> Option<()> {
    piece.try_for_each(|wanted| {
        compared.set(compared.get() + 1);
        let found = text.next()?;
        wanted.is_none_or(|wanted| wanted == found).then_some(())
    })
}
