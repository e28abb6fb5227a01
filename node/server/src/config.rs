//! Options: each is a flag, an environment variable and a key of a file, of the same name.
//!
//! `--grpc-address`, `STEADFAST_GRPC_ADDRESS` and `grpc-address = "…"` are one option, in this
//! order of precedence. The flags are defined once, with clap, beside the command that uses them;
//! the file becomes their default values, so nothing is defined twice.

use crate::sizes::{MEMORY_MIB_MAX, MEMORY_MIB_MIN};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

/// An error in the options, found before the command starts.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file named by `--config` cannot be read.
    #[error("cannot read the configuration file {path}: {source}")]
    Unreadable {
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The file has an unsupported text encoding.
    #[error(
        "the configuration file {path} is neither UTF-8 nor UTF-16 with a byte order mark; save it as \
         UTF-8"
    )]
    Encoding { path: PathBuf },
    /// The file is longer than [`FILE_BYTES_MAX`].
    #[error("the configuration file {path} is longer than {FILE_BYTES_MAX} bytes")]
    TooLong { path: PathBuf },
    /// The file is not TOML.
    #[error("{path} is not valid TOML: {message}")]
    Syntax {
        path: PathBuf,
        /// The parser's message, on one line.
        message: String,
    },
    /// No command has an option of that name.
    #[error(
        "{path}: no option is named `{key}`; keys are the flags' names without the dashes in front, \
         such as `node-id`; see --help"
    )]
    UnknownKey { path: PathBuf, key: String },
    /// A table or a date where a value was expected.
    #[error("{path}: `{key}` must be a string, a number, a boolean or a list of these")]
    WrongType { path: PathBuf, key: String },
    /// A list of members that cannot be used.
    #[error("{0}: {1}; write 1=HOST:PORT,2=HOST:PORT,3=HOST:PORT")]
    Members(&'static str, String),
    /// A valid value that contradicts other options.
    #[error("{0}")]
    Contradiction(String),
}

/// Limits the configuration file, in bytes. All options need about a thousandth of this.
pub const FILE_BYTES_MAX: u64 = 1 << 20;

/// Makes the file's values the defaults of `command`'s options, in all subcommands.
///
/// The file is named by `--config` in `args` or by `STEADFAST_CONFIG`. Without a file the command is returned
/// unchanged. An unknown key is an error, because a mistyped key would silently mean the default.
pub fn with_file(
    command: clap::Command,
    args: &[OsString],
    env: Option<OsString>,
) -> Result<clap::Command, ConfigError> {
    with_file_and_keys(command, args, env).map(|(command, _)| command)
}

/// As [`with_file`], and returns the keys of the file.
pub fn with_file_and_keys(
    command: clap::Command,
    args: &[OsString],
    env: Option<OsString>,
) -> Result<(clap::Command, Vec<String>), ConfigError> {
    let Some(path) = file_name(args).or(env).map(PathBuf::from) else {
        return Ok((command, Vec::new()));
    };
    let values = read(&path)?;
    let mut known = BTreeSet::new();
    option_names(&command, &mut known);
    if let Some(key) = values.keys().find(|key| !known.contains(*key)) {
        return Err(ConfigError::UnknownKey {
            path,
            key: key.clone(),
        });
    }
    Ok((set_defaults(command, &values), values.into_keys().collect()))
}

fn file_name(args: &[OsString]) -> Option<OsString> {
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let text = arg.to_string_lossy();
        if text == "--config" {
            return args.next().cloned();
        }
        if let Some(path) = text.strip_prefix("--config=") {
            return Some(path.into());
        }
    }
    None
}

/// Reads a small text file, as editors save it.
pub fn read_text(path: &Path) -> Result<String, ConfigError> {
    let unreadable = |source| ConfigError::Unreadable {
        path: path.into(),
        source,
    };
    let size = std::fs::metadata(path).map_err(unreadable)?.len();
    if size > FILE_BYTES_MAX {
        return Err(ConfigError::TooLong { path: path.into() });
    }
    let bytes = std::fs::read(path).map_err(unreadable)?;
    text_of(bytes).ok_or_else(|| ConfigError::Encoding { path: path.into() })
}

fn read(path: &Path) -> Result<BTreeMap<String, Vec<String>>, ConfigError> {
    let text = read_text(path)?;
    let table: toml::Table = text.parse().map_err(|error: toml::de::Error| {
        let line = error
            .span()
            .map_or(1, |span| text[..span.start].lines().count().max(1));
        ConfigError::Syntax {
            path: path.into(),
            message: format!("line {line}: {}", error.message().replace('\n', " ")),
        }
    })?;
    table
        .into_iter()
        .map(|(key, value)| match texts(value) {
            Some(values) => Ok((key, values)),
            None => Err(ConfigError::WrongType {
                path: path.into(),
                key,
            }),
        })
        .collect()
}

