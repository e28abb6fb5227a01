//! Writes an error as a `google.rpc.Status`, with the HTTP code that Temporal gives it.

use crate::payload::Payloads;
use crate::to_json::to_text;
use http::StatusCode;
use tonic::{Code, Status};

/// Returns compact JSON. Loads the descriptors only if the error has details.
pub(crate) fn to_json(status: &Status, payloads: Payloads) -> Vec<u8> {
    // gRPC's details are a whole status, with code and message.
    let whole = Some(status.details()).filter(|details| !details.is_empty());
    let whole = whole.and_then(|details| to_text("google.rpc.Status", details, payloads).ok());
    whole.unwrap_or_else(|| {
        let json = serde_json::json!({"code": status.code() as i32, "message": status.message()});
        json.to_string().into_bytes()
    })
}

/// Returns the HTTP code that stands for a gRPC code.
#[must_use]
pub fn http_code(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
            StatusCode::BAD_REQUEST
        }
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Cancelled => StatusCode::from_u16(499).expect("the code has three digits"),
        Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
    }
}
