//! The addresses of the pages. Ids travel in the query, where any text survives a round trip.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use maud::Render;
use std::collections::BTreeMap;
use std::fmt;
use tonic::Status;

pub(crate) const CLUSTER: &str = "/ui/cluster";
pub(crate) const CONNECT: &str = "/ui/connect";
pub(crate) const CONFIGURATION: &str = "/ui/configuration";
pub(crate) const NAMESPACES: &str = "/ui/namespaces";
pub(crate) const LOGIN: &str = "/ui/login";
pub(crate) const LOGOUT: &str = "/ui/logout";
pub(crate) const TASK_QUEUES: &str = "/ui/task-queues";
pub(crate) const LIMITS: &str = "/ui/limits";
pub(crate) const WORKFLOWS: &str = "/ui/workflows";
pub(crate) const ARCHIVE: &str = "/ui/workflows/archive";
pub(crate) const WORKFLOW: &str = "/ui/workflow";
pub(crate) const DOWNLOAD: &str = "/ui/workflow/history.json";
pub(crate) const START: &str = "/ui/start";
pub(crate) const SIGNAL: &str = "/ui/workflow/signal";
pub(crate) const QUERY: &str = "/ui/workflow/query";
pub(crate) const CANCEL: &str = "/ui/workflow/cancel";
pub(crate) const TERMINATE: &str = "/ui/workflow/terminate";
pub(crate) const RESET: &str = "/ui/workflow/reset";
pub(crate) const SCHEDULES: &str = "/ui/schedules";
pub(crate) const SCHEDULE: &str = "/ui/schedule";
pub(crate) const TRIGGER: &str = "/ui/schedule/trigger";
pub(crate) const BATCH_JOBS: &str = "/ui/batch-jobs";
pub(crate) const WORKERS: &str = "/ui/workers";
pub(crate) const DEPLOYMENTS: &str = "/ui/deployments";
pub(crate) const DEPLOYMENT: &str = "/ui/deployment";
pub(crate) const ENDPOINTS: &str = "/ui/nexus-endpoints";
pub(crate) const STYLE: &str = "/ui/page.css";
pub(crate) const SCRIPT: &str = "/ui/page.js";
pub(crate) const ICON: &str = "/ui/icon.svg";

/// No form has a quarter as many fields.
const FIELDS_MAX: usize = 64;

/// The fields of a query or a form.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Fields(BTreeMap<String, String>);

impl Fields {
    pub(crate) fn parse(encoded: &[u8]) -> Result<Self, Status> {
        let mut pairs = form_urlencoded::parse(encoded).into_owned();
        let fields = Self(pairs.by_ref().take(FIELDS_MAX).collect());
        match pairs.next() {
            None => Ok(fields),
            Some(_) => Err(Status::invalid_argument(format!(
                "The request has more than {FIELDS_MAX} fields."
            ))),
        }
    }

    /// Returns the empty text for a missing field.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// Returns the token that [`Address::page`] wrote.
    pub(crate) fn page_token(&self) -> Result<Bytes, Status> {
        let token = BASE64_URL_SAFE_NO_PAD.decode(self.get("page"));
        token.map(Bytes::from).map_err(|_| {
            Status::invalid_argument("The address is damaged. Open the first page again.")
        })
    }
}

/// A path of this site with its query.
#[derive(Clone)]
pub(crate) struct Address {
    pub(crate) path: String,
    pub(crate) query: Fields,
}

impl Address {
    pub(crate) fn new(path: &str) -> Self {
        Self {
            path: path.to_owned(),
            query: Fields::default(),
        }
    }

    /// Sets a field. The empty text removes it.
    pub(crate) fn with(mut self, name: &str, value: &str) -> Self {
        match value {
            "" => self.query.0.remove(name),
            _ => self.query.0.insert(name.to_owned(), value.to_owned()),
        };
        self
    }

    pub(crate) fn page(self, token: &[u8]) -> Self {
        self.with("page", &BASE64_URL_SAFE_NO_PAD.encode(token))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut query = form_urlencoded::Serializer::new(String::new());
        match query.extend_pairs(&self.query.0).finish().as_str() {
            "" => formatter.write_str(&self.path),
            query => write!(formatter, "{}?{query}", self.path),
        }
    }
}

impl Render for Address {
    fn render_to(&self, buffer: &mut String) {
        self.to_string().render_to(buffer);
    }
}

/// Returns the filter that compares a search attribute with a text.
pub(crate) fn equals(attribute: &str, value: &str) -> String {
    let value = value.replace('\\', "\\\\").replace('"', "\\\"");
    format!("{attribute} = \"{value}\"")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::random_texts;

    #[test]
    fn any_id_survives_an_address() {
        for id in random_texts(&["&", "=", "#", "%", "2F", "+", " ", "é", "\0", "?", "/"]) {
            let address = Address::new(WORKFLOW).with("id", &id).page(id.as_bytes());
            let uri: http::Uri = address.to_string().parse().unwrap();
            let fields = Fields::parse(uri.query().unwrap_or("").as_bytes()).unwrap();
            assert_eq!((uri.path(), fields.get("id")), (WORKFLOW, &*id));
            assert_eq!(fields.page_token().unwrap(), id.as_bytes());
        }
    }

    #[test]
    fn too_many_fields_are_refused() {
        assert!(Fields::parse("a=1&".repeat(FIELDS_MAX).as_bytes()).is_ok());
        assert!(Fields::parse("a=1&".repeat(FIELDS_MAX + 1).as_bytes()).is_err());
    }
}
