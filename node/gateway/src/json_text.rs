//! Works on JSON as text. A tree of values would round users' numbers and sort their keys, and can
//! take a hundred times the memory of its text.

use serde::de::IgnoredAny;

/// The text of one valid JSON value, without space around it.
#[derive(Debug, Clone, Copy)]
pub struct Json<'a>(&'a str);

impl<'a> Json<'a> {
    pub fn parse(bytes: &'a [u8]) -> Result<Self, serde_json::Error> {
        let text = std::str::from_utf8(bytes).map_err(serde::de::Error::custom)?;
        serde_json::from_str::<IgnoredAny>(text)?;
        Ok(Self(text.trim_ascii()))
    }

    pub fn text(self) -> &'a str {
        self.0
    }

    pub fn is_null(self) -> bool {
        self.0 == "null"
    }

    pub fn string(self) -> Option<String> {
        serde_json::from_str(self.0).ok()
    }

    /// Returns the elements of an array.
    pub(crate) fn elements(self) -> Option<impl Iterator<Item = Self>> {
        self.0.strip_prefix('[').map(values)
    }

    /// Returns the keys and values of an object.
    pub fn members(self) -> Option<impl Iterator<Item = (Self, Self)>> {
        let mut values = values(self.0.strip_prefix('{')?);
        Some(std::iter::from_fn(move || values.next().zip(values.next())))
    }

    pub(crate) fn write_compact(self, out: &mut Vec<u8>) {
        let bytes = scan(self.0.as_bytes());
        let kept = bytes.filter(|(byte, is_quoted)| *is_quoted || !byte.is_ascii_whitespace());
        out.extend(kept.map(|(byte, _)| byte));
    }
}

/// Returns the values up to the closing bracket.
fn values(mut rest: &str) -> impl Iterator<Item = Json<'_>> {
    std::iter::from_fn(move || {
        rest = rest.trim_start_matches([',', ':', ' ', '\t', '\r', '\n']);
        let mut stream = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
        stream.next()?.ok()?;
        let value;
        (value, rest) = rest.split_at_checked(stream.byte_offset())?;
        Some(Json(value))
    })
}

/// Returns each byte, and whether it lies inside a string.
fn scan(text: &[u8]) -> impl Iterator<Item = (u8, bool)> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    text.iter().map(move |&byte| {
        is_quoted ^= byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        (byte, is_quoted)
    })
}

/// Indents compact JSON. Returns `None` beyond `bytes_max`, because deep nesting multiplies the size.
pub(crate) fn indent(compact: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    let (mut out, mut depth, mut starts_line) = (Vec::new(), 0_usize, false);
    for (byte, is_quoted) in scan(compact) {
        let is_one_of = |marks: &[u8]| !is_quoted && marks.contains(&byte);
        let closes = is_one_of(b"]}");
        depth = depth.saturating_sub(closes.into());
        // Where both hold, the object or array is empty and stays on its line.
        if starts_line != closes {
            out.push(b'\n');
            out.resize(out.len() + 2 * depth, b' ');
        }
        out.push(byte);
        if is_one_of(b":") {
            out.push(b' ');
        }
        depth += usize::from(is_one_of(b"[{"));
        starts_line = is_one_of(b"[{,");
        if out.len() > bytes_max {
            return None;
        }
    }
    Some(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};
    use serde_json::Value;

    #[test]
    fn random_text_is_split_and_laid_out_as_serde_json_does_it() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        let words = r#"[|]|[|]|{"k":|}|{}|,|,|1|null| |"a, ]"|"\\"|"\"{é"|"|:"#;
        let words: Vec<_> = words.split('|').collect();
        let value = |json: Json<'_>| serde_json::from_str::<Value>(json.text()).unwrap();
        let mut containers = 0;
        for _ in 0..200_000 {
            let text: String = (0..random.random_range(1..8))
                .map(|_| *words.choose(&mut random).unwrap())
                .collect();
            let expected = serde_json::from_str::<Value>(&text).ok();
            let json = Json::parse(text.as_bytes()).ok();
            assert_eq!(json.map(value), expected, "{text}");
            let Some((json, expected)) = json.zip(expected) else {
                continue;
            };
            let elements = json.elements().map(|all| all.map(value).collect());
            assert_eq!(elements.as_ref(), expected.as_array(), "{text}");
            let member = |(key, json): (Json<'_>, Json<'_>)| (key.string().unwrap(), value(json));
            let members = json.members().map(|all| all.map(member).collect());
            assert_eq!(members.as_ref(), expected.as_object(), "{text}");
            containers += usize::from(elements.is_some() || members.is_some());
            let mut compact = Vec::new();
            json.write_compact(&mut compact);
            assert_eq!(compact, serde_json::to_vec(&expected).unwrap());
            let pretty = serde_json::to_vec_pretty(&expected).unwrap();
            assert_eq!(indent(&compact, pretty.len() - 1), None);
            assert_eq!(indent(&compact, pretty.len()), Some(pretty));
        }
        assert!(containers > 1_000, "{containers}");
    }
}
