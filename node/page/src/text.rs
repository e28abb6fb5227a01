//! Shows users' text and numbers. The templates escape markup; this file keeps control characters
//! and very long texts from disturbing a page.

use crate::visit::Visit;
use maud::{Markup, html};

/// Limits a name in a list or a sentence. The page of its owner shows it whole.
const NAME_CHARS_MAX: usize = 160;
/// Limits a block of text until the visitor asks for the whole.
const BLOCK_CHARS_MAX: usize = 4000;

/// Returns whether a character is invisible or changes the direction of the text after it.
fn disturbs(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{feff}')
        || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Writes disturbing characters as JSON does, except the `kept` ones.
fn visible(text: &str, kept: &[char]) -> String {
    let mut shown = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            _ if !disturbs(letter) || kept.contains(&letter) => shown.push(letter),
            '\n' => shown.push_str("\\n"),
            _ => shown.push_str(&format!("\\u{:04x}", u32::from(letter))),
        }
    }
    shown
}

/// Returns the first characters of a text that has more.
fn cut(text: &str, chars_max: usize) -> Option<&str> {
    let (end, _) = text.char_indices().nth(chars_max)?;
    Some(&text[..end])
}

/// Returns one short line, for places that take no markup.
pub(crate) fn plain(text: &str) -> String {
    match cut(text, NAME_CHARS_MAX) {
        Some(start) => visible(start, &[]) + "…",
        None => visible(text, &[]),
    }
}

/// Shows one short line.
pub(crate) fn name(text: &str) -> Markup {
    html! { bdi { (plain(text)) } }
}

/// Shows an id or a message of the server, whose length the server limits.
pub(crate) fn whole(text: &str) -> Markup {
    html! { bdi { (visible(cut(text, BLOCK_CHARS_MAX).unwrap_or(text), &[])) } }
}

/// Shows all lines of a text.
pub(crate) fn lines(text: &str) -> Markup {
    html! { pre dir="ltr" { (visible(text, &['\n', '\t'])) } }
}

/// Shows the beginning of a text, with a link to the whole. The key names the text on its page.
pub(crate) fn block(visit: &Visit, key: &str, text: &str) -> Markup {
    let start = cut(text, BLOCK_CHARS_MAX).filter(|_| visit.field("whole") != key);
    html! {
        div id=(key) {
            (lines(start.unwrap_or(text)))
            @if start.is_some() {
                a href={ (visit.here().with("whole", key)) "#" (key) } {
                    "Show all " (bytes(text.len() as u64))
                }
            }
        }
    }
}

/// Separates thousands.
pub(crate) fn number(number: impl Into<i128>) -> String {
    let number = number.into();
    match number / 1000 {
        0 => number.to_string(),
        thousands => format!("{},{:03}", self::number(thousands), (number % 1000).abs()),
    }
}

/// Returns "1 task" or "2 tasks".
pub(crate) fn count(count: impl Into<i128>, noun: &str) -> String {
    match count.into() {
        1 => format!("1 {noun}"),
        count => format!("{} {noun}s", number(count)),
    }
}

pub(crate) fn bytes(bytes: u64) -> String {
    let units = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)];
    match units.into_iter().find(|(_, shift)| bytes >> shift > 0) {
        Some((unit, shift)) => format!("{} {unit}", decimal(bytes as f64 / (1u64 << shift) as f64)),
        None => format!("{bytes} B"),
    }
}

/// Shows a tenth only where it matters.
pub(crate) fn decimal(value: f64) -> String {
    match value < 9.95 {
        true => format!("{value:.1}").trim_end_matches(".0").to_owned(),
        false => number(value.round() as i64),
    }
}

/// Turns the name of a variant, such as `TimedOut`, into "Timed out".
pub(crate) fn words(variant: impl std::fmt::Debug) -> String {
    let mut words = String::new();
    for letter in format!("{variant:?}").chars() {
        match letter.is_ascii_uppercase() && !words.is_empty() {
            true => words.extend([' ', letter.to_ascii_lowercase()]),
            false => words.push(letter),
        }
    }
    words
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};

    pub(crate) fn random_texts(words: &[&str]) -> Vec<String> {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        let text = |_| {
            let length = random.random_range(0..8);
            (0..length)
                .map(|_| *words.choose(&mut random).unwrap())
                .collect()
        };
        (0..10_000).map(text).collect()
    }

    /// Returns what a visitor reads.
    pub(crate) fn without_tags(markup: &Markup) -> String {
        let pieces = markup.0.split('<');
        pieces
            .map(|piece| piece.split_once('>').map_or(piece, |(_, text)| text))
            .collect()
    }

    #[test]
    fn any_text_stays_inside_its_element() {
        for text in random_texts(&["</bdi>", "\u{202e}", "\u{2069}", "\0", "\n", "א", "\"", "&"]) {
            let shown = name(&text).into_string();
            assert_eq!(shown.matches('<').count(), 2, "{shown}");
            assert!(!shown.contains(disturbs), "{shown:?}");
        }
    }

    #[test]
    fn a_long_name_is_cut_between_characters() {
        let longest = "é".repeat(NAME_CHARS_MAX);
        assert_eq!(plain(&longest), longest);
        assert_eq!(plain(&format!("{longest}é")), longest + "…");
    }

    #[test]
    fn numbers_are_easy_to_read() {
        assert_eq!(
            [999, 1_002_003, -1000].map(number),
            ["999", "1,002,003", "-1,000"]
        );
        assert_eq!([0, 1536, 10 << 30].map(bytes), ["0 B", "1.5 KiB", "10 GiB"]);
    }
}
