//! The RPCs for API keys. The client makes a key and sends only its hash.

use super::Api;
use super::status::{convert_fault, invalid};
use crate::access::Grant;
use crate::shard::Class;
use steadfast_engine::read::api_key;
use steadfast_engine::tables::ApiKey;
use steadfast_engine::time::Span;
use steadfast_engine::{Mutation, Timestamp};
use steadfast_proto::internal::admin::v1 as wire;
use tonic::{Request, Status};

/// Limits the keys of a page. Each has less than 10 KiB.
const PAGE_MAX: usize = 200;

pub(super) async fn create_api_key(
    api: &Api,
    request: Request<wire::CreateApiKeyRequest>,
) -> Result<wire::CreateApiKeyResponse, Status> {
    let request = request.into_inner();
    for role in &request.roles {
        role.parse::<Grant>().map_err(invalid)?;
    }
    let secret_hash = request.secret_hash[..].try_into();
    let seconds = request.lifetime_seconds;
    let mutation = Mutation::CreateApiKey {
        id: request.id.clone(),
        secret_hash: secret_hash.map_err(|_| invalid("the hash of a key has 32 bytes"))?,
        owner: request.owner,
        roles: request.roles,
        lifetime: (seconds > 0).then(|| Span::seconds(seconds.into())),
    };
    api.propose_without_reply(Class::Drains, mutation).await?;
    let key = api_key::by_id(&api.shard.view(), &request.id);
    let key = key.map_err(|fault| convert_fault(&fault))?;
    Ok(wire::CreateApiKeyResponse {
        key: key.map(|key| shown(&key)),
    })
}

pub(super) async fn list_api_keys(
    api: &Api,
    request: Request<wire::ListApiKeysRequest>,
) -> Result<wire::ListApiKeysResponse, Status> {
    let keys = api_key::page(&api.read().await?, &request.get_ref().page_token, PAGE_MAX);
    let keys = keys.map_err(|fault| convert_fault(&fault))?;
    let last = keys.get(PAGE_MAX - 1).map(|key| key.id.clone());
    Ok(wire::ListApiKeysResponse {
        keys: keys.iter().map(|key| shown(key)).collect(),
        next_page_token: last.unwrap_or_default(),
    })
}

pub(super) async fn revoke_api_key(
    api: &Api,
    request: Request<wire::RevokeApiKeyRequest>,
) -> Result<wire::RevokeApiKeyResponse, Status> {
    let id = request.into_inner().id;
    let mutation = Mutation::RevokeApiKey { id };
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::RevokeApiKeyResponse {})
}

pub(super) async fn get_api_key(
    api: &Api,
    request: Request<wire::GetApiKeyRequest>,
) -> Result<wire::GetApiKeyResponse, Status> {
    let key = api_key::by_id(&api.read().await?, &request.get_ref().id);
    let key = key.map_err(|fault| convert_fault(&fault))?;
    let key = key.map(|key| wire::ApiKey {
        secret_hash: key.secret_hash.to_vec().into(),
        ..shown(&key)
    });
    Ok(wire::GetApiKeyResponse { key })
}

/// Returns a key without its hash.
fn shown(key: &ApiKey) -> wire::ApiKey {
    let seconds = |time: Timestamp| time.to_proto().seconds;
    wire::ApiKey {
        id: key.id.clone(),
        secret_hash: Default::default(),
        owner: key.owner.clone(),
        roles: key.roles.clone(),
        created: seconds(key.created_at),
        expires: key.expires_at.map(seconds),
        revoked: key.revoked_at.map(seconds),
    }
}
