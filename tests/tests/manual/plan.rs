//! Says where each command of the manual runs. A command without a row fails the test.

use crate::manual::pages;

/// A moment in one of the tests, at which its commands run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scene {
    Help,
    Dev,
    Demo,
    Python,
    Shop,
    Buy,
    Certificates,
    Secure,
    Keys,
    Found,
    Proxy,
    Http,
    HttpApi,
    Operate,
    Release,
    Temporal,
    Join,
    Change,
    Add,
    Stopped,
    Restore,
    /// The page only names the command. Its whole form stands elsewhere, and runs.
    Named,
    NotRun,
}

/// The first words of commands. The first row that fits counts.
const RUN: &[(&str, Scene)] = &[
    ("steadfast help", Scene::Help),
    ("steadfast server --help", Scene::Help),
    ("steadfast dev", Scene::Dev),
    ("steadfast demo", Scene::Demo),
    ("venv/bin/python", Scene::Python),
    ("node out/buy.js", Scene::Buy),
    ("node", Scene::Shop),
    ("steadfast certs", Scene::Certificates),
    ("steadfast server --tls-dir", Scene::Secure),
    ("steadfast key", Scene::Keys),
    ("steadfast server start-dev --help", Scene::Operate),
    ("steadfast server --node-id 4", Scene::Join),
    ("steadfast server", Scene::Found),
    ("steadfast proxy", Scene::Proxy),
    ("steadfast cluster promote", Scene::Change),
    ("steadfast cluster remove", Scene::Change),
    ("steadfast cluster transfer-leader", Scene::Change),
    ("steadfast cluster add", Scene::Add),
    (
        "steadfast cluster quarantine release order-17",
        Scene::Release,
    ),
    ("steadfast cluster", Scene::Operate),
    ("steadfast task-queue", Scene::Operate),
    ("steadfast backup", Scene::Operate),
    ("steadfast verify-backup", Scene::Operate),
    ("steadfast completions", Scene::Operate),
    ("steadfast bench", Scene::Operate),
    ("steadfast --version", Scene::Operate),
    ("ulimit", Scene::Operate),
    ("steadfast inspect", Scene::Stopped),
    ("steadfast restore", Scene::Restore),
    ("temporal", Scene::Temporal),
    ("GET", Scene::Http),
    ("curl", Scene::HttpApi),
];

/// Names of commands that need arguments.
const NAMED: &[&str] = &[
    "steadfast server",
    "steadfast server start-dev",
    "steadfast certs",
    "steadfast proxy",
    "steadfast inspect",
    "steadfast restore",
];

const BUILDS: &str = "it builds Rust code for minutes";
const DEPLOYS: &str = "it changes a machine; `cargo xtask check-deploy` checks its files";
const BUCKET: &str = "it needs a bucket; the tests `backup::store` run it";
const ARCHIVES: &str = "it needs an object store; the test `object_store::archive` runs it";
const INSTALLS: &str = "it downloads packages; the test uses those of `cargo xtask sdks`";

/// The first words of commands that cannot run in a test, and the reasons.
const NOT_RUN: &[(&str, &str)] = &[
    ("cargo install --locked --profile dist", BUILDS),
    ("cargo xtask", BUILDS),
    (
        "steadfast backup --follow",
        "it needs a bucket, and never ends; the tests `follow` run it",
    ),
    (
        "steadfast restore --backup s3://bucket/prod --until",
        "it needs a series with that time; the tests `follow` run it",
    ),
    ("cargo run", BUILDS),
    (
        "steadfast cluster config set steadfast.notifications",
        "it would call a host outside; the tests `notifications` set such rules",
    ),
    (
        "steadfast import",
        "it needs a second server; `cargo xtask check-moving` runs it",
    ),
    (
        "cargo new greeter",
        "the test `hello_world` runs this project's program",
    ),
    (
        "venv/bin/python tenants.py",
        "`the_python_example_limits_each_tenant` runs it beside its files",
    ),
    (
        "temporal operator namespace update --namespace default --history-archival-state",
        ARCHIVES,
    ),
    ("temporal workflow list --archived", ARCHIVES),
    (
        "temporal workflow show --workflow-id order-7 --run-id",
        ARCHIVES,
    ),
    (
        "temporal workflow describe --workflow-id order-7 --run-id",
        ARCHIVES,
    ),
    (
        "temporal workflow delete --workflow-id order-7 --run-id",
        ARCHIVES,
    ),
    ("python3 -m venv venv", INSTALLS),
    ("venv/bin/pip install temporalio", INSTALLS),
    ("npm install", INSTALLS),
    ("steadfast backup --into s3://bucket/prod", BUCKET),
    ("steadfast backup --into s3://bucket/secret", BUCKET),
    ("steadfast verify-backup s3://bucket/prod", BUCKET),
    ("steadfast restore --backup s3://bucket/prod --out", BUCKET),
    ("npx tsc", "`cargo xtask sdks` has compiled the example"),
    ("docker build", "it needs Docker and the packages"),
    ("docker run", "it needs Docker and the image"),
    ("docker compose", DEPLOYS),
    ("dpkg", DEPLOYS),
    ("install", DEPLOYS),
    ("kubectl", DEPLOYS),
    ("helm", DEPLOYS),
    (
        "systemctl reload steadfast",
        "it needs root, and a running unit",
    ),
    (
        "systemctl enable --now steadfast",
        "it needs root, and changes the machine",
    ),
    (
        "temporal workflow stack",
        "it needs a worker with the reader's workflow",
    ),
];

fn begins(command: &str, first: &str) -> bool {
    pages::words(command).starts_with(&pages::words(first))
}

fn scene_of(command: &str) -> Option<Scene> {
    if NAMED.contains(&command) {
        return Some(Scene::Named);
    }
    if NOT_RUN.iter().any(|(first, _)| begins(command, first)) {
        return Some(Scene::NotRun);
    }
    let row = RUN.iter().find(|(first, _)| begins(command, first));
    row.map(|(_, scene)| *scene)
}

/// Returns the commands of a scene, in the order of the manual.
pub(crate) fn commands(scene: Scene) -> Vec<String> {
    let mut commands = pages::commands();
    commands.retain(|command| scene_of(command) == Some(scene));
    assert!(!commands.is_empty(), "no command is left for {scene:?}");
    commands
}

#[test]
fn each_command_runs_or_has_a_reason() {
    let mut unknown = pages::commands();
    unknown.retain(|command| scene_of(command).is_none());
    assert!(unknown.is_empty(), "add rows to {}: {unknown:#?}", file!());
    assert_eq!(scene_of("steadfast develop"), None);
}

#[test]
fn each_row_has_a_whole_command() {
    let mut whole = pages::commands();
    whole.retain(|command| scene_of(command) != Some(Scene::Named));
    let rows = RUN.iter().map(|row| &row.0).chain(NAMED);
    for first in rows.chain(NOT_RUN.iter().map(|row| &row.0)) {
        let is_used = whole.iter().any(|command| begins(command, first));
        assert!(is_used, "the manual has no command `{first} …`");
    }
}
