//! Settings that Temporal's command line and all SDKs share: `TEMPORAL_*` and `temporal.toml`.

use crate::client::{
    Client, ClientError, ClientOptions, ConnectOptions, Pem, RawClient, TlsOptions,
};
use crate::text_file;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// The address if neither the environment nor the file sets one.
const ADDRESS: &str = "127.0.0.1:7233";
const DEFAULT: &str = "default";

/// The connection and the namespace of a client, from the environment and `temporal.toml`.
///
/// | setting | variable | in the file |
/// |---|---|---|
/// | address, several with commas; by default `127.0.0.1:7233` | `TEMPORAL_ADDRESS` | `profile.NAME.address` |
/// | namespace; by default `default` | `TEMPORAL_NAMESPACE` | `profile.NAME.namespace` |
/// | API key or JWT | `TEMPORAL_API_KEY` | `profile.NAME.api_key` |
/// | TLS on or off | `TEMPORAL_TLS` | `profile.NAME.tls.disabled` |
/// | the server's CA | `TEMPORAL_TLS_SERVER_CA_CERT_PATH` or `_DATA` | `….tls.server_ca_cert_path` or `_data` |
/// | client certificate | `TEMPORAL_TLS_CLIENT_CERT_PATH` or `_DATA` | `….tls.client_cert_path` or `_data` |
/// | its key | `TEMPORAL_TLS_CLIENT_KEY_PATH` or `_DATA` | `….tls.client_key_path` or `_data` |
/// | server name | `TEMPORAL_TLS_SERVER_NAME` | `….tls.server_name` |
/// | accept any server | `TEMPORAL_TLS_DISABLE_HOST_VERIFICATION` | `….tls.disable_host_verification` |
/// | `:authority` | `TEMPORAL_CLIENT_AUTHORITY` | `profile.NAME.authority` |
/// | the header `some-key` | `TEMPORAL_GRPC_META_SOME_KEY` | `profile.NAME.grpc_meta` |
/// | profile; by default `default` | `TEMPORAL_PROFILE` | |
/// | file; by default `temporalio/temporal.toml` in the user's folder for settings | `TEMPORAL_CONFIG_FILE` | |
///
/// Variables override the file. An API key and each setting of TLS switch TLS on, unless it is
/// switched off by name.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClientProfile {
    /// The addresses of the nodes, each as `HOST:PORT`.
    pub addresses: Vec<String>,
    /// The namespace of all calls.
    pub namespace: String,
    /// TLS, the API key and more headers.
    pub connection: ConnectOptions,
}

