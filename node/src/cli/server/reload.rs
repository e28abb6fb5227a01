//! Reads a node's files again: certificates, keys, secrets and dynamic configuration.
//! It polls, because Kubernetes replaces a link, which a watch of the file would not see.

use std::collections::BTreeMap;
use std::time::Duration;
use steadfast_net::Tls;
use steadfast_server::access::Security;
use steadfast_server::dynamic_config::ConfigFile;
use steadfast_server::shard::Shard;
use tokio::signal::unix::Signal;
use tokio::time::timeout;

const INTERVAL: Duration = Duration::from_secs(5);

/// The files of a node.
pub(super) struct Files {
    pub(super) security: Security,
    pub(super) config: Option<ConfigFile>,
    /// The addresses at which other nodes reach this one.
    pub(super) addresses: [String; 3],
}

impl Files {
    pub(super) fn are_none(&self) -> bool {
        let security = &self.security;
        security.tls.is_none() && security.notification_secrets.is_none() && self.config.is_none()
    }

    pub(super) fn warn_of_certificates(&self) {
        let addresses = self.addresses.each_ref().map(String::as_str);
        let warnings = self
            .security
            .tls
            .iter()
            .flat_map(|tls| tls.warnings(&addresses));
        warnings.for_each(|warning| tracing::warn!("{warning}"));
    }

    /// Reloads at an interval and at each signal. Runs until it is dropped.
    pub(super) async fn watch(self, shard: Shard, mut hangups: Signal) {
        let reload = async {
            let mut errors = BTreeMap::new();
            loop {
                for (file, result) in self.reload().await {
                    shard.telemetry().reloaded(file, result.is_err());
                    let before = errors.insert(file, result.clone().err()).flatten();
                    match result {
                        Ok(false) if before.is_none() => {}
                        Ok(_) => tracing::info!(file, "reloaded"),
                        Err(error) if before.as_ref() == Some(&error) => {}
                        Err(error) => {
                            tracing::error!(file, "{error}; the earlier content stays in use")
                        }
                    }
                }
                timeout(INTERVAL, hangups.recv()).await.ok();
            }
        };
        match &self.config {
            Some(config) => tokio::join!(reload, config.apply(&shard)).1,
            None => reload.await,
        }
    }

    /// Returns for each file whether it has changed.
    async fn reload(&self) -> Vec<(&'static str, Result<bool, String>)> {
        fn text(result: Result<bool, impl ToString>) -> Result<bool, String> {
            result.map_err(|error| error.to_string())
        }
        let mut results = Vec::new();
        if let Some(result) = self.security.tls.as_ref().map(Tls::reload) {
            if result == Ok(true) {
                self.warn_of_certificates();
            }
            results.push(("tls", text(result)));
        }
        let config = self.config.as_ref();
        results.extend(config.map(|config| ("dynamic_config", text(config.reload()))));
        let secrets = self.security.notification_secrets.as_ref();
        results.extend(secrets.map(|secrets| ("notification_secret", text(secrets.reload()))));
        if let Some(access) = &self.security.access {
            let keys = access.admin_keys.as_ref();
            results.extend(keys.map(|keys| ("admin_key", text(keys.reload()))));
            if let Some(jwt) = &access.jwt {
                results.push(("jwt_keys", jwt.reload().await));
            }
        }
        results
    }
}
