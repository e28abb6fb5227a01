//! A restore keeps a cluster closed, and names the keys that it brings back.

use crate::security::secured::Secured;
use steadfast_tests::command::steadfast;

#[tokio::test]
async fn the_printed_commands_keep_the_protection_and_the_valid_keys_are_listed() {
    let secured = Secured::start(1, &[]).await;
    let folder = secured.cluster.folder().display();
    let restore = async |name: &str| {
        let backup = format!("{folder}/backup-{name}");
        secured.run(1, &["backup", "--out", &backup]).await;
        let out = format!("--out={folder}/{name}");
        let args = [
            "restore",
            "--backup",
            &backup,
            &out,
            "--initial-members=1=a:7234",
        ];
        steadfast(&args).await.unwrap().succeeded().unwrap().out
    };
    // The state holds no key yet, so only the backup's origin tells of the protection.
    let printed = restore("first").await;
    let command = printed.lines().last().unwrap();
    for option in [
        "steadfast server",
        "--tls-dir",
        "--access-control",
        "--admin-key-file",
    ] {
        assert!(command.contains(option), "{printed}");
    }
    let (valid, revoked) = (
        secured.key(1, "own:read").await,
        secured.key(1, "other:read").await,
    );
    secured.run(1, &["key", "revoke", &revoked]).await;
    let printed = restore("second").await;
    let is_listed = |key: &str| printed.contains(key.split('_').nth(1).unwrap());
    assert!(is_listed(&valid) && !is_listed(&revoked), "{printed}");
    assert!(printed.contains("revoke those again"), "{printed}");
}
