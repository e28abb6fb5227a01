//! A payments server that honours `Idempotency-Key`, for the tests of the order example.

use crate::{Error, io, wait_for};
use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The charges of one order.
#[derive(Debug, Clone, Default)]
pub struct Charges {
    /// When each call arrived.
    pub calls: Vec<Instant>,
    /// How many times the card was charged. The idempotency key allows one at most.
    pub charged: u32,
}

#[derive(Debug, Default)]
struct Book {
    orders: BTreeMap<String, Charges>,
    failures: u32,
    delay: Duration,
}

#[derive(Debug, Clone)]
pub struct Payments {
    url: String,
    book: Arc<Mutex<Book>>,
}

impl Payments {
    /// Starts the server on a free port. It ends with the test's runtime.
    pub fn start() -> BoxFuture<'static, Result<Self, Error>> {
        Box::pin(async move {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
                .await
                .map_err(io("bind payments"))?;
            let url = format!(
                "http://{}",
                listener.local_addr().map_err(io("payments port"))?
            );
            let book = Arc::new(Mutex::new(Book::default()));
            let router = Router::new()
                .route("/payments", post(charge))
                .with_state(Arc::clone(&book));
            tokio::spawn(async move { axum::serve(listener, router).await });
            Ok(Self { url, book })
        })
    }

    /// Returns the server's URL.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Makes the first calls of each order fail with status 500.
    pub fn fail_first(&self, calls: u32) {
        self.with(|book| book.failures = calls);
    }

    /// Sets how long each call takes before it charges and answers.
    pub fn delay(&self, delay: Duration) {
        self.with(|book| book.delay = delay);
    }

    /// Returns an order's charges.
    #[must_use]
    pub fn charges(&self, order: &str) -> Charges {
        self.with(|book| book.orders.get(order).cloned().unwrap_or_default())
    }

    /// Waits until an order has this many calls.
    pub async fn wait_for_calls(&self, order: &str, count: usize) -> Result<(), Error> {
        wait_for(Duration::from_secs(60), async || {
            let charges = self.charges(order);
            let has_all = charges.calls.len() >= count;
            let missing = || Error::TimedOut(format!("{order}: {charges:?}"));
            has_all.then_some(()).ok_or_else(missing)
        })
        .await
    }

    fn with<T>(&self, action: impl FnOnce(&mut Book) -> T) -> T {
        action(&mut self.book.lock())
    }
}

async fn charge(
    State(book): State<Arc<Mutex<Book>>>,
    headers: HeaderMap,
) -> Result<String, StatusCode> {
    let key = headers
        .get("Idempotency-Key")
        .and_then(|value| value.to_str().ok());
    let key = key.ok_or(StatusCode::BAD_REQUEST)?.to_owned();
    let (fails, delay) = {
        let mut book = book.lock();
        let (failures, delay) = (book.failures, book.delay);
        let order = book.orders.entry(key.clone()).or_default();
        order.calls.push(Instant::now());
        (
            order.calls.len() <= usize::try_from(failures).unwrap_or(usize::MAX),
            delay,
        )
    };
    tokio::time::sleep(delay).await;
    if fails {
        return Err(StatusCode::INTERNAL_SERVER_ERROR);
    }
    let mut book = book.lock();
    let order = book.orders.entry(key.clone()).or_default();
    order.charged = 1;
    Ok(format!("receipt-{key}"))
}
