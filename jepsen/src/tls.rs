//! TLS on all channels of a run. A process runs one cluster, so the choice holds for the process.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use steadfast_net::Dialer;
use steadfast_sdk::client::{ConnectOptions, Pem, TlsOptions};

/// The folder of `steadfast certs`, and the folder for the nodes in it.
static FOLDERS: OnceLock<(PathBuf, PathBuf)> = OnceLock::new();

/// Makes one set of certificates for all hosts, and switches TLS on.
pub(crate) fn switch_on(binary: &Path, folder: &Path, hosts: &[String]) -> io::Result<()> {
    let mut certs = Command::new(binary);
    certs.args(["certs", "--host", &hosts.join("+")]);
    let made = certs.arg("--certs-dir").arg(folder).output()?;
    if !made.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&made.stderr)));
    }
    FOLDERS.get_or_init(|| (folder.to_owned(), folder.join(&hosts[0])));
    Ok(())
}

fn ca() -> Option<PathBuf> {
    FOLDERS.get().map(|(all, _)| all.join("ca.pem"))
}

/// Returns the option of `steadfast server`.
pub(crate) fn node_option() -> Option<String> {
    let (_, of_nodes) = FOLDERS.get()?;
    Some(format!("--tls-dir={}", of_nodes.display()))
}

/// Returns the option of a command that connects.
pub(crate) fn client_option() -> Option<String> {
    ca().map(|ca| format!("--tls-ca-path={}", ca.display()))
}

pub(crate) fn dialer() -> Dialer {
    ca().map_or(Dialer::Plaintext, Dialer::Trusting)
}

pub(crate) fn sdk_options() -> ConnectOptions {
    let mut options = ConnectOptions::default();
    options.tls = ca().map(|ca| {
        let mut tls = TlsOptions::default();
        tls.ca = Some(Pem::File(ca));
        tls
    });
    options
}
