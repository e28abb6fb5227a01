//! Turns payloads and failures into text, and typed JSON into payloads.

use crate::text;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde_json::Value;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{Payload, Payloads};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;

/// No function has more parameters.
const ARGUMENTS_MAX: usize = 256;
/// Deeper JSON is not indented further, so that indentation cannot multiply its size.
const INDENT_MAX: usize = 12;

/// Returns JSON as it was sent, and other encodings as Base64 after their name.
pub(crate) fn compact(payload: &Payload) -> String {
    let encoding = payload.metadata.get("encoding").map_or(&[][..], |it| it);
    match (encoding, str::from_utf8(&payload.data)) {
        (b"binary/null", _) => "null".to_owned(),
        (b"json/plain" | b"json/protobuf", Ok(json)) => json.to_owned(),
        _ => {
            let encoding = String::from_utf8_lossy(encoding);
            format!("({encoding}) {}", BASE64_STANDARD.encode(&payload.data))
        }
    }
}

/// Returns a line for each named value.
pub(crate) fn named<'a>(values: impl Iterator<Item = (&'a String, &'a Payload)>) -> String {
    let lines = values.map(|(name, value)| format!("{name}: {}", compact(value)));
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the text of a JSON string without quotes, and any other payload as [`compact`] does.
pub(crate) fn unquoted(payload: &Payload) -> String {
    let json = compact(payload);
    serde_json::from_str(&json).unwrap_or(json)
}

/// Returns all payloads in one line.
pub(crate) fn line(payloads: Option<&Payloads>) -> String {
    let all = payloads.iter().flat_map(|it| &it.payloads);
    all.map(compact).collect::<Vec<_>>().join(", ")
}

