//! Where the credentials come from. `open` sends no request.

use crate::mock::{EMPTY_LIST, Mock};
use crate::{changed, options, refusal};
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::fs;
use steadfast_objects::{Options, StoreError, check, open};

const CREDENTIALS: &str = "\u{feff}# Saved on Windows\r\n[default]\r\naws_access_key_id=USUAL\r\n\
    aws_secret_access_key=hid#den\r\n\r\n[ prod ] ; ours\r\n  AWS_ACCESS_KEY_ID = PROD # new\r\n\
    \x20 aws_secret_access_key: hidden\r\n  aws_session_token = TOKEN==\r\n";
const CONFIG: &str = "[profile prod]\nregion = eu-west-1\ns3 =\n  region = nested\n\
    [profile role]\nrole_arn = arn\nsource_profile = default\n";

async fn listing() -> Mock {
    Mock::start("http", |_| (200, EMPTY_LIST.to_owned())).await
}

/// Returns the head of the last request of a check.
async fn request(mock: &Mock, url: &str, options: &Options) -> String {
    check(&*open(url, options).unwrap()).await.unwrap();
    mock.heads().pop().unwrap()
}

#[tokio::test]
async fn variables_come_first_and_then_the_profile() {
    let (mock, home) = (listing().await, tempfile::tempdir().unwrap());
    fs::create_dir(home.path().join(".aws")).unwrap();
    fs::write(home.path().join(".aws/credentials"), CREDENTIALS).unwrap();
    fs::write(home.path().join(".aws/config"), CONFIG).unwrap();
    let with = |more: &[(&str, &str)]| {
        let home = home.path().to_str().unwrap();
        options(&[&[("HOME", home), ("AWS_ENDPOINT_URL", &mock.url)], more].concat())
    };
    let usual = request(&mock, "s3://b", &with(&[("AWS_ACCESS_KEY_ID", "")])).await;
    assert!(usual.contains("Credential=USUAL/") && usual.contains("/us-east-1/s3/"));
    let prod = request(&mock, "s3://b", &with(&[("AWS_PROFILE", "prod")])).await;
    for part in ["Credential=PROD/", "/eu-west-1/s3/", "token: TOKEN==\r"] {
        assert!(prod.contains(part), "{prod}");
    }
    let variables = with(&[
        ("AWS_PROFILE", "prod"),
        ("AWS_DEFAULT_REGION", "eu-north-1"),
        ("AWS_ACCESS_KEY_ID", "OWN\n"),
        ("AWS_SECRET_ACCESS_KEY", "hidden\n"),
    ]);
    let own = request(&mock, "s3://b", &variables).await;
    assert!(own.contains("Credential=OWN/") && own.contains("/eu-north-1/s3/"));
    assert!(!own.contains("TOKEN"), "{own}");

    for (variable, value, expected) in [
        ("AWS_PROFILE", "mistyped", "is in neither"),
        ("AWS_PROFILE", "role", "role_arn, which is not supported"),
        ("AWS_SECRET_ACCESS_KEY", "hidden", "set both"),
        ("AWS_REGION", "eu/hidden", "name of a region"),
        ("AWS_ENDPOINT_URL", "http://a:hidden@127.0.0.1", "endpoint"),
        ("AWS_ENDPOINT_URL", "127.0.0.1:9000", "endpoint"),
        ("AWS_SESSION_TOKEN", "hidden\nx", "AWS_SESSION_TOKEN"),
        ("AWS_UNSIGNED_PAYLOAD", "hidden", "settings are wrong"),
    ] {
        let answer = refusal(open("s3://b", &with(&[(variable, value)])));
        assert!(answer.contains(expected), "{answer}");
        assert!(!answer.contains("hidden"), "{answer}");
    }
}

#[test]
fn a_file_of_profiles_in_utf_16_is_named() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("credentials");
    let units = CREDENTIALS.encode_utf16().flat_map(u16::to_le_bytes);
    fs::write(&path, Vec::from_iter(units)).unwrap();
    let options = options(&[("AWS_SHARED_CREDENTIALS_FILE", path.to_str().unwrap())]);
    let refused = open("s3://bucket", &options).unwrap_err().to_string();
    assert!(
        refused.contains("credentials is no text in UTF-8"),
        "{refused}"
    );
}

#[test]
fn any_file_of_profiles_is_read_or_refused() {
    let (mut random, mut accepted) = (StdRng::seed_from_u64(1), 0);
    let file = tempfile::NamedTempFile::new().unwrap();
    let options = options(&[
        ("AWS_CONFIG_FILE", file.path().to_str().unwrap()),
        ("AWS_PROFILE", "prod"),
        ("AWS_ENDPOINT_URL", "http://127.0.0.1"),
    ]);
    for _ in 0..1_000 {
        let text = changed(&[CREDENTIALS, CONFIG].concat(), &mut random);
        fs::write(file.path(), text).unwrap();
        match open("s3://b", &options) {
            Ok(_) => accepted += 1,
            Err(error) => assert!(!error.to_string().contains("hidden"), "{error}"),
        }
    }
    assert!((100..1_000).contains(&accepted), "{accepted}");
}

