//! The operating system's file system.

use super::{Disk, DiskFile, DiskLock, Space};
use rustix::io::{ReadWriteFlags, preadv2};
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, IoSliceMut};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::runtime::{Handle, RuntimeFlavor};

/// Limits the tasks that wait for the disk on a thread of their own. Each may be building an answer
/// of some MiB.
const WAITING_MAX: usize = 16;
static WAITING: AtomicUsize = AtomicUsize::new(0);

/// The operating system's file system.
#[derive(Debug, Clone, Copy, Default)]
pub struct RealDisk;

#[derive(Debug)]
struct RealFile(File);

#[derive(Debug)]
struct RealLock {
    /// Closing the file releases the lock.
    _file: File,
}

impl DiskLock for RealLock {}

impl Disk for RealDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .open(path)?;
        Ok(Arc::new(RealFile(file)))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = OpenOptions::new().read(true).write(true).open(path)?;
        Ok(Arc::new(RealFile(file)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        match std::fs::remove_dir_all(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        if path.as_os_str().is_empty() || path.is_dir() {
            return Ok(());
        }
        let parent = match path.parent() {
            Some(parent) if !parent.as_os_str().is_empty() => parent,
            _ => Path::new("."),
        };
        self.create_dir_all(parent)?;
        match std::fs::create_dir(path) {
            // Another process may have created the directory meanwhile. An existing file of that
            // name is still an error.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
            other => other?,
        }
        self.sync_dir(parent)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(dir)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        path.try_exists()
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all()
    }

    fn space(&self, dir: &Path) -> io::Result<Space> {
        let found = rustix::fs::statvfs(dir)?;
        Ok(Space {
            free: found.f_bavail.saturating_mul(found.f_frsize),
            total: found.f_blocks.saturating_mul(found.f_frsize),
        })
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn DiskLock>> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)?;
        match file.try_lock() {
            Ok(()) => Ok(Box::new(RealLock { _file: file })),
            Err(TryLockError::WouldBlock) => Err(io::ErrorKind::WouldBlock.into()),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

/// Returns whether the caller may be a task whose runtime can move to another thread.
fn is_on_runtime() -> bool {
    Handle::try_current().is_ok_and(|it| it.runtime_flavor() == RuntimeFlavor::MultiThread)
}

/// Runs a read while another thread runs the runtime's other tasks. Beyond [`WAITING_MAX`], they
/// wait instead.
fn wait_aside<T>(waiting: &AtomicUsize, read: impl FnOnce() -> T) -> T {
    let result = match waiting.fetch_add(1, Ordering::Relaxed) < WAITING_MAX {
        true => tokio::task::block_in_place(read),
        false => read(),
    };
    waiting.fetch_sub(1, Ordering::Relaxed);
    result
}

impl RealFile {
    fn read_waiting(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            match self
                .0
                .read_at(&mut buffer[filled..], offset + filled as u64)
            {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }
}

impl DiskFile for RealFile {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        if !is_on_runtime() {
            return self.read_waiting(offset, buffer);
        }
        let parts = &mut [IoSliceMut::new(buffer)];
        let cached = preadv2(&self.0, parts, offset, ReadWriteFlags::NOWAIT).unwrap_or(0);
        if cached == buffer.len() {
            return Ok(cached);
        }
        let rest = || self.read_waiting(offset + cached as u64, &mut buffer[cached..]);
        Ok(cached + wait_aside(&WAITING, rest)?)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::fs::{Advice, fadvise};

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_task_reads_the_same_bytes_from_the_cache_and_from_the_disk() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let bytes: Vec<u8> = (0..100_000_u32).flat_map(u32::to_le_bytes).collect();
        let file = RealDisk.create(&path).unwrap();
        file.write_at(0, &bytes).unwrap();
        file.sync_data().unwrap();
        let read = tokio::spawn(async move {
            for cached in [bytes.len() as u64, 65_536, 0] {
                fadvise(File::open(&path).unwrap(), cached, None, Advice::DontNeed).unwrap();
                for length in [bytes.len() - 7, bytes.len() + 100] {
                    let mut buffer = vec![0; length];
                    assert_eq!(file.read_at(7, &mut buffer).unwrap(), bytes.len() - 7);
                    assert!(buffer.starts_with(&bytes[7..]));
                }
            }
        });
        read.await.unwrap();
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_during_a_slow_read_up_to_the_limit() {
        use std::time::Duration;
        let cases = [(WAITING_MAX - 1, 60_000, true), (WAITING_MAX, 100, false)];
        for (others, patience_ms, runs) in cases {
            let reader = tokio::spawn(async move {
                let (tell, told) = std::sync::mpsc::channel();
                tokio::spawn(async move { tell.send(()) });
                let waiting = AtomicUsize::new(others);
                let read = || told.recv_timeout(Duration::from_millis(patience_ms));
                (wait_aside(&waiting, read).is_ok(), waiting.into_inner())
            });
            assert_eq!(reader.await.unwrap(), (runs, others));
        }
    }
}
