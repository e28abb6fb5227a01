//! Checks the certificates of clients. Go's library, and so Temporal, accepts two forms that webpki
//! refuses: a certificate of X.509 version 1, and one that is itself in the file of the CAs.

#[cfg(test)]
mod tests;

use crate::pem::{Pem, TlsError};
use crate::tls::{provider, verifier};
use std::sync::Arc;
use tokio_rustls::rustls::client::danger::HandshakeSignatureValid;
use tokio_rustls::rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key,
};
use tokio_rustls::rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime};
use tokio_rustls::rustls::server::NoClientAuth;
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme,
};
use x509_parser::certificate::X509Certificate;
use x509_parser::oid_registry::{OID_PKCS1_SHA1WITHRSA, OID_SHA1_WITH_RSA};
use x509_parser::parse_x509_certificate;
use x509_parser::x509::X509Version;

/// The handshake checks only that a client has the key of its certificate. [`ClientCas::check`]
/// follows right after it, so that a refused client can be told why.
#[derive(Debug)]
pub(crate) struct ClientCas {
    chains: Arc<dyn ClientCertVerifier>,
    listed: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ClientCas {
    /// Without a file, clients are not asked for a certificate.
    pub(crate) fn new(file: Option<&Pem>) -> Result<Self, TlsError> {
        let chains = file.map(verifier).transpose()?;
        Ok(Self {
            chains: chains.unwrap_or_else(|| Arc::new(NoClientAuth)),
            listed: file.map(Pem::certificates).transpose()?.unwrap_or_default(),
            algorithms: provider().signature_verification_algorithms,
        })
    }

    /// The error is the end of a sentence for the client.
    pub(crate) fn check(
        &self,
        own: &CertificateDer<'_>,
        rest: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), String> {
        let Err(error) = self.chains.verify_client_cert(own, rest, now) else {
            return Ok(());
        };
        let why = match parse(own) {
            Some(parsed) if self.listed.contains(own) => refusal_alone(&parsed, now),
            Some(parsed) if parsed.version() == X509Version::V1 => {
                let mut cas = self.listed.iter().filter_map(parse);
                match cas.any(|ca| has_issued(&ca, &parsed, now)) {
                    true => refusal_alone(&parsed, now),
                    false => Some(
                        "it is of X.509 version 1, so a CA of the server's file must sign it \
                         directly; or issue it with an extension",
                    ),
                }
            }
            Some(_) | None => return Err(error.to_string()),
        };
        why.map_or(Ok(()), |why| Err(why.to_owned()))
    }
}

fn parse<'der>(certificate: &'der CertificateDer<'_>) -> Option<X509Certificate<'der>> {
    parse_x509_certificate(certificate)
        .ok()
        .map(|(_, parsed)| parsed)
}

fn of_version_1<'der>(certificate: &'der CertificateDer<'_>) -> Option<X509Certificate<'der>> {
    parse(certificate).filter(|parsed| parsed.version() == X509Version::V1)
}

/// Returns what speaks against a certificate whose chain needs no check.
fn refusal_alone(certificate: &X509Certificate<'_>, now: UnixTime) -> Option<&'static str> {
    let validity = certificate.validity();
    let seconds = validity.not_before.timestamp()..=validity.not_after.timestamp();
    if !i64::try_from(now.as_secs()).is_ok_and(|now| seconds.contains(&now)) {
        return Some("it has expired, or is not valid yet");
    }
    let usage = certificate.extended_key_usage();
    let is_for_clients =
        usage.is_ok_and(|it| it.is_none_or(|it| it.value.client_auth || it.value.any));
    (!is_for_clients).then_some("its extended key usage lacks clientAuth")
}

fn has_issued(ca: &X509Certificate<'_>, certificate: &X509Certificate<'_>, now: UnixTime) -> bool {
    let algorithm = &certificate.signature_algorithm.algorithm;
    // The file may also list single clients, which must not issue further certificates.
    (ca.is_ca() || ca.version() == X509Version::V1 && ca.issuer() == ca.subject())
        && refusal_alone(ca, now).is_none()
        && ca.subject().as_raw() == certificate.issuer().as_raw()
        && ![OID_PKCS1_SHA1WITHRSA, OID_SHA1_WITH_RSA].contains(algorithm)
        && certificate.verify_signature(Some(ca.public_key())).is_ok()
}

impl ClientCertVerifier for ClientCas {
    fn offer_client_auth(&self) -> bool {
        self.chains.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chains.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(parsed) = of_version_1(certificate) else {
            return self
                .chains
                .verify_tls12_signature(message, certificate, signed);
        };
        let key = &parsed.public_key().subject_public_key.data;
        // In TLS 1.2, a scheme does not name the curve, so several algorithms can fit.
        let schemes = self.algorithms.mapping.iter();
        let fitting = schemes.filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = fitting.flat_map(|(_, algorithms)| *algorithms);
        match algorithms.any(|it| {
            it.verify_signature(key, message, signed.signature())
                .is_ok()
        }) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(parsed) = of_version_1(certificate) else {
            return self
                .chains
                .verify_tls13_signature(message, certificate, signed);
        };
        let key = SubjectPublicKeyInfoDer::from(parsed.public_key().raw);
        verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}
