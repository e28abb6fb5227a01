//! Sets the dynamic configuration as an operator does, so that the same checks apply.

use crate::TestError;
use steadfast_proto::internal::admin::v1::SetConfigRequest;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use tonic::transport::Endpoint;

/// Sets a key at the leader, which has this address.
pub(crate) async fn set(leader: &str, key: &str, json: &str) -> Result<(), TestError> {
    let endpoint = Endpoint::from_shared(format!("http://{leader}"));
    let endpoint = endpoint.map_err(std::io::Error::other)?;
    let request = SetConfigRequest {
        key: key.to_owned(),
        value: Some(json.to_owned()),
    };
    let mut admin = AdminServiceClient::new(endpoint.connect_lazy());
    let answer = admin.set_config(request).await;
    answer.map_err(|status| TestError::Config(status.message().to_owned()))?;
    Ok(())
}