/// Returns the payloads indented, one below the other.
pub(crate) fn pretty(payloads: Option<&Payloads>) -> String {
    let all = payloads.iter().flat_map(|it| &it.payloads);
    all.map(|it| indent(&compact(it)))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Indents JSON. A parser would round large numbers and reorder keys, so this only moves spaces.
pub(crate) fn indent(json: &str) -> String {
    if !json.starts_with(['{', '[']) {
        return json.to_owned();
    }
    let mut text = String::new();
    let (mut depth, mut in_string, mut is_escaped, mut last) = (0usize, false, false, ' ');
    for letter in json.chars() {
        if in_string {
            in_string = is_escaped || letter != '"';
            is_escaped = !is_escaped && letter == '\\';
        } else if letter.is_ascii_whitespace() {
            continue;
        } else {
            let (has_opened, closes) = (matches!(last, '{' | '['), matches!(letter, '}' | ']'));
            depth = (depth + usize::from(has_opened)).saturating_sub(usize::from(closes));
            if has_opened != closes || last == ',' {
                text.push('\n');
                text.extend(std::iter::repeat_n("  ", depth.min(INDENT_MAX)));
            } else if last == ':' {
                text.push(' ');
            }
            (in_string, last) = (letter == '"', letter);
        }
        text.push(letter);
    }
    text
}

/// Reads JSON values that follow each other. Each becomes one argument, exactly as it was typed.
pub(crate) fn parse(typed: &str) -> Result<Option<Payloads>, String> {
    let mut values = serde_json::Deserializer::from_str(typed).into_iter::<Value>();
    let (mut payloads, mut start) = (Vec::new(), 0);
    while let Some(value) = values.next() {
        value.map_err(|error| {
            format!("This is not JSON: {error}. Put a text in double quotes, such as \"hello\".")
        })?;
        if payloads.len() == ARGUMENTS_MAX {
            return Err(format!(
                "Pass at most {ARGUMENTS_MAX} values, or put them in a list."
            ));
        }
        let json = typed[start..values.byte_offset()].trim();
        start = values.byte_offset();
        payloads.push(Payload {
            metadata: BTreeMap::from([("encoding".to_owned(), Bytes::from("json/plain"))]),
            data: Bytes::from(json.to_owned()),
            ..Payload::default()
        });
    }
    Ok((!payloads.is_empty()).then_some(Payloads { payloads }))
}

fn chain(failure: &Failure) -> impl Iterator<Item = &Failure> {
    std::iter::successors(Some(failure), |failure| failure.cause.as_deref())
}

/// Returns the first message that says more than "an activity or a child failed".
pub(crate) fn cause(failure: &Failure) -> &str {
    &telling(failure).message
}

/// As [`cause`], with the type of the error. Python's `KeyError` has only the key as its message.
pub(crate) fn typed_cause(failure: &Failure) -> String {
    let Failure {
        message,
        failure_info,
        ..
    } = telling(failure);
    match failure_info {
        Some(FailureInfo::ApplicationFailureInfo(info)) if !message.contains(&info.r#type) => {
            format!("{}: {message}", info.r#type)
        }
        Some(_) | None => message.clone(),
    }
}

fn telling(failure: &Failure) -> &Failure {
    let only_wraps = |failure: &Failure| {
        use FailureInfo::{ActivityFailureInfo, ChildWorkflowExecutionFailureInfo};
        let info = &failure.failure_info;
        matches!(
            info,
            Some(ActivityFailureInfo(_) | ChildWorkflowExecutionFailureInfo(_))
        )
    };
    let found = chain(failure).find(|it| !only_wraps(it) && !it.message.is_empty());
    found.unwrap_or(failure)
}

/// Returns a failure with its causes and stack traces.
pub(crate) fn failure(failure: &Failure) -> String {
    let describe = |failure: &Failure| {
        let (kind, details) = match &failure.failure_info {
            Some(FailureInfo::ApplicationFailureInfo(info)) => {
                (info.r#type.clone(), line(info.details.as_ref()))
            }
            Some(FailureInfo::TimeoutFailureInfo(info)) => {
                (text::words(info.timeout_type()), String::new())
            }
            _ => Default::default(),
        };
        let colon = if kind.is_empty() { "" } else { ": " };
        let head = format!("{kind}{colon}{}", failure.message);
        let mut lines = vec![&*head, &*details, failure.stack_trace.trim_end()];
        lines.retain(|line| !line.is_empty());
        lines.join("\n")
    };
    chain(failure)
        .map(describe)
        .collect::<Vec<_>>()
        .join("\n\nCaused by ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::random_texts;

    const WORDS: [&str; 12] = [
        "[", "]", "{\"a\":", "}", ",", "\"", "\\\\", "\\\"", " ", "1", "é", "[]",
    ];

    #[test]
    fn indentation_keeps_the_meaning_of_json() {
        let large = "{\"b\":123456789012345678901234567890,\"a\":[]}";
        let indented = "{\n  \"b\": 123456789012345678901234567890,\n  \"a\": []\n}";
        assert_eq!(indent(large), indented);
        for text in random_texts(&WORDS) {
            let indented = indent(&text);
            if let Ok(value) = serde_json::from_str::<Value>(&text) {
                assert_eq!(serde_json::from_str::<Value>(&indented).unwrap(), value);
            }
        }
    }

    #[test]
    fn each_typed_value_is_one_argument() {
        let parsed = parse(" \"a b\"\r\n{\"n\": 1.10} 2 ").unwrap();
        assert_eq!(line(parsed.as_ref()), "\"a b\", {\"n\": 1.10}, 2");
        assert_eq!(parse(" \n"), Ok(None));
        assert!(parse("hello").unwrap_err().contains("line 1 column 1"));
        assert!(parse(&"1 ".repeat(ARGUMENTS_MAX)).is_ok());
        assert!(parse(&"1 ".repeat(ARGUMENTS_MAX + 1)).is_err());
        for parsed in random_texts(&WORDS)
            .iter()
            .filter_map(|text| parse(text).ok()?)
        {
            for payload in parsed.payloads {
                assert!(serde_json::from_slice::<Value>(&payload.data).is_ok());
            }
        }
    }
}
