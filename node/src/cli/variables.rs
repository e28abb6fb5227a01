//! Finds the `STEADFAST_` variables and the keys of a file that have no effect, so that a mistyped one is noticed.

use std::collections::BTreeSet;
use steadfast_server::config::did_you_mean;

/// These commands run for long, so they also warn of a variable that only another command reads.
const SERVERS: [&str; 3] = ["server", "dev", "proxy"];

/// Returns a warning for each of `names` that the command `chosen` does not read.
pub(super) fn warnings(
    all: &clap::Command,
    chosen: &str,
    names: impl Iterator<Item = String>,
) -> Vec<String> {
    let known = read_by(all);
    let mut own: BTreeSet<&str> = options_of(all).collect();
    own.extend(all.find_subcommand(chosen).into_iter().flat_map(read_by));
    let warning = |name: String| match known.contains(&*name) {
        true => (SERVERS.contains(&chosen) && !own.contains(&*name))
            .then(|| format!("{name} has no effect on `steadfast {chosen}`")),
        false => {
            let hint = did_you_mean(&name, own.iter().copied());
            Some(format!(
                "{name} has no effect, because no option has this name{hint}"
            ))
        }
    };
    let ours = names.filter(|name| name.starts_with("STEADFAST_") && !is_foreign(name));
    ours.filter_map(warning).collect()
}

/// Returns a warning for each of the `keys` of a file that only other commands than `chosen` read.
pub(super) fn file_warnings(all: &clap::Command, chosen: &str, keys: &[String]) -> Vec<String> {
    let Some(own) = all
        .find_subcommand(chosen)
        .filter(|_| SERVERS.contains(&chosen))
    else {
        return Vec::new();
    };
    let options = || all.get_arguments().chain(own.get_arguments());
    let unused = keys
        .iter()
        .filter(|key| options().all(|it| it.get_long() != Some(key)));
    let warning =
        |key| format!("the key `{key}` of the file has no effect on `steadfast {chosen}`");
    unused.map(warning).collect()
}

/// Kubernetes sets variables for each Service, and the manual uses two for scripts.
fn is_foreign(name: &str) -> bool {
    ["STEADFAST_BIN", "STEADFAST_IMAGE"].contains(&name)
        || ["_SERVICE_HOST", "_SERVICE_PORT", "_PORT_"]
            .iter()
            .any(|it| name.contains(it))
}

fn options_of(command: &clap::Command) -> impl Iterator<Item = &str> {
    command
        .get_arguments()
        .filter_map(|arg| arg.get_env()?.to_str())
}

fn read_by(command: &clap::Command) -> BTreeSet<&str> {
    let below = command.get_subcommands().flat_map(read_by);
    options_of(command).chain(below).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_warns_of_the_keys_of_other_commands() {
        let keys = ["log-level", "tls", "tls-dir"].map(str::to_owned);
        let of = |chosen| file_warnings(&crate::cli::command(), chosen, &keys);
        let warning = "the key `tls` of the file has no effect on `steadfast server`";
        assert_eq!(of("server"), [warning]);
        assert!(of("cluster").is_empty());
    }

    #[test]
    fn a_variable_without_effect_gets_a_warning_and_a_likely_name() {
        let names = "PATH STEADFAST_LOG_LEVEL STEADFAST_DATA_DIR STEADFAST_DATADIR \
                     STEADFAST_TLS_DIR STEADFAST_PORT_7233_TCP";
        let of = |chosen| {
            let names = names.split(' ').map(str::to_owned);
            warnings(&crate::cli::command(), chosen, names)
        };
        let unknown = "STEADFAST_DATADIR has no effect, because no option has this name";
        let mistyped = format!("{unknown}; did you mean STEADFAST_DATA_DIR?");
        let of_other = "STEADFAST_TLS_DIR has no effect on `steadfast dev`";
        assert_eq!(of("dev"), [&mistyped, of_other]);
        assert_eq!(of("server"), [mistyped]);
        assert_eq!(of("cluster"), [unknown]);
    }
}
