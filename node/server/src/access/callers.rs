//! Finds out who a caller is, from the header `authorization`.

use super::api_key::{self, Hash, PREFIX};
use super::{Access, Grant, Role};
use crate::shard::Shard;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_engine::namespace::SYSTEM_NAMESPACE;
use steadfast_engine::read::api_key as stored;
use steadfast_engine::tables::ApiKey;
use steadfast_net::Dialer;
use steadfast_proto::internal::admin::v1 as wire;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

/// Limits the keys that this node looks up at the leader at once. Strangers can cause such lookups.
const LOOKUPS_MAX: usize = 256;
/// The leader itself waits up to two seconds for its majority.
const LOOKUP_LIMIT: Duration = Duration::from_secs(3);
/// A waiting call checks its credential at most this often.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const NANOS: i64 = 1_000_000_000;

/// A caller whose key or token is valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Caller {
    /// The owner of the key, or the subject of the token.
    pub(crate) name: String,
    /// The id of an API key of the cluster.
    pub(crate) key_id: Option<String>,
    pub(crate) grants: Vec<Grant>,
    /// The credential is valid at least until this time, unless it is revoked. `None` for no end.
    pub(crate) valid_until_ms: Option<i64>,
}

impl Caller {
    /// Returns whether the caller has a role in a namespace, or for `None` in the system.
    pub(crate) fn has(&self, role: Role, namespace: Option<&str>) -> bool {
        self.grants.iter().any(|grant| grant.gives(role, namespace))
    }

    /// Returns whether the caller may know that a namespace exists.
    pub(crate) fn sees(&self, namespace: &str) -> bool {
        self.has(Role::Read, Some(namespace)) || self.has(Role::Worker, Some(namespace))
    }
}

