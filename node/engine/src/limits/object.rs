//! Reads the objects that our own keys have as values. Each error names its field.

use super::value::{self, shown};
use crate::time::Span;
use serde_json::{Map, Value};

/// Limits the name of a rule. It stands in keys of the state, in labels of metrics and in headers.
const NAME_BYTES_MAX: usize = 64;

/// A JSON object, with the names of the fields that lead to it.
#[derive(Debug, Clone)]
pub(crate) struct Object<'a> {
    path: String,
    fields: &'a Map<String, Value>,
}

impl<'a> Object<'a> {
    /// Reads the whole value of a key.
    pub(crate) fn new(value: &'a Value) -> Result<Self, String> {
        // The command line sends a value that is not JSON as a text.
        let text = value.as_str().filter(|text| text.starts_with('{'));
        if let Some(Err(error)) = text.map(serde_json::from_str::<Value>) {
            return Err(format!("the value is not valid JSON: {error}"));
        }
        let fields = value.as_object();
        let fields = fields.ok_or_else(|| format!("expected an object, got {}", shown(value)))?;
        let path = String::new();
        Ok(Self { path, fields })
    }

    /// Refuses other fields than these, because a misspelled field would have no effect.
    pub(crate) fn only(self, known: &[&str]) -> Result<Self, String> {
        match self.names().find(|name| !known.contains(name)) {
            Some(name) => {
                let known = known.join(", ");
                Err(self.problem(name, &format!("unknown field; the fields are {known}")))
            }
            None => Ok(self),
        }
    }

    /// Returns the names of the fields, sorted.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let mut names: Vec<&str> = self.fields.keys().map(String::as_str).collect();
        // A feature of serde_json keeps the order of the text, which must not decide anything.
        names.sort_unstable();
        names.into_iter()
    }

    /// Returns all fields as objects, sorted by name.
    pub(crate) fn objects(&self, limit: usize) -> Result<Vec<(&'a str, Self)>, String> {
        if let Some(name) = self.names().nth(limit) {
            let count = self.fields.len();
            let text = format!("at most {limit} entries are allowed, got {count}");
            return Err(self.problem(name, &text));
        }
        let object = |name| {
            let hint = |problem| format!("{problem}; the form is {{\"NAME\": {{\"FIELD\": ...}}}}");
            Ok((name, self.required(name, self.object(name).map_err(hint))?))
        };
        self.names().map(object).collect()
    }

    /// As [`Self::objects`], for fields whose names are the names of rules.
    pub(crate) fn rules(&self, limit: usize) -> Result<Vec<(&'a str, Self)>, String> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let is_valid =
            |name: &str| (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed);
        if let Some(name) = self.names().find(|name| !is_valid(name)) {
            let text = "the name of a rule has 1 to 64 letters, digits, \"-\", \"_\" or \".\"";
            return Err(self.problem(name, text));
        }
        self.objects(limit)
    }

    /// Reads a field. `None` if it is missing.
    pub(crate) fn read<T>(
        &self,
        name: &str,
        expected: &str,
        convert: impl FnOnce(&'a Value) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let Some(value) = self.fields.get(name) else {
            return Ok(None);
        };
        let wrong = || self.problem(name, &format!("expected {expected}, got {}", shown(value)));
        convert(value).map(Some).ok_or_else(wrong)
    }

    pub(crate) fn required<T>(
        &self,
        name: &str,
        read: Result<Option<T>, String>,
    ) -> Result<T, String> {
        read?.ok_or_else(|| self.problem(name, "this field is required"))
    }

    pub(crate) fn object(&self, name: &str) -> Result<Option<Self>, String> {
        let fields = self.read(name, "an object", Value::as_object)?;
        let path = format!("{}{name:.64}.", self.path);
        Ok(fields.map(|fields| Self { path, fields }))
    }

    pub(crate) fn text(&self, name: &str) -> Result<Option<&'a str>, String> {
        let text = |value: &'a Value| value.as_str().filter(|text| !text.is_empty());
        self.read(name, "a text that is not empty", text)
    }

    pub(crate) fn count(&self, name: &str) -> Result<Option<u64>, String> {
        self.read(name, "a whole number, not negative", Value::as_u64)
    }

    pub(crate) fn switch(&self, name: &str) -> Result<Option<bool>, String> {
        self.read(name, "true or false", Value::as_bool)
    }

    pub(crate) fn span(&self, name: &str) -> Result<Option<Span>, String> {
        let expected = "a duration like \"1h\" or \"30d\", up to 100 years";
        self.read(name, expected, |value| value::span(value).ok())
    }

    /// Returns the message for a field that cannot be used.
    pub(crate) fn problem(&self, name: &str, problem: &str) -> String {
        format!("{}{name:.64}: {problem}", self.path)
    }
}
