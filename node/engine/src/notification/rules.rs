//! The value of `steadfast.notifications`.

use crate::close_status::CloseStatus;
use crate::limits::Object;
use crate::tables::Run;
use serde_json::Value;
use std::collections::BTreeSet;

/// Limits the rules of a namespace, because the close of a run writes a record for each.
const RULES_MAX: usize = 8;
/// Servers and proxies refuse longer request lines.
const URL_BYTES_MAX: usize = 4_096;

/// Sorted by name.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct NotificationRules(pub(super) Vec<NotificationRule>);

#[derive(Debug, PartialEq)]
pub(super) struct NotificationRule {
    pub(super) name: String,
    pub(super) url: String,
    /// `None` selects all.
    statuses: Option<BTreeSet<CloseStatus>>,
    workflow_type: Option<String>,
    each_run: bool,
}

impl NotificationRules {
    pub(crate) fn parse(object: Object<'_>) -> Result<Self, String> {
        let rules = object.rules(RULES_MAX)?.into_iter();
        let rules = rules.map(|(name, fields)| NotificationRule::parse(name, fields));
        rules.collect::<Result<_, _>>().map(Self)
    }
}

impl NotificationRule {
    fn parse(name: &str, fields: Object<'_>) -> Result<Self, String> {
        let fields = fields.only(&["url", "status", "workflowType", "eachRun"])?;
        let expected = format!("an https:// or http:// URL of at most {URL_BYTES_MAX} bytes");
        let url = fields.required("url", fields.read("url", &expected, url))?;
        let expected = format!("a list with some of {}", CloseStatus::NAMES.join(", "));
        let statuses = fields.read("status", &expected, statuses)?;
        let each_run = fields.switch("eachRun")?.unwrap_or(false);
        let continued = CloseStatus::ContinuedAsNew;
        if !each_run && statuses.as_ref().is_some_and(|it| it.contains(&continued)) {
            let text = "no workflow ends as ContinuedAsNew; for such runs, add \"eachRun\": true";
            return Err(fields.problem("status", text));
        }
        Ok(Self {
            name: name.to_owned(),
            url: url.to_owned(),
            statuses,
            workflow_type: fields.text("workflowType")?.map(str::to_owned),
            each_run,
        })
    }

    pub(super) fn selects(&self, run: &Run, ends_chain: bool) -> bool {
        let has_status = |statuses: &BTreeSet<CloseStatus>| {
            CloseStatus::of_workflow(run.status).is_some_and(|it| statuses.contains(&it))
        };
        (ends_chain || self.each_run)
            && self.statuses.as_ref().is_none_or(has_status)
            && (self.workflow_type.as_ref()).is_none_or(|name| *name == run.workflow_type)
    }
}

/// The shell reads the parts of the URL, when it compares them with the allowed addresses.
fn url(value: &Value) -> Option<&str> {
    let url = value.as_str().filter(|url| url.len() <= URL_BYTES_MAX)?;
    let (scheme, rest) = url.split_once("://")?;
    let is_http = scheme.eq_ignore_ascii_case("https") || scheme.eq_ignore_ascii_case("http");
    let is_plain = rest.bytes().all(|byte| byte.is_ascii_graphic());
    (is_http && is_plain && !rest.is_empty()).then_some(url)
}

fn statuses(value: &Value) -> Option<BTreeSet<CloseStatus>> {
    let names = value.as_array().filter(|names| !names.is_empty())?;
    let status = |name: &Value| CloseStatus::parse(name.as_str()?);
    names.iter().map(status).collect()
}
