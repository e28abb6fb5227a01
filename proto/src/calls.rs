//! One code path for all unary calls. tonic's code around a call (frames, compression, headers) is
//! generic over the messages. To compile it for each call would add minutes to a build. Here,
//! messages are encoded behind a pointer and decoded from bytes, so that this code is compiled
//! once.

use bytes::{Buf, Bytes};
use prost::Message;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use tonic::body::Body;
use tonic::client::{Grpc, GrpcService};
use tonic::codec::{BufferSettings, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::{Body as HttpBody, StdError, http::uri::PathAndQuery};
use tonic::server::UnaryService;
use tonic::{Request, Response, Status};

/// The first size of a call's two buffers, which most messages fit. A decoded payload keeps its
/// whole buffer in memory.
const BUFFER_BYTES: usize = 1024;
/// Concerns only streams; tonic's default.
const YIELD_BYTES: usize = 32 * 1024;

trait Encode: Send + Sync {
    fn encode(&self, buffer: &mut EncodeBuf<'_>);
}

impl<M: Message> Encode for M {
    fn encode(&self, buffer: &mut EncodeBuf<'_>) {
        buffer.reserve(self.encoded_len());
        self.encode_raw(buffer);
    }
}

/// An outgoing message of any type.
pub(crate) struct AnyMessage(Box<dyn Encode>);

impl fmt::Debug for AnyMessage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("AnyMessage")
    }
}

fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, Status> {
    // gRPC uses this code for bytes that can't be decoded.
    M::decode(bytes).map_err(|error| Status::internal(error.to_string()))
}

/// Encodes messages of any type, and returns received messages as bytes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Codec;

impl tonic::codec::Codec for Codec {
    type Encode = AnyMessage;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Codec {
    type Item = AnyMessage;
    type Error = Status;

    fn encode(&mut self, message: AnyMessage, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.0.encode(buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, YIELD_BYTES)
    }
}

impl Decoder for Codec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        // This does not copy the bytes.
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, YIELD_BYTES)
    }
}

/// Makes a unary call. The generated clients use it.
pub(crate) async fn unary<T, M, R>(
    client: &mut Grpc<T>,
    request: Request<M>,
    path: PathAndQuery,
    codec: Codec,
) -> Result<Response<R>, Status>
where
    T: GrpcService<Body>,
    T::ResponseBody: HttpBody + Send + 'static,
    <T::ResponseBody as HttpBody>::Error: Into<StdError>,
    M: Message + 'static,
    R: Message + Default,
{
    let request = request.map(|message| AnyMessage(Box::new(message)));
    let (metadata, bytes, extensions) = Box::pin(client.unary(request, path, codec))
        .await?
        .into_parts();
    Ok(Response::from_parts(metadata, decode(bytes)?, extensions))
}

type Answer = Pin<Box<dyn Future<Output = Result<Response<AnyMessage>, Status>> + Send>>;

/// A method of a service. The generated servers use it.
pub(crate) struct Method(Box<dyn FnMut(Request<Bytes>) -> Answer + Send>);

impl Method {
    pub(crate) fn new<M, S>(mut service: S) -> Self
    where
        M: Message + Default + 'static,
        S: UnaryService<M> + Send + 'static,
        S::Response: Message + 'static,
        S::Future: Send + 'static,
    {
        Self(Box::new(move |request| {
            let (metadata, extensions, bytes) = request.into_parts();
            let called = decode(bytes)
                .map(|message| service.call(Request::from_parts(metadata, extensions, message)));
            Box::pin(async move {
                let response = called?.await?;
                Ok(response.map(|message| AnyMessage(Box::new(message))))
            })
        }))
    }
}

impl UnaryService<Bytes> for Method {
    type Response = AnyMessage;
    type Future = Answer;

    fn call(&mut self, request: Request<Bytes>) -> Answer {
        (self.0)(request)
    }
}
