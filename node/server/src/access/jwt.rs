//! Reads the roles of a JWT as Temporal's default claim mapper does.

mod key_set;
mod signature;
#[cfg(test)]
mod tests;

pub use key_set::KeySource;

use super::api_key::Hash;
use super::{Caller, Denied, Grant, Role};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, get_current_timestamp};
use key_set::KeySets;
use quick_cache::sync::Cache;
use regex_lite::Regex;
use serde_json::{Map, Value};
use std::sync::Arc;

/// Limits a token. One with a thousand permissions has half of this.
const TOKEN_BYTES_MAX: usize = 64 << 10;
/// Limits the tokens whose signatures are not checked again.
const CACHED_MAX: usize = 2_000;
/// The clock of a token's issuer may be ahead by this many seconds.
const CLOCK_AHEAD_SECONDS: f64 = 60.0;

/// The options `--jwt-…`.
#[derive(Debug, Clone)]
pub struct JwtOptions {
    pub sources: Vec<KeySource>,
    pub audience: Option<String>,
    pub issuer: Option<String>,
    pub permissions_claim: String,
    /// Has the groups `namespace` and `role`.
    pub permissions_regex: Option<Regex>,
}

/// Checks tokens.
#[derive(Debug)]
pub struct Jwt {
    options: JwtOptions,
    keys: Arc<KeySets>,
    /// By the hash of the token, and by the version of the keys that have checked it.
    checked: Cache<(Hash, u64), Checked>,
}

#[derive(Debug, Clone)]
struct Checked {
    caller: Arc<Caller>,
    /// The token is valid between these times, in seconds since 1970.
    from: f64,
    until: f64,
}

impl Jwt {
    #[must_use]
    pub fn new(options: JwtOptions) -> Self {
        signature::install();
        Self {
            keys: Arc::new(KeySets::new(options.sources.clone())),
            options,
            checked: Cache::new(CACHED_MAX),
        }
    }

    /// Fetches the keys if they are a minute old, or if the last try failed. A source that fails
    /// keeps its earlier keys. Returns whether the keys have changed.
    pub async fn reload(&self) -> Result<bool, String> {
        self.keys.refresh().await
    }

    pub(super) async fn verify(&self, token: &str, hash: Hash) -> Result<Arc<Caller>, Denied> {
        let entry = (hash, self.keys.version());
        let checked = match self.checked.get(&entry) {
            Some(checked) => checked,
            None => {
                let checked = Box::pin(self.check(token)).await?;
                self.checked.insert(entry, checked.clone());
                checked
            }
        };
        match get_current_timestamp() as f64 {
            now if now >= checked.until => Err(Denied::Token("it has expired")),
            now if now + CLOCK_AHEAD_SECONDS < checked.from => {
                Err(Denied::Token("it is not valid yet"))
            }
            _ => Ok(checked.caller),
        }
    }

    async fn check(&self, token: &str) -> Result<Checked, Denied> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(Denied::Token("it is longer than 64 KiB"));
        }
        let header = jsonwebtoken::decode_header(token);
        let header = header.map_err(|_| Denied::Token("it is neither an API key nor a JWT"))?;
        if !matches!(header.alg, Algorithm::RS256 | Algorithm::ES256) {
            return Err(Denied::Token("its algorithm is neither RS256 nor ES256"));
        }
        let id = header.kid.ok_or(Denied::Token("its header has no `kid`"))?;
        let mut claims = Err(Denied::Token("no key set has its `kid`"));
        // Two sources may use the same id.
        for key in self.keys.find(&id).await? {
            claims = claims.or_else(|_| self.decode(token, &key, header.alg));
        }
        self.read(&claims?)
    }

    fn decode(
        &self,
        token: &str,
        key: &DecodingKey,
        algorithm: Algorithm,
    ) -> Result<Map<String, Value>, Denied> {
        let mut validation = Validation::new(algorithm);
        // `verify` checks the times at each call.
        validation.validate_exp = false;
        validation.required_spec_claims.clear();
        validation.validate_aud = self.options.audience.is_some();
        if let Some(audience) = &self.options.audience {
            validation.set_audience(&[audience]);
            validation.required_spec_claims.insert("aud".to_owned());
        }
        if let Some(issuer) = &self.options.issuer {
            validation.set_issuer(&[issuer]);
            validation.required_spec_claims.insert("iss".to_owned());
        }
        let decoded = jsonwebtoken::decode(token, key, &validation);
        decoded.map(|token| token.claims).map_err(|error| {
            Denied::Token(match error.kind() {
                ErrorKind::InvalidAudience => "it is for another audience",
                ErrorKind::InvalidIssuer => "it is from another issuer",
                ErrorKind::MissingRequiredClaim(_) => "it lacks the claim `aud` or `iss`",
                _ => "its signature or its form is wrong",
            })
        })
    }

    fn read(&self, claims: &Map<String, Value>) -> Result<Checked, Denied> {
        let time = |name: &str, default: f64| match claims.get(name) {
            None => Ok(default),
            Some(time) => time.as_f64().ok_or(Denied::Token("a time is no number")),
        };
        let subject = claims.get("sub").and_then(Value::as_str);
        // The audit log must be able to name the caller.
        let subject = subject.filter(|subject| !subject.is_empty());
        let permissions = claims.get(&self.options.permissions_claim);
        let permissions = permissions.and_then(Value::as_array).into_iter().flatten();
        let until = time("exp", f64::INFINITY)?;
        let caller = Caller {
            name: subject
                .ok_or(Denied::Token("`sub` is missing or empty"))?
                .to_owned(),
            key_id: None,
            grants: permissions
                .filter_map(|permission| self.grant(permission.as_str()?))
                .collect(),
            valid_until_ms: until.is_finite().then_some((until * 1e3) as i64),
        };
        Ok(Checked {
            caller: Arc::new(caller),
            from: time("nbf", 0.0)?.max(time("iat", 0.0)?),
            until,
        })
    }

    /// Returns `None` for a permission that is meant for another program.
    fn grant(&self, permission: &str) -> Option<Grant> {
        let (namespace, role) = match &self.options.permissions_regex {
            Some(regex) => {
                let groups = regex.captures(permission)?;
                let (namespace, role) = (groups.name("namespace")?, groups.name("role")?);
                (namespace.as_str(), role.as_str())
            }
            None => permission.split_once(':')?,
        };
        let role = Role::named(role).filter(|_| !namespace.is_empty())?;
        let namespace = namespace.to_owned();
        Some(Grant { namespace, role })
    }
}
