//! Stores a new API key. The proposer has drawn its id and its secret.

use super::handler::{Handler, Source};
use crate::read::api_key;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{ApiKey, Record, Tables, WriteSet, keys};
use crate::time::{SPAN_MAX, Span};

/// Limits the keys of a cluster, because each node keeps all of them in memory.
const KEYS_MAX: usize = 10_000;
const OWNER_BYTES_MAX: usize = 256;
/// Limits the roles of a key, because each call with the key searches them.
const ROLES_MAX: usize = 100;
/// Leaves room for the name of a namespace, which has up to 1,000 bytes.
const ROLE_BYTES_MAX: usize = 1_100;
const ALL_ROLES_BYTES_MAX: usize = 8 * 1024;

pub(super) struct CreateApiKey<'a> {
    pub(super) id: &'a str,
    pub(super) secret_hash: &'a [u8; 32],
    pub(super) owner: &'a str,
    pub(super) roles: &'a [String],
    pub(super) lifetime: &'a Option<Span>,
}

impl Handler for CreateApiKey<'_> {
    const SOURCE: Source = Source::Shell;

    /// A repeated mutation changes nothing, even if the key was revoked since.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::ApiKeys, "an API key")?;
        self.check_fields().map_err(Refusal::InvalidArgument)?;
        if let Some(existing) = api_key::by_id(set, self.id)? {
            if existing.secret_hash == *self.secret_hash {
                return Ok(Reply::Done);
            }
            let text = format!("another API key has the id {}", self.id);
            return Err(Refusal::FailedPrecondition(text).into());
        }
        make_room(set)?;
        let key = ApiKey {
            id: self.id.to_owned(),
            secret_hash: *self.secret_hash,
            owner: self.owner.to_owned(),
            roles: self.roles.to_vec(),
            created_at: set.now,
            expires_at: self.lifetime.map(|span| set.now.after(span.min(SPAN_MAX))),
            revoked_at: None,
        };
        let record = Record::ApiKey(Box::new(key));
        set.put(keys::api_key_key(self.id.as_bytes()), record);
        Ok(Reply::Done)
    }
}

impl CreateApiKey<'_> {
    fn check_fields(&self) -> Result<(), String> {
        let within = |what: &str, found: usize, least: usize, most: usize, unit: &str| {
            if (least..=most).contains(&found) {
                return Ok(());
            }
            Err(format!(
                "{what} must have {least} to {most} {unit}, not {found}"
            ))
        };
        let (id, owner) = (self.id.len(), self.owner.len());
        within("the id of an API key", id, 1, ApiKey::ID_BYTES_MAX, "bytes")?;
        within(
            "the owner of an API key",
            owner,
            0,
            OWNER_BYTES_MAX,
            "bytes",
        )?;
        within("an API key", self.roles.len(), 1, ROLES_MAX, "roles")?;
        for role in self.roles {
            within("a role", role.len(), 1, ROLE_BYTES_MAX, "bytes")?;
        }
        let bytes = self.roles.iter().map(String::len).sum();
        within("all roles together", bytes, 1, ALL_ROLES_BYTES_MAX, "bytes")?;
        if self.lifetime.is_some_and(|span| span <= Span::ZERO) {
            return Err("the lifetime of an API key must be above zero".to_owned());
        }
        Ok(())
    }
}

/// At the limit, deletes the oldest key that is revoked or expired.
fn make_room(set: &mut WriteSet<'_>) -> Result<(), Stop> {
    let prefix = keys::api_key_prefix();
    let stored = set.keys(&prefix, &keys::prefix_end(&prefix), KEYS_MAX, false)?;
    if stored.len() < KEYS_MAX {
        return Ok(());
    }
    let all = api_key::page(set, "", KEYS_MAX)?;
    let invalid = all.iter().filter(|key| !key.is_valid_at(set.now));
    let Some(oldest) = invalid.min_by_key(|key| key.created_at) else {
        let text = format!("a cluster can have at most {KEYS_MAX} API keys; revoke one first");
        return Err(Refusal::FailedPrecondition(text).into());
    };
    set.delete(keys::api_key_key(oldest.id.as_bytes()));
    Ok(())
}