/// Why settings cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProfileError {
    /// The file cannot be read, or is not TOML. The error names the file.
    #[error(transparent)]
    File(#[from] io::Error),
    /// The file has no profile of this name.
    #[error("{file} has no profile `{profile}`")]
    Missing {
        /// The file.
        file: String,
        /// The name in `TEMPORAL_PROFILE`.
        profile: String,
    },
    /// A setting that this SDK does not support yet.
    #[error("`{0}` is set, which the Rust SDK does not support yet")]
    Unsupported(String),
    /// A setting has a wrong value, or contradicts another one.
    #[error("{0}")]
    Invalid(String),
    /// The client cannot be made, or cannot connect.
    #[error(transparent)]
    Client(#[from] ClientError),
}

/// The parts of `temporal.toml` that this SDK reads. Other SDKs may read more.
#[derive(Default, Deserialize)]
struct File {
    #[serde(default)]
    profile: BTreeMap<String, Profile>,
}

#[derive(Default, Deserialize)]
struct Profile {
    address: Option<String>,
    namespace: Option<String>,
    api_key: Option<String>,
    authority: Option<String>,
    tls: Option<Tls>,
    #[serde(default)]
    grpc_meta: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
struct Tls {
    #[serde(default)]
    disabled: bool,
    #[serde(default)]
    disable_host_verification: bool,
    #[serde(flatten)]
    others: BTreeMap<String, toml::Value>,
}

type Variables = BTreeMap<String, String>;
/// Looks up an environment variable; `None` when it is not set or empty.
type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Client {
    /// Connects as `TEMPORAL_*` and `temporal.toml` say: [`ClientProfile`] lists the settings.
    ///
    /// # Errors
    /// [`ProfileError`].
    #[doc(alias = "load_from_config")]
    #[doc(alias = "envconfig")]
    pub async fn from_env(options: ClientOptions) -> Result<Client, ProfileError> {
        let profile = ClientProfile::load()?;
        let limit = super::CONNECT_LIMIT;
        let (addresses, connection) = (&profile.addresses, &profile.connection);
        let raw = RawClient::connect_with(addresses, &profile.namespace, limit, connection).await?;
        Ok(Client::new(raw, options))
    }
}

impl ClientProfile {
    /// Reads the environment and the file. A missing file counts as an empty one.
    ///
    /// # Errors
    /// [`ProfileError`], except [`ProfileError::Client`].
    pub fn load() -> Result<Self, ProfileError> {
        Self::from_variables(&Self::variables())
    }

    /// Returns the environment of this process, for a program that overrides some variables.
    #[must_use]
    pub fn variables() -> BTreeMap<String, String> {
        let text = |text: std::ffi::OsString| text.into_string().ok();
        let all = std::env::vars_os().filter_map(|(name, value)| text(name).zip(text(value)));
        all.filter(|(_, value)| !value.is_empty()).collect()
    }

    /// As [`ClientProfile::load`], with these variables instead of the environment.
    ///
    /// # Errors
    /// [`ProfileError`], except [`ProfileError::Client`].
    pub fn from_variables(variables: &BTreeMap<String, String>) -> Result<Self, ProfileError> {
        let lookup: Lookup<'_> = &|name| variables.get(name).filter(|it| !it.is_empty()).cloned();
        let file = lookup("TEMPORAL_CONFIG_FILE").map(PathBuf::from);
        let file = file.or_else(|| default_file(lookup)).unwrap_or_default();
        let wanted = lookup("TEMPORAL_PROFILE");
        let name = wanted.as_deref().unwrap_or(DEFAULT);
        let profile = match read(&file)?.profile.remove(name) {
            Some(profile) => profile,
            None if wanted.is_none() => Profile::default(),
            None => {
                return Err(ProfileError::Missing {
                    file: file.display().to_string(),
                    profile: name.to_owned(),
                });
            }
        };
        let connection = connection(&profile, variables, lookup)?;
        let address = lookup("TEMPORAL_ADDRESS").or(profile.address);
        let address = address.unwrap_or_else(|| ADDRESS.to_owned());
        let namespace = lookup("TEMPORAL_NAMESPACE").or(profile.namespace);
        Ok(Self {
            addresses: address
                .split(',')
                .map(|one| one.trim().to_owned())
                .collect(),
            namespace: namespace.unwrap_or_else(|| DEFAULT.to_owned()),
            connection,
        })
    }
}

fn read(file: &Path) -> Result<File, ProfileError> {
    match text_file::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(File::default()),
        Err(error) => Err(error.into()),
        Ok(text) => toml::from_str(&text).map_err(|error| {
            // The parser's own text quotes the line, which may hold a key.
            let before = error.span().and_then(|span| text.get(..span.start));
            let line = before.unwrap_or_default().matches('\n').count() + 1;
            let why = format!("TOML parse error at line {line}: {}", error.message());
            text_file::invalid_file(file, why).into()
        }),
    }
}

/// Returns the path of `temporal.toml` in the system's folder for user settings.
fn default_file(lookup: Lookup<'_>) -> Option<PathBuf> {
    let home = || lookup("HOME").map(PathBuf::from);
    let folder = if cfg!(target_os = "macos") {
        home().map(|home| home.join("Library/Application Support"))
    } else if cfg!(windows) {
        lookup("APPDATA").map(PathBuf::from)
    } else {
        let given = lookup("XDG_CONFIG_HOME").map(PathBuf::from);
        given.or_else(|| home().map(|home| home.join(".config")))
    };
    folder.map(|folder| folder.join("temporalio").join("temporal.toml"))
}

fn connection(
    profile: &Profile,
    variables: &Variables,
    lookup: Lookup<'_>,
) -> Result<ConnectOptions, ProfileError> {
    let api_key = lookup("TEMPORAL_API_KEY").or(profile.api_key.clone());
    let api_key = api_key.filter(|key| !key.is_empty());
    let given = variables
        .iter()
        .filter_map(|(name, value)| Some((name.strip_prefix("TEMPORAL_GRPC_META_")?, value)));
    let headers = profile
        .grpc_meta
        .iter()
        .map(|(name, value)| (&**name, value));
    let header =
        |(name, value): (&str, &String)| (name.to_lowercase().replace('_', "-"), value.clone());
    let (in_file, none) = (profile.tls.as_ref(), Tls::default());
    let tls = tls_options(in_file.unwrap_or(&none), lookup)?;
    let is_implied = in_file.is_some() || api_key.is_some() || tls != TlsOptions::default();
    let is_disabled = in_file.is_some_and(|tls| tls.disabled);
    let is_on = switch("TEMPORAL_TLS", lookup)?.unwrap_or(is_implied && !is_disabled);
    Ok(ConnectOptions {
        tls: is_on.then_some(tls),
        api_key,
        headers: headers.chain(given).map(header).collect(),
        authority: lookup("TEMPORAL_CLIENT_AUTHORITY").or(profile.authority.clone()),
    })
}

fn tls_options(tls: &Tls, lookup: Lookup<'_>) -> Result<TlsOptions, ProfileError> {
    let variable = |key: &str| lookup(&format!("TEMPORAL_TLS_{}", key.to_uppercase()));
    let in_file = |key: &str| {
        let text = tls.others.get(key).and_then(toml::Value::as_str);
        text.filter(|text| !text.is_empty()).map(str::to_owned)
    };
    let pem = |name: &str| {
        for source in [&variable as Lookup<'_>, &in_file] {
            match (
                source(&format!("{name}_path")),
                source(&format!("{name}_data")),
            ) {
                (None, None) => {}
                (Some(path), None) => return Ok(Some(Pem::File(path.into()))),
                (None, Some(text)) => return Ok(Some(Pem::Text(text))),
                (Some(_), Some(_)) => {
                    let text = format!("both {name}_path and {name}_data of TLS are set; set one");
                    return Err(ProfileError::Invalid(text));
                }
            }
        }
        Ok(None)
    };
    let accepts_any = switch("TEMPORAL_TLS_DISABLE_HOST_VERIFICATION", lookup)?;
    Ok(TlsOptions {
        ca: pem("server_ca_cert")?,
        certificate: pem("client_cert")?,
        key: pem("client_key")?,
        server_name: variable("server_name").or_else(|| in_file("server_name")),
        disable_host_verification: accepts_any.unwrap_or(tls.disable_host_verification),
    })
}

fn switch(name: &str, lookup: Lookup<'_>) -> Result<Option<bool>, ProfileError> {
    match lookup(name).map(|value| value.to_lowercase()).as_deref() {
        None => Ok(None),
        Some("true" | "1" | "t") => Ok(Some(true)),
        Some("false" | "0" | "f") => Ok(Some(false)),
        Some(_) => Err(ProfileError::Invalid(format!(
            "{name} must be true or false"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "\u{feff}[profile.default]\r\naddress = \"one:7233\"\r\n\r\n\
        [profile.production]\r\naddress = \"two:7233, three:7233\"\r\nnamespace = \"orders\"\r\n\
        [profile.production.codec]\r\nendpoint = \"http://127.0.0.1:8080\"\r\n\
        [profile.cloud]\r\napi_key = \"secret\"\r\n[profile.cloud.tls]\r\ndisabled = true\r\n\
        [profile.sealed.tls]\r\n";

    /// Loads the profile from these variables and the file above.
    fn load(variables: &[(&str, &str)]) -> Result<ClientProfile, String> {
        let name = format!("temporal-{}.toml", uuid::Uuid::new_v4());
        let file = std::env::temp_dir().join(name);
        std::fs::write(&file, FILE).expect("a file");
        let path = file.display().to_string();
        let all = [("TEMPORAL_CONFIG_FILE", &*path)]
            .into_iter()
            .chain(variables.iter().copied());
        let all = all.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let profile = ClientProfile::from_variables(&all.collect());
        std::fs::remove_file(&file).expect("the file");
        profile.map_err(|error| error.to_string().replace(&path, "FILE"))
    }

    fn profile(addresses: &[&str], namespace: &str) -> Result<ClientProfile, String> {
        Ok(ClientProfile {
            addresses: addresses.iter().map(|one| (*one).to_owned()).collect(),
            namespace: namespace.to_owned(),
            connection: ConnectOptions::default(),
        })
    }

    #[test]
    fn variables_count_more_than_the_file_and_the_file_more_than_the_defaults() {
        assert_eq!(load(&[]), profile(&["one:7233"], "default"));
        let production = ("TEMPORAL_PROFILE", "production");
        let both = profile(&["two:7233", "three:7233"], "orders");
        assert_eq!(load(&[production]), both);
        let variables = [
            production,
            ("TEMPORAL_ADDRESS", "four:7233"),
            ("TEMPORAL_NAMESPACE", "bills"),
        ];
        assert_eq!(load(&variables), profile(&["four:7233"], "bills"));
        let no_file = [("TEMPORAL_CONFIG_FILE", "/nowhere/temporal.toml")];
        assert_eq!(load(&no_file), profile(&["127.0.0.1:7233"], "default"));
    }

    #[test]
    fn a_key_or_a_setting_of_tls_switches_tls_on_unless_it_is_off_by_name() {
        let key = ("TEMPORAL_API_KEY", "secret");
        for (variables, has_tls) in [
            (&[key][..], true),
            (&[key, ("TEMPORAL_TLS", "False")], false),
            (&[("TEMPORAL_TLS_SERVER_NAME", "a")], true),
            (&[("TEMPORAL_PROFILE", "sealed")], true),
            (&[("TEMPORAL_PROFILE", "cloud")], false),
            (
                &[("TEMPORAL_PROFILE", "cloud"), ("TEMPORAL_TLS", "1")],
                true,
            ),
        ] {
            let profile = load(variables).expect("a profile");
            assert_eq!(profile.connection.tls.is_some(), has_tls, "{variables:?}");
            assert!(!format!("{profile:?}").contains("secret"));
        }
        let with_header = load(&[("TEMPORAL_GRPC_META_SOME_KEY", "v")]).expect("a profile");
        assert_eq!(with_header.connection.headers["some-key"], "v");
    }

    #[test]
    fn what_cannot_be_used_is_refused_by_its_name() {
        let error = |variables: &[(&str, &str)]| load(variables).expect_err("refused");
        let other = error(&[("TEMPORAL_PROFILE", "other")]);
        assert_eq!(other, "FILE has no profile `other`");
        assert_eq!(
            error(&[("TEMPORAL_TLS", "on")]),
            "TEMPORAL_TLS must be true or false"
        );
        let both = [
            ("TEMPORAL_TLS_CLIENT_KEY_PATH", "a"),
            ("TEMPORAL_TLS_CLIENT_KEY_DATA", "b"),
        ];
        assert!(error(&both).contains("client_key_path and client_key_data"));
        let no_toml = [("TEMPORAL_CONFIG_FILE", "/proc/self/status")];
        assert!(error(&no_toml).starts_with("/proc/self/status: TOML parse error"));
    }
}
