//! Logging to standard error, one line per event: text on a terminal, JSON otherwise.

use std::io::{self, IsTerminal, Write};
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

/// How lines are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// Text on a terminal, JSON otherwise.
    Auto,
    /// For people.
    Text,
    /// For machines.
    Json,
}

/// Starts logging for this process.
///
/// `label` is the node's id when several nodes share one terminal (`steadfast dev`). Each line then
/// names its node. The error is one line about `level`.
pub fn start(level: &str, format: Format, label: Option<u64>) -> Result<(), String> {
    // Internal messages of libraries do not help operators. openraft logs an orderly stop as an
    // error; the node itself logs real failures.
    let quiet =
        "openraft=off,h2=error,hyper=error,tonic=warn,tower=error,sled=error,object_store=warn";
    let (mistake, given) = (mistyped_level(level), with_server_modules(level));
    let default = mistake.map_or("", |_| "info,");
    let filter = EnvFilter::try_new(format!("{quiet},{default}{given}"))
        .map_err(|error| format!("--log-level {level}: {error}; use for example `info`"))?;
    let terminal = io::stderr().is_terminal();
    let json = match format {
        Format::Auto => !terminal,
        Format::Text => false,
        Format::Json => true,
    };
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_target(false)
        .with_writer(Labelled { label, json });
    let started = if json {
        builder
            .json()
            .flatten_event(true)
            .with_current_span(false)
            .try_init()
    } else {
        builder.with_ansi(terminal).try_init()
    };
    started.map_err(|error| format!("cannot start logging: {error}"))?;
    if let Some(word) = mistake {
        tracing::warn!("--log-level: `{word}` is no level; use error, warn, info, debug or trace");
    }
    Ok(())
}

/// Returns a word that a filter takes for a module although none of ours has that name. Such a
/// filter alone would turn the log off.
fn mistyped_level(filter: &str) -> Option<&str> {
    let is_word = !filter.is_empty() && !filter.contains([',', '=', ':']);
    let is_known = filter.starts_with("steadfast") || filter.parse::<LevelFilter>().is_ok();
    (is_word && !is_known).then_some(filter)
}

/// Lets a filter such as `steadfast::shard=debug` reach the server's crate. `steadfast=debug` needs
/// no help, because a filter matches the beginning of a module's path.
fn with_server_modules(level: &str) -> String {
    let modules = level
        .split(',')
        .filter_map(|part| part.trim().strip_prefix("steadfast::"));
    modules.fold(level.to_owned(), |all, module| {
        format!("{all},steadfast_server::{module},steadfast_server::leader::{module}")
    })
}

#[derive(Debug, Clone, Copy)]
struct Labelled {
    label: Option<u64>,
    json: bool,
}

impl<'a> MakeWriter<'a> for Labelled {
    type Writer = LabelledLine;

    fn make_writer(&'a self) -> LabelledLine {
        LabelledLine(*self)
    }
}

/// Writes the label before each line. The formatter passes each line in one call.
#[derive(Debug)]
struct LabelledLine(Labelled);

impl Write for LabelledLine {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        io::stderr().write_all(&with_label(self.0, line))?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn with_label(labelled: Labelled, line: &[u8]) -> Vec<u8> {
    let Some(id) = labelled.label else {
        return line.to_vec();
    };
    match (labelled.json, line.strip_prefix(b"{")) {
        (true, Some(rest)) => [format!("{{\"node_id\":{id},").as_bytes(), rest].concat(),
        (true, None) | (false, _) => [format!("node {id} | ").as_bytes(), line].concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_that_is_no_level_is_a_mistake() {
        let filters = [
            "warning",
            "inof",
            "WARN",
            "off",
            "steadfast",
            "h2=debug",
            "a::b",
        ];
        assert_eq!(
            Vec::from_iter(filters.into_iter().filter_map(mistyped_level)),
            filters[..2]
        );
    }

    #[test]
    fn a_filter_for_a_module_of_steadfast_reaches_the_server() {
        let filter = with_server_modules("warn,steadfast::timers=debug");
        let targets: tracing_subscriber::filter::Targets = filter.parse().unwrap();
        let debug = |module| targets.would_enable(module, &tracing::Level::DEBUG);
        assert!(debug("steadfast_server::leader::timers"));
        assert!(!debug("steadfast_server::shard"));
    }

    #[test]
    fn lines_say_whose_they_are() {
        let text = Labelled {
            label: Some(2),
            json: false,
        };
        assert_eq!(with_label(text, b"INFO hello\n"), b"node 2 | INFO hello\n");
        let json = Labelled {
            label: Some(2),
            json: true,
        };
        assert_eq!(
            with_label(json, b"{\"a\":1}\n"),
            b"{\"node_id\":2,\"a\":1}\n"
        );
    }
}
