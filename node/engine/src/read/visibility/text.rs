//! Searches attributes of the type Text, which match by words.

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

/// Splits what a query searches for at its spaces. The words of each part must match together.
/// The result is sorted, and no phrase begins with another one.
pub(super) fn phrases(searched: &str) -> Vec<String> {
    let phrases = searched.split_whitespace().map(words);
    let mut phrases: Vec<String> = phrases.filter(|phrase| phrase != " ").collect();
    phrases.sort_unstable();
    phrases.dedup_by(|longer, shorter| longer.starts_with(shorter.as_str()));
    phrases
}

/// A text that is split once for all conditions of a filter.
#[derive(Debug)]
pub(super) struct Words {
    text: String,
    /// The spaces of the text, in the order of what follows them.
    starts: Vec<usize>,
}

impl Words {
    pub(super) fn of(text: &str) -> Self {
        let text = words(text);
        let mut starts: Vec<usize> = text.match_indices(' ').map(|(at, _)| at).collect();
        starts.sort_unstable_by_key(|at| &text[*at..]);
        Self { text, starts }
    }

    /// Returns whether the text contains one of the [`phrases`].
    pub(super) fn contain_any(&self, phrases: &[String]) -> bool {
        let rest = |at: &usize| &self.text[*at..];
        phrases.iter().any(|phrase| {
            // Only the first rest that does not sort before the phrase can begin with it.
            let first = self.starts.partition_point(|at| rest(at) < phrase.as_str());
            self.starts
                .get(first)
                .is_some_and(|at| rest(at).starts_with(phrase))
        })
    }
}

/// Returns the words of a text in lower case, each between two spaces. Latin letters lose their
/// accents. In other scripts, a mark often makes another letter.
fn words(text: &str) -> String {
    let mut words = String::from(" ");
    for character in text.nfd().chain([' ']) {
        if is_combining_mark(character) {
            if !words.ends_with(|last: char| last.is_ascii()) {
                words.push(character);
            }
        } else if character == 'ς' {
            // The capital sigma has two small forms.
            words.push('σ');
        } else if character.is_alphanumeric() {
            words.extend(character.to_lowercase());
        } else if !words.ends_with(' ') {
            words.push(' ');
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_that_no_space_divides_match_together() {
        for (text, searched, matches) in [
            ("order-1001", "order-1001", true),
            ("order-1002", "order-1001", false),
            ("order-10011", "order-1001", false),
            ("1001 order", "order-1001", false),
            ("Paid: order #1001.", "order-1001", true),
            ("order-1002", "ORDER 1001", true),
            ("billing@shop.example.com", "sales@example.com", false),
            ("order-1002", "z order-1001 order a", true),
            ("eu_north", "eu_west", false),
            ("Café crème", "cafe", true),
            ("cafe\u{301}s", "CAFÉS", true),
            ("мой", "мои", false),
            ("ΟΔΟΣ", "οδος", true),
            ("a -- b", "--", false),
            ("", "a", false),
        ] {
            let found = Words::of(text).contain_any(&phrases(searched));
            assert_eq!(found, matches, "{searched} in {text}");
        }
    }
}
