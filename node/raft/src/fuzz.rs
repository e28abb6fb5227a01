//! The fuzz target for frames from peers, and for the votes and memberships in them.

use crate::encoding;
use crate::wire::{self, Body};
use prost::Message;
use proto::answer::Answer;
use proto::call::Call;
use steadfast_proto::internal::raft::v1 as proto;

/// Returns valid inputs.
pub fn samples() -> Vec<Vec<u8>> {
    let vote = Some(proto::Vote {
        term: 2,
        node_id: 1,
        committed: true,
    });
    let membership = proto::Membership {
        configs: vec![proto::membership::Config { voters: vec![1] }],
        members: vec![proto::membership::Member {
            node_id: 1,
            peer: Some(Default::default()),
        }],
    };
    let payloads = [
        vec![0],
        vec![1, 7],
        [vec![2, 1], membership.encode_to_vec()].concat(),
    ];
    let append = |index: u64| {
        let entry = |(index, payload): (u64, Vec<u8>)| proto::Entry {
            term: 2,
            leader: 1,
            index,
            payload: payload.into(),
        };
        Body::Append(proto::Append {
            vote,
            prev: Some(proto::LogId {
                term: 2,
                leader: 1,
                index,
            }),
            entries: (index + 1..).zip(payloads.clone()).map(entry).collect(),
            ..Default::default()
        })
    };
    let call = Some(Call::Vote(proto::VoteRequest {
        vote,
        ..Default::default()
    }));
    let answer = Some(Answer::Vote(proto::VoteResponse {
        vote,
        ..Default::default()
    }));
    let bodies = [
        append(1),
        append(u64::MAX - 9),
        Body::Call(proto::Call { id: 1, call }),
        Body::Answer(proto::Answer { id: 1, answer }),
    ];
    bodies.map(|body| wire::frame(body).encode_to_vec()).into()
}

/// Returns whether the input is valid. Panics if a parser is wrong.
pub fn read(input: &[u8]) -> bool {
    if let Ok(vote) = encoding::vote(input) {
        assert_eq!(encoding::vote_bytes(&vote), input);
    }
    let body = proto::Frame::decode(input)
        .ok()
        .and_then(|frame| frame.body);
    match body {
        Some(Body::Append(append)) => read_append(append),
        Some(Body::Appended(appended)) => wire::appended_from(appended).is_ok(),
        Some(Body::Call(call)) => call.call.is_some_and(read_call),
        Some(Body::Answer(answer)) => answer.answer.is_some_and(read_answer),
        // Only prost parses the other frames.
        Some(_) => true,
        None => encoding::stored_membership(input).is_ok(),
    }
}

fn read_append(append: proto::Append) -> bool {
    let again = |append| {
        wire::append_from(append)
            .ok()
            .map(|read| wire::append_to(0, 0, read))
    };
    let read = again(append);
    assert_eq!(read.clone().and_then(again), read);
    read.is_some()
}

fn read_call(call: Call) -> bool {
    match call {
        Call::Heartbeat(append) => read_append(append),
        Call::Vote(request) | Call::PreVote(request) => wire::vote_request_from(&request).is_ok(),
        Call::TransferLeader(request) => wire::transfer_from(&request).is_ok(),
        Call::Exchange(_) | Call::Join(_) => true,
    }
}

fn read_answer(answer: Answer) -> bool {
    match answer {
        Answer::Heartbeat(appended) => wire::appended_from(appended).is_ok(),
        Answer::Vote(response) => wire::vote_response_from(&response).is_ok(),
        Answer::TransferLeader(result) => wire::transfer_result_from(result).is_ok(),
        Answer::Exchange(_) | Answer::Failed(_) | Answer::Join(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_with_the_greatest_index_is_refused() {
        let append = |index: u64| proto::Append {
            vote: Some(proto::Vote::default()),
            prev: Some(proto::LogId {
                index: index - 1,
                ..Default::default()
            }),
            entries: vec![proto::Entry {
                index,
                payload: vec![0].into(),
                ..Default::default()
            }],
            ..Default::default()
        };
        assert!(read_append(append(u64::MAX - 1)));
        assert!(!read_append(append(u64::MAX)));
    }
}
