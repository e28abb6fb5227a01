//! Gives the library its settings and credentials.
//!
//! Without credentials the library asks the instance's metadata service. So each provider refuses
//! before that, unless the operator has selected it.

mod aws;
mod aws_profile;

use crate::address::{Address, Scheme};
use crate::{Options, StoreError};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::local::LocalFileSystem;
use object_store::{BackoffConfig, ClientOptions, ObjectStore, RetryConfig};
use std::time::Duration;

/// The library's store, and how it is reached, for messages.
type Connected = (Box<dyn ObjectStore>, String);

pub(crate) fn connect(address: &Address, options: &Options) -> Result<Connected, StoreError> {
    // The library's HTTP client takes the provider of the process. One may be installed already.
    #[allow(
        deprecated,
        reason = "ring lacks post-quantum keys, but builds in seconds"
    )]
    let ring = tokio_rustls::rustls::crypto::ring::default_provider();
    ring.install_default().ok();
    let connected = match address.scheme {
        Scheme::S3 => aws::connect(&address.bucket, options),
        Scheme::Google => google(&address.bucket, options),
        Scheme::Azure => azure(&address.bucket, options),
        Scheme::File => {
            let files = LocalFileSystem::new().with_fsync(true);
            return Ok((Box::new(files), String::new()));
        }
    };
    connected.map_err(|why| StoreError::Refused(format!("{address}: {why}")))
}

/// Callers have their own loops, and want to report a failure soon.
fn retries() -> RetryConfig {
    RetryConfig {
        backoff: BackoffConfig::default(),
        max_retries: 2,
        retry_timeout: Duration::from_secs(10),
    }
}

/// Each call has a time limit of its own, by its size.
fn client() -> ClientOptions {
    ClientOptions::new().with_timeout_disabled()
}

fn no_credentials(usual: &str) -> String {
    format!(
        "there are no credentials; set {usual}, or select the machine's own with \
         --object-store-instance-credentials"
    )
}

/// Checks an endpoint. Returns whether it asks for plain HTTP.
fn is_plain_http(endpoint: Option<&str>) -> Result<bool, String> {
    let Some(endpoint) = endpoint else {
        return Ok(false);
    };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b":/._-[]".contains(&byte);
    let is_valid = endpoint.bytes().all(is_plain) && reqwest::Url::parse(endpoint).is_ok();
    match endpoint.split_once("://") {
        Some((scheme @ ("http" | "https"), rest)) if is_valid && !rest.starts_with('/') => {
            Ok(scheme == "http")
        }
        Some(_) | None => Err(
            "the endpoint must have the form https://HOST:PORT, without credentials and a query"
                .to_owned(),
        ),
    }
}

/// Refuses a value that a header cannot carry.
fn check_word(what: &str, value: Option<&str>) -> Result<(), String> {
    if value.is_some_and(|value| !value.bytes().all(|byte| byte.is_ascii_graphic())) {
        return Err(format!("{what} has a space or a character outside ASCII"));
    }
    Ok(())
}

/// The library and its parsers quote what they cannot read, and that may be a credential.
fn unusable(error: &object_store::Error) -> String {
    let text = error.to_string();
    let before_quote = text.split(['"', '`', '\'']).next().unwrap_or_default();
    format!("the settings are wrong: {}", before_quote.trim_end())
}

fn way(endpoint: Option<&str>) -> String {
    endpoint.map_or_else(String::new, |endpoint| format!(" (at {endpoint})"))
}

fn google(bucket: &str, options: &Options) -> Result<Connected, String> {
    use GoogleConfigKey as Key;
    let mut builder = GoogleCloudStorageBuilder::new().with_client_options(client());
    let usual = ".config/gcloud/application_default_credentials.json";
    let file = options.file("GOOGLE_APPLICATION_CREDENTIALS", usual);
    if let Some(file) = file.filter(|file| file.exists()) {
        builder = builder.with_application_credentials(file.to_string_lossy());
    }
    for (key, value) in options.settings("GOOGLE_") {
        builder = builder.with_config(key, value);
    }
    let token = options.get("GOOGLE_BEARER_TOKEN");
    check_word("GOOGLE_BEARER_TOKEN", token)?;
    let sources = [
        Key::ApplicationCredentials,
        Key::ServiceAccount,
        Key::ServiceAccountKey,
    ];
    let has = |key| builder.get_config_value(key).is_some();
    if !(sources.iter().any(has) || token.is_some() || options.instance_credentials) {
        return Err(no_credentials("GOOGLE_APPLICATION_CREDENTIALS"));
    }
    let endpoint = builder.get_config_value(&Key::BaseUrl);
    if is_plain_http(endpoint.as_deref())? {
        builder = builder.with_config(Key::Client(ALLOW_HTTP), "true");
    }
    let store = builder
        .with_bucket_name(bucket)
        .with_retry(retries())
        .with_disable_bulk_delete(true)
        .build();
    // The error would name the file, and people put the key itself where its path belongs.
    let store = store.map_err(|_| {
        "the credentials cannot be read; GOOGLE_APPLICATION_CREDENTIALS must name the JSON file \
         of a service account or a user, and the other GOOGLE_ variables must be valid"
    })?;
    Ok((Box::new(store), way(endpoint.as_deref())))
}

const ALLOW_HTTP: object_store::ClientConfigKey = object_store::ClientConfigKey::AllowHttp;

fn azure(container: &str, options: &Options) -> Result<Connected, String> {
    use AzureConfigKey as Key;
    let mut builder = MicrosoftAzureBuilder::new().with_client_options(client());
    // Azure's own command and hosts use these names, which the library does not know.
    let usual = [
        (Key::AccountName, "AZURE_STORAGE_ACCOUNT"),
        (Key::AccessKey, "AZURE_STORAGE_KEY"),
        (Key::MsiEndpoint, "IDENTITY_ENDPOINT"),
    ];
    let usual = usual.map(|(key, name)| Some((key, options.get(name)?)));
    for (key, value) in usual
        .into_iter()
        .flatten()
        .chain(options.settings("AZURE_"))
    {
        builder = builder.with_config(key, value);
    }
    let get = |key| builder.get_config_value(&key);
    let has = |key| get(key).is_some();
    check_word("the account's name", get(Key::AccountName).as_deref())?;
    check_word("AZURE_STORAGE_TOKEN", get(Key::Token).as_deref())?;
    let is_application = has(Key::ClientId)
        && has(Key::AuthorityId)
        && (has(Key::ClientSecret) || has(Key::FederatedTokenFile));
    let has_own = match get(Key::CredentialType).as_deref() {
        Some("managed_identity") => false,
        Some("auto") | None => {
            has(Key::AccessKey) || has(Key::SasKey) || has(Key::Token) || is_application
        }
        Some(_) => true,
    };
    if !has_own && !options.instance_credentials {
        let usual = "AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY";
        return Err(no_credentials(usual));
    }
    let endpoint = get(Key::Endpoint);
    if is_plain_http(endpoint.as_deref())? {
        builder = builder.with_allow_http(true);
    }
    let builder = builder.with_container_name(container).with_retry(retries());
    let store = builder.build().map_err(|error| unusable(&error))?;
    Ok((Box::new(store), way(endpoint.as_deref())))
}
