//! Carries encoded requests to a server. A simulation replaces this.

use bytes::{Buf, BufMut, Bytes};
use futures::future::LocalBoxFuture;
use prost::encoding::{DecodeContext, WireType};
use prost::{DecodeError, Message};
use std::cell::Cell;
use tonic::body::Body;
use tonic::client::GrpcService;
use tonic::{Code, Request, Status};

/// Limits an answer. Temporal does not limit the bytes on a page of history.
const ANSWER_BYTES_MAX: usize = 256 * 1024 * 1024;

pub trait Connection {
    /// Makes one attempt of a unary call, such as `/package.Service/Method`.
    fn call(&self, path: String, request: Bytes) -> LocalBoxFuture<'_, Result<Bytes, Status>>;
}

/// The channels to the nodes of one cluster. After a node has failed, the next one gets the calls.
#[derive(Debug)]
pub struct Grpc<T> {
    channels: Vec<T>,
    turn: Cell<usize>,
}

impl<T> Grpc<T> {
    /// # Panics
    /// If there is no channel.
    pub fn new(channels: Vec<T>) -> Self {
        assert!(!channels.is_empty(), "a cluster has an address");
        Self {
            channels,
            turn: Cell::new(0),
        }
    }
}

impl<T: GrpcService<Body, ResponseBody = Body> + Clone> Connection for Grpc<T> {
    fn call(&self, path: String, request: Bytes) -> LocalBoxFuture<'_, Result<Bytes, Status>> {
        Box::pin(async move {
            let turn = self.turn.get();
            // A call that its caller gives up also leaves the node.
            let leave = Leave(&self.turn, turn);
            let channel = self.channels[turn % self.channels.len()].clone();
            let mut client =
                tonic::client::Grpc::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX);
            client
                .ready()
                .await
                .map_err(|error| Status::unavailable(error.into().to_string()))?;
            let path = http::uri::PathAndQuery::try_from(path)
                .expect("the names of methods are valid in a path");
            let codec = tonic_prost::ProstCodec::<Encoded, Encoded>::default();
            let answer = client
                .unary(Request::new(Encoded(request)), path, codec)
                .await;
            if answer
                .as_ref()
                .err()
                .is_none_or(|status| !matches!(status.code(), Code::Unavailable | Code::Unknown))
            {
                leave.stay();
            }
            answer.map(|answer| answer.into_inner().0)
        })
    }
}

/// Gives the turn to the next node when it is dropped.
struct Leave<'a>(&'a Cell<usize>, usize);

impl Leave<'_> {
    fn stay(mut self) {
        self.1 = usize::MAX;
    }
}

impl Drop for Leave<'_> {
    fn drop(&mut self) {
        if self.0.get() == self.1 {
            self.0.set(self.1 + 1);
        }
    }
}

/// A message that stays encoded.
#[derive(Debug, Default)]
struct Encoded(Bytes);

impl Message for Encoded {
    fn encode_raw(&self, buffer: &mut impl BufMut) {
        buffer.put_slice(&self.0);
    }

    fn merge(&mut self, mut buffer: impl Buf) -> Result<(), DecodeError> {
        self.0 = buffer.copy_to_bytes(buffer.remaining());
        Ok(())
    }

    fn merge_field(
        &mut self,
        _: u32,
        _: WireType,
        _: &mut impl Buf,
        _: DecodeContext,
    ) -> Result<(), DecodeError> {
        unreachable!("`merge` takes all fields")
    }

    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    fn clear(&mut self) {
        self.0.clear();
    }
}
