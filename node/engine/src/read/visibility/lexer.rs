//! Splits a query into tokens.

use super::{QueryError, like};

/// Temporal's parser puts this text in front of the query and counts it in the positions of errors.
const IMPLICIT_PREFIX: usize = "select * from table1 where ".len();
/// Limits the tokens of a query, and so its memory. A value in a list takes two.
pub(super) const TOKENS_MAX: usize = 200_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Token {
    /// A word without quotes: a keyword or a column's name.
    Word(String),
    /// A name in back-ticks.
    Name(String),
    /// A string in single or double quotes.
    Text(String),
    /// A number, as written.
    Number(String),
    /// An operator or a punctuation mark.
    Symbol(&'static str),
    /// The end of the query.
    End,
}

/// A token with its end position in the query.
#[derive(Debug, Clone)]
pub(super) struct PlacedToken {
    pub(super) token: Token,
    pub(super) end: usize,
}

const SYMBOLS: &[&str] = &[
    "<=", ">=", "!=", "<>", "&&", "||", "=", "<", ">", "(", ")", ",", ";", "+", "-", "*", "/", "%",
    "!", "^", "&", "|", "~", "?", ":",
];

/// All tokens of a query; the last is [`Token::End`].
pub(super) fn tokens(query: &str) -> Result<Vec<PlacedToken>, QueryError> {
    let mut out: Vec<PlacedToken> = Vec::new();
    let mut at = 0;
    while let Some(character) = query[at..].chars().next() {
        if character.is_whitespace() {
            at += character.len_utf8();
            continue;
        }
        if let Some(length) = comment_length(query, at)? {
            at += length;
            continue;
        }
        if out.len() == TOKENS_MAX {
            return Err(QueryError(format!(
                "it has more than {TOKENS_MAX} words, values and signs; split it into several queries"
            )));
        }
        // A pattern must still tell `\%` from `%`.
        let kept: &[char] = match out.last().map(|last| &last.token) {
            Some(Token::Word(word)) if word.eq_ignore_ascii_case("like") => &like::ESCAPED,
            Some(_) | None => &[],
        };
        let (token, end) = read_token(query, at, character, kept)?;
        if end <= at {
            // An empty token would repeat without end.
            return Err(syntax_error(at + character.len_utf8(), None));
        }
        out.push(PlacedToken { token, end });
        at = end;
    }
    if out.is_empty() && !query.trim().is_empty() {
        // A query that is all comment must not select everything.
        return Err(syntax_error(query.len(), None));
    }
    out.push(PlacedToken {
        token: Token::End,
        end: query.len(),
    });
    Ok(out)
}

/// Returns the length of the comment that begins here, if there is one.
fn comment_length(query: &str, at: usize) -> Result<Option<usize>, QueryError> {
    let rest = &query[at..];
    if ["--", "//", "#"].iter().any(|mark| rest.starts_with(mark)) {
        return Ok(Some(rest.find('\n').unwrap_or(rest.len())));
    }
    let Some(inner) = rest.strip_prefix("/*") else {
        return Ok(None);
    };
    match inner.find("*/") {
        // Temporal evaluates the text after `/*!`, so it must not be skipped.
        Some(length) if !inner.starts_with('!') => Ok(Some(length + "/**/".len())),
        Some(_) | None => Err(syntax_error(query.len(), None)),
    }
}

fn read_token(
    query: &str,
    at: usize,
    first: char,
    kept: &[char],
) -> Result<(Token, usize), QueryError> {
    if matches!(first, '\'' | '"' | '`') {
        let (text, end) = quoted(query, at, first, kept)?;
        return Ok((
            if first == '`' {
                Token::Name(text)
            } else {
                Token::Text(text)
            },
            end,
        ));
    }
    let rest = &query[at..];
    if first.is_ascii_digit()
        || (first == '.' && rest[1..].starts_with(|next: char| next.is_ascii_digit()))
    {
        let end = at + number_length(rest);
        return Ok((Token::Number(query[at..end].to_owned()), end));
    }
    if is_in_word(first) && first != '.' {
        let length = rest.find(|next| !is_in_word(next)).unwrap_or(rest.len());
        return Ok((Token::Word(rest[..length].to_owned()), at + length));
    }
    match SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
        Some(symbol) => Ok((Token::Symbol(symbol), at + symbol.len())),
        None => Err(syntax_error(at + first.len_utf8(), None)),
    }
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '.' | '$' | '@')
}

/// Reads a quoted text. Inside the text, a doubled quote or a quote after a backslash stands for
/// one quote. The characters of `kept` keep their backslash.
fn quoted(
    query: &str,
    at: usize,
    quote: char,
    kept: &[char],
) -> Result<(String, usize), QueryError> {
    let mut text = String::new();
    let mut characters = query[at + 1..].char_indices().peekable();
    while let Some((offset, character)) = characters.next() {
        if character == quote {
            if characters.next_if(|(_, next)| *next == quote).is_some() {
                text.push(quote);
                continue;
            }
            return Ok((text, at + 1 + offset + 1));
        }
        if character == '\\' && quote != '`' {
            match characters.next() {
                Some((_, 'n')) => text.push('\n'),
                Some((_, 't')) => text.push('\t'),
                Some((_, 'r')) => text.push('\r'),
                Some((_, 'b')) => text.push('\u{8}'),
                Some((_, 'Z')) => text.push('\u{1a}'),
                Some((_, '0')) => text.push('\0'),
                Some((_, other)) if kept.contains(&other) => text.extend(['\\', other]),
                Some((_, other)) => text.push(other),
                None => break,
            }
            continue;
        }
        text.push(character);
    }
    Err(syntax_error(query.len(), Some(&text)))
}

fn number_length(text: &str) -> usize {
    let mut length = 0;
    let bytes = text.as_bytes();
    while let Some(byte) = bytes.get(length) {
        let exponent_sign =
            matches!(byte, b'+' | b'-') && length > 0 && matches!(bytes[length - 1], b'e' | b'E');
        if !(byte.is_ascii_digit() || matches!(byte, b'.' | b'e' | b'E') || exponent_sign) {
            break;
        }
        length += 1;
    }
    length
}

/// Returns Temporal's error for a query that can't be parsed.
pub(super) fn syntax_error(end: usize, near: Option<&str>) -> QueryError {
    let position = IMPLICIT_PREFIX + 1 + end;
    let near = near
        .map(|near| format!(" near '{near}'"))
        .unwrap_or_default();
    QueryError(format!(
        "malformed SQL query: syntax error at position {position}{near}"
    ))
}
