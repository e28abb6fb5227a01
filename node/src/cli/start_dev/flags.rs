//! The flags of `temporal server start-dev`. They come only from the command line, so that variables
//! and files for a real server do not reach the server of a test.

use crate::cli::logging::Format;
use clap::{ArgAction, Parser};
use std::ffi::OsString;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use steadfast_server::config;

/// The default port of the page lies this far above that of gRPC.
const UI_PORT_DISTANCE: u16 = 1_000;

/// Run one node in this process, for development and tests
#[derive(Debug, Parser)]
#[command(
    name = "start-dev",
    bin_name = "steadfast server start-dev",
    args_override_self = true,
    after_help = "`steadfast PORT` runs this server with time skipping, as the test environments of \
                  Temporal's SDKs start it.\nOther flags of `temporal server start-dev` have no \
                  effect, and STEADFAST_ variables are not read."
)]
pub(super) struct Flags {
    /// Serve workers and clients on this port (gRPC); 0 picks a free one
    #[arg(short, long, default_value_t = 7233)]
    port: u16,
    /// Listen on this IP address
    #[arg(long, default_value = "localhost", value_parser = ip_address)]
    ip: IpAddr,
    /// Serve the page, the HTTP API and metrics on this port [default: --port plus 1000]
    #[arg(long, value_name = "PORT")]
    ui_port: Option<u16>,
    /// Let --ui-port listen on this IP address [default: --ip]
    #[arg(long, value_name = "IP", value_parser = ip_address)]
    ui_ip: Option<IpAddr>,
    /// Do not open --ui-port; without another HTTP port, pick a free one
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, require_equals = true,
          default_value_t = false, default_missing_value = "true", value_name = "BOOL",
          hide_possible_values = true, hide_default_value = true)]
    headless: bool,
    /// Serve the same as --ui-port on this port
    #[arg(long, value_name = "PORT")]
    http_port: Option<u16>,
    /// Serve the same as --ui-port on this port
    #[arg(long, value_name = "PORT")]
    metrics_port: Option<u16>,
    /// Keep the data in a directory at this path, instead of in memory
    #[arg(short = 'f', long, value_name = "PATH")]
    pub(super) db_filename: Option<PathBuf>,
    /// Create this namespace besides `default`; repeatable
    #[arg(short, long, value_name = "NAME")]
    pub(super) namespace: Vec<String>,
    /// Add this search attribute to these namespaces; repeatable
    #[arg(long, value_name = "NAME=TYPE", value_parser = config::search_attribute)]
    pub(super) search_attribute: Vec<(String, i32)>,
    /// Set a dynamic configuration value; repeatable
    #[arg(long, value_name = "KEY=JSON", value_parser = config::dynamic_config_value)]
    pub(super) dynamic_config_value: Vec<(String, String)>,
    /// Log this level and above
    #[arg(long, default_value = "warn", value_name = "LEVEL",
          value_parser = ["debug", "info", "warn", "error", "never"])]
    log_level: String,
    /// Write the log in this format
    #[arg(long, default_value = "text", value_name = "FORMAT",
          value_parser = ["text", "pretty", "json"])]
    log_format: String,
    /// The flags without effect that were given.
    #[arg(skip)]
    pub(super) ignored: Vec<&'static str>,
    #[arg(skip)]
    pub(super) skips_time: bool,
}

/// Temporal's flags without effect here that take a value.
const IGNORED: [&str; 13] = [
    "sqlite-pragma",
    "ui-asset-path",
    "ui-codec-endpoint",
    "ui-public-path",
    "client-connect-timeout",
    "color",
    "command-timeout",
    "config-file",
    "env",
    "env-file",
    "output",
    "profile",
    "time-format",
];
/// Those that take none.
const IGNORED_SWITCHES: [&str; 4] = [
    "log-config",
    "disable-config-env",
    "disable-config-file",
    "no-json-shorthand-payloads",
];

fn ip_address(text: &str) -> Result<IpAddr, String> {
    if text == "localhost" {
        return Ok(Ipv4Addr::LOCALHOST.into());
    }
    let bare = text.trim_start_matches('[').trim_end_matches(']');
    bare.parse()
        .map_err(|_| "write an IP address, or `localhost`".to_owned())
}

