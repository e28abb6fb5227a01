//! How a client connects: TLS, an API key, and headers for each call.

mod tls;

pub use tls::{Pem, TlsOptions};

use crate::client::{ClientError, Measured};
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tonic::codegen::http::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};
use tonic::transport::Endpoint;

/// Largest headers taken from a server, in bytes. With HTTP/2's default of 16 KiB, an error with a long stack
/// trace would be lost.
const HEADER_BYTES_MAX: u32 = 1 << 20;

/// The options of a client's connections. By default they are plaintext, without a key.
///
/// ```no_run
/// # use steadfast_sdk::client::{Client, ConnectOptions, Pem, TlsOptions};
/// # async fn connect(key: String) -> Result<(), steadfast_sdk::client::ClientError> {
/// let mut tls = TlsOptions::default();
/// tls.ca = Some(Pem::File("certs/ca.pem".into()));
/// let mut options = ConnectOptions::default();
/// (options.tls, options.api_key) = (Some(tls), Some(key));
/// let client = Client::connect_with(&["steadfast.example:7233"], "default", &options).await?;
/// # Ok(()) }
/// ```
#[derive(Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConnectOptions {
    /// `None` for plaintext, also with an API key.
    pub tls: Option<TlsOptions>,
    /// An API key or a JWT.
    pub api_key: Option<String>,
    /// More headers for each call.
    pub headers: BTreeMap<String, String>,
    /// Replaces the address in the `:authority` of each call.
    pub authority: Option<String>,
}

impl std::fmt::Debug for ConnectOptions {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut fields = formatter.debug_struct("ConnectOptions");
        fields.field("tls", &self.tls).finish_non_exhaustive()
    }
}

/// The headers of all connections of a client.
#[derive(Debug, Clone, Default)]
pub(super) struct Headers(Arc<RwLock<HeaderMap>>);

impl Headers {
    pub(super) fn of(options: &ConnectOptions) -> Result<Self, String> {
        let headers = Self::default();
        for (name, value) in &options.headers {
            let parsed = HeaderName::try_from(name).ok().zip(secret(value));
            let (name, value) = parsed.ok_or_else(|| format!("the header {name:?} is invalid"))?;
            headers.0.write().insert(name, value);
        }
        if let Some(key) = &options.api_key {
            headers.set_api_key(key)?;
        }
        Ok(headers)
    }

    pub(super) fn set_api_key(&self, key: &str) -> Result<(), String> {
        let key = key.trim();
        let value = secret(&format!("Bearer {key}")).filter(|_| key.is_ascii());
        let value = value.ok_or("the API key has a character that no key has")?;
        self.0.write().insert(AUTHORIZATION, value);
        Ok(())
    }

    pub(super) fn add_to(&self, headers: &mut HeaderMap) {
        for (name, value) in self.0.read().iter() {
            headers.entry(name).or_insert_with(|| value.clone());
        }
    }
}

/// Returns a header's value that `Debug` does not show.
fn secret(text: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::try_from(text).ok()?;
    value.set_sensitive(true);
    Some(value)
}

impl ConnectOptions {
    /// Returns a connection for a generated gRPC client. It opens at the first call.
    ///
    /// # Errors
    /// [`ClientError`] when the address is not `HOST:PORT`, or when an option cannot be used.
    pub fn connection(&self, address: &str) -> Result<Measured, ClientError> {
        let headers = Headers::of(self).map_err(|why| unusable(address, why))?;
        self.open(address, "".into(), headers)
    }

    pub(super) fn open(
        &self,
        address: &str,
        namespace: Arc<str>,
        headers: Headers,
    ) -> Result<Measured, ClientError> {
        let mut endpoint = endpoint(address)
            .map_err(|source| ClientError::Address {
                address: address.to_owned(),
                source,
            })?
            .connect_timeout(Duration::from_secs(5))
            .tcp_nodelay(true)
            // Errors travel as headers, with their stack traces.
            .http2_max_header_list_size(HEADER_BYTES_MAX)
            .http2_keep_alive_interval(Duration::from_secs(10))
            .keep_alive_timeout(Duration::from_secs(5));
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let own = endpoint.uri().authority().map(|own| own.as_str());
        let origin = format!(
            "{scheme}://{}",
            self.authority.as_deref().or(own).unwrap_or("")
        );
        let origin = origin
            .parse()
            .map_err(|_| unusable(address, "the authority is invalid"))?;
        endpoint = endpoint.origin(origin);
        let channel = match &self.tls {
            Some(tls) => tls
                .channel(&endpoint)
                .map_err(|why| unusable(address, why))?,
            None => endpoint.connect_lazy(),
        };
        Ok(Measured::new(channel, namespace, headers))
    }
}

pub(super) fn unusable(address: &str, why: impl ToString) -> ClientError {
    ClientError::Unreachable {
        address: address.to_owned(),
        message: why.to_string(),
    }
}

/// Takes `HOST:PORT`. An address with `http://` may leave out the port 80.
fn endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    if address.starts_with("http://") {
        return Endpoint::from_shared(address.to_owned());
    }
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?;
    match endpoint.uri().port_u16() {
        Some(_) => Ok(endpoint),
        // Returns the error of an invalid address.
        None => Endpoint::from_shared(" ".to_owned()),
    }
}
