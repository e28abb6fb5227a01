//! Each store answers the same calls in the same way.

use crate::refusal;
use bytes::Bytes;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use steadfast_objects::{
    Key, MemoryStore, OBJECT_BYTES_MAX, Options, Store, StoreError, check, check_writable,
    create_folder, encrypted, folder_url, list_all, open,
};
use steadfast_test_nodes::S3Server;

async fn names(store: &dyn Store, folder: &str, after: Option<&str>, limit: usize) -> Vec<String> {
    let listed = store.list(folder, after, limit).await.unwrap();
    listed.into_iter().map(|object| object.name).collect()
}

async fn answers_as_a_store(store: &dyn Store) {
    check(store).await.unwrap();
    check_writable(store, "own/check").await.unwrap();
    let all = ["a/1", "a/2", "a/b/1", "a/b/2", "a/c", "ab/1", "z"];
    for name in all.iter().rev() {
        store.create(name, "0123456789".into()).await.unwrap();
    }
    let taken = store.create("z", "other".into()).await;
    assert_eq!(taken, Err(StoreError::Exists("z".to_owned())));
    assert_eq!(store.get("z", Some(7..10)).await.unwrap(), "789");
    for range in [7..11, 10..11, 20..30] {
        let short = store.get("z", Some(range)).await;
        assert_eq!(short, Err(StoreError::TooShort("z".to_owned())));
    }
    let long: Bytes = (0..1_000_000).map(|at| (at % 251) as u8).collect();
    store.put("z", long.clone()).await.unwrap();
    assert!(store.get("z", None).await.unwrap() == long);

    assert_eq!(names(store, "", None, 100).await, all);
    assert_eq!(names(store, "a", None, 100).await, all[..5]);
    assert_eq!(names(store, "a/", Some("a/2"), 2).await, all[2..4]);
    assert_eq!(names(store, "a", Some("a/b/1"), 9).await, all[3..5]);
    assert_eq!(names(store, "ab", Some("a/1"), 9).await, ["ab/1"]);
    assert_eq!(names(store, "", Some("a/b/15"), 9).await, all[3..]);
    assert_eq!(names(store, "none", None, 9).await, [""; 0]);
    assert_eq!(list_all(store, "").await.unwrap()[6].bytes, 1_000_000);

    for _ in 0..2 {
        store.delete("z").await.unwrap();
    }
    let gone = store.get("z", None).await;
    assert_eq!(gone, Err(StoreError::NotFound("z".to_owned())));
    let too_long = "x".repeat(201);
    for name in ["", "../x", "/x", "a//b", "a b", "a#1", "é", &too_long] {
        refusal(store.put(name, "x".into()).await);
        refusal(store.get(name, None).await);
        refusal(store.delete(name).await);
    }
}

#[tokio::test]
async fn a_store_in_memory_answers_with_and_without_a_key() {
    let memory = MemoryStore::new();
    answers_as_a_store(&memory).await;
    let too_long = vec![0; OBJECT_BYTES_MAX as usize + 1];
    refusal(memory.put("long", too_long.into()).await);
    for number in 0..1_001 {
        let name = format!("many/{number}");
        memory.put(&name, Bytes::new()).await.unwrap();
    }
    assert_eq!(list_all(&memory, "many").await.unwrap().len(), 1_001);
    let key = Key::parse(&[7; 32]).unwrap();
    answers_as_a_store(&*encrypted(Arc::new(MemoryStore::new()), key)).await;
}

#[tokio::test]
async fn a_folder_answers_and_a_missing_one_is_no_missing_object() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("new/bäck ups #1 %41?");
    let url = folder_url(&root).unwrap();
    let store = open(&url, &Options::default()).unwrap();
    assert!(refusal(store.get("a", None).await).contains("does not exist"));
    refusal(store.put("a", "x".into()).await);
    refusal(check(&*store).await);
    create_folder(&url).unwrap();
    assert_eq!(root.metadata().unwrap().permissions().mode() & 0o777, 0o700);
    answers_as_a_store(&*store).await;

    let (abandoned, running) = (root.join("a/old#1"), root.join("a/new#1"));
    std::fs::write(&running, "x").unwrap();
    let yesterday = SystemTime::now() - Duration::from_secs(86_400);
    let file = std::fs::File::create(&abandoned).unwrap();
    file.set_modified(yesterday).unwrap();
    assert_eq!(names(&*store, "a", None, 9).await.len(), 5);
    assert!(running.exists() && !abandoned.exists());
}

#[tokio::test]
async fn a_real_s3_server_answers_and_a_wrong_bucket_or_key_is_named() {
    if !S3Server::is_installed() {
        // Written directly, because the output of `eprintln!` is hidden when a test passes.
        let line = format!("SKIPPED the test of S3: {}\n", S3Server::MISSING);
        return std::io::stderr().write_all(line.as_bytes()).unwrap();
    }
    let dir = tempfile::tempdir().unwrap();
    let mut server = S3Server::start(dir.path()).unwrap();
    let options = Options {
        instance_credentials: false,
        variables: server.variables().into_iter().collect(),
    };
    let neighbour = open(&server.url("prod ü+2"), &options).unwrap();
    neighbour.put("a/0", "other".into()).await.unwrap();
    let store = open(&server.url("prod ü/"), &options).unwrap();
    answers_as_a_store(&*store).await;
    let whole = open(&server.url(""), &options).unwrap();
    whole.put("top", "x".into()).await.unwrap();
    assert_eq!(names(&*whole, "", None, 9).await, ["top"]);

    let mistyped = open("s3://mistyped/prod", &options).unwrap();
    for answer in [
        refusal(check(&*mistyped).await),
        refusal(check_writable(&*mistyped, "check").await),
        refusal(mistyped.get("a/1", None).await),
        refusal(mistyped.delete("a/1").await),
    ] {
        assert!(answer.contains("the bucket does not exist"), "{answer}");
    }
    for (variable, expected) in [
        ("AWS_ACCESS_KEY_ID", "does not know the access key id"),
        ("AWS_SECRET_ACCESS_KEY", "the secret access key is wrong"),
    ] {
        let mut options = options.clone();
        let wrong = "hidden-value".to_owned();
        options.variables.insert(variable.to_owned(), wrong);
        let store = open(&server.url("prod"), &options).unwrap();
        let answer = refusal(check(&*store).await);
        assert!(answer.contains(expected), "{answer}");
        assert!(!format!("{answer} {store:?} {options:?}").contains("hidden"));
    }

    server.kill().unwrap();
    let down = store.get("a/1", None).await;
    assert!(matches!(down, Err(StoreError::Unavailable(_))), "{down:?}");
}
