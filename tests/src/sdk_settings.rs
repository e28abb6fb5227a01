//! The `TEMPORAL_*` variables with which official SDKs and `steadfast` connect.

use crate::Error;
use crate::cluster::binary;
use crate::program::Program;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The variable with the API key.
pub const API_KEY: &str = "TEMPORAL_API_KEY";
/// The variable that switches TLS on or off.
pub const TLS: &str = "TEMPORAL_TLS";
/// The variable with the file of the server's CA.
pub const SERVER_CA: &str = "TEMPORAL_TLS_SERVER_CA_CERT_PATH";
/// The variable with the name that the server's certificate must have.
pub const SERVER_NAME: &str = "TEMPORAL_TLS_SERVER_NAME";
const CLIENT_CERTIFICATE: &str = "TEMPORAL_TLS_CLIENT_CERT_PATH";
const CLIENT_KEY: &str = "TEMPORAL_TLS_CLIENT_KEY_PATH";

/// A program may start slowly on a busy machine, and its SDK may retry for ten seconds.
const RUN_LIMIT: Duration = Duration::from_secs(90);

/// The settings of a client.
#[derive(Debug, Clone)]
pub struct Settings(BTreeMap<&'static str, OsString>);

/// The end of a program.
#[derive(Debug)]
pub struct Outcome {
    /// Whether the exit code was 0.
    pub succeeded: bool,
    /// The output and the errors.
    pub text: String,
}

impl Settings {
    /// Returns the settings for a connection without TLS.
    #[must_use]
    pub fn plaintext(address: &str) -> Self {
        Self(BTreeMap::new())
            .with("TEMPORAL_ADDRESS", address)
            .with("TEMPORAL_NAMESPACE", "default")
            // Hides the profiles of the user who runs the tests.
            .with("TEMPORAL_CONFIG_FILE", "/nonexistent/temporal.toml")
            .with(TLS, "false")
    }

    /// Returns the settings for the CA and the client certificate in a folder of `steadfast certs`.
    #[must_use]
    pub fn tls(address: &str, certs: &Path) -> Self {
        Self::plaintext(address)
            .with(TLS, "true")
            .with(SERVER_CA, certs.join("ca.pem"))
            .with_client_certificate(certs)
    }

    /// Sets a variable.
    #[must_use]
    pub fn with(mut self, name: &'static str, value: impl AsRef<OsStr>) -> Self {
        self.0.insert(name, value.as_ref().to_owned());
        self
    }

    /// Removes a variable.
    #[must_use]
    pub fn without(mut self, name: &str) -> Self {
        self.0.remove(name);
        self
    }

    /// Sets the client certificate in a folder of `steadfast certs`.
    #[must_use]
    pub fn with_client_certificate(self, certs: &Path) -> Self {
        self.with(CLIENT_CERTIFICATE, certs.join("client.pem"))
            .with(CLIENT_KEY, certs.join("client.key"))
    }

    /// Removes the client certificate.
    #[must_use]
    pub fn without_client_certificate(self) -> Self {
        self.without(CLIENT_CERTIFICATE).without(CLIENT_KEY)
    }

    /// Starts a program with these settings, and with no other `TEMPORAL_*` variable.
    ///
    /// # Errors
    /// [`Error::Program`] when the program can't be started.
    pub fn start(&self, mut command: Command) -> Result<Program, Error> {
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("TEMPORAL_") {
                command.env_remove(name);
            }
        }
        Program::start("client", command.envs(&self.0))
    }

    /// Runs a program with these settings to its end.
    ///
    /// # Errors
    /// [`Error`] when the program does not start or does not end.
    pub async fn run(&self, command: Command) -> Result<Outcome, Error> {
        let mut program = self.start(command)?;
        let succeeded = program.wait(RUN_LIMIT).await?.success();
        let text = program.lines_to_end().join("\n");
        Ok(Outcome { succeeded, text })
    }

    /// Creates an API key that may write in the namespace `default`. Uses the admin key in a folder
    /// of `steadfast certs`.
    ///
    /// # Errors
    /// [`Error::Program`] with the command's output.
    pub async fn create_key(&self, certs: &Path) -> Result<String, Error> {
        let mut command = Command::new(binary()?);
        command
            .args(["key", "create", "--owner", "tests"])
            .args(["--role", "default:write", "--api-key-file"])
            .arg(certs.join("admin-key"));
        let Outcome { succeeded, text } = self.run(command).await?;
        // The key is the only line of one word. Other lines are remarks on standard error.
        let is_key = |line: &&str| line.split_whitespace().count() == 1;
        let key = text.lines().find(is_key).filter(|_| succeeded);
        key.map(str::to_owned)
            .ok_or_else(|| Error::Program(format!("no key: {text}")))
    }
}

/// Creates the CAs and the certificates for nodes on loopback, and for a client.
///
/// # Errors
/// [`Error::Program`] with the command's output.
pub async fn create_certificates(certs: &Path) -> Result<(), Error> {
    let certs = certs.to_string_lossy();
    let args = ["certs", "--certs-dir", &certs, "--host", "127.0.0.1"];
    let answer = crate::command::steadfast(&args).await?;
    answer.succeeded().map(drop)
}
