//! Where the credentials come from.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

/// How [`crate::open`] reaches a store.
#[derive(Clone, Default)]
pub struct Options {
    /// Asks the metadata service of the instance or the container if there are no other credentials.
    pub instance_credentials: bool,
    /// The provider's variables, and `HOME`.
    pub variables: BTreeMap<String, String>,
}

impl Options {
    /// Takes the variables of this process.
    #[must_use]
    pub fn from_environment(instance_credentials: bool) -> Self {
        let variables = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        Self {
            instance_credentials,
            variables: variables.collect(),
        }
    }

    /// An empty variable counts as missing. A secret from a file often ends with a line break.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        let value = self.variables.get(name)?.trim();
        (!value.is_empty()).then_some(value)
    }

    /// Returns the library's settings that the variables with a prefix name.
    pub(crate) fn settings<K: std::str::FromStr>(&self, prefix: &str) -> Vec<(K, &str)> {
        let names = self.variables.keys();
        names
            .filter(|name| name.starts_with(prefix))
            .filter_map(|name| Some((name.to_ascii_lowercase().parse().ok()?, self.get(name)?)))
            .collect()
    }

    /// Returns the file that a variable names, or else one below the home folder.
    pub(crate) fn file(&self, variable: &str, below_home: &str) -> Option<PathBuf> {
        let usual = || Some(Path::new(self.get("HOME")?).join(below_home));
        self.get(variable).map(PathBuf::from).or_else(usual)
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("instance_credentials", &self.instance_credentials)
            .finish_non_exhaustive()
    }
}
