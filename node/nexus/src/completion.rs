//! The request with which a handler reports the end of an asynchronous operation.

use crate::message::{
    CONTENT_PREFIX, CONTENT_TYPE, LINK, Message, OPERATION_STATE, OPERATION_TOKEN,
};
use crate::{content, failure};
use prost::Message as _;
use prost_types::Timestamp;
use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::Link;

const START_TIME: &str = "nexus-operation-start-time";
const CLOSE_TIME: &str = "nexus-operation-close-time";
/// The year 10000, which an HTTP date cannot hold.
const SECONDS_END: u64 = 253_402_300_800;

#[derive(Debug, Clone, PartialEq)]
pub struct Completion {
    pub outcome: Outcome,
    /// Empty if the handler names none.
    pub operation_token: String,
    /// HTTP keeps only its whole seconds.
    pub start_time: Option<Timestamp>,
    pub close_time: Option<Timestamp>,
    pub links: Vec<Link>,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    Succeeded(Option<Payload>),
    Failed(Failure),
    Canceled(Failure),
}

impl Outcome {
    /// Returns the size of the part that becomes JSON.
    pub(crate) fn bytes_to_convert(&self) -> usize {
        match self {
            Self::Succeeded(_) => 0,
            Self::Failed(failure) | Self::Canceled(failure) => failure.encoded_len(),
        }
    }
}

impl Completion {
    /// Writes the request. The callback's `headers` may name the token, the times and the links,
    /// but cannot change the outcome.
    pub fn write(&self, headers: &BTreeMap<String, String>) -> Result<Message, String> {
        let of_failure = |it| Message::of_json(failure::to_json(&failure::to_nexus(it)));
        let (mut message, state) = match &self.outcome {
            Outcome::Succeeded(result) => (content::write(result.as_ref()), "succeeded"),
            Outcome::Failed(failure) => (of_failure(failure), "failed"),
            Outcome::Canceled(failure) => (of_failure(failure), "canceled"),
        };
        if !self.operation_token.is_empty() {
            message.set(OPERATION_TOKEN, &self.operation_token)?;
        }
        let seconds = self.start_time.and_then(|it| it.seconds.try_into().ok());
        if let Some(seconds) = seconds.filter(|seconds: &u64| *seconds < SECONDS_END) {
            let time = UNIX_EPOCH + Duration::from_secs(seconds);
            message.set(START_TIME, &httpdate::fmt_http_date(time))?;
        }
        if let Some(time) = self.close_time {
            message.set(CLOSE_TIME, &time.to_string())?;
        }
        for (name, value) in headers {
            if !name.to_ascii_lowercase().starts_with(CONTENT_PREFIX) {
                message.set(name, value)?;
            }
        }
        if !message.headers.contains_key(LINK) {
            message.set_links(&self.links);
        }
        message.set_static(OPERATION_STATE, state);
        Ok(message)
    }

    /// Reads a request. The error says what is wrong with it.
    pub fn read(message: &Message) -> Result<Self, String> {
        let failure = |canceled| match message.failure() {
            Some(failure) => Ok(failure::unsuccessful(&failure, canceled)),
            None if message.is_json() => Err("failed to read Failure from request body".to_owned()),
            None => Err(format!(
                "invalid request content type: {:?}",
                message.header(CONTENT_TYPE)
            )),
        };
        let outcome = match message.header(OPERATION_STATE) {
            "succeeded" => Outcome::Succeeded(Some(content::read(message)?)),
            "failed" => Outcome::Failed(failure(false)?),
            "canceled" => Outcome::Canceled(failure(true)?),
            other => return Err(format!("invalid request operation state: {other:?}")),
        };
        let time = |name: &str, parse: fn(&str) -> Option<Timestamp>| match message.header(name) {
            "" => Ok(None),
            text => parse(text)
                .map(Some)
                .ok_or_else(|| format!("failed to parse the header {name}")),
        };
        let http_date = |text: &str| Some(httpdate::parse_http_date(text).ok()?.into());
        let rfc_3339 = |text: &str| text.is_ascii().then(|| text.parse().ok())?;
        Ok(Self {
            outcome,
            operation_token: message.header(OPERATION_TOKEN).to_owned(),
            start_time: time(START_TIME, http_date)?,
            close_time: time(CLOSE_TIME, rfc_3339)?,
            links: message.links()?,
        })
    }
}
