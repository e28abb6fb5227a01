//! Checks that nothing disappears on which programs and scripts rely: commands, options, variables,
//! configuration keys, metrics, routes, keys of JSON outputs, and the public items of the Rust SDK.
//!
//! `surface/COMMIT/surface.txt` lists at least the items that a release added, one per line.
//! `cargo xtask release` writes the file: it sets `RECORD_INTO`.

mod items;

use serde_json::Value;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use steadfast_net::http_get::get;
use steadfast_test_nodes::{Process, dev};
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::steadfast;
use steadfast_tests::{Error, wait_for};

type Surface = BTreeSet<String>;

/// Enough for a cluster to start or stop on a slow machine.
const LIMIT: Duration = Duration::from_secs(30);

fn folder() -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "tests/surface"]
        .iter()
        .collect()
}

/// Adds commands with their options and variables, from `--help`.
async fn options(command: Vec<String>, surface: &mut Surface) {
    let mut commands = vec![command];
    while let Some(command) = commands.pop() {
        let mut args: Vec<&str> = command.iter().map(String::as_str).collect();
        args.push("--help");
        let help = steadfast(&args).await.unwrap().succeeded().unwrap().out;
        let name = command.join(" ");
        surface.insert(format!("command {name}"));
        let mut lists_commands = false;
        for line in help.lines() {
            if !line.starts_with(' ') {
                lists_commands = line == "Commands:";
            }
            let mut words = line.split_whitespace();
            match words.next() {
                Some(first) if lists_commands && line.starts_with("  ") && first != "help" => {
                    commands.push([&command[..], &[first.to_owned()]].concat());
                }
                Some(first) if first.starts_with('-') => {
                    let long = line.split_whitespace().find(|word| word.starts_with("--"));
                    surface.insert(format!("option {name} {}", long.unwrap_or(first)));
                }
                Some(_) | None => {}
            }
            if let Some((_, variable)) = line.split_once("[env: ") {
                let variable = variable.split(['=', ']']).next().unwrap_or_default();
                surface.insert(format!("variable {name} {variable}"));
            }
        }
    }
}

/// Adds the keys of a JSON value, including those in nested objects and lists.
fn keys(what: &str, value: &Value, surface: &mut Surface) {
    match value {
        Value::Object(fields) => {
            for (key, value) in fields {
                // Ids and log indexes differ from run to run.
                let is_number = key.parse::<u64>().is_ok();
                let path = format!("{what}.{}", if is_number { "*" } else { key });
                surface.insert(path.clone());
                // These keys depend on the content of a file or a log.
                if !["mutations", "entries", "records"].contains(&key.as_str()) {
                    keys(&path, value, surface);
                }
            }
        }
        Value::Array(values) => values.iter().for_each(|value| keys(what, value, surface)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Adds the outputs of a running node, and of the commands that query it.
async fn outputs(surface: &mut Surface) {
    let mut cluster = Cluster::start(3).await.unwrap();
    let node = cluster.addresses(1).clone();
    // This metric appears only after the node has measured a round trip.
    let has_measured = async || {
        let (_, page) = get(&node.http, "/metrics", LIMIT).await.unwrap();
        let is_there = String::from_utf8_lossy(&page).contains("\nsteadfast_round_trip");
        is_there
            .then_some(())
            .ok_or(Error::TimedOut("a round trip".to_owned()))
    };
    wait_for(LIMIT, has_measured).await.unwrap();
    for route in [
        "/",
        "/leader",
        "/leader/own",
        "/health/live",
        "/health/ready",
        "/metrics",
    ] {
        let (status, body) = get(&node.http, route, Duration::from_secs(5))
            .await
            .unwrap();
        assert_eq!(status, 200, "{route}");
        surface.insert(format!("route {route}"));
        if route == "/metrics" {
            let body = String::from_utf8(body).unwrap();
            let samples = body.lines().filter(|line| !line.starts_with('#'));
            let names = samples.filter_map(|line| line.split([' ', '{']).next());
            surface.extend(names.map(|name| format!("metric {name}")));
        }
    }
    let backup = cluster.folder().join("backup");
    let to = backup.display().to_string();
    for command in [
        &["cluster", "status"][..],
        &["cluster", "members"],
        // `cluster digest` compares the digests of the mark that the backup takes.
        &["backup", "--out", &to],
        &["cluster", "digest"],
    ] {
        let asked = [command, &["--address", &node.grpc, "--output", "json"]].concat();
        let mut answer = steadfast(&asked).await.unwrap();
        for _ in 0..50 {
            if answer.code == Some(0) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
            answer = steadfast(&asked).await.unwrap();
        }
        let answer = answer.succeeded().unwrap();
        let name = command.iter().take_while(|word| !word.starts_with('-'));
        let name: Vec<_> = name.copied().collect();
        keys(
            &format!("json {}", name.join(" ")),
            &answer.json().unwrap(),
            surface,
        );
    }
    let out = cluster.folder().join("restored");
    let restored = cluster.restore(&backup, &out).await.unwrap();
    keys("json restore", &restored, surface);
    cluster.stop(1).await.unwrap();
    let data = cluster.data_dir(1).display().to_string();
    let command = ["inspect", "--data-dir", &data, "--output", "json"];
    let inspected = steadfast(&command).await.unwrap().succeeded().unwrap();
    let inspected = inspected.json().unwrap();
    keys("json inspect", &inspected, surface);
}

/// Adds the keys of `dev.json`, which `steadfast dev` writes.
async fn dev_file(surface: &mut Surface) {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(steadfast_tests::cluster::binary().unwrap());
    dev(&mut command, folder.path(), 0).args(["--nodes", "1"]);
    let mut cluster = Process::start("dev", &mut command).unwrap();
    let json = |text: &str| serde_json::from_str(text).ok();
    let written = cluster.wait_for_file(&folder.path().join("dev.json"), LIMIT, json);
    keys("json dev.json", &written.unwrap(), surface);
    cluster.stop(LIMIT).unwrap();
}

/// Adds the keys of the dynamic configuration that have an effect.
fn dynamic_config(surface: &mut Surface) {
    let table = include_str!("../../node/engine/src/limits/keys.rs");
    let texts = table
        .split('"')
        .chain([steadfast_engine::budget::BUDGET_KEY]);
    let keys = texts.filter(|text| steadfast_engine::limits::is_used(text));
    surface.extend(keys.map(|key| format!("config {key}")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn this_program_s_surface_has_all_that_a_release_had() {
    let mut now = Surface::new();
    options(Vec::new(), &mut now).await;
    outputs(&mut now).await;
    dev_file(&mut now).await;
    dynamic_config(&mut now);
    now.extend(items::of_the_sdk());
    let mut added = now.clone();
    let mut releases = 0;
    for file in std::fs::read_dir(folder()).unwrap() {
        let path = file.unwrap().path();
        if !path.is_dir() {
            continue;
        }
        releases += 1;
        let before = std::fs::read_to_string(path.join("surface.txt")).unwrap();
        let gone: Vec<&str> = before.lines().filter(|line| !now.contains(*line)).collect();
        assert!(
            gone.is_empty(),
            "programs and scripts written for {} still use these, so they must stay: {gone:#?}",
            path.display()
        );
        before.lines().for_each(|line| _ = added.remove(line));
    }
    assert!(releases > 0, "no release was recorded");
    if let Some(into) = std::env::var_os("RECORD_INTO").map(PathBuf::from) {
        let lines: String = added.into_iter().map(|line| line + "\n").collect();
        std::fs::write(into.join("surface.txt"), lines).unwrap();
    }
}
