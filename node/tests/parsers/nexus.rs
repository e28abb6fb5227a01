//! The parsers of Nexus over HTTP. What one of them accepts must survive its writer.

use std::collections::BTreeMap;
use steadfast_nexus::answer::Answer;
use steadfast_nexus::client::callback_url;
use steadfast_nexus::completion::Completion;
use steadfast_nexus::message::{Message, parse_duration};
use steadfast_nexus::route::Call;
use steadfast_nexus::{AllowedAddresses, content, failure, link, request};

pub(super) const LINKS: &[&str] = &[
    "<temporal:///namespaces/n/workflows/a%2Fb/r/history?eventID=5&eventType=NexusOperationScheduled\
     &referenceType=EventReference>; type=\"temporal.api.common.v1.Link.WorkflowEvent\"",
    "<temporal:///namespaces/n/workflows/w/r/history?referenceType=RequestIdReference&requestID=a+b\
     &eventType=EVENT_TYPE_WORKFLOW_EXECUTION_STARTED>; type=temporal.api.common.v1.Link.WorkflowEvent",
    "<temporal:///namespaces/n/activities/a/r/details>;type=\"temporal.api.common.v1.Link.Activity\", \
     <https://example.com/a,b>; rel=x; type=\"other\"",
    "<temporal:///namespaces/n/nexus-operations/o/r/details>; \
     type=\"temporal.api.common.v1.Link.NexusOperation\"",
];

pub(super) fn links(text: &str) -> bool {
    let links = link::from_header(text).unwrap_or_default();
    for read in &links {
        let written = link::to_header(read).unwrap();
        assert_eq!(link::from_header(&written), Some(vec![read.clone()]));
    }
    let known = link::all_from_nexus(&links);
    assert_eq!(link::all_from_nexus(&link::all_to_nexus(&known)), known);
    !known.is_empty()
}

pub(super) const FAILURES: &[&str] = &[
    r#"{"message":"no","metadata":{"k":"v"},"details":[1.50,{"a":null}]}"#,
    r#"{"message":"","metadata":{"type":"nexus.HandlerError"},"details":{"type":"X","retryableOverride":false},"cause":{"message":"why"}}"#,
    r#"{"message":"a","stackTrace":"b","metadata":{"type":"temporal.api.failure.v1.Failure"},"details":{"new":1,"applicationFailureInfo":{"type":"T","nextRetryDelay":"1.5s"},"cause":{"message":"c"}}}"#,
    r#"{"message":"m","metadata":{"type":"nexus.OperationError"},"details":{"state":"canceled"}}"#,
];

pub(super) fn failures(input: &[u8]) -> bool {
    let Some(read) = failure::from_json(input) else {
        return false;
    };
    let parse = |it| failure::from_json(failure::to_json(it).as_bytes()).unwrap();
    assert_eq!(parse(&read), read);
    let converted = failure::from_nexus(&read);
    let written = failure::to_nexus(&converted);
    assert_eq!(failure::from_nexus(&parse(&written)), converted);
    true
}

pub(super) const URLS: &[&str] = &[
    "https://a.Example.com/x?y=1#z",
    "HTTPS://b.example.com:443",
    "http://127.0.0.1:8080/{x}",
    "http://[::1]:81/",
    "https://10.0.0.7:9/@a.example.com",
];

/// Whatever the URL is, only the hosts and ports of the patterns can be dialed.
pub(super) fn urls(url: &str) -> bool {
    let allowed = AllowedAddresses::from_json(&serde_json::json!([
        {"Pattern": "*.EXAMPLE.com"},
        {"pattern": "127.0.0.1:80*", "allowInsecure": true},
        {"Pattern": "[::1]:81", "AllowInsecure": true},
        {"Pattern": "10.0.0.*"},
    ]));
    assert!(AllowedAddresses::default().check(url).is_err());
    assert_eq!(callback_url(url, "a", "b").is_ok(), !url.contains("{{"));
    let Ok(address) = allowed.check(url) else {
        return false;
    };
    let socket = address.socket();
    let is_allowed = match socket.parse::<std::net::SocketAddr>() {
        Ok(_) if socket.starts_with("10.0.0.") => address.is_tls(),
        Ok(_) => socket.starts_with("127.0.0.1:80") || socket == "[::1]:81",
        Err(_) => address.is_tls() && socket.ends_with(".example.com:443"),
    };
    assert!(is_allowed && !socket.contains(['@', '/', '\\']), "{socket}");
    let target = address.target(&["..", "a/b?"], &[("c", "d&e")]);
    assert!(target.starts_with('/') && target.ends_with("c=d%26e"));
    assert!(target.contains("/%2E%2E/a%2Fb%3F?"), "{target}");
    true
}

/// The URL, the headers and the body, with a bar between them.
pub(super) const MESSAGES: &[&str] = &[
    "/nexus/endpoints/e/services/s/o%2Fp?callback=temporal%3A%2F%2Fsystem|content-type:application/json; \
     charset=utf-8\nnexus-callback-a:b\noperation-timeout:1.5s\nrequest-timeout:20ms\n|{\"token\":\"t\",\
     \"state\":\"running\"}",
    "/namespaces/n/task-queues/q/nexus-services/s/o/cancel?token=t|content-type:text/plain\ncontent-a:b\n|x",
    "/nexus/endpoints/e/services/s/o|content-type:application/x-protobuf; message-type=\"a.B\"\n|x",
    "/nexus/callback|nexus-operation-state:succeeded\ncontent-type:application/x-temporal-payload\n\
     nexus-operation-start-time:Sun, 06 Nov 1994 08:49:37 GMT\n\
     nexus-operation-close-time:2026-01-02T03:04:05.678Z\n|\x12\x01x",
    "/namespaces/n/nexus/callback|nexus-operation-state:canceled\ncontent-type:application/json\n\
     nexus-link:<a>; type=b\n|{\"message\":\"m\"}",
];

pub(super) fn messages(text: &str) -> bool {
    read_message(text).is_some()
}

fn read_message(text: &str) -> Option<()> {
    let (url, rest) = text.split_once('|')?;
    let (head, body) = rest.split_once('|')?;
    let message = Message::from_head(head.as_bytes(), body.to_owned().into())?;
    let timeout = message.header("request-timeout");
    assert!(parse_duration(timeout).is_none() || timeout.ends_with(['s', 'm']));
    if let Ok(payload) = content::read(&message) {
        assert_eq!(content::read(&content::write(Some(&payload))), Ok(payload));
    }
    for status in [200, 201, 302, 404, 424] {
        let message = message.clone();
        let is_read = Answer { status, message }.read_start().is_ok();
        assert!(!is_read || matches!(status, 200 | 201 | 424));
    }
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    let Some(operation) = Call::of(path, query)?.operation else {
        let read = Completion::read(&message).ok()?;
        // A callback's header cannot change the outcome, whatever its text is.
        let header = BTreeMap::from([("Nexus-Operation-State".to_owned(), body.to_owned())]);
        let written = read
            .write(&header)
            .or_else(|_| read.write(&BTreeMap::new()));
        let state = "nexus-operation-state";
        assert_eq!(written.unwrap().header(state), message.header(state));
        return Some(());
    };
    let read = request::read(&operation, &message, &[]).ok()?;
    assert!(read.header.keys().all(|it| !it.starts_with("content-")));
    let written = request::write(&read).ok()?;
    let mut values = written.headers.values();
    assert!(values.all(|value| !value.as_bytes().contains(&b'\n')));
    Some(())
}
