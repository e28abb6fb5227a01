//! Roles, and the rights that they give.

use std::fmt;
use std::str::FromStr;
use steadfast_engine::namespace::SYSTEM_NAMESPACE;

/// What a caller may do in a namespace. The names are those of Temporal's permissions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Read,
    /// Polls for tasks and reports on them.
    Worker,
    /// Includes the two roles above.
    Write,
    /// Includes all roles.
    Admin,
}

impl Role {
    const ALL: [Self; 4] = [Self::Read, Self::Worker, Self::Write, Self::Admin];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Worker => "worker",
            Self::Write => "write",
            Self::Admin => "admin",
        }
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find(|role| role.name().eq_ignore_ascii_case(name))
    }

    fn includes(self, other: Self) -> bool {
        match self {
            Self::Admin => true,
            Self::Write => other != Self::Admin,
            Self::Read | Self::Worker => self == other,
        }
    }
}

/// A role in a namespace. A role in `temporal-system` holds for the cluster and in each namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    pub namespace: String,
    pub role: Role,
}

impl Grant {
    /// Returns whether this gives a role in a namespace, or for `None` in the system.
    pub(crate) fn gives(&self, role: Role, namespace: Option<&str>) -> bool {
        let is_there = self.namespace == SYSTEM_NAMESPACE || Some(&*self.namespace) == namespace;
        is_there && self.role.includes(role)
    }
}

impl FromStr for Grant {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.rsplit_once(':').filter(|(name, _)| !name.is_empty());
        let (namespace, role) = parts.ok_or_else(|| {
            format!("write NAMESPACE:ROLE; the namespace {SYSTEM_NAMESPACE} stands for all")
        })?;
        let role = Role::named(role)
            .ok_or_else(|| format!("{role:?} is no role; use read, write, worker or admin"))?;
        let namespace = namespace.to_owned();
        Ok(Self { namespace, role })
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.namespace, self.role.name())
    }
}

/// What an RPC needs. The last five hold in each namespace that the request touches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Right {
    Anyone,
    /// Any role in any namespace.
    AnyRole,
    /// The caller is another node.
    Peer,
    SystemReader,
    SystemAdmin,
    Reader,
    ReaderOrWorker,
    Worker,
    Writer,
    Admin,
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};

    #[test]
    fn random_text_is_a_grant_that_prints_as_itself_or_an_error() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        let words = [":", "a", "read", "admin", " ", "é", "\0"];
        let mut grants = 0;
        for _ in 0..20_000 {
            let length = random.random_range(0..5);
            let text: String = (0..length)
                .map(|_| *words.choose(&mut random).unwrap())
                .collect();
            if let Ok(grant) = text.parse::<Grant>() {
                assert_eq!(grant.to_string(), text);
                grants += 1;
            }
        }
        assert!(grants > 100, "{grants}");
    }
}
