//! What a wrong URL and a failing store look like.

use crate::mock::Mock;
use crate::{changed, options, refusal};
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::sync::Arc;
use steadfast_objects::{Store, StoreError, check, clean_url, open};

fn s3_at(endpoint: &str) -> Arc<dyn Store> {
    let options = options(&[
        ("AWS_ENDPOINT_URL", endpoint),
        ("AWS_ACCESS_KEY_ID", "hidden-id"),
        ("AWS_SECRET_ACCESS_KEY", "hidden-secret"),
        ("AWS_SESSION_TOKEN", "hidden-token"),
    ]);
    open("s3://bucket/prod", &options).unwrap()
}

#[test]
fn a_wrong_url_is_refused_and_not_repeated() {
    let too_long = format!("s3://bucket/{}", "x".repeat(501));
    for url in [
        "s3://id:hidden@bucket/prod",
        "s3://id:hid/hidden@bucket/prod",
        "s3://hidden/x@bucket",
        "az://container/prod?sig=hidden",
        "https://id:hidden@host/bucket",
        "file://hidden/prod",
        "file:///hidden/../prod",
        "file:///",
        "s3:///hidden",
        "s3:/hidden",
        "hidden",
        &too_long,
    ] {
        assert!(!refusal(clean_url(url)).contains("hidden"), "{url}");
    }
    clean_url(&too_long[..too_long.len() - 1]).unwrap();
    assert_eq!(clean_url(" S3://bucket//a/\n").unwrap(), "s3://bucket/a");
    assert_eq!(clean_url("file:///a b/").unwrap(), "file:///a%20b");
}

#[test]
fn any_url_is_refused_or_has_a_normal_form() {
    let (mut random, mut accepted) = (StdRng::seed_from_u64(1), 0);
    for sample in ["s3://bucket/a/b", "file:///var/a%20b", "az://c"].repeat(3_000) {
        if let Ok(clean) = clean_url(&changed(sample, &mut random)) {
            assert_eq!(clean_url(&clean).as_ref(), Ok(&clean));
            accepted += 1;
        }
    }
    assert!((500..9_000).contains(&accepted), "{accepted}");
}

#[tokio::test]
async fn each_answer_of_a_store_is_named_without_the_credentials_that_it_repeats() {
    let region = "<Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region>";
    for (status, elements, expected) in [
        (400, region, "in the region eu-west-1"),
        (301, "", "in another region"),
        (400, "<Code>ExpiredToken</Code>", "has expired"),
        (403, "<Code>RequestTimeTooSkewed</Code>", "clock"),
        (403, "<Code>AccessDenied</Code>", "do not allow"),
        (404, "", "no bucket answers"),
        (501, "<Code>NotImplemented</Code>", "501 NotImplemented"),
    ] {
        let echo = move |head: &str| (status, format!("<Error>{elements}<A>{head}</A></Error>"));
        let mock = Mock::start("http", echo).await;
        let store = s3_at(&mock.url);
        for answer in [
            refusal(check(&*store).await),
            refusal(store.get("a", None).await),
            refusal(store.put("a", "x".into()).await),
            refusal(store.delete("a").await),
        ] {
            assert!(answer.contains(expected), "{answer}");
            assert!(!answer.contains("hidden"), "{answer}");
        }
        assert!(mock.heads()[0].contains("hidden-token"));
    }
}

#[tokio::test]
async fn a_write_has_a_checksum_and_two_retries() {
    let busy = |_: &str| (503, "<Error><Code>SlowDown</Code></Error>".to_owned());
    let mock = Mock::start("http", busy).await;
    let error = s3_at(&mock.url).put("a", "abc".into()).await.unwrap_err();
    assert!(matches!(&error, StoreError::Unavailable(text) if text.contains("503 SlowDown")));
    let heads = mock.heads();
    assert_eq!(heads.len(), 3);
    let checksum = "x-amz-checksum-sha256: ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=";
    assert!(heads[0].contains(checksum), "{heads:?}");
}

#[tokio::test(start_paused = true)]
async fn a_call_of_a_silent_store_ends() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let store = s3_at(&format!("http://{}", silent.local_addr().unwrap()));
    for error in [
        check(&*store).await.unwrap_err(),
        store.get("a", None).await.unwrap_err(),
        store.put("a", "x".into()).await.unwrap_err(),
        store.delete("a").await.unwrap_err(),
    ] {
        assert!(matches!(error, StoreError::Unavailable(_)), "{error:?}");
    }
}
