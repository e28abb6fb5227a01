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

/// Returns whether a text contains one of the [`phrases`].
pub(super) fn contains_any(text: &str, phrases: &[String]) -> bool {
    let text = words(text);
    text.match_indices(' ').any(|(at, _)| {
        // Only the last phrase that sorts before the rest can be its beginning.
        let rest = &text[at..];
        let before = &phrases[..phrases.partition_point(|phrase| phrase.as_str() <= rest)];
        before.last().is_some_and(|phrase| rest.starts_with(phrase))
    })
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
            let found = contains_any(text, &phrases(searched));
            assert_eq!(found, matches, "{searched} in {text}");
        }
    }
}