/// Decodes text as editors save it: UTF-8, with or without a byte order mark, or UTF-16 with one.
fn text_of(bytes: Vec<u8>) -> Option<String> {
    let units = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes
            .chunks(2)
            .map(|pair| <[u8; 2]>::try_from(pair).map(unit))
            .collect::<Result<_, _>>()
            .ok()?;
        String::from_utf16(&units).ok()
    };
    match bytes.as_slice() {
        [0xff, 0xfe, rest @ ..] => units(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => units(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] => String::from_utf8(rest.to_vec()).ok(),
        _ => String::from_utf8(bytes)
            .ok()
            .filter(|text| !text.contains('\0')),
    }
}

fn texts(value: toml::Value) -> Option<Vec<String>> {
    match value {
        toml::Value::String(text) => Some(vec![text]),
        toml::Value::Integer(number) => Some(vec![number.to_string()]),
        toml::Value::Float(number) => Some(vec![number.to_string()]),
        toml::Value::Boolean(flag) => Some(vec![flag.to_string()]),
        toml::Value::Array(items) => {
            let mut all = Vec::with_capacity(items.len());
            for item in items {
                all.extend(texts(item)?);
            }
            Some(all)
        }
        toml::Value::Datetime(_) | toml::Value::Table(_) => None,
    }
}

fn option_names(command: &clap::Command, names: &mut BTreeSet<String>) {
    names.extend(
        command
            .get_arguments()
            .filter_map(|arg| arg.get_long())
            .map(String::from),
    );
    for subcommand in command.get_subcommands() {
        option_names(subcommand, names);
    }
}

fn set_defaults(
    mut command: clap::Command,
    values: &BTreeMap<String, Vec<String>>,
) -> clap::Command {
    let ids: Vec<(clap::Id, Vec<String>)> = command
        .get_arguments()
        .filter_map(|arg| Some((arg.get_id().clone(), values.get(arg.get_long()?)?.clone())))
        .collect();
    for (id, texts) in ids {
        // clap keeps defaults as `&'static str`. The file is read once per process and is
        // bounded, so its values may live as long as the process.
        let texts: Vec<&'static str> = texts
            .into_iter()
            .map(|text| &*Box::leak(text.into_boxed_str()))
            .collect();
        command = command.mut_arg(id, |arg| arg.default_values(texts).required(false));
    }
    command.mut_subcommands(|subcommand| set_defaults(subcommand, values))
}

/// Splits `HOST:PORT`; the host may be a name, an IPv4 address or an IPv6 address in brackets.
pub fn host_and_port(text: &str) -> Result<(String, u16), String> {
    let wrong = || format!("`{text}` is not HOST:PORT");
    let (host, port) = text.rsplit_once(':').ok_or_else(wrong)?;
    let port = port.parse::<u16>().map_err(|_| wrong())?;
    let bare_ipv6 = host.contains(':') && !(host.starts_with('[') && host.ends_with(']'));
    if host.is_empty() || host.len() > 255 || bare_ipv6 || host.contains(char::is_whitespace) {
        return Err(wrong());
    }
    Ok((host.to_string(), port))
}

/// clap's parser for an address that others connect to: `HOST:PORT` with a port above 0.
pub fn peer_address(text: &str) -> Result<String, String> {
    let (_, port) = host_and_port(text)?;
    if port == 0 {
        return Err(format!("`{text}` has port 0, which nobody can connect to"));
    }
    Ok(text.to_string())
}

/// clap's parser for `--memory-mib`.
pub fn memory_mib(text: &str) -> Result<u64, String> {
    match text.parse() {
        Ok(mib @ MEMORY_MIB_MIN..=MEMORY_MIB_MAX) => Ok(mib),
        Ok(..MEMORY_MIB_MIN) => Err(format!("a node needs at least {MEMORY_MIB_MIN} MiB")),
        Ok(_) | Err(_) => Err(format!(
            "write a number of MiB from {MEMORY_MIB_MIN} to {MEMORY_MIB_MAX}, without a unit"
        )),
    }
}

/// Refuses a name for a new cluster that is empty or blank.
pub fn check_cluster_name(name: &str) -> Result<(), ConfigError> {
    if name.trim().is_empty() {
        let text = "--cluster-name is empty; give a name, or leave the option out";
        return Err(ConfigError::Contradiction(text.to_owned()));
    }
    Ok(())
}

/// Parses the members of a new cluster: node ids and Raft addresses.
pub fn initial_members(list: &[String]) -> Result<BTreeMap<u64, String>, ConfigError> {
    let members = member_addresses("--initial-members", list)?;
    if !matches!(members.len(), 0 | 1 | 3 | 5) {
        // Even numbers tolerate no more faults than the odd number below them.
        return Err(ConfigError::Members(
            "--initial-members",
            format!("{} members; a cluster begins with 1, 3 or 5", members.len()),
        ));
    }
    Ok(members)
}

