use super::key_set::{FETCH_PAUSE, KEYS_MAX, WAIT_LIMIT};
use super::*;
use crate::access::api_key::hash;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use rand::{Rng, SeedableRng};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
use serde_json::json;
use tempfile::NamedTempFile;

struct Issuer(&'static str, EcdsaKeyPair);

impl Issuer {
    fn new(id: &'static str) -> Self {
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::generate_pkcs8(&ES256, &random).expect("a key");
        let key = EcdsaKeyPair::from_pkcs8(&ES256, key.as_ref(), &random);
        Self(id, key.expect("a key"))
    }

    fn public(&self) -> Value {
        let (x, y) = self.1.public_key().as_ref()[1..].split_at(32);
        json!({"kid": self.0, "kty": "EC", "x": BASE64.encode(x), "y": BASE64.encode(y)})
    }

    fn token(&self, claims: &Value) -> String {
        self.signed(&json!({"alg": "ES256", "kid": self.0}), claims)
    }

    fn signed(&self, header: &Value, claims: &Value) -> String {
        let text = [header, claims].map(|part| BASE64.encode(part.to_string()));
        let text = text.join(".");
        let signature = self.1.sign(&SystemRandom::new(), text.as_bytes());
        format!("{text}.{}", BASE64.encode(signature.expect("a signature")))
    }
}

fn publish(file: &NamedTempFile, keys: &[Value]) {
    std::fs::write(file, json!({ "keys": keys }).to_string()).expect("a file");
}

fn trusting(issuer: &Issuer) -> (NamedTempFile, JwtOptions) {
    let file = NamedTempFile::new().expect("a file");
    publish(&file, &[json!({"kid": "x", "kty": "oct"}), issuer.public()]);
    let options = JwtOptions {
        sources: vec![KeySource::File(file.path().to_owned())],
        audience: None,
        issuer: None,
        permissions_claim: "permissions".to_owned(),
        permissions_regex: None,
    };
    (file, options)
}

async fn grants(jwt: &Jwt, token: &str) -> Result<Vec<String>, String> {
    let caller = jwt.verify(token, hash(token)).await;
    let caller = caller.map_err(|denied| denied.to_string())?;
    Ok(caller.grants.iter().map(Grant::to_string).collect())
}

#[tokio::test]
async fn permissions_become_roles_and_others_are_skipped() {
    let issuer = Issuer::new("one");
    let (_file, mut options) = trusting(&issuer);
    let permissions = json!([
        "a:read", "b:WRITE", "c:own", ":admin", 7, "admin@d", "e:f:read"
    ]);
    let token = issuer.token(&json!({"sub": "s", "aud": "any", "permissions": permissions}));
    let plain = grants(&Jwt::new(options.clone()), &token).await;
    assert_eq!(plain.unwrap(), ["a:read", "b:write"]);
    options.permissions_regex = Regex::new(r"^(?P<role>\w+)@(?P<namespace>\w+)$").ok();
    let matched = grants(&Jwt::new(options), &token).await;
    assert_eq!(matched.unwrap(), ["d:admin"]);
}

#[tokio::test]
async fn each_wrong_token_is_refused_with_its_cause() {
    let issuer = Issuer::new("one");
    let (_file, mut options) = trusting(&issuer);
    (options.audience, options.issuer) = (Some("us".to_owned()), Some("them".to_owned()));
    let (jwt, now) = (Jwt::new(options), get_current_timestamp());
    let good = json!({"sub": "s", "aud": ["us"], "iss": "them", "exp": now + 600});
    assert!(grants(&jwt, &issuer.token(&good)).await.is_ok());
    let with = |name: &str, value: Value| {
        let mut claims = good.clone();
        claims[name] = value;
        issuer.token(&claims)
    };
    let headed = |header| issuer.signed(&header, &good);
    for (token, cause) in [
        (with("exp", json!(now - 1)), "expired"),
        (with("exp", json!("never")), "accepted"),
        (with("nbf", json!(now + 600)), "not valid yet"),
        (with("iat", json!(now + 600)), "not valid yet"),
        (with("aud", json!("others")), "another audience"),
        (with("aud", Value::Null), "lacks the claim"),
        (with("iss", json!("others")), "another issuer"),
        (with("sub", json!(7)), "accepted"),
        (with("sub", json!("")), "missing or empty"),
        (with("pad", json!("x".repeat(TOKEN_BYTES_MAX))), "64 KiB"),
        (Issuer::new("one").token(&good), "signature"),
        (headed(json!({"alg": "HS256", "kid": "one"})), "algorithm"),
        (headed(json!({"alg": "RS256", "kid": "one"})), "signature"),
        (headed(json!({"alg": "none", "kid": "one"})), "nor a JWT"),
        (headed(json!({"alg": "ES256"})), "no `kid`"),
    ] {
        let error = grants(&jwt, &token).await.unwrap_err();
        assert!(error.contains(cause), "{cause}: {error}");
    }
}

#[tokio::test(start_paused = true)]
async fn new_keys_are_fetched_and_a_broken_source_refuses_nobody() {
    let (old, new) = (Issuer::new("old"), Issuer::new("new"));
    let (file, options) = trusting(&old);
    let (jwt, claims) = (Jwt::new(options), json!({"sub": "s"}));
    let (old_token, new_token) = (old.token(&claims), new.token(&claims));
    assert_eq!(jwt.reload().await, Ok(true));
    publish(&file, &vec![new.public(); KEYS_MAX + 1]);
    for pause in [FETCH_PAUSE / 2, FETCH_PAUSE] {
        tokio::time::advance(pause).await;
        let error = grants(&jwt, &new_token).await.unwrap_err();
        assert!(error.starts_with("cannot check"), "{error}");
        assert!(grants(&jwt, &old_token).await.is_ok());
    }
    assert!(jwt.reload().await.is_err());
    publish(&file, &[new.public()]);
    tokio::time::advance(FETCH_PAUSE).await;
    assert!(grants(&jwt, &new_token).await.is_ok());
    let error = grants(&jwt, &old_token).await.unwrap_err();
    assert!(error.contains("no key set has its `kid`"), "{error}");
}

#[tokio::test]
async fn a_token_with_a_random_change_is_refused() {
    let issuer = Issuer::new("one");
    let (_file, options) = trusting(&issuer);
    let (jwt, token) = (Jwt::new(options), issuer.token(&json!({"sub": "s"})));
    let mut random = rand::rngs::StdRng::seed_from_u64(1);
    for _ in 0..1_000 {
        let (mut changed, at) = (token.clone(), random.random_range(0..token.len()));
        changed.replace_range(at..=at, &random.random_range(' '..='é').to_string());
        assert_eq!(grants(&jwt, &changed).await.is_ok(), changed == token);
    }
}

#[tokio::test]
async fn a_caller_that_leaves_does_not_stop_the_fetch_of_the_keys() {
    use futures::FutureExt;
    let issuer = Issuer::new("one");
    let (_file, options) = trusting(&issuer);
    let (jwt, token) = (Jwt::new(options), issuer.token(&json!({"sub": "s"})));
    assert_eq!(grants(&jwt, &token).now_or_never(), None);
    assert_eq!(grants(&jwt, &token).await, Ok(Vec::new()));
}

#[tokio::test]
async fn one_token_more_than_the_cache_holds_is_accepted_too() {
    let issuer = Issuer::new("one");
    let (_file, options) = trusting(&issuer);
    let jwt = Jwt::new(options);
    for number in 0..=CACHED_MAX {
        let token = issuer.token(&json!({"sub": number.to_string()}));
        assert_eq!(grants(&jwt, &token).await, Ok(Vec::new()));
    }
    assert!(jwt.checked.len() <= CACHED_MAX);
}

#[tokio::test(start_paused = true)]
async fn the_fetch_from_an_issuer_that_never_answers_ends() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/keys", silent.local_addr().unwrap());
    let (_file, mut options) = trusting(&Issuer::new("one"));
    options.sources = vec![url.parse().unwrap()];
    let jwt = Jwt::new(options);
    assert!(jwt.reload().await.unwrap_err().contains("is slow"));
    tokio::time::sleep(7 * WAIT_LIMIT).await;
    let error = jwt.reload().await.unwrap_err();
    assert!(error.starts_with("cannot fetch http"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_key_that_a_later_fetch_has_not_found_stays_refused() {
    let (_file, options) = trusting(&Issuer::new("one"));
    let (jwt, token) = (
        Jwt::new(options),
        Issuer::new("other").token(&json!({"sub": "s"})),
    );
    jwt.reload().await.unwrap();
    let refused = Denied::Token("no key set has its `kid`");
    for denied in [Denied::NewIssuerKey, refused.clone(), refused] {
        tokio::time::advance(FETCH_PAUSE * 3 / 5).await;
        assert_eq!(jwt.verify(&token, hash(&token)).await, Err(denied));
    }
}

#[test]
fn a_syntax_error_in_a_key_set_is_named_by_its_line() {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, "{\"keys\": [\n{},]}").unwrap();
    let error = KeySource::File(file.path().to_owned()).check_file();
    assert!(error.unwrap_err().contains("line 2"));
}
