//! Sends a history in the form that the SDKs' replayers read. Memory holds one page at a time.

use super::history::{self, Order, Page, Source};
use super::run::Run;
use crate::Site;
use crate::frame::View;
use crate::visit::Visit;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::header;
use steadfast_gateway::Payloads;
use tonic::Status;

/// Other views wait while a page is converted.
const PAGE_EVENTS: usize = 1000;
/// File systems allow 255 bytes.
const FILE_NAME_CHARS_MAX: usize = 100;

pub(crate) async fn send(visit: Visit) -> Response {
    let sent = begin(&visit).await;
    sent.unwrap_or_else(|status| visit.show(View::failed("Download the history", &status)))
}

async fn begin(visit: &Visit) -> Result<Response, Status> {
    let run = Run::describe(visit).await?;
    let source = Source::of(visit, &run);
    // An error of the first page can still be a page. A later one breaks the download off.
    let site = visit.site.clone();
    let (first, token) = read(&site, &source, Bytes::new()).await?;
    let rest = stream::try_unfold((site, source, token), |(site, source, token)| async move {
        if token.is_empty() {
            return Ok::<_, Status>(None);
        }
        // A turn for each page, so that a slow client holds none.
        let _turn = site.turns.take().await?;
        let (text, token) = read(&site, &source, token).await?;
        Ok(Some((text, (site, source, token))))
    });
    let body = Body::from_stream(stream::iter([Ok(first)]).chain(rest));
    let attachment = format!(
        "attachment; filename=\"{}.json\"",
        file_name(&run.execution.workflow_id)
    );
    let headers = [
        (header::CONTENT_TYPE, "application/json".to_owned()),
        (header::CONTENT_DISPOSITION, attachment),
    ];
    Ok((headers, body).into_response())
}

/// Returns the part of the file that a page makes, and the token of the next page.
async fn read(site: &Site, source: &Source, token: Bytes) -> Result<(Bytes, Bytes), Status> {
    let page = source.page(Order::OldestFirst, PAGE_EVENTS, token).await?;
    let next_token = page.next_token.clone();
    let bytes = page.events.iter().map(|event| event.bytes.len()).sum();
    let text = site.room.convert(bytes, move || write(&page)).await??;
    Ok((site.room.hold(text.into_bytes())?, next_token))
}

fn write(page: &Page) -> Result<String, Status> {
    let mut text = String::new();
    for event in &page.events {
        text += match event.id {
            1 => "{\"events\":[\n",
            _ => ",\n",
        };
        text += &history::to_json(&event.bytes, Payloads::Long)?;
    }
    if page.next_token.is_empty() {
        text += "\n]}\n";
    }
    Ok(text)
}

fn file_name(workflow_id: &str) -> String {
    let safe = |letter: char| {
        if letter.is_ascii_alphanumeric() || letter == '-' {
            letter
        } else {
            '_'
        }
    };
    workflow_id
        .chars()
        .take(FILE_NAME_CHARS_MAX)
        .map(safe)
        .collect()
}
