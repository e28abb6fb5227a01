//! Tests that the documents name the commands. `tests/tests/manual.rs` runs them.

use clap::{Arg, Command};
use std::collections::BTreeMap;

const DOCUMENTS: [(&str, &str); 6] = [
    (
        "docs/operate/restore-hold.md",
        include_str!("../../docs/operate/restore-hold.md"),
    ),
    (
        "docs/operate/members.md",
        include_str!("../../docs/operate/members.md"),
    ),
    (
        "docs/operate/troubleshoot.md",
        include_str!("../../docs/operate/troubleshoot.md"),
    ),
    (
        "docs/operate/monitor.md",
        include_str!("../../docs/operate/monitor.md"),
    ),
    (
        "docs/reference/dynamic-configuration.md",
        include_str!("../../docs/reference/dynamic-configuration.md"),
    ),
    (
        "docs/operate/upgrade.md",
        include_str!("../../docs/operate/upgrade.md"),
    ),
];

#[test]
fn the_documents_name_each_cluster_command() {
    let cli = steadfast::cli::command();
    for action in cli.find_subcommand("cluster").unwrap().get_subcommands() {
        let command = format!("steadfast cluster {}", action.get_name());
        let named = DOCUMENTS.iter().any(|(_, text)| text.contains(&command));
        assert!(named, "no document names `{command}`");
    }
}

#[test]
fn the_reference_lists_each_command_and_option() {
    const MARKER: &str = "<!-- generated -->\n";
    let (text, _) = include_str!("../../docs/reference/commands.md")
        .split_once(MARKER)
        .expect("the page has the marker");
    let mut reference = Reference::default();
    reference.add_command("steadfast", &steadfast::cli::command());
    let page = [text, MARKER, reference.text.as_str()].concat();
    expect_test::expect_file!["../../docs/reference/commands.md"].assert_eq(&page);
}

/// The generated part of `docs/reference/commands.md`.
#[derive(Default)]
struct Reference {
    text: String,
    /// The first command with each row of a global option. Later commands link to that command.
    first_with: BTreeMap<String, String>,
}

impl Reference {
    /// Adds the section of a command, and those of its subcommands. A subcommand without options
    /// gets only a line.
    fn add_command(&mut self, name: &str, command: &Command) {
        self.text += &format!("\n## {name}\n\n{}.", about(command));
        self.add_options(name, command);
        let (plain, others): (Vec<&Command>, Vec<&Command>) = command
            .get_subcommands()
            .filter(|below| !below.is_hide_set())
            .partition(|below| below.get_arguments().next().is_none() && !below.has_subcommands());
        if !plain.is_empty() {
            self.text += "\n";
        }
        for below in plain {
            self.text += &format!("* `{name} {}`: {}.\n", below.get_name(), about(below));
        }
        for below in others {
            self.add_command(&format!("{name} {}", below.get_name()), below);
        }
    }

    fn add_options(&mut self, name: &str, command: &Command) {
        let mut rows = String::new();
        let mut repeated: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for option in command.get_arguments().filter(|arg| !arg.is_hide_set()) {
            let row = row(option);
            if let Some(first) = self.first_with.get(&row) {
                let flags = repeated.entry(first.clone()).or_default();
                flags.push(format!("`--{}`", option.get_long().unwrap_or_default()));
                continue;
            }
            rows += &row;
            if option.is_global_set() {
                self.first_with.insert(row, name.to_owned());
            }
        }
        for (first, flags) in repeated {
            let (flags, anchor) = (flags.join(", "), first.replace(' ', "-"));
            self.text += &format!(" It takes {flags} as [{first}](#{anchor}) does.");
        }
        if command.has_subcommands() && command.get_arguments().any(Arg::is_global_set) {
            self.text += " Each of its commands takes these options too.";
        }
        self.text += "\n";
        if !rows.is_empty() {
            self.text += "\n| flag | variable | key | default | effect |\n|---|---|---|---|---|\n";
            self.text += &rows;
        }
    }
}

fn about(command: &Command) -> String {
    let about = command.get_about().map(ToString::to_string);
    about.unwrap_or_default()
}

/// Returns the row of an option. It names the variable, but never shows the variable's value.
fn row(option: &Arg) -> String {
    let long = option.get_long();
    let mut usage: Vec<String> = long.iter().map(|long| format!("--{long}")).collect();
    if option.get_action().takes_values() {
        let names = option.get_value_names().unwrap_or_default();
        usage.extend(names.iter().map(ToString::to_string));
    }
    let separator = if option.is_require_equals_set() {
        "="
    } else {
        " "
    };
    let variable = option.get_env().map(|name| name.to_string_lossy());
    // A file cannot name another file.
    let key = long.filter(|long| *long != "config");
    let defaults = option.get_default_values().iter();
    let defaults: Vec<_> = defaults.map(|value| value.to_string_lossy()).collect();
    let help = option.get_help().map(ToString::to_string);
    let cells = [
        code(&usage.join(separator)),
        code(&variable.unwrap_or_default()),
        code(key.unwrap_or_default()),
        match option.is_required_set() {
            true => "required".to_owned(),
            false => code(&defaults.join(",")),
        },
        help.unwrap_or_default(),
    ];
    let cells = cells.map(|cell| cell.replace('|', "\\|"));
    format!("| {} |\n", cells.join(" | "))
}

fn code(text: &str) -> String {
    match text {
        "" => String::new(),
        text => format!("`{text}`"),
    }
}

/// No test can run this command, because it needs Docker.
#[test]
fn the_container_gets_valid_arguments() {
    let mut lines = include_str!("../../docs/operate/deploy.md").lines();
    let line = lines.find(|line| line.starts_with("    docker run"));
    let words = line.unwrap().split(' ');
    let arguments = words.skip_while(|word| *word != "steadfast");
    let parsed = steadfast::cli::command().try_get_matches_from(arguments);
    assert_eq!(parsed.unwrap().subcommand_name(), Some("server"));
}
