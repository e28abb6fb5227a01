//! The node's object store: its options, and its check at the start.

use crate::cli::Failure;
use std::sync::Arc;
use std::time::Duration;
use steadfast_objects::{Options, Store, StoreError, check_writable, open};
use steadfast_server::entropy::Entropy;
use steadfast_server::packs::refusal_without_store;
use tokio::time::timeout;

/// A store that does not answer delays the start for this long.
const CHECK_LIMIT: Duration = Duration::from_secs(5);

/// The options of `server` and `dev` for the object store.
#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct ObjectStoreArgs {
    /// Keep moved and archived histories below this URL, such as s3://BUCKET/PREFIX or
    /// file:///PATH. Give each node the same store
    #[arg(
        long,
        env = "STEADFAST_OBJECT_STORE",
        value_name = "URL",
        hide_env_values = true,
        hide_default_value = true
    )]
    object_store: Option<String>,
    /// Ask the metadata service of this machine for the credentials of the object store
    #[arg(long, env = "STEADFAST_OBJECT_STORE_INSTANCE_CREDENTIALS")]
    object_store_instance_credentials: bool,
}

impl ObjectStoreArgs {
    /// Returns the flags that give another process these options.
    pub(crate) fn flags(&self) -> Vec<String> {
        let url = self.object_store.iter();
        let url = url.map(|url| format!("--object-store={url}"));
        let instance = "--object-store-instance-credentials".to_owned();
        url.chain(self.object_store_instance_credentials.then_some(instance))
            .collect()
    }

    /// Returns the store, without a request. `config` has the initial dynamic configuration.
    pub(crate) fn open(
        &self,
        config: &[(String, String)],
    ) -> Result<Option<Arc<dyn Store>>, Failure> {
        let Some(url) = &self.object_store else {
            let refusal = |(key, json): &(String, String)| refusal_without_store(key, json);
            return match config.iter().find_map(refusal) {
                Some(why) => Err(Failure::Usage(why)),
                None => Ok(None),
            };
        };
        let options = Options::from_environment(self.object_store_instance_credentials);
        // The URL is not repeated, because a wrong one may have a password.
        let refused = |error| Failure::failed(format!("--object-store: {error}"));
        open(url, &options).map(Some).map_err(refused)
    }
}

/// Fails if the store refuses this node. A store that is down must not keep workflows from running.
pub(super) async fn check(store: &dyn Store, entropy: &dyn Entropy) -> Result<(), Failure> {
    let (url, name) = (store.url(), format!("checks/{}", entropy.uuid()));
    let why = match timeout(CHECK_LIMIT, check_writable(store, &name)).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(StoreError::Refused(why))) => {
            return Err(Failure::failed(format!("--object-store {url}: {why}")));
        }
        Ok(Err(error)) => error.to_string(),
        Err(_) => "it has not answered in time".to_owned(),
    };
    tracing::warn!("the object store {url} is not available now; the node starts anyway: {why}");
    Ok(())
}
