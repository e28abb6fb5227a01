//! Tests that the payload codec encodes the failure of a query, whatever failed.

use crate::worker::history::Events;
use crate::worker::server::{ScriptedServer, run_with};
use futures::future::{BoxFuture, FutureExt, ready};
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::QueryResultType;
use steadfast_sdk::codec::{CodecError, Payload, PayloadCodec};
use steadfast_sdk::failure::wire::DefaultFailureConverter;
use steadfast_sdk::{ClientOptions, DataConverter, Result, workflow};

/// Replaces the data of each payload.
struct Hiding;

impl PayloadCodec for Hiding {
    fn encode(
        &self,
        mut payloads: Vec<Payload>,
    ) -> BoxFuture<'_, Result<Vec<Payload>, CodecError>> {
        for payload in &mut payloads {
            payload.data = "hidden".into();
        }
        ready(Ok(payloads)).boxed()
    }

    fn decode(&self, payloads: Vec<Payload>) -> BoxFuture<'_, Result<Vec<Payload>, CodecError>> {
        ready(Ok(payloads)).boxed()
    }
}

#[workflow]
async fn known() -> Result<()> {
    Ok(())
}

#[tokio::test]
async fn the_failure_of_a_query_whose_workflow_is_unknown_is_encoded() {
    let (server, mut answers, address) = ScriptedServer::serve().await;
    let failures = DefaultFailureConverter {
        encode_common_attributes: true,
    };
    let data = DataConverter::default()
        .with_codec(Hiding)
        .with_failures(failures);
    let options = ClientOptions::new().data_converter(data);
    let _worker = run_with(options, &[address], |worker| worker.workflow::<Known>());
    let events = Events::begin(Duration::from_secs(10)).completed();
    server.give(events.query("Unknown", "r"));
    let answer = answers.query().await;
    assert_eq!(answer.completed_type(), QueryResultType::Failed);
    let failure = answer.failure.expect("a failure");
    let attributes = failure.encoded_attributes.expect("hidden attributes");
    assert_eq!(attributes.data, "hidden");
}
