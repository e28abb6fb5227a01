//! gRPC's reflection. Its index of all messages is built at the first call, because that takes longer
//! than the rest of a node's start, and few clients need it.

use super::services::GZIP;
use http::{Request, Response};
use std::convert::Infallible;
use std::sync::LazyLock;
use tonic::Status;
use tonic::body::Body;
use tonic::service::Routes;
use tonic_reflection::server::{Builder, Error};
use tower::ServiceExt;

static SERVICES: LazyLock<Result<Routes, Error>> = LazyLock::new(|| {
    let builder = || {
        Builder::configure()
            .register_encoded_file_descriptor_set(steadfast_proto::TEMPORAL_DESCRIPTORS)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let (v1, v1alpha) = (builder().build_v1()?, builder().build_v1alpha()?);
    Ok(
        Routes::new(v1.accept_compressed(GZIP).send_compressed(GZIP))
            .add_service(v1alpha.accept_compressed(GZIP).send_compressed(GZIP)),
    )
});

/// Gives reflection the calls that no other service takes.
pub(super) fn add_to(routes: Routes) -> Routes {
    routes.into_axum_router().fallback(answer).into()
}

async fn answer(request: Request<axum::body::Body>) -> Result<Response<Body>, Infallible> {
    match &*SERVICES {
        Ok(services) => services.clone().oneshot(request).await,
        Err(error) => Ok(Status::internal(format!("reflection failed: {error}")).into_http()),
    }
}
