//! Runs the commands that the manual prints, and checks what it promises. `plan.rs` says where each
//! command runs, or why it cannot.

mod guarantees;
mod operator;
pub(crate) mod pages;
mod plan;
mod terminal;

use plan::{Scene, commands};
use steadfast_test_nodes::built;
use steadfast_tests::sdk;
use terminal::{LIMIT, Terminal};

#[test]
fn each_development_cluster_starts_and_stops() {
    for command in commands(Scene::Dev) {
        let mut terminal = Terminal::open();
        let mut dev = terminal.develop(&command);
        terminal.run_until_done("steadfast cluster health");
        assert!(dev.stop(LIMIT).unwrap().success(), "{command}");
    }
}

#[test]
fn the_demo_ends_as_the_readme_shows() {
    for command in commands(Scene::Demo) {
        let output = Terminal::open().run(&command);
        let shown = pages::block("README.md", "text");
        assert!(output.contains(shown.trim()), "{output}");
    }
}

/// Runs the commands of a page, and requires that the page quotes what each prints.
fn run_as_shown(terminal: &Terminal, scene: Scene, page: &str) {
    let text = pages::read(page);
    for command in commands(scene) {
        let output = terminal.run(&command);
        let is_shown = |line| text.contains(&format!("prints `{line}`"));
        assert!(output.lines().any(is_shown), "{command}: {output}");
    }
}

#[test]
fn the_first_workflow_prints_its_result() {
    let page = "docs/start/first-workflow.md";
    let mut terminal = Terminal::open();
    terminal.link("venv", &sdk::folder().unwrap().join("python"));
    let _dev = terminal.develop("steadfast dev");
    terminal.save("greet.py", &pages::block(page, "python"));
    run_as_shown(&terminal, Scene::Python, page);
}

#[test]
fn the_typescript_order_prints_its_confirmation() {
    let mut terminal = Terminal::open();
    terminal.link("out", &sdk::folder().unwrap().join("typescript/order/out"));
    let mut running = vec![terminal.develop("steadfast dev")];
    for command in commands(Scene::Shop) {
        running.push(terminal.serve(&command, "ready"));
    }
    run_as_shown(&terminal, Scene::Buy, "examples/order_typescript/README.md");
}

#[test]
fn the_python_example_limits_each_tenant() {
    let page = "examples/tenants_python/README.md";
    let mut terminal = Terminal::open();
    terminal.link("venv", &sdk::folder().unwrap().join("python"));
    for file in ["tenants.py", "workflows.py", "activities.py"] {
        terminal.save(file, &pages::read(page.replace("README.md", file)));
    }
    let commands = pages::commands_in(&pages::read(page));
    let [develop, .., set_rule, run] = &commands[..] else {
        panic!("{page} has too few commands: {commands:?}");
    };
    let _dev = terminal.develop(develop);
    terminal.run_until_done(set_rule);
    let output = terminal.run(run);
    for line in pages::block(page, "text").lines() {
        assert!(output.contains(line), "{output}");
    }
}

#[test]
fn the_help_lists_global_options_after_those_of_the_command() {
    let terminal = Terminal::open();
    for command in commands(Scene::Help) {
        let help = terminal.run(&command);
        let (own, global) = help.split_once("Global options:").expect(&help);
        assert!(!own.contains("--log-level") && global.contains("--log-level"));
        assert!(!global.contains("--data-dir"), "{help}");
    }
}

/// `cargo xtask` checks its own commands, in `document.rs`. `node/tests/documents.rs` checks that
/// of the container.
#[test]
fn commands_that_cannot_run_here_have_valid_arguments() {
    let terminal = Terminal::open();
    for command in commands(Scene::NotRun) {
        let words: Vec<&str> = command.split(' ').collect();
        match &words[..] {
            ["cargo", "run", "-p", _, "--bin", name, rest @ ..] => {
                terminal.link(name, &built(name).unwrap());
                let arguments = rest.get(1..).unwrap_or_default().join(" ");
                terminal.run(&format!("./{name} {arguments} --help"));
            }
            ["temporal", ..] if terminal.has_temporal() => {
                // The command refuses `--help` after some options.
                let command = command.split(" --").next().unwrap();
                let help = terminal.run(&format!("{command} --help"));
                assert!(help.contains(&format!("{command} [flags]")), "{help}");
            }
            _ => {}
        }
    }
}
