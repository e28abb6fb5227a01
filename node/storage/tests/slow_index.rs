//! Writes to the index on a disk that is slow half of the time. sled deadlocks there if its writes
//! pile up. It does not use our `Disk`, so a preloaded library slows its system call down.

use std::path::Path;
use std::process::Command;
use std::sync::mpsc;
use std::time::Duration;
use steadfast_storage::state::{IndexFactory, SledIndexFactory};

const CHILD: &str = "SLOW_INDEX_DIR";
const BATCHES: usize = 30_000;
/// A batch takes milliseconds.
const DEADLOCK_AFTER: Duration = Duration::from_secs(60);
const SLOW_DISK: &str = "
#include <time.h>
#include <unistd.h>
int sync_file_range(int file, long offset, long bytes, unsigned flags) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    if (now.tv_nsec % 200000000 > 100000000) usleep(40000);
    return 0;
}";

/// Overwrites and deletes a few keys, so that sled's file shrinks and grows.
fn write(dir: &Path, done: &mpsc::Sender<()>) {
    let index = SledIndexFactory::new(32 << 20).open(dir).unwrap();
    let (mut random, mut key) = (7_u64, 0);
    let mut draw = |below| {
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (random >> 33) % below
    };
    for _ in 0..BATCHES {
        let (records, bytes) = if draw(2) == 0 {
            (2, 48_000)
        } else {
            (16, 4_000)
        };
        let changes = (0..records).map(|_| {
            key = (key + 1 + draw(3)) % 600;
            (
                u64::to_be_bytes(key).to_vec(),
                (draw(4) > 0).then(|| vec![1; bytes]),
            )
        });
        index.apply_batch(changes.collect()).unwrap();
        done.send(()).unwrap();
    }
}

#[test]
fn a_slow_disk_does_not_deadlock_the_index() {
    if let Some(dir) = std::env::var_os(CHILD) {
        let (done, batches) = mpsc::channel();
        std::thread::spawn(move || write(Path::new(&dir), &done));
        for batch in 0..BATCHES {
            assert_eq!(
                batches.recv_timeout(DEADLOCK_AFTER),
                Ok(()),
                "batch {batch}"
            );
        }
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("slow.c"), SLOW_DISK).unwrap();
    let compiled = Command::new("cc")
        .args(["-shared", "-fPIC", "-o", "slow.so", "slow.c"])
        .current_dir(&dir)
        .status();
    assert!(compiled.unwrap().success());
    let child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", std::thread::current().name().unwrap()])
        .env("LD_PRELOAD", dir.path().join("slow.so"))
        .env(CHILD, dir.path().join("index"))
        .output()
        .unwrap();
    assert!(
        child.status.success(),
        "{}",
        String::from_utf8_lossy(&child.stdout)
    );
}