/// Why a call is not allowed. No text depends on what the cluster holds for other callers.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Denied {
    #[error("The call has no API key or token.")]
    Missing,
    #[error("The header `authorization` is not `Bearer KEY`.")]
    Malformed,
    #[error("The API key is not known.")]
    Unknown,
    #[error("The API key was revoked.")]
    Revoked,
    #[error("The API key has expired.")]
    Expired,
    #[error("The token is not accepted: {0}.")]
    Token(&'static str),
    #[error("The caller has no role.")]
    NoRole,
    #[error("The caller lacks the role {0} in this namespace.")]
    Role(&'static str),
    #[error("The caller lacks the role {SYSTEM_NAMESPACE}:{0}.")]
    SystemRole(&'static str),
    #[error("Only nodes may make this call.")]
    NoPeer,
    /// Must not look like a refusal, because workers end after a minute of refusals.
    #[error("cannot check the key or token now: {0}")]
    CannotTell(String),
    /// As `CannotTell`, but the node has no fault. The issuer may have published the key just now.
    #[error("cannot check the token now: no key set has had its `kid` so far")]
    NewIssuerKey,
}

/// Identifies the callers of a node.
#[derive(Debug)]
pub(crate) struct Callers {
    access: Arc<Access>,
    shard: Shard,
    dialer: Dialer,
    leader: Mutex<Option<(String, Channel)>>,
    lookups: Semaphore,
}

impl Callers {
    pub(crate) fn new(access: Arc<Access>, shard: Shard, dialer: Dialer) -> Self {
        Self {
            access,
            shard,
            dialer,
            leader: Mutex::default(),
            lookups: Semaphore::new(LOOKUPS_MAX),
        }
    }

    /// With `is_strict`, the leader must confirm a key, because this node may have missed its
    /// revocation.
    pub(crate) async fn identify(
        &self,
        token: &str,
        is_strict: bool,
    ) -> Result<Arc<Caller>, Denied> {
        let hash = api_key::hash(token);
        let admin_keys = self.access.admin_keys.as_ref();
        if admin_keys.is_some_and(|keys| keys.contain(&hash)) {
            let (namespace, role) = (SYSTEM_NAMESPACE.to_owned(), Role::Admin);
            return Ok(Arc::new(Caller {
                name: "admin key file".to_owned(),
                key_id: None,
                grants: vec![Grant { namespace, role }],
                // The key can leave the file at any time.
                valid_until_ms: Some(0),
            }));
        }
        if let (Some(jwt), false) = (&self.access.jwt, token.starts_with(PREFIX)) {
            return jwt.verify(token, hash).await;
        }
        let id = api_key::id_of(token).ok_or(Denied::Unknown)?;
        let known = stored::by_id(&self.shard.view(), id).map_err(cannot_tell)?;
        let _permit = match known {
            Some(key) if !is_strict => return self.accept(&key, &hash),
            // Needs no permit, so that strangers cannot keep an admin out.
            Some(key) => self.accept(&key, &hash).map(|_| None)?,
            None => {
                let permit = self.lookups.try_acquire();
                Some(permit.map_err(|_| cannot_tell("too many unknown keys are being checked"))?)
            }
        };
        let key = Box::pin(timeout(LOOKUP_LIMIT, self.look_up(id))).await;
        let key = key.map_err(|_| cannot_tell("the leader does not answer"))??;
        self.accept(&key.ok_or(Denied::Unknown)?, &hash)
    }

    /// Resolves when the credential of a waiting call has expired, or has left its file.
    pub(crate) async fn refusal(&self, token: &str, caller: &Caller) -> Denied {
        let Some(until_ms) = caller.valid_until_ms else {
            return std::future::pending().await;
        };
        loop {
            let left_ms = u64::try_from(until_ms.saturating_sub(self.shard.now_ms()));
            sleep(Duration::from_millis(left_ms.unwrap_or(0)).max(CHECK_INTERVAL)).await;
            match Box::pin(self.identify(token, false)).await {
                Ok(_) | Err(Denied::CannotTell(_) | Denied::NewIssuerKey) => {}
                Err(denied) => return denied,
            }
        }
    }

    fn accept(&self, key: &ApiKey, hash: &Hash) -> Result<Arc<Caller>, Denied> {
        if !api_key::same(&key.secret_hash, hash) {
            return Err(Denied::Unknown);
        }
        check_key(key, self.shard.known_time())?;
        Ok(Arc::new(Caller {
            name: key.owner.clone(),
            key_id: Some(key.id.clone()),
            grants: key.roles.iter().flat_map(|role| role.parse()).collect(),
            valid_until_ms: key.expires_at.map(|at| at.0 / 1_000_000),
        }))
    }

    /// Returns the newest record of a key.
    async fn look_up(&self, id: &str) -> Result<Option<ApiKey>, Denied> {
        let Some(address) = self.shard.leader_grpc_address() else {
            let view = self.shard.read().await.map_err(cannot_tell)?;
            let key = stored::by_id(&view, id).map_err(cannot_tell)?;
            return Ok(key.map(|key| ApiKey::clone(&key)));
        };
        let mut leader = AdminServiceClient::new(self.channel(address)?);
        let request = wire::GetApiKeyRequest { id: id.to_owned() };
        match leader.get_api_key(request).await {
            Ok(answer) => Ok(answer.into_inner().key.and_then(from_wire)),
            Err(_) => {
                *self.leader.lock() = None;
                Err(cannot_tell("the leader does not answer"))
            }
        }
    }

    fn channel(&self, address: String) -> Result<Channel, Denied> {
        let mut leader = self.leader.lock();
        if let Some((_, channel)) = leader.as_ref().filter(|(known, _)| *known == address) {
            return Ok(channel.clone());
        }
        let endpoint = Dialer::endpoint(&address).map_err(cannot_tell)?;
        let channel = self
            .dialer
            .lazy_channel(&endpoint.timeout(LOOKUP_LIMIT / 6 * 5));
        Ok(leader.insert((address, channel)).1.clone())
    }
}

/// Refuses a caller whose key this node knows as revoked or expired.
pub(crate) fn check_stored_key(shard: &Shard, caller: &Caller) -> Result<(), Denied> {
    let Some(id) = &caller.key_id else {
        return Ok(());
    };
    let key = stored::by_id(&shard.view(), id).map_err(cannot_tell)?;
    key.map_or(Ok(()), |key| check_key(&key, shard.known_time()))
}

fn check_key(key: &ApiKey, now: Timestamp) -> Result<(), Denied> {
    match (key.revoked_at, key.expires_at) {
        (Some(_), _) => Err(Denied::Revoked),
        (None, Some(end)) if end <= now => Err(Denied::Expired),
        (None, _) => Ok(()),
    }
}

fn cannot_tell(why: impl ToString) -> Denied {
    Denied::CannotTell(why.to_string())
}

fn from_wire(key: wire::ApiKey) -> Option<ApiKey> {
    let time = |seconds: i64| Timestamp(seconds.saturating_mul(NANOS));
    Some(ApiKey {
        id: key.id,
        secret_hash: key.secret_hash[..].try_into().ok()?,
        owner: key.owner,
        roles: key.roles,
        created_at: time(key.created),
        expires_at: key.expires.map(time),
        revoked_at: key.revoked.map(time),
    })
}
