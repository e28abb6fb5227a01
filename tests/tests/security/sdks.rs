//! The official SDKs and Temporal's command line connect with TLS, a client certificate and a key.
//! Each wrong setting gets an error that names it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use steadfast_test_nodes::{Process, dev};
use steadfast_tests::cluster::binary;
use steadfast_tests::sdk_settings::{
    API_KEY, SERVER_CA, SERVER_NAME, Settings, create_certificates,
};
use steadfast_tests::skipped::report_skipped;
use steadfast_tests::{Error, sdk};
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);
const GREETING: &str = "RESULT Hello, Ada!";
/// Go and Java send no certificate whose CA the server has not asked for.
const NONE_OF_A_TRUSTED_CA: &str = "has none of a CA that the server trusts";

/// The texts that differ between clients.
struct Texts {
    success: &'static str,
    wrong_ca: &'static str,
    wrong_server_name: &'static str,
    other_client_ca: &'static str,
}

/// `steadfast dev`, which requires a client certificate and a key.
struct Server {
    process: Process,
    address: String,
    certs: PathBuf,
    folder: TempDir,
}

impl Server {
    fn start() -> Result<Self, Error> {
        let folder = tempfile::tempdir()?;
        let data = folder.path().join("data");
        let mut command = Command::new(binary()?);
        dev(&mut command, &data, 0)
            .args(["--nodes", "1", "--access-control"])
            .args(["--tls-client-auth", "required"]);
        let mut process = Process::start("dev", &mut command)?;
        let address = process.wait_for_file(&data.join("dev.json"), LIMIT, |text| {
            let file: serde_json::Value = serde_json::from_str(text).ok()?;
            file["grpc"].as_str().map(str::to_owned)
        })?;
        Ok(Self {
            process,
            address,
            certs: data.join("certs"),
            folder,
        })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // SIGTERM also ends the node. After the limit, the process is killed.
        self.process.stop(LIMIT).ok();
    }
}

/// Returns the key with another character near its end. The last one may hold only padding.
fn mistyped(key: &str) -> String {
    let (head, tail) = key.split_at(key.len() - 5);
    let other = if tail.starts_with('a') { 'b' } else { 'a' };
    format!("{head}{other}{}", &tail[1..])
}

/// Returns each wrong setting, with the text that its error must contain.
fn wrong_settings(
    address: &str,
    right: &Settings,
    key: &str,
    other_certs: &Path,
    texts: &Texts,
) -> [(Settings, &'static str); 7] {
    let right = || right.clone();
    [
        // Has no key, because with a key the Java SDK uses TLS whatever the variables say.
        (Settings::plaintext(address), "this port requires TLS"),
        (
            right().with(SERVER_CA, other_certs.join("ca.pem")),
            texts.wrong_ca,
        ),
        (
            right().with(SERVER_NAME, "other.example"),
            texts.wrong_server_name,
        ),
        (
            right().without_client_certificate(),
            "this port requires a client certificate",
        ),
        (
            right().with_client_certificate(other_certs),
            texts.other_client_ca,
        ),
        (right().without(API_KEY), "The call has no API key or token"),
        (
            right().with(API_KEY, mistyped(key)),
            "The API key is not known",
        ),
    ]
}

/// Runs a client with the right settings, and with each wrong one.
async fn check(client: impl Fn() -> Result<Command, Error>, texts: Texts) -> Result<(), Error> {
    let server = Server::start()?;
    let other_certs = server.folder.path().join("other");
    create_certificates(&other_certs).await?;
    let keyless = Settings::tls(&server.address, &server.certs);
    let key = keyless.create_key(&server.certs).await?;
    let right = keyless.with(API_KEY, &key);
    let outcome = right.run(client()?).await?;
    assert!(
        outcome.succeeded && outcome.text.contains(texts.success),
        "{}",
        outcome.text
    );
    for (wrong, cause) in wrong_settings(&server.address, &right, &key, &other_certs, &texts) {
        let outcome = wrong.run(client()?).await?;
        assert!(
            !outcome.succeeded && outcome.text.contains(cause),
            "no error {cause:?} with {wrong:?}:\n{}",
            outcome.text
        );
    }
    Ok(())
}

/// The Python SDK and the workers of the TypeScript SDK share a core in Rust.
const CORE_TEXTS: Texts = Texts {
    success: GREETING,
    wrong_ca: "InvalidCertificate(UnknownIssuer)",
    wrong_server_name: "InvalidCertificate(NotValidForName",
    other_client_ca: "the client certificate is not accepted",
};

const GO_TEXTS: Texts = Texts {
    success: GREETING,
    wrong_ca: "certificate signed by unknown authority",
    wrong_server_name: "not other.example",
    other_client_ca: NONE_OF_A_TRUSTED_CA,
};

#[tokio::test]
async fn python_connects_and_names_each_wrong_setting() -> Result<(), Error> {
    check(|| sdk::python("connect.py"), CORE_TEXTS).await
}

#[tokio::test]
async fn typescript_connects_and_names_each_wrong_setting() -> Result<(), Error> {
    check(|| sdk::typescript("connect.js"), CORE_TEXTS).await
}

#[tokio::test]
async fn go_connects_and_names_each_wrong_setting() -> Result<(), Error> {
    let client = || {
        let mut command = sdk::go("everything")?;
        command.arg("connect");
        Ok(command)
    };
    check(client, GO_TEXTS).await
}

#[tokio::test]
async fn java_connects_and_names_each_wrong_setting() -> Result<(), Error> {
    if sdk::java("Connect")?.is_none() {
        return Ok(());
    }
    let client = || Ok(sdk::java("Connect")?.expect("Java is installed"));
    let texts = Texts {
        success: GREETING,
        wrong_ca: "unable to find valid certification path",
        wrong_server_name: "No subject alternative DNS name matching other.example",
        other_client_ca: NONE_OF_A_TRUSTED_CA,
    };
    check(client, texts).await
}

#[tokio::test]
async fn temporal_command_connects_and_names_each_wrong_setting() -> Result<(), Error> {
    let program = sdk::folder()?.join("temporal/bin/temporal");
    if !program.exists() {
        report_skipped("Temporal's command line: it comes with micromamba, which is missing");
        return Ok(());
    }
    let client = || {
        let mut command = Command::new(&program);
        command
            .args(["workflow", "start", "--type", "Hello"])
            .args(["--task-queue", "greetings", "--disable-config-file"]);
        Ok(command)
    };
    let texts = Texts {
        success: "Running execution",
        ..GO_TEXTS
    };
    check(client, texts).await
}
