//! Reads certificates and keys from PEM files.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::parse_x509_certificate;

/// Limits a file. The bundle of all public CAs has a quarter of this.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why a certificate, a key or a CA cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot use {path}: {why}")]
pub struct TlsError {
    path: PathBuf,
    why: String,
}

/// The content of a file. It has no `Debug`, because it may hold a key.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Pem {
    path: PathBuf,
    text: Vec<u8>,
}

impl Pem {
    pub(crate) fn read(path: &Path) -> Result<Self, TlsError> {
        let mut pem = Self {
            path: path.to_owned(),
            text: Vec::new(),
        };
        let file = File::open(path).map_err(|error| pem.error(error))?;
        let read = file.take(FILE_BYTES_MAX + 1).read_to_end(&mut pem.text);
        if read.map_err(|error| pem.error(error))? as u64 > FILE_BYTES_MAX {
            return Err(pem.error(format!("it is longer than {FILE_BYTES_MAX} bytes")));
        }
        if let Some(rest) = pem.text.strip_prefix("\u{feff}".as_bytes()) {
            pem.text = rest.to_vec();
        }
        Ok(pem)
    }

    pub(crate) fn error(&self, why: impl ToString) -> TlsError {
        TlsError {
            path: self.path.clone(),
            why: why.to_string(),
        }
    }

    /// Returns at least one certificate.
    pub(crate) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&self.text).collect();
        match all {
            Ok(all) if all.is_empty() => Err(self.lacks("certificate")),
            Ok(all) if all.iter().all(|one| expires(one).is_some()) => Ok(all),
            Ok(_) | Err(_) => Err(self.error("a certificate in it is damaged")),
        }
    }

    pub(crate) fn key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        if self.text.windows(9).any(|word| word == b"ENCRYPTED") {
            return Err(self.error("the key is encrypted; decrypt it with `openssl pkey`"));
        }
        PrivateKeyDer::from_pem_slice(&self.text).map_err(|_| self.lacks("private key"))
    }

    pub(crate) fn roots(&self) -> Result<RootCertStore, TlsError> {
        let mut roots = RootCertStore::empty();
        for certificate in self.certificates()? {
            roots.add(certificate).map_err(|error| self.error(error))?;
        }
        Ok(roots)
    }

    fn lacks(&self, what: &str) -> TlsError {
        self.error(match self.text.contains(&0) {
            true => format!("it is UTF-16 or binary; save the {what} as PEM text in UTF-8"),
            false => format!("it holds no {what} in the PEM format"),
        })
    }
}

/// Returns the end of a certificate, in seconds since 1970.
pub(crate) fn expires(certificate: &CertificateDer<'_>) -> Option<i64> {
    let (_, parsed) = parse_x509_certificate(certificate).ok()?;
    Some(parsed.validity().not_after.timestamp())
}

pub(crate) fn subject(certificate: &CertificateDer<'_>) -> String {
    let parsed = parse_x509_certificate(certificate);
    parsed.map_or_else(
        |_| String::new(),
        |(_, parsed)| parsed.subject().to_string(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng, SeedableRng};

    fn read(bytes: &[u8]) -> Result<Pem, TlsError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        Pem::read(file.path())
    }

    fn made() -> (String, String) {
        let made = rcgen::generate_simple_self_signed(["a".to_owned()]).unwrap();
        (made.cert.pem(), made.signing_key.serialize_pem())
    }

    #[test]
    fn a_file_is_read_as_editors_save_it_or_the_error_names_the_cause() {
        let (certificate, key) = made();
        let windows = format!("\u{feff}{certificate}{key}").replace('\n', "\r\n");
        let both = read(windows.as_bytes()).unwrap();
        assert!(both.certificates().is_ok() && both.key().is_ok());
        let wide: Vec<u8> = key.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let encrypted = key.replace("PRIVATE", "ENCRYPTED PRIVATE");
        for (bytes, cause) in [
            (&wide[..], "UTF-16"),
            (encrypted.as_bytes(), "is encrypted"),
            (certificate.as_bytes(), "no private key"),
        ] {
            let error = read(bytes).unwrap().key().unwrap_err();
            assert!(error.to_string().contains(cause), "{error}");
        }
        let longest = vec![b' '; FILE_BYTES_MAX as usize + 1];
        assert!(read(&longest[1..]).is_ok() && read(&longest).is_err());
    }

    #[test]
    fn random_changes_give_certificates_or_an_error() {
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        let (certificate, _) = made();
        let mut refused = 0;
        for _ in 0..2_000 {
            let mut text = certificate.clone().into_bytes();
            let at = random.random_range(0..text.len());
            text[at] = random.random();
            let path = PathBuf::new();
            match (Pem { path, text }).certificates() {
                Ok(all) => assert!(all.iter().all(|one| expires(one).is_some())),
                Err(_) => refused += 1,
            }
        }
        assert!(refused > 1_000, "{refused}");
    }
}
