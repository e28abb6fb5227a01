//! S3 and compatible stores. The variables come first, then the profile, as in AWS's own command.

use super::aws_profile::Profile;
use super::{Connected, check_word, client, is_plain_http, no_credentials, retries, unusable};
use crate::Options;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, Checksum};
use object_store::{Certificate, ClientConfigKey, ClientOptions};

const KEYS: [(Key, &str); 3] = [
    (Key::AccessKeyId, "aws_access_key_id"),
    (Key::SecretAccessKey, "aws_secret_access_key"),
    (Key::Token, "aws_session_token"),
];
const WEB_IDENTITY: [(Key, &str); 3] = [
    (Key::RoleArn, "role_arn"),
    (Key::WebIdentityTokenFile, "web_identity_token_file"),
    (Key::RoleSessionName, "role_session_name"),
];
/// A profile with one of these means another identity than its keys, or than the machine's.
const UNSUPPORTED: [&str; 4] = [
    "role_arn",
    "credential_process",
    "sso_session",
    "sso_start_url",
];

pub(super) fn connect(bucket: &str, options: &Options) -> Result<Connected, String> {
    if bucket.ends_with("--x-s3") {
        return Err("a directory bucket does not list in order; use a usual bucket".to_owned());
    }
    let profile = Profile::read(options);
    let mut builder = AmazonS3Builder::new()
        .with_client_options(trusting(options, &profile)?)
        .with_checksum_algorithm(Checksum::SHA256);
    for (key, value) in options.settings("AWS_") {
        builder = builder.with_config(key, value);
    }
    for (key, name) in [(Key::Region, "region"), (Key::Endpoint, "endpoint_url")] {
        if let (None, Some(value)) = (builder.get_config_value(&key), profile.get(name)) {
            builder = builder.with_config(key, value);
        }
    }
    builder = with_credentials(builder, options, &profile)?;
    let get = |key| builder.get_config_value(&key);
    for (key, name) in KEYS {
        check_word(&name.to_ascii_uppercase(), get(key).as_deref())?;
    }
    let region = get(Key::Region).unwrap_or_else(|| "us-east-1".to_owned());
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if !region.bytes().all(is_plain) {
        return Err("AWS_REGION is not the name of a region, such as eu-west-1".to_owned());
    }
    let endpoint = get(Key::S3Endpoint).or_else(|| get(Key::Endpoint));
    let has_keys = get(Key::AccessKeyId).is_some();
    if is_plain_http(endpoint.as_deref())? {
        // With keys nothing needs TLS then, and a small container may have no CAs.
        let no_cas = Key::Client(ClientConfigKey::NoSystemCertificates);
        builder = builder
            .with_allow_http(true)
            .with_config(no_cas, has_keys.to_string());
    }
    let store = builder
        .with_bucket_name(bucket)
        .with_retry(retries())
        .with_config(Key::DisableBulkDelete, "true")
        .build();
    let way = match endpoint {
        Some(endpoint) => format!(" (region {region} at {endpoint})"),
        None => format!(" (region {region})"),
    };
    Ok((Box::new(store.map_err(|error| unusable(&error))?), way))
}

fn with_credentials(
    builder: AmazonS3Builder,
    options: &Options,
    profile: &Profile,
) -> Result<AmazonS3Builder, String> {
    let has = |key| builder.get_config_value(&key).is_some();
    if has(Key::AccessKeyId) != has(Key::SecretAccessKey) {
        return Err("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY".to_owned());
    }
    if has(Key::AccessKeyId) || (has(Key::RoleArn) && has(Key::WebIdentityTokenFile)) {
        return Ok(builder);
    }
    profile.check_exists()?;
    let is_in_profile = |source: &[(Key, &str); 3]| {
        let mut required = source.iter().take(2);
        required.all(|(_, name)| profile.get(name).is_some())
    };
    let unsupported = UNSUPPORTED.iter().find(|name| profile.get(name).is_some());
    let source = match unsupported {
        _ if is_in_profile(&WEB_IDENTITY) => WEB_IDENTITY,
        Some(name) => {
            return Err(format!(
                "the AWS profile has {name}, which is not supported; use keys or a web identity, \
                 or run `aws configure export-credentials`"
            ));
        }
        None if is_in_profile(&KEYS) => KEYS,
        None if options.instance_credentials => return Ok(builder),
        None => {
            let usual = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE";
            return Err(no_credentials(usual));
        }
    };
    let given = source.map(|(key, name)| Some((key, profile.get(name)?)));
    let given = given.into_iter().flatten();
    Ok(given.fold(builder, |builder, (key, value)| {
        builder.with_config(key, value)
    }))
}

/// Returns the client's options with the CAs of a private store.
fn trusting(options: &Options, profile: &Profile) -> Result<ClientOptions, String> {
    let Some(path) = options.get("AWS_CA_BUNDLE").or(profile.get("ca_bundle")) else {
        return Ok(client());
    };
    let pem = std::fs::read(path).map_err(|error| format!("the CA bundle {path}: {error}"))?;
    let certificates = Certificate::from_pem_bundle(&pem).unwrap_or_default();
    if certificates.is_empty() {
        return Err(format!("the CA bundle {path} has no certificate in PEM"));
    }
    let certificates = certificates.into_iter();
    Ok(certificates.fold(client(), ClientOptions::with_root_certificate))
}