/// Parses the addresses of members. Ids begin at 1. No id and no address may appear twice.
///
/// # Errors
/// [`ConfigError::Members`] names the option.
pub fn member_addresses(
    option: &'static str,
    list: &[String],
) -> Result<BTreeMap<u64, String>, ConfigError> {
    let mut members = BTreeMap::new();
    for item in list {
        let wrong = |why: String| ConfigError::Members(option, format!("`{item}`: {why}"));
        let (id, address) = item
            .split_once('=')
            .ok_or_else(|| wrong("no `=` in it".into()))?;
        let id: u64 = id
            .trim()
            .parse()
            .map_err(|_| wrong("the id is not a number".into()))?;
        let address = peer_address(address.trim()).map_err(wrong)?;
        if id == 0 {
            return Err(wrong("node ids begin at 1".into()));
        }
        if members.values().any(|other| *other == address) {
            return Err(wrong("two members have this address".into()));
        }
        if members.insert(id, address).is_some() {
            return Err(wrong("two members have this id".into()));
        }
    }
    Ok(members)
}

/// clap's parser for `KEY=JSON` of `--dynamic-config-value`.
pub fn dynamic_config_value(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("write KEY=JSON")?;
    if key.is_empty() || key.len() > 255 {
        return Err("the key must have 1 to 255 bytes".into());
    }
    serde_json::from_str::<serde_json::Value>(value)
        .map_err(|error| format!("the value is not JSON: {error}"))?;
    steadfast_engine::limits::check_value(key, value)?;
    // The bootstrap stores any value. Temporal's keys were released without this check.
    if key.to_ascii_lowercase().starts_with("steadfast.") {
        let (_, problems) = steadfast_engine::limits::usable(key, value);
        problems.into_iter().next().map_or(Ok(()), Err)?;
    }
    Ok((key.to_string(), value.to_string()))
}

/// clap's parser for `NAME=TYPE` of `--search-attribute`. The type is Temporal's `IndexedValueType`.
pub fn search_attribute(text: &str) -> Result<(String, i32), String> {
    use steadfast_proto::temporal::enums::v1::IndexedValueType as Type;
    let (name, kind) = text.split_once('=').ok_or("write NAME=TYPE")?;
    if name.is_empty() || name.len() > 255 {
        return Err("the name must have 1 to 255 bytes".into());
    }
    let kind = match kind.to_ascii_lowercase().as_str() {
        "text" => Type::Text,
        "keyword" => Type::Keyword,
        "int" => Type::Int,
        "double" => Type::Double,
        "bool" => Type::Bool,
        "datetime" => Type::Datetime,
        "keywordlist" => Type::KeywordList,
        other => {
            return Err(format!(
                "`{other}` is not a type; use Text, Keyword, Int, Double, Bool, Datetime or \
                 KeywordList"
            ));
        }
    };
    Ok((name.to_string(), kind as i32))
}

/// Returns the end of a message that names the word which `given` resembles, or an empty text.
pub fn did_you_mean<'a>(given: &str, words: impl IntoIterator<Item = &'a str>) -> String {
    // More would take Temporal's other keys for mistakes.
    const MISTAKES_MAX: usize = 2;
    let given = given.to_lowercase();
    let near = words
        .into_iter()
        .filter(|word| word.len().abs_diff(given.len()) <= MISTAKES_MAX);
    let near = near.map(|word| (strsim::osa_distance(&given, &word.to_lowercase()), word));
    let best = near.min().filter(|(mistakes, _)| *mistakes <= MISTAKES_MAX);
    best.map_or_else(String::new, |(_, word)| format!("; did you mean {word}?"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_as_editors_save_it() {
        let text = "port = 7_400\r\n";
        let wide = |text: &str, bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
            format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(bytes)
                .collect()
        };
        let marked = format!("\u{feff}{text}").into_bytes();
        for file in [
            text.as_bytes().to_vec(),
            marked,
            wide(text, u16::to_le_bytes),
            wide(text, u16::to_be_bytes),
        ] {
            assert_eq!(text_of(file).as_deref(), Some(text));
        }
        // UTF-16 without a mark, Latin-1.
        assert_eq!(text_of(b"p\0o\0".to_vec()), None);
        assert_eq!(text_of(b"name = \"caf\xe9\"".to_vec()), None);
    }

    #[test]
    fn members_are_checked() {
        let list = |text: &str| text.split(',').map(String::from).collect::<Vec<_>>();
        let good = initial_members(&list("1=a:1,2=[::1]:2,3=c:3")).unwrap();
        assert_eq!(good[&2], "[::1]:2");
        for (bad, why) in [
            ("1=a:1,2=b:1", "1, 3 or 5"),
            ("1=a:1,1=b:1,2=c:1", "two members have this id"),
            ("1=a:1,2=a:1,3=c:1", "two members have this address"),
            ("0=a:1", "begin at 1"),
            ("x=a:1", "not a number"),
            ("1=a", "not HOST:PORT"),
            ("1=a:0", "port 0"),
            ("1=::1:7", "not HOST:PORT"),
            ("a:1", "no `=`"),
        ] {
            let error = initial_members(&list(bad)).unwrap_err().to_string();
            assert!(error.contains(why), "{bad}: {error}");
        }
    }

    #[test]
    fn repeatable_values_are_checked() {
        assert!(dynamic_config_value("limit.blobSize.error=1024").is_ok());
        assert!(dynamic_config_value("a=[1,2").is_err());
        assert_eq!(search_attribute("Region=keyword").unwrap().0, "Region");
        assert!(search_attribute("Region=colour").is_err());
    }
}
