//! Tests that flags override the environment, and the environment the file. A wrong option must give one line.

use std::process::Output;
use steadfast_test_nodes::without_settings;

fn steadfast(args: &[&str], env: &[(&str, &str)]) -> Output {
    let mut command = without_settings(env!("CARGO_BIN_EXE_steadfast"));
    command.args(args).envs(env.iter().copied());
    command.output().unwrap()
}

/// Returns the only line on standard error, and the exit code.
fn refused(args: &[&str], env: &[(&str, &str)]) -> (String, i32) {
    let output = steadfast(args, env);
    let line = String::from_utf8(output.stderr).unwrap();
    assert_eq!(line.lines().count(), 1, "one line: {line}");
    assert!(output.stdout.is_empty());
    (line, output.status.code().unwrap())
}

#[test]
fn a_flag_wins_over_the_environment_and_that_over_the_file() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("steadfast.toml");
    std::fs::write(&file, "node-id = 1\ngrpc-address = \"file\"\n").unwrap();
    let file = file.to_str().unwrap();
    let env = [
        ("STEADFAST_CONFIG", file),
        ("STEADFAST_GRPC_ADDRESS", "environment"),
    ];

    // Each source has an invalid address. The error names the address that was used.
    let (line, code) = refused(&["server", "--grpc-address", "flag"], &env);
    assert!(line.contains("'flag'") && code == 2, "{line}");
    let (line, code) = refused(&["server"], &env);
    assert!(line.contains("'environment'") && code == 2, "{line}");
    let (line, code) = refused(&["server"], &env[..1]);
    assert!(line.contains("'file'") && code == 2, "{line}");
    let (line, code) = refused(&["server", "--config", file], &[]);
    assert!(line.contains("'file'") && code == 2, "{line}");
}

#[test]
fn a_wrong_number_of_threads_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let data = format!("--data-dir={}", dir.path().display());
    let mut args = vec!["server", "--node-id=1", &data];
    args.extend(["--initial-members", "1=127.0.0.1:1"]);
    for flag in ["--grpc-address", "--raft-address", "--http-address"] {
        args.extend([flag, "127.0.0.1:0"]);
    }
    for wrong in ["0", "two", ""] {
        let env = [("TOKIO_WORKER_THREADS", wrong)];
        let (line, code) = refused(&args, &env);
        assert!(line.contains("TOKIO_WORKER_THREADS") && code == 1, "{line}");
    }
}

#[test]
fn wrong_usage_is_one_line_and_exit_code_2() {
    let (line, code) = refused(&["server"], &[]);
    assert!(line.contains("--node-id") && code == 2, "{line}");
    let (line, code) = refused(&["dev", "--nodes", "2"], &[]);
    assert!(line.contains("1, 3 or 5 nodes") && code == 2, "{line}");
    let (line, code) = refused(&["server", "--node-id", "1", "--initial-members", "x"], &[]);
    assert!(line.contains("1=HOST:PORT") && code == 2, "{line}");
    let hasty = ["server", "--node-id", "1", "--heartbeat-interval-ms", "5"];
    let (line, code) = refused(&hasty, &[]);
    assert!(line.contains("25..=1000") && code == 2, "{line}");
    let (line, code) = refused(&["dev", "--config", "/no/such/file"], &[]);
    assert!(
        line.contains("cannot read the configuration file") && code == 2,
        "{line}"
    );
}

#[test]
fn a_memory_budget_that_is_too_small_is_refused_from_each_source() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("steadfast.toml");
    std::fs::write(&file, "memory-mib = 255").unwrap();
    // The other options are wrong, too, so that nothing starts if the budget is accepted.
    let server = ["server", "--node-id", "1", "--initial-members", "x"];
    let dev = ["dev", "--memory-mib", "255", "--nodes", "2"];
    for (args, env) in [
        (&dev, &[][..]),
        (&server, &[("STEADFAST_MEMORY_MIB", "255")]),
        (&server, &[("STEADFAST_CONFIG", file.to_str().unwrap())]),
    ] {
        let (line, code) = refused(args, env);
        assert!(line.contains("at least 256 MiB") && code == 2, "{line}");
    }
    for wrong in ["1G", "1073741824"] {
        let (line, code) = refused(&server, &[("STEADFAST_MEMORY_MIB", wrong)]);
        assert!(line.contains("a number of MiB") && code == 2, "{line}");
    }
}

