//! Tests the texts that other SDKs and the server send: time-outs, tokens and links.

use super::{link, timeout, token};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::time::Duration;
use steadfast_proto::temporal::common::v1::link::workflow_event::{
    EventReference, Reference, RequestIdReference,
};
use steadfast_proto::temporal::common::v1::link::{Variant, WorkflowEvent};
use steadfast_proto::temporal::enums::v1::EventType;

#[test]
fn durations_are_read_as_go_writes_them() {
    for (text, millis) in [
        ("8.5s", 8_500),
        ("250ms", 250),
        ("1m30s", 90_000),
        ("-3s", 0),
    ] {
        assert_eq!(timeout::parse(text), Some(Duration::from_millis(millis)));
    }
    for text in [
        "",
        "5",
        "s",
        "1.2.3s",
        "1d",
        "1s2",
        "99999999999999999999999h",
    ] {
        assert_eq!(timeout::parse(text), None, "{text}");
    }
}

#[test]
fn a_token_is_that_of_other_sdks_and_holds_in_its_namespace_only() {
    // {"t":1,"ns":"a","wid":"b"}
    let text = "eyJ0IjoxLCJucyI6ImEiLCJ3aWQiOiJiIn0";
    assert_eq!(token::encode("a", "b"), text);
    assert_eq!(token::workflow_id(text, "a").as_deref(), Some("b"));
    assert_eq!(token::workflow_id(text, "other"), None);
    assert_eq!(token::workflow_id(&token::encode("a", ""), "a"), None);
}

#[test]
fn a_link_is_that_of_the_server() {
    let event = WorkflowEvent {
        namespace: "shop".to_owned(),
        workflow_id: "a/b c".to_owned(),
        run_id: "r-1".to_owned(),
        reference: Some(Reference::EventRef(EventReference {
            event_id: 5,
            event_type: EventType::NexusOperationScheduled as i32,
        })),
    };
    let mut link = link::to_nexus(&event);
    assert_eq!(
        link.url,
        "temporal:///namespaces/shop/workflows/a%2Fb%20c/r-1/history\
         ?eventID=5&eventType=NexusOperationScheduled&referenceType=EventReference"
    );
    let long = "EVENT_TYPE_NEXUS_OPERATION_SCHEDULED";
    link.url = link.url.replace("NexusOperationScheduled", long);
    let read = link::from_nexus(&link).and_then(|link| link.variant);
    assert_eq!(read, Some(Variant::WorkflowEvent(event)));
}

#[test]
fn random_text_survives_tokens_and_links_and_breaks_no_parser() {
    let letters: Vec<char> = "019.-smhµ/%?&=#+ \"\\é\n".chars().collect();
    let mut random = ChaCha8Rng::seed_from_u64(36);
    for _ in 0..2_000 {
        let length = random.random_range(1..12);
        let letter = |_| letters[random.random_range(0..letters.len())];
        let text: String = (0..length).map(letter).collect();
        let encoded = token::encode(&text, &text);
        assert_eq!(token::workflow_id(&encoded, &text).as_ref(), Some(&text));
        assert_eq!(token::workflow_id(&text, &text), None);
        assert!(timeout::parse(&text).is_none() || text.ends_with(['s', 'm', 'h']));
        let event = WorkflowEvent {
            namespace: text.clone(),
            workflow_id: text.clone(),
            run_id: text.clone(),
            reference: Some(Reference::RequestIdRef(RequestIdReference {
                request_id: text.clone(),
                event_type: EventType::WorkflowExecutionOptionsUpdated as i32,
            })),
        };
        let mut link = link::to_nexus(&event);
        let read = link::from_nexus(&link).and_then(|link| link.variant);
        assert_eq!(read, Some(Variant::WorkflowEvent(event)));
        link.url = format!("temporal:///namespaces/{text}");
        assert_eq!(link::from_nexus(&link), None);
    }
}
