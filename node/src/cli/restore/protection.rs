//! Keeps a restored cluster as closed as the old one. People paste the printed commands in an
//! emergency, and a backup holds no options.

use crate::cli::backup::Access;
use steadfast_engine::Timestamp;
use steadfast_engine::read::api_key::StoredApiKey;

/// The paths of the Debian package. A node without these files does not start, and names them.
const TLS: &str = " --tls-dir /etc/steadfast/keys";
const CERTIFICATES: &str = " --tls-client-auth required";
const KEYS: &str = " --access-control --admin-key-file /etc/steadfast/keys/admin-key";

/// What is known of the old cluster's protection.
pub(super) struct Protection {
    access: Access,
    valid_keys: Vec<StoredApiKey>,
}

impl Protection {
    /// `access` tells how the backup was made.
    pub(super) fn new(mut access: Access, mut keys: Vec<StoredApiKey>, now: Timestamp) -> Self {
        access.used_key |= !keys.is_empty();
        keys.retain(|key| key.revoked_at.is_none() && key.expires_at.is_none_or(|end| end > now));
        Self {
            access,
            valid_keys: keys,
        }
    }

    /// Returns the end of a node's command.
    pub(super) fn options(&self) -> String {
        let Access {
            used_tls,
            used_certificate,
            used_key,
        } = self.access;
        let options = [
            (used_tls || used_key, TLS),
            (used_certificate, CERTIFICATES),
            (used_key, KEYS),
        ];
        options
            .into_iter()
            .filter_map(|(is_used, option)| is_used.then_some(option))
            .collect()
    }

    pub(super) fn key_ids(&self) -> Vec<&str> {
        self.valid_keys.iter().map(|key| &*key.id).collect()
    }

    pub(super) fn advice(&self) -> Vec<String> {
        let first = match self.options().is_empty() {
            true => {
                "the commands below start open nodes; add the options for TLS and access control if you use them"
            }
            false => {
                "the old cluster was protected; in the commands below, correct the paths of the keys, and add your options for JWTs and the audit log"
            }
        };
        let mut lines = vec![first.to_owned()];
        if !self.valid_keys.is_empty() {
            let text = "these API keys are valid, also if you revoked them later; revoke those again with `steadfast key revoke ID`:";
            lines.push(text.to_owned());
        }
        let keys = self.valid_keys.iter();
        lines.extend(keys.map(|key| format!("key {} of {:?}: {:?}", key.id, key.owner, key.roles)));
        lines
    }
}
