//! The URL of a store. An error never repeats it, because a wrong one may hold a credential.

use crate::StoreError;
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use std::fmt;
use std::path::Path;

/// Leaves room for the names of objects in S3's 1,024 bytes.
const PREFIX_BYTES_MAX: usize = 500;
const ENCODED: &AsciiSet = &CONTROLS.add(b' ').add(b'%').add(b'?').add(b'#');

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scheme {
    S3,
    Google,
    Azure,
    File,
}

impl Scheme {
    const ALL: [Self; 4] = [Self::S3, Self::Google, Self::Azure, Self::File];

    fn name(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Google => "gs",
            Self::Azure => "az",
            Self::File => "file",
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Address {
    pub(crate) scheme: Scheme,
    /// Empty for a folder.
    pub(crate) bucket: String,
    /// Has no `/` at either end.
    pub(crate) prefix: String,
}

impl Address {
    pub(crate) fn parse(url: &str) -> Result<Self, StoreError> {
        let (scheme, rest) = url.trim().split_once("://").unwrap_or_default();
        let is_it = |known: &Scheme| known.name().eq_ignore_ascii_case(scheme);
        let Some(scheme) = Scheme::ALL.into_iter().find(is_it) else {
            return Err(refusal(
                "must begin with s3://, gs://, az:// or file:///; for another S3 server, set \
                 AWS_ENDPOINT_URL",
            ));
        };
        let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
        if rest.contains(['?', '#']) || (scheme != Scheme::File && rest.contains('@')) {
            return Err(refusal(
                "must not contain `?`, `#` or `@`; give credentials and the region in the \
                 provider's variables",
            ));
        }
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        let is_bucket = bucket.starts_with(|first: char| first.is_ascii_alphanumeric())
            && bucket.len() <= 255
            && bucket.bytes().all(is_plain);
        let path = match scheme {
            Scheme::File if bucket.is_empty() => percent_decode_str(path)
                .decode_utf8()
                .map_err(|_| refusal("must be UTF-8"))?,
            Scheme::File => return Err(refusal("needs an absolute path, as in file:///backups")),
            // The providers' own commands decode nothing here.
            Scheme::S3 | Scheme::Google | Scheme::Azure if is_bucket => path.into(),
            Scheme::S3 | Scheme::Google | Scheme::Azure => {
                return Err(refusal("needs a bucket's name, as in s3://bucket/prefix"));
            }
        };
        let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
        let is_odd = |part: &&str| {
            matches!(*part, "." | "..") || part.contains(char::is_control) || part.trim() != *part
        };
        if parts.iter().any(is_odd) {
            return Err(refusal(
                "must not have the parts `.` and `..`, control characters, or a space beside a `/`",
            ));
        }
        let prefix = parts.join("/");
        if prefix.len() > PREFIX_BYTES_MAX {
            let why = format!("must not have a path of more than {PREFIX_BYTES_MAX} bytes");
            return Err(refusal(&why));
        }
        if scheme == Scheme::File && prefix.is_empty() {
            return Err(refusal("needs a folder, as in file:///backups"));
        }
        Ok(Self {
            scheme,
            bucket: bucket.to_owned(),
            prefix,
        })
    }

    /// Returns the folder of a `file` URL.
    pub(crate) fn folder(&self) -> Option<std::path::PathBuf> {
        (self.scheme == Scheme::File).then(|| Path::new("/").join(&self.prefix))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.scheme.name(), self.bucket)?;
        if self.scheme == Scheme::File {
            write!(f, "/{}", utf8_percent_encode(&self.prefix, ENCODED))
        } else if self.prefix.is_empty() {
            Ok(())
        } else {
            write!(f, "/{}", self.prefix)
        }
    }
}

fn refusal(why: &str) -> StoreError {
    StoreError::Refused(format!("the URL of an object store {why}"))
}

/// Checks the URL of a store, and returns its normal form, which has no `/` at its end.
pub fn clean_url(url: &str) -> Result<String, StoreError> {
    Address::parse(url).map(|address| address.to_string())
}

/// Returns the URL of a folder, which need not exist.
pub fn folder_url(dir: &Path) -> Result<String, StoreError> {
    let unusable =
        |why: &dyn fmt::Display| StoreError::Refused(format!("{}: {why}", dir.display()));
    let whole = std::path::absolute(dir).map_err(|error| unusable(&error))?;
    // Only the file system knows where `..` leads.
    let resolved = whole.ancestors().find_map(|above| {
        let rest = whole.strip_prefix(above).ok()?;
        Some(above.canonicalize().ok()?.join(rest))
    });
    let path = resolved.as_deref().and_then(Path::to_str);
    let path = path.ok_or_else(|| unusable(&"the path is not UTF-8"))?;
    clean_url(&format!("file://{}", utf8_percent_encode(path, ENCODED)))
}
