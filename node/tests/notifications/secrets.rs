//! The file of secrets, and the signatures that follow from it.

use super::SECRET;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use steadfast_server::notification::Secrets;
use steadfast_test_nodes::without_settings;

const SIGNATURE: &str = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";

/// Signs the message of the specification's test vector.
fn sign(secrets: &Secrets) -> String {
    let body = br#"{"test": 2432232314}"#;
    secrets.sign("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, body)
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn the_test_vector_holds_however_an_editor_saves_the_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let load = |bytes: Vec<u8>| {
        std::fs::write(&file, bytes).unwrap();
        Secrets::load(file.path()).map_err(|error| error.to_string())
    };
    let marked = format!("\u{feff}\r\n  {SECRET} \r\n\r\n");
    for bytes in [SECRET.into(), utf16(&marked), marked.into_bytes()] {
        assert_eq!(sign(&load(bytes).unwrap()), SIGNATURE);
    }
    assert!(load(utf16(SECRET)).unwrap_err().contains("UTF-16"));
}

#[test]
fn a_rotation_signs_with_both_secrets_and_a_bad_file_leaves_them() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, SECRET).unwrap();
    let secrets = Secrets::load(file.path()).unwrap();
    assert!(!secrets.reload().unwrap());
    let other = format!("whsec_{}=", "A".repeat(43));
    std::fs::write(&file, format!("{SECRET}\n{other}\n")).unwrap();
    assert!(secrets.reload().unwrap());
    std::fs::write(&file, "").unwrap();
    assert!(secrets.reload().is_err());
    let both = format!("{SIGNATURE} {}", sign(&Secrets::parse(&other).unwrap()));
    assert_eq!(sign(&secrets), both);
}

#[test]
fn a_wrong_secret_is_refused_with_its_cause() {
    let of_bytes = |count: usize| format!("whsec_{}", "A".repeat((count * 4).div_ceil(3)));
    let lines = |count| format!("{SECRET}\n").repeat(count);
    for text in [of_bytes(24), of_bytes(64), lines(8)] {
        Secrets::parse(&text).unwrap();
    }
    for (text, cause) in [
        (of_bytes(23), "24 to 64 bytes, got 23"),
        (of_bytes(65), "24 to 64 bytes, got 65"),
        (lines(9), "at most 8"),
        ("\n".to_owned(), "no secret"),
        (format!("\n\"{SECRET}\""), "line 2: a secret begins with"),
        (format!("{SECRET}!"), "not Base64"),
    ] {
        let why = Secrets::parse(&text).unwrap_err();
        assert!(why.contains(cause), "{why}");
    }
}

#[test]
fn a_file_with_random_changes_is_read_or_refused_and_never_shown() {
    let (mut random, mut accepted) = (StdRng::seed_from_u64(1), 0);
    for _ in 0..2_000 {
        let mut text: Vec<char> = format!("{SECRET}\n{SECRET}").chars().collect();
        for _ in 0..random.random_range(1..4) {
            let at = random.random_range(0..text.len());
            text[at] = random.random_range('\0'..='é');
        }
        let read = Secrets::parse(&String::from_iter(text));
        accepted += u32::from(read.is_ok());
        assert!(!format!("{read:?}").contains(&SECRET[10..14]), "{read:?}");
    }
    assert!((1..2_000).contains(&accepted));
}

#[test]
fn a_wrong_file_or_a_wrong_first_rule_keeps_the_server_from_starting() {
    let dir = tempfile::tempdir().unwrap();
    let refused = |option: &str| {
        let mut command = without_settings(env!("CARGO_BIN_EXE_steadfast"));
        command.args([
            "server",
            "--node-id=1",
            "--initial-members=1=127.0.0.1:1",
            option,
        ]);
        for flag in ["--grpc-address", "--raft-address", "--http-address"] {
            command.args([flag, "127.0.0.1:0"]);
        }
        let output = command.current_dir(dir.path()).output().unwrap();
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    std::fs::write(dir.path().join("secret"), "hunter2").unwrap();
    let line = refused("--notification-secret-file=secret");
    assert!(line.contains("secret: line 1: a secret begins"), "{line}");
    let line = refused(r#"--dynamic-config-value=steadfast.notifications={"a":{}}"#);
    assert!(line.contains("a.url: this field is required"), "{line}");
}
