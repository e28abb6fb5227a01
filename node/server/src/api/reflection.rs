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
    Ok(Routes::new(v1::patient(Routes::new(v1)))
        .add_service(v1alpha::patient(Routes::new(v1alpha))))
});

/// The library ends the stream at an unknown symbol, but the protocol has an answer for that. So each
/// request gets a stream of its own inside the process.
macro_rules! patient {
    ($version:ident) => {
        mod $version {
            use futures::{StreamExt, TryStreamExt, stream};
            use pb::server_reflection_client::ServerReflectionClient;
            use pb::server_reflection_response::MessageResponse;
            use pb::server_reflection_server::{ServerReflection, ServerReflectionServer};
            use pb::{ServerReflectionRequest as Asked, ServerReflectionResponse as Answer};
            use tonic::codegen::BoxStream;
            use tonic::service::Routes;
            use tonic::{Request, Response, Status, Streaming};
            use tonic_reflection::pb::$version as pb;

            pub(super) struct Patient(Routes);

            pub(super) fn patient(library: Routes) -> ServerReflectionServer<Patient> {
                let server = ServerReflectionServer::new(Patient(library));
                server
                    .accept_compressed(super::GZIP)
                    .send_compressed(super::GZIP)
            }

            #[tonic::async_trait]
            impl ServerReflection for Patient {
                type ServerReflectionInfoStream = BoxStream<Answer>;

                async fn server_reflection_info(
                    &self,
                    requests: Request<Streaming<Asked>>,
                ) -> Result<Response<BoxStream<Answer>>, Status> {
                    let library = self.0.clone();
                    let answer = move |asked| answer(library.clone(), asked);
                    Ok(Response::new(
                        requests.into_inner().and_then(answer).boxed(),
                    ))
                }
            }

            async fn answer(library: Routes, asked: Asked) -> Result<Answer, Status> {
                let mut client = ServerReflectionClient::new(library);
                let answers = client.server_reflection_info(stream::iter([asked.clone()]));
                let error = match answers.await?.into_inner().message().await {
                    Ok(answer) => return answer.ok_or_else(|| Status::internal("no answer")),
                    Err(status) => pb::ErrorResponse {
                        error_code: status.code().into(),
                        error_message: status.message().to_owned(),
                    },
                };
                Ok(Answer {
                    valid_host: asked.host.clone(),
                    original_request: Some(asked),
                    message_response: Some(MessageResponse::ErrorResponse(error)),
                })
            }
        }
    };
}

patient!(v1);
patient!(v1alpha);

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
