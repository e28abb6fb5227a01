//! Revokes an API key. Its record stays until a new key needs the room.

use super::handler::{Handler, Source};
use crate::effect::Effect;
use crate::read::api_key;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{ApiKey, Record, WriteSet, keys};

pub(super) struct RevokeApiKey<'a> {
    pub(super) id: &'a str,
}

impl Handler for RevokeApiKey<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::ApiKeys, "an API key")?;
        // The text lacks the id, because a caller may have sent a whole secret by mistake.
        let stored = api_key::by_id(set, self.id)?
            .ok_or_else(|| Refusal::NotFound("no API key has this id".to_owned()))?;
        if stored.revoked_at.is_none() {
            let revoked = ApiKey {
                revoked_at: Some(set.now),
                ..ApiKey::clone(&stored)
            };
            let record = Record::ApiKey(Box::new(revoked));
            set.put(keys::api_key_key(self.id.as_bytes()), record);
            set.effects.push(Effect::ApiKeyRevoked);
        }
        Ok(Reply::Done)
    }
}