impl Flags {
    /// Parses a command line that begins with `server start-dev` or with a port. Returns `None` for
    /// all others.
    pub(super) fn of(args: &[OsString]) -> Option<Result<Self, clap::Error>> {
        let is_number = |text: &str| !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit());
        match args {
            [_, server, rest @ ..] if server == "server" && rest.first()? == "start-dev" => {
                Some(Self::read(rest.to_vec()))
            }
            [program, port, rest @ ..] if port.to_str().is_some_and(is_number) => {
                let head = [
                    program.clone(),
                    "--headless".into(),
                    "--port".into(),
                    port.clone(),
                ];
                let flags = Self::read([&head[..], rest].concat());
                Some(flags.map(|flags| Self {
                    skips_time: true,
                    ..flags
                }))
            }
            _ => None,
        }
    }

    fn read(args: Vec<OsString>) -> Result<Self, clap::Error> {
        let hidden = |name| clap::Arg::new(name).long(name).hide(true);
        let switch = |name| hidden(name).num_args(0..=1).require_equals(true);
        let matches = <Self as clap::CommandFactory>::command()
            .args(IGNORED.map(hidden))
            .args(IGNORED_SWITCHES.map(switch))
            .mut_arg("output", |output| output.short('o'))
            .try_get_matches_from(args)?;
        let mut flags = <Self as clap::FromArgMatches>::from_arg_matches(&matches)?;
        let all = IGNORED.into_iter().chain(IGNORED_SWITCHES);
        flags.ignored = all.filter(|name| matches.contains_id(name)).collect();
        Ok(flags)
    }

    pub(super) fn grpc_address(&self) -> SocketAddr {
        SocketAddr::new(self.ip, self.port)
    }

    /// Returns the address of the node's HTTP port, and the further addresses that lead there.
    pub(super) fn http_addresses(&self) -> (SocketAddr, Vec<SocketAddr>) {
        let above = self.port.checked_add(UI_PORT_DISTANCE);
        let ui_port = self.ui_port.or(above.filter(|_| self.port != 0));
        let ui = SocketAddr::new(self.ui_ip.unwrap_or(self.ip), ui_port.unwrap_or(0));
        let mut all = Vec::from_iter((!self.headless).then_some(ui));
        for port in [self.http_port, self.metrics_port].into_iter().flatten() {
            let address = SocketAddr::new(self.ip, port);
            if port != 0 && !all.contains(&address) {
                all.push(address);
            }
        }
        let mut all = all.into_iter();
        let first = all.next().unwrap_or(SocketAddr::new(self.ip, 0));
        (first, all.collect())
    }

    /// Returns the filter and the format of the log.
    pub(super) fn log(&self) -> (&str, Format) {
        let level = match self.log_level.as_str() {
            "never" => "off",
            level => level,
        };
        let is_json = self.log_format == "json";
        (level, if is_json { Format::Json } else { Format::Text })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};

    fn parse(line: &str) -> Option<Result<Flags, clap::Error>> {
        let args = std::iter::once("steadfast").chain(line.split(' '));
        Flags::of(&args.map(OsString::from).collect::<Vec<_>>())
    }

    #[test]
    fn the_http_ports_are_those_of_temporal() {
        for (line, ports) in [
            ("server start-dev", &[8233][..]),
            ("server start-dev -p 7000 --headless=false", &[8000]),
            ("server start-dev -p 65000", &[0]),
            ("server start-dev -p 0", &[0]),
            ("server start-dev --headless --ui-port 3", &[0]),
            ("server start-dev --headless --http-port 4", &[4]),
            ("server start-dev --ui-port 3 --http-port 4", &[3, 4]),
            ("server start-dev --ui-port 3 --metrics-port 3", &[3]),
            ("7000", &[0]),
        ] {
            let (first, more) = parse(line).unwrap().unwrap().http_addresses();
            let found: Vec<u16> = [first].iter().chain(&more).map(SocketAddr::port).collect();
            assert_eq!(found, ports, "{line}");
        }
    }

    #[test]
    fn other_commands_are_left_alone() {
        for line in ["server", "server --node-id 1", "dev", "7x", "--help", ""] {
            assert!(parse(line).is_none(), "{line}");
        }
        assert!(parse("65536").unwrap().is_err());
    }

    #[test]
    fn random_flags_give_a_server_or_a_message() {
        let words = "-p -n -f -o --ip --headless --ui-port --search-attribute --log-config --color \
                     --dynamic-config-value -- 0 7233 :: a=Int a=1";
        let words: Vec<&str> = words.split(' ').collect();
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        for _ in 0..1_000 {
            let mut line = ["server start-dev", "1"]
                .choose(&mut random)
                .unwrap()
                .to_string();
            for _ in 0..random.random_range(0..5) {
                line = format!("{line} {}", words.choose(&mut random).unwrap());
                line.extend(
                    random
                        .random_bool(0.2)
                        .then(|| random.random_range('!'..='é')),
                );
            }
            match parse(&line).unwrap() {
                Ok(flags) => assert_eq!(flags.skips_time, line.starts_with('1')),
                Err(error) => assert!(!error.to_string().is_empty()),
            }
        }
    }
}