#[test]
fn an_empty_cluster_name_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("steadfast.toml");
    // The addresses contradict each other, so that no node starts if the name is accepted.
    let text = "node-id = 1\ncluster-name = ''\ninitial-members = '1=a:1'\n\
                advertise-raft-address = 'b:1'\n";
    std::fs::write(&file, text).unwrap();
    let (line, code) = refused(&["server", "--config", file.to_str().unwrap()], &[]);
    assert!(
        line.contains("--cluster-name is empty") && code == 2,
        "{line}"
    );
}

#[test]
fn a_file_in_an_encoding_of_windows_is_read_and_another_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("steadfast.toml");
    let path = file.to_str().unwrap();
    let text = "\u{feff}node-id = 1\r\ngrpc-address = \"file\"\r\n";
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.as_bytes(), &utf16] {
        std::fs::write(&file, bytes).unwrap();
        let (line, code) = refused(&["server", "--config", path], &[]);
        assert!(line.contains("'file'") && code == 2, "{line}");
    }
    // UTF-16 without a byte order mark.
    std::fs::write(&file, &utf16[2..]).unwrap();
    let (line, code) = refused(&["server", "--config", path], &[]);
    assert!(line.contains("UTF-8") && code == 2, "{line}");
}

#[test]
fn a_wrong_value_of_the_dynamic_configuration_is_refused_from_each_source() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("steadfast.toml");
    let path = file.to_str().unwrap();
    for value in [
        "limit.blobSize.error=\"x\"",
        "limit.blobSize.error=-5",
        "limit.blobSize.error=1.5",
        "system.enableActivityEagerExecution=1",
        "system.enableActivityEagerExecution=\"yes\"",
        "history.workflowIdReuseMinimalInterval=\"soon\"",
        "history.workflowIdReuseMinimalInterval=\"10\"",
        "history.workflowIdReuseMinimalInterval=\"-1s\"",
        "history.workflowIdReuseMinimalInterval=true",
        "history.maxBufferedQueryCount=\"x\"",
    ] {
        let flag = ["server", "--node-id", "1", "--dynamic-config-value", value];
        std::fs::write(&file, format!("dynamic-config-value = ['{value}']")).unwrap();
        let from_file = ["server", "--node-id", "1", "--config", path];
        // `dev` refuses two nodes, too, so that it does not start if it accepts the value.
        let dev = ["dev", "--dynamic-config-value", value, "--nodes", "2"];
        for (args, env) in [
            (&flag[..], &[][..]),
            (&flag[..3], &[("STEADFAST_DYNAMIC_CONFIG_VALUE", value)]),
            (&from_file, &[]),
            (&dev, &[]),
        ] {
            let (line, code) = refused(args, env);
            let (key, value) = value.split_once('=').unwrap();
            assert!(line.contains(&format!("{key}: expected ")), "{line}");
            assert!(line.contains(&format!("got {value}")), "{line}");
            assert_eq!(code, 2, "{line}");
        }
    }
}

#[test]
fn version_names_program_commit_and_engine() {
    let output = steadfast(&["--version"], &[]);
    assert!(output.status.success());
    let text = String::from_utf8(output.stdout).unwrap();
    let mut git = std::process::Command::new("git");
    git.args(["--git-dir=../.git", "rev-parse", "--short=7", "HEAD"]);
    let head = git.output().ok().filter(|output| output.status.success());
    let commit = head.map_or("unknown".into(), |head| {
        String::from_utf8(head.stdout).unwrap()
    });
    let (version, engine) = (env!("CARGO_PKG_VERSION"), steadfast_engine::ENGINE_VERSION);
    let commit = commit.trim();
    assert_eq!(
        text,
        format!("steadfast {version} (commit {commit}, engine version {engine})\n")
    );
}

#[test]
fn nobody_there_is_one_line_and_exit_code_1() {
    // No service listens on port 1, so each machine refuses the connection.
    let (line, code) = refused(&["cluster", "status", "--address", "127.0.0.1:1"], &[]);
    assert!(
        line.contains("cannot connect to 127.0.0.1:1") && code == 1,
        "{line}"
    );
}
