use super::*;
use crate::tls::VERSIONS;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    SigningKey,
};
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig, version};
use tokio_rustls::{TlsAcceptor, TlsConnector};

struct Party {
    params: CertificateParams,
    key: KeyPair,
}

impl Party {
    fn new(name: &str, is_ca: IsCa) -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = is_ca;
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        Self { params, key }
    }

    fn ca(name: &str) -> Self {
        Self::new(name, IsCa::Ca(BasicConstraints::Unconstrained))
    }

    fn self_signed(&self) -> rcgen::Certificate {
        self.params.self_signed(&self.key).unwrap()
    }

    /// rcgen writes only version 3. Version 1 lacks the version, and ends with the public key.
    fn issue_version_1(&self, client: &Party) -> CertificateDer<'static> {
        let issuer = Issuer::from_params(&self.params, &self.key);
        let newer = client.params.signed_by(&client.key, &issuer).unwrap();
        let parsed = parse(newer.der()).unwrap();
        let signed = parsed.tbs_certificate.as_ref();
        let version = signed.windows(5).position(|it| it == [0xa0, 3, 2, 1, 2]);
        let key = parsed.public_key().raw;
        let end = signed.windows(key.len()).position(|it| it == key).unwrap() + key.len();
        let signed = element(0x30, &signed[version.unwrap() + 5..end]);
        let signature = element(3, &[&[0][..], &self.key.sign(&signed).unwrap()].concat());
        let ecdsa_with_sha256 = vec![0x30, 10, 6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2];
        element(0x30, &[signed, ecdsa_with_sha256, signature].concat()).into()
    }
}

fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let head = match u16::try_from(content.len()).unwrap().to_be_bytes() {
        [0, low @ 0..0x80] => vec![tag, low],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    [&head, content].concat()
}

fn trusting(certificates: &[&rcgen::Certificate]) -> Arc<ClientCas> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let text: String = certificates.iter().map(|it| it.pem()).collect();
    std::fs::write(&file, text).unwrap();
    Arc::new(ClientCas::new(Some(&Pem::read(file.path()).unwrap())).unwrap())
}

#[test]
fn version_1_needs_the_signature_of_a_listed_ca_and_a_valid_time() {
    let (ca, single) = (Party::ca("ca"), Party::new("single", IsCa::ExplicitNoCa));
    let cas = trusting(&[&ca.self_signed(), &single.self_signed()]);
    let mut client = Party::new("client", IsCa::NoCa);
    let check = |issuer: &Party, client: &Party| {
        cas.check(&issuer.issue_version_1(client), &[], UnixTime::now())
    };
    assert_eq!(check(&ca, &client), Ok(()));
    for issuer in [&Party::ca("ca"), &single] {
        assert!(check(issuer, &client).unwrap_err().contains("version 1"));
    }
    client.params.not_after = rcgen::date_time_ymd(2000, 1, 1);
    assert!(check(&ca, &client).unwrap_err().contains("expired"));
}

#[test]
fn a_self_signed_certificate_passes_only_if_it_is_listed_and_for_clients() {
    let mut server = Party::ca("server");
    server.params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let parties = [Party::ca("own"), server, Party::ca("own")];
    let [own, server, twin] = parties.map(|party| party.self_signed());
    let cas = trusting(&[&own, &server]);
    let passes = |it: &rcgen::Certificate| cas.check(it.der(), &[], UnixTime::now()).is_ok();
    assert_eq!([&own, &server, &twin].map(passes), [true, false, false]);
}

#[tokio::test]
async fn the_handshake_requires_the_key_of_a_certificate_of_version_1() {
    let (ca, client) = (Party::ca("ca"), Party::new("client", IsCa::NoCa));
    let identity = |certificate, key: &KeyPair| {
        let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let key = provider().key_provider.load_private_key(key).unwrap();
        Arc::new(SingleCertAndKey::from(CertifiedKey::new(
            vec![certificate],
            key,
        )))
    };
    let own = rcgen::generate_simple_self_signed(["a".to_owned()]).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(own.cert.der().clone()).unwrap();
    let server = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect(VERSIONS)
        .with_client_cert_verifier(trusting(&[&ca.self_signed()]))
        .with_cert_resolver(identity(own.cert.der().clone(), &own.signing_key));
    let server = TlsAcceptor::from(Arc::new(server));
    for version in [&version::TLS12, &version::TLS13] {
        for (key, passes) in [(&client.key, true), (&ca.key, false)] {
            let config = ClientConfig::builder_with_provider(provider())
                .with_protocol_versions(&[version])
                .expect(VERSIONS)
                .with_root_certificates(roots.clone())
                .with_client_cert_resolver(identity(ca.issue_version_1(&client), key));
            let (near, far) = tokio::io::duplex(1 << 16);
            let connect =
                TlsConnector::from(Arc::new(config)).connect("a".try_into().unwrap(), near);
            let (accepted, _connected) = tokio::join!(server.accept(far), connect);
            assert_eq!(
                accepted.is_ok(),
                passes,
                "{version:?}: {:?}",
                accepted.err()
            );
        }
    }
}
