//! Turns the library's errors into ours.
//!
//! Their texts have whole URLs and answers, in which stores repeat key ids, signatures and tokens.
//! So only a status, a code, a region and the system's own words are taken from them.

use crate::StoreError;
use crate::address::Scheme;
use object_store::Error;
use object_store::client::HttpError;
use std::io;

/// The longest code or region that is shown.
const WORD_BYTES_MAX: usize = 40;

/// Explains why `action` has failed for the object or folder `name`.
pub(crate) fn explain(
    place: &str,
    scheme: Scheme,
    action: &str,
    name: &str,
    error: &Error,
) -> StoreError {
    let first: &(dyn std::error::Error + 'static) = error;
    let causes: Vec<_> = std::iter::successors(Some(first), |cause| cause.source()).collect();
    let root = causes.last().map(ToString::to_string).unwrap_or_default();
    let call = format!("cannot {action} {name}");
    let say = |why: &str| format!("{place}: {}: {why}", call.trim_end());
    if causes.iter().any(|cause| cause.is::<HttpError>()) {
        return if root.contains("certificate") {
            StoreError::Refused(say(&format!(
                "{root}; check the endpoint, or name its CA in SSL_CERT_FILE"
            )))
        } else {
            StoreError::Unavailable(say(&format!("the store is unreachable: {root}")))
        };
    }
    if scheme == Scheme::File {
        return match error {
            Error::NotFound { .. } => StoreError::NotFound(name.to_owned()),
            Error::AlreadyExists { .. } => StoreError::Exists(name.to_owned()),
            _ if root.starts_with("Wanted range") => StoreError::TooShort(name.to_owned()),
            _ if causes.iter().any(|cause| is_forbidden(*cause)) => StoreError::Refused(say(&root)),
            _ => StoreError::Unavailable(say(&root)),
        };
    }
    let text = error.to_string();
    let status = text.split_once("status code: ");
    let status = status.and_then(|(_, rest)| rest.get(..3)?.parse::<u16>().ok());
    let code = element(&text, "Code").unwrap_or_default();
    let answer = format!("{} {code}", status.unwrap_or_default());
    let answer = answer.trim_end();
    let is_missing = matches!(error, Error::NotFound { .. });
    match (status, code) {
        (_, "NoSuchKey" | "BlobNotFound") if action != "list" => {
            StoreError::NotFound(name.to_owned())
        }
        // Azure deletes in batches, whose answers have another form.
        (None, "") if is_missing && action == "delete" => StoreError::NotFound(name.to_owned()),
        (Some(304 | 412), _) | (_, "BlobAlreadyExists") => StoreError::Exists(name.to_owned()),
        (Some(416), _) => StoreError::TooShort(name.to_owned()),
        (None, _) if root.starts_with("Wanted range") => StoreError::TooShort(name.to_owned()),
        (Some(408 | 409 | 429 | 500 | 502..), _)
        | (_, "RequestTimeout" | "IncompleteBody" | "BadDigest" | "XAmzContentSHA256Mismatch") => {
            StoreError::Unavailable(say(&format!("the store answers {answer}")))
        }
        (Some(status), _) => {
            let why = refusal(status, code, element(&text, "Region"));
            StoreError::Refused(say(&format!("{why} ({answer})")))
        }
        (None, _) if text.contains("Received redirect") => {
            StoreError::Refused(say(&refusal(301, "", None)))
        }
        (None, _) if text.contains("token file") || text.contains("federated token") => {
            StoreError::Refused(say("the file with the identity's token cannot be read"))
        }
        (None, _) => StoreError::Refused(say(
            "the answer is not that of an object store; check the endpoint and the credentials",
        )),
    }
}

fn is_forbidden(cause: &(dyn std::error::Error + 'static)) -> bool {
    use io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem};
    let kind = cause.downcast_ref::<io::Error>().map(io::Error::kind);
    matches!(kind, Some(PermissionDenied | ReadOnlyFilesystem))
}

fn refusal(status: u16, code: &str, region: Option<&str>) -> String {
    if let Some(region) = region {
        return format!("the bucket is in the region {region}; set AWS_REGION to that");
    }
    let why = match (status, code) {
        (_, "NoSuchBucket" | "ContainerNotFound" | "InvalidBucketName") => {
            "the bucket does not exist; check its name and the endpoint"
        }
        (300..=399, _) | (_, "AuthorizationHeaderMalformed" | "InvalidRegion") => {
            "the bucket is in another region; set AWS_REGION, and check the endpoint"
        }
        (_, "InvalidAccessKeyId") => "the store does not know the access key id",
        (_, "SignatureDoesNotMatch") => "the secret access key is wrong",
        (_, "ExpiredToken" | "InvalidToken" | "ExpiredTokenException" | "InvalidIdentityToken") => {
            "the token is wrong or has expired"
        }
        (_, "RequestTimeTooSkewed") => "the clock of this machine is wrong",
        (401, _) | (_, "AuthenticationFailed") => "the credentials are wrong",
        (403, _) => "the credentials do not allow this; check the bucket's name and its policy",
        (404, _) => "no bucket answers there; check its name and the endpoint",
        _ => "the store refuses the request",
    };
    why.to_owned()
}

/// Returns the word in an element of an XML answer.
fn element<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("<{name}>"))?;
    let (word, _) = rest.split_once('<')?;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    ((1..=WORD_BYTES_MAX).contains(&word.len()) && word.bytes().all(is_plain)).then_some(word)
}