#[tokio::test]
async fn the_metadata_service_is_asked_only_if_it_is_selected() {
    let service = Mock::start("http", |head| {
        let keys = r#"{"AccessKeyId": "MACHINE", "SecretAccessKey": "s", "Token": "t",
            "Expiration": "2999-01-01T00:00:00Z"}"#;
        let asks_for_keys = head.contains("security-credentials/role ");
        (200, if asks_for_keys { keys } else { "role" }.to_owned())
    })
    .await;
    let mock = listing().await;
    let mut options = options(&[
        ("AWS_ENDPOINT_URL", &mock.url),
        ("AWS_METADATA_ENDPOINT", &service.url),
        ("AZURE_MSI_ENDPOINT", &service.url),
        ("AZURE_STORAGE_ACCOUNT", "account"),
        ("AZURE_CLIENT_ID", "only-an-id"),
    ]);
    for url in ["s3://b", "gs://b", "az://b"] {
        let answer = refusal(open(url, &options));
        assert!(answer.contains("--object-store-instance-credentials"));
    }
    assert_eq!(service.heads(), [""; 0]);
    options.instance_credentials = true;
    let head = request(&mock, "s3://b", &options).await;
    assert!(head.contains("Credential=MACHINE/"), "{head}");
}

#[tokio::test]
async fn a_web_identity_gets_its_keys_by_tls_from_a_server_whose_ca_is_named() {
    let mock = Mock::start("https", |head| {
        let keys = "<R><AssumeRoleWithWebIdentityResult><Credentials><SessionToken>t</SessionToken>\
            <SecretAccessKey>s</SecretAccessKey><AccessKeyId>POD</AccessKeyId>\
            <Expiration>2999-01-01T00:00:00Z</Expiration></Credentials>\
            </AssumeRoleWithWebIdentityResult></R>";
        let asks_for_keys = head.contains("WebIdentityToken=hidden");
        (
            200,
            if asks_for_keys { keys } else { EMPTY_LIST }.to_owned(),
        )
    })
    .await;
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let other = rcgen::generate_simple_self_signed(["other".to_owned()]).unwrap();
    fs::write(path("ca"), other.cert.pem()).unwrap();
    let options = options(&[
        ("AWS_ENDPOINT_URL", &mock.url),
        ("AWS_ENDPOINT_URL_STS", &mock.url),
        ("AWS_ROLE_ARN", "arn"),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", &path("token")),
        ("AWS_CA_BUNDLE", &path("ca")),
    ]);
    let store = open("s3://b", &options).unwrap();
    let answer = refusal(check(&*store).await);
    assert!(answer.contains("identity's token"), "{answer}");
    fs::write(path("token"), "hidden").unwrap();
    let answer = refusal(check(&*store).await);
    assert!(answer.contains("certificate") && !answer.contains("hidden"));
    fs::write(path("ca"), &mock.certificate).unwrap();
    let head = request(&mock, "s3://b", &options).await;
    assert!(head.contains("Credential=POD/"), "{head}");
}

#[tokio::test]
async fn google_and_azure_get_their_credentials_and_name_a_missing_bucket() {
    let mock = Mock::start("http", |head| {
        let is_google = head.contains("Bearer hidden");
        let code = match (head.contains("/there/"), is_google) {
            (true, true) => "NoSuchKey",
            (false, true) => "NoSuchBucket",
            _ if !head.contains("sig=hidden") => return (403, String::new()),
            (true, false) => "BlobNotFound",
            (false, false) => "ContainerNotFound",
        };
        (404, format!("<Error><Code>{code}</Code>{head}</Error>"))
    })
    .await;
    let options = options(&[
        ("GOOGLE_BASE_URL", &mock.url),
        ("GOOGLE_BEARER_TOKEN", "hidden"),
        ("AZURE_STORAGE_ENDPOINT", &mock.url),
        ("AZURE_STORAGE_ACCOUNT", "account"),
        ("AZURE_STORAGE_SAS_TOKEN", "sig=hidden"),
    ]);
    for scheme in ["gs", "az"] {
        let there = open(&format!("{scheme}://there/prod"), &options).unwrap();
        let missing = there.get("a", None).await;
        assert_eq!(missing, Err(StoreError::NotFound("a".to_owned())));
        let mistyped = open(&format!("{scheme}://mistyped"), &options).unwrap();
        let answer = refusal(check(&*mistyped).await);
        assert!(answer.contains("the bucket does not exist"), "{answer}");
        assert!(!answer.contains("hidden"), "{answer}");
    }
}
