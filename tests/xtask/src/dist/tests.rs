use super::*;
use crate::jepsen::SKIPPED;

const UNIT: &str = include_str!("../../../../deploy/systemd/steadfast.service");

/// Returns the lines of a section in a unit or a manifest.
fn section<'text>(text: &'text str, heading: &str) -> Vec<&'text str> {
    let lines = text.lines().skip_while(|line| *line != heading).skip(1);
    lines.take_while(|line| !line.is_empty()).collect()
}

#[test]
fn systemd_never_gives_up_a_node_that_ends_quickly() {
    assert!(section(UNIT, "[Unit]").contains(&"StartLimitIntervalSec=0"));
    let service = section(UNIT, "[Service]");
    assert!(service.contains(&"Restart=always") && service.contains(&"RestartSec=2"));
}

#[test]
fn the_unit_allows_many_connections() {
    assert!(section(UNIT, "[Service]").contains(&"LimitNOFILE=524288"));
}

#[test]
fn the_package_neither_enables_nor_starts_a_unit() {
    let script = include_str!("../../../../deploy/debian/postinst");
    let calls = |line: &&str| line.contains("systemctl") || line.contains("invoke");
    let calls: Vec<&str> = script.lines().filter(calls).map(str::trim).collect();
    assert_eq!(calls, ["systemctl daemon-reload || true"]);
}

#[test]
fn the_chart_has_the_version_of_the_program() {
    let chart = include_str!("../../../../deploy/helm/steadfast/Chart.yaml");
    let version = env!("CARGO_PKG_VERSION");
    let lines = format!("version: {version}\nappVersion: \"{version}\"");
    assert!(chart.contains(&lines), "Chart.yaml needs\n{lines}");
}

#[test]
fn the_notices_cover_the_program_and_no_tool_of_tests() {
    let notices = notices::collect().expect("the notices");
    for part in ["\nopenraft 0.", "Temporal Technologies", "Daan Leijen"] {
        assert!(notices.contains(part), "{part}");
    }
    assert!(!notices.contains("\nexpect-test "));
}

/// `dist` inherits the exceptions of `release`.
#[test]
fn each_package_that_handles_requests_is_optimised() {
    let others = [
        "clap_builder",
        "prost-reflect",
        "regex-automata",
        "regex-syntax",
        "toml",
        "tonic-reflection",
        "asn1-rs",
        "clap_complete",
        "der-parser",
        "granit-parser",
        "procfs",
        "procfs-core",
        "rcgen",
        "serde-saphyr",
        "time",
        "x509-parser",
        "steadfast-examples",
    ];
    let manifest = include_str!("../../../../Cargo.toml");
    let dist = section(manifest, "[profile.dist.package]");
    let mut slow = section(manifest, "[profile.release.package]");
    let optimised = |line: &str| line.replace("= 0", "= 3").replace("= 1", "= 3");
    slow.retain(|line| !dist.contains(&optimised(line).as_str()));
    let slow: Vec<_> = slow
        .iter()
        .filter_map(|line| line.split(' ').next())
        .collect();
    assert_eq!(slow, others);
}

#[test]
fn a_static_program_resolves_names_without_the_machine_s_modules() {
    const PROGRAM: &str = r#"fn main() {
        let found = std::net::ToSocketAddrs::to_socket_addrs("node-a:7234");
        print!("{}", found.unwrap().next().unwrap());
    }"#;
    let machine = tempfile::tempdir().expect("a folder");
    let machine = machine.path();
    if let Err(why) = run_in(machine, "unshare", &["--map-root-user", "--net", "true"]) {
        say(&format!(
            "{SKIPPED} the test of names in a static program: {why}"
        ));
        return;
    }
    fs::create_dir(machine.join("etc")).expect("a folder");
    for (file, text) in [
        ("resolve.rs", PROGRAM),
        ("etc/hosts", "127.0.0.7 node-a\n"),
        ("etc/nsswitch.conf", "hosts: myhostname\n"),
    ] {
        fs::write(machine.join(file), text).expect("a file");
    }
    let resolve = |flags: &[String]| {
        let mut rustc = Command::new("rustc");
        rustc
            .arg(machine.join("resolve.rs"))
            .arg("--out-dir")
            .arg(machine)
            .args(flags);
        run_build(rustc).expect("the program builds");
        run_in(
            machine,
            "unshare",
            &["--map-root-user", "--net", "--root=.", "/resolve"],
        )
    };
    let flags = static_flags();
    assert_eq!(resolve(&flags).as_deref(), Ok("127.0.0.7:7234"));
    assert!(
        resolve(&flags[..1]).is_err(),
        "glibc alone needs the module"
    );
}

#[test]
fn the_version_of_glibc_is_read() {
    assert_eq!(glibc_minor("glibc 2.35\n"), Some(35));
    assert_eq!(glibc_minor("glibc 2.41.9000\n"), Some(41));
    assert_eq!(glibc_minor("musl 1.2"), None);
}
