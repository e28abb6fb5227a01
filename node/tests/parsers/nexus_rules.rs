//! The rules and limits of the parsers of Nexus.

use serde_json::json;
use steadfast_nexus::answer::Answer;
use steadfast_nexus::client::callback_url;
use steadfast_nexus::message::Message;
use steadfast_nexus::{AllowedAddresses, failure, link};

#[test]
fn no_spelling_of_a_url_passes_a_pattern_for_another_address() {
    let allowed = AllowedAddresses::from_json(&json!([
        {"Pattern": "*.ours.test"},
        {"Pattern": "10.0.0.*", "AllowInsecure": true},
        {"Pattern": "Plain.test:81", "AllowInsecure": true},
    ]));
    for url in [
        "temporal://system",
        "https://A.OURS.test:443/x",
        "http://10.0.0.9:1",
        "http://plain.test:81",
    ] {
        assert_eq!(allowed.check_callback(url), Ok(()), "{url}");
    }
    for (url, why) in [
        ("http://a.ours.test", "insecure connections"),
        ("https://a.ours.test:444", "does not match"),
        ("https://a.ours.test.other.test", "does not match"),
        ("https://other.test/.ours.test", "does not match"),
        ("https://other.test?.ours.test", "does not match"),
        ("https://other.test#.ours.test", "does not match"),
        ("http://10.0.0.1.other.test", "does not match"),
        ("http://plain.test", "does not match"),
        ("https://a.ours.test@other.test", "user info"),
        ("http://plain.test:81@other.test", "user info"),
        ("https://other.test\\.ours.test", "parse"),
        ("https://other.test%2F.ours.test", "parse"),
        ("http://plain.test:65617", "invalid port"),
        ("temporal://system/x", "unknown scheme"),
        ("https:///a.ours.test", "missing host"),
    ] {
        let refusal = allowed.check_callback(url).unwrap_err();
        assert!(refusal.contains(why), "{url}: {refusal}");
    }
}

#[test]
fn the_template_takes_the_name_and_the_id_of_a_namespace_as_text() {
    let url = callback_url("h/{{.NamespaceName}}?i={{ .NamespaceID }}", "a/b", "7");
    assert_eq!(url.unwrap(), "h/a%2Fb?i=7");
    assert!(callback_url("h/{{.Other}}", "a", "7").is_err());
    assert!(callback_url("h/{{.NamespaceName", "a", "7").is_err());
}

#[test]
fn a_header_with_one_link_too_many_is_refused() {
    let links = |count| link::from_header(&vec!["<a>; type=b"; count].join(","));
    assert_eq!(links(link::LINKS_MAX).unwrap().len(), link::LINKS_MAX);
    assert_eq!(links(link::LINKS_MAX + 1), None);
}

#[test]
fn a_message_with_one_header_too_many_is_refused() {
    let read = |count: usize| {
        let message = Message::from_head("a:b\n".repeat(count).as_bytes(), Default::default());
        message.map(|it| it.headers.len())
    };
    assert_eq!((read(200), read(201)), (Some(200), None));
}

#[test]
fn a_failure_with_one_entry_of_metadata_too_many_is_refused() {
    let read = |count: usize| {
        let entries: Vec<_> = (0..count).map(|key| format!(r#""{key}":"v""#)).collect();
        let text = format!(r#"{{"metadata":{{{}}}}}"#, entries.join(","));
        failure::from_json(text.as_bytes()).map(|it| it.metadata.len())
    };
    assert_eq!((read(1_000), read(1_001)), (Some(1_000), None));
}

#[test]
fn a_long_chain_of_causes_is_cut() {
    for (sent, kept) in [(80, 80), (81, 80), (5_000, 80)] {
        let text = r#"{"message":"m","cause":"#.repeat(sent) + "null" + &"}".repeat(sent);
        let read = failure::from_nexus(&failure::from_json(text.as_bytes()).unwrap());
        let chain = std::iter::successors(Some(&read), |it| it.cause.as_deref());
        assert_eq!(chain.count(), kept);
    }
}

#[test]
fn the_status_decides_about_a_retry_unless_a_header_does() {
    let is_retried = |status, head: &str| {
        let message = Message::from_head(head.as_bytes(), Default::default()).unwrap();
        failure::is_retryable(&Answer { status, message }.read_error())
    };
    for status in [400, 401, 403, 404, 409, 501] {
        assert!(!is_retried(status, ""), "{status}");
        assert!(is_retried(status, "nexus-request-retryable:true\n"));
    }
    for status in [302, 408, 418, 429, 500, 502, 503, 520] {
        assert!(is_retried(status, ""), "{status}");
    }
    assert!(!is_retried(500, "nexus-request-retryable:false\n"));
}
