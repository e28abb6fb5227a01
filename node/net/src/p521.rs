//! Checks signatures of the curve P-521, which Go's library has and ring lacks. A node's own key
//! cannot be of this curve.

use p521::ecdsa::signature::hazmat::PrehashVerifier;
use p521::ecdsa::{Signature, VerifyingKey};
use ring::digest;
use std::sync::LazyLock;
use tokio_rustls::rustls::SignatureScheme;
use tokio_rustls::rustls::crypto::WebPkiSupportedAlgorithms;
use tokio_rustls::rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id,
};

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

static SHA512: P521 = P521(&digest::SHA512, alg_id::ECDSA_SHA512);
/// A CA can sign with each of these. OpenSSL takes SHA-256 by default.
static ALL: [Algorithm; 3] = [
    &SHA512,
    &P521(&digest::SHA384, alg_id::ECDSA_SHA384),
    &P521(&digest::SHA256, alg_id::ECDSA_SHA256),
];

/// ring's algorithms, and those of P-521.
pub(crate) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let known = crate::tls::ring_provider().signature_verification_algorithms;
    let handshake = (SignatureScheme::ECDSA_NISTP521_SHA512, &ALL[..1]);
    WebPkiSupportedAlgorithms {
        all: [known.all, &ALL].concat().leak(),
        mapping: [known.mapping, &[handshake]].concat().leak(),
    }
});

#[derive(Debug)]
struct P521(&'static digest::Algorithm, AlgorithmIdentifier);

impl SignatureVerificationAlgorithm for P521 {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let key = VerifyingKey::from_sec1_bytes(key).map_err(|_| InvalidSignature)?;
        let signature = Signature::from_der(signature).map_err(|_| InvalidSignature)?;
        key.verify_prehash(digest::digest(self.0, message).as_ref(), &signature)
            .map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::prelude::{BASE64_STANDARD, Engine};

    /// A public key, and its signatures of "text" by `openssl dgst` in the order of [`ALL`].
    const KEY: &str = "BAFtoyF9vS/UUk3itGh7OPAyndSEiTO7e9KoCQTAzlizZSUmKyu4LG1khHWwGnOaqWBPO4zXpEpffHMmB8KZWA8ZJAHTZD5nKqMcwdMn4y6m5I+TntleayHU4gYfsEiQ5b17hbAf6GgLoAxeByJ6LtDPsSTHKfaDGVGGO4zhiyn7un2qRQ==";
    const SIGNATURES: [&str; 3] = [
        "MIGHAkIB9SxRChNB7Z/QxWdXD1f7dGiwFdTZTSh+AqpYGSRGw6GKmDV7LVlnIyg6zVUWqewcgkwt8ud46QIjsbFIS/DMl+MCQX7zO1GhRA0yukpUtlOzkcsbyMjeT79GQIwgIzqVq3KHEYbmuPOKIbJtQuX95y56vQZQKIYgQtdZnpTb7I3bv9CZ",
        "MIGIAkIBD7RCzMr/QeYSW5OXGVCXm3mwqTIr8asnak4z9nPNFpw3FGf8s55eiaclpi9MZIM65XrZl4QzzGmy1fKal4iGmwACQgDrG/V2+H5ZWkhnYoO/sDBp8ekEW1jAAEuGMjhNgNYooybZsDrxLpx/00A6/IqU1iNz8UgpCeUGpdGBz+Rc1V2VZg==",
        "MIGIAkIAk6akXBnIRpOj803LCHhiSvgX5t53nCea98ni19+zN1ex6yYk/HCKgnrv6rF97xAAvNczT7MHhIPeuneyhIYykykCQgDwbrrDvbQDAdVYusaQciUSqqRzdLZ+DvI0MsgshRXkx0jMr6j0YNfFuswFOgisB61mpTFt+/vN90Wm+TTGZq/BbQ==",
    ];

    #[test]
    fn only_the_signature_of_this_text_and_this_hash_holds() {
        let key = BASE64_STANDARD.decode(KEY).unwrap();
        for (signed_with, signature) in SIGNATURES.iter().enumerate() {
            let signature = BASE64_STANDARD.decode(signature).unwrap();
            for (at, algorithm) in ALL.iter().enumerate() {
                let holds = |text| algorithm.verify_signature(&key, text, &signature).is_ok();
                assert_eq!([holds(b"text"), holds(b"texT")], [at == signed_with, false]);
            }
            assert!(
                ALL[0]
                    .verify_signature(&key[1..], b"text", &signature)
                    .is_err()
            );
        }
    }
}
