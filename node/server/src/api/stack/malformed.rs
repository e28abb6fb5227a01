//! Corrects the errors for requests that tonic could not read.

use super::super::MESSAGE_BYTES_MAX;
use bytes::Bytes;
use http::Response;
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

/// Beginnings of tonic's messages for a request that it could not read.
const UNREADABLE: &[&str] = &[
    "failed to decode Protobuf message",
    "Error decompressing",
    "protocol error",
    "Missing request message",
    "Unexpected EOF",
];

/// Beginning of tonic's message for a request that became too large when it was decompressed.
const UNPACKED_TOO_LARGE: &str = "Error decompressing: size limit";

/// Limit of an error's text in bytes. It travels in a header, and SDKs accept 8 KiB of headers by
/// default. The text may contain an id that is far too long, and each of its bytes may take three in
/// the header.
const ERROR_TEXT_BYTES_MAX: usize = 2_048;
/// Limit of an error's details in bytes. Clients close the whole connection on far longer headers.
const DETAILS_BYTES_MAX: usize = 10_000;

/// Returns INTERNAL with gRPC-Go's text for bytes that are no message, as Temporal's server does,
/// and RESOURCE_EXHAUSTED for a message that became too large.
pub(super) fn correct_read_error<B: Default>(response: Response<B>) -> Response<B> {
    let Some(status) = Status::from_header_map(response.headers()) else {
        return response;
    };
    let words = status.message();
    if words.len() > ERROR_TEXT_BYTES_MAX {
        return cut(&status).into_http();
    }
    if status.details().len() > DETAILS_BYTES_MAX {
        return Status::new(status.code(), words).into_http();
    }
    let is_unreadable = UNREADABLE.iter().any(|start| words.starts_with(start));
    if status.code() == Code::Internal && is_unreadable {
        return unreadable(words).into_http();
    }
    if status.code() == Code::ResourceExhausted && words.starts_with(UNPACKED_TOO_LARGE) {
        return unpacked_too_large().into_http();
    }
    response
}

pub(super) fn unreadable(cause: &str) -> Status {
    Status::internal(format!("grpc: error unmarshalling request: {cause}"))
}

pub(super) fn unknown_encoding() -> Status {
    let mut status = Status::unimplemented("the request's compression is not supported; use gzip");
    let accepted = MetadataValue::from_static("gzip,identity");
    status
        .metadata_mut()
        .insert("grpc-accept-encoding", accepted);
    status
}

pub(super) fn unpacked_too_large() -> Status {
    Status::resource_exhausted(format!(
        "grpc: received message after decompression larger than max {MESSAGE_BYTES_MAX}"
    ))
}

/// Returns whether a request was refused for its size, before or after decompression.
pub(super) fn is_too_large(refusal: &Status) -> bool {
    refusal.message().starts_with("grpc: received message")
}

/// Cuts text and details of a status so that they fit into a header.
fn cut(status: &Status) -> Status {
    let words = status.message();
    let mut end = words.len().min(ERROR_TEXT_BYTES_MAX);
    while !words.is_char_boundary(end) {
        end -= 1;
    }
    let details = if status.details().len() > ERROR_TEXT_BYTES_MAX {
        Bytes::new()
    } else {
        Bytes::copy_from_slice(status.details())
    };
    Status::with_details(status.code(), format!("{}…", &words[..end]), details)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_read_is_told_in_grpc_gos_words() {
        let read = |status: Status| {
            let answer: Response<()> = correct_read_error(status.into_http());
            let told = Status::from_header_map(answer.headers()).unwrap();
            (
                told.code(),
                told.message().starts_with("grpc: error unmarshalling"),
            )
        };
        let unreadable = "failed to decode Protobuf message: invalid wire type";
        assert_eq!(read(Status::internal(unreadable)), (Code::Internal, true));
        let reply = "unexpected reply";
        assert_eq!(read(Status::internal(reply)), (Code::Internal, false));
        assert_eq!(read(Status::not_found(unreadable)), (Code::NotFound, false));
    }

    #[test]
    fn words_fit_into_a_header() {
        let long = Status::not_found("ü".repeat(30_000));
        let answer: Response<()> = correct_read_error(long.into_http());
        assert!(answer.headers()["grpc-message"].len() < 7_000);
        let status = Status::from_header_map(answer.headers()).unwrap();
        assert_eq!(status.code(), Code::NotFound);
        assert!(status.message().ends_with("ü…"), "{status:?}");
    }

    #[test]
    fn details_fit_into_a_header() {
        for (bytes, kept) in [
            (DETAILS_BYTES_MAX, DETAILS_BYTES_MAX),
            (DETAILS_BYTES_MAX + 1, 0),
        ] {
            let long = Status::with_details(Code::NotFound, "gone", vec![0; bytes].into());
            let answer: Response<()> = correct_read_error(long.into_http());
            let status = Status::from_header_map(answer.headers()).unwrap();
            assert_eq!((status.message(), status.details().len()), ("gone", kept));
        }
    }
}
