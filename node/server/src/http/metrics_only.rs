//! The HTTP port of a command that is no node.

use axum::Router;
use axum::http::header;
use axum::routing::get;
use steadfast_net::Listener;

/// Serves the text of `page` as `/metrics`, until it is dropped.
pub async fn serve_metrics(
    listener: Listener,
    page: impl Fn() -> String + Clone + Send + Sync + 'static,
) {
    let kind = [(header::CONTENT_TYPE, "text/plain; version=0.0.4")];
    let metrics = get(move || std::future::ready((kind.clone(), page())));
    super::port::serve(listener, Router::new().route("/metrics", metrics)).await;
}
