//! Speaks HTTP/1.1 and HTTP/2 on the connections of the HTTP port.

use axum::Router;
use axum::extract::Request;
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use steadfast_net::Listener;
use steadfast_raft::Watchdog;
use tower::ServiceExt;

/// These limits lie above those of all routes, so that a route refuses a request, and names its own
/// limit. The defaults of hyper are 100 headers, and 16 KiB of them with HTTP/2.
const HEADERS_MAX: usize = 256;
const HEAD_BYTES_MAX: u32 = 256 << 10;

/// Serves until it is dropped. Each request has the origin of its connection as an extension.
pub(super) async fn serve(mut listener: Listener, routes: Router) {
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http1().max_headers(HEADERS_MAX);
    builder.http2().max_header_list_size(HEAD_BYTES_MAX);
    let watchdog = Watchdog::current();
    loop {
        let connection = listener.accept().await;
        let (origin, routes) = (connection.origin().clone(), routes.clone());
        let service = hyper::service::service_fn(move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(origin.clone());
            routes.clone().oneshot(request)
        });
        let served = builder.serve_connection(TokioIo::new(connection), service);
        // An error or a panic ends only this connection.
        let (served, guard) = (served.into_owned(), watchdog.clone());
        watchdog.task(
            "HTTP connection",
            async move { drop(guard.call(served).await) },
        );
    }
}
