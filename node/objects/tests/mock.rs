//! A server on loopback that gives the answers which the real one of the tests cannot.

use parking_lot::Mutex;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;

pub(crate) const EMPTY_LIST: &str = "<ListBucketResult></ListBucketResult>";

/// Returns the status and the body for the head of a request.
type Answer = dyn Fn(&str) -> (u16, String) + Send + Sync;

pub(crate) struct Mock {
    pub(crate) url: String,
    /// The certificate of a server with TLS, in PEM.
    pub(crate) certificate: String,
    heads: Arc<Mutex<Vec<String>>>,
}

impl Mock {
    pub(crate) async fn start(
        scheme: &str,
        answer: impl Fn(&str) -> (u16, String) + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
        #[allow(deprecated, reason = "the program uses ring too")]
        let provider = tokio_rustls::rustls::crypto::ring::default_provider();
        let config = ServerConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key.into());
        let tls = (scheme == "https").then(|| TlsAcceptor::from(Arc::new(config.unwrap())));
        let mock = Self {
            url: format!("{scheme}://{}", listener.local_addr().unwrap()),
            certificate: made.cert.pem(),
            heads: Arc::default(),
        };
        let heads = mock.heads.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                match &tls {
                    None => serve(stream, &answer, &heads).await,
                    Some(tls) => match tls.accept(stream).await {
                        Ok(stream) => serve(stream, &answer, &heads).await,
                        Err(_) => None,
                    },
                };
            }
        });
        mock
    }

    /// Returns the heads of the requests since the last call.
    pub(crate) fn heads(&self) -> Vec<String> {
        std::mem::take(&mut self.heads.lock())
    }
}

async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    answer: &Answer,
    heads: &Mutex<Vec<String>>,
) -> Option<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head).await.ok()? > 2 {}
    let mut lines = head.lines();
    let len = lines.find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; len.unwrap_or(0)];
    stream.read_exact(&mut body).await.ok()?;
    let (status, body) = answer(&head);
    heads.lock().push(head);
    let text = format!(
        "HTTP/1.1 {status} X\r\nconnection: close\r\netag: \"1\"\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(text.as_bytes()).await.ok()?;
    stream.shutdown().await.ok()
}
