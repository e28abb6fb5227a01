//! The disk of an embedded node. The simulated disk does not suit a node that runs for days: it holds
//! each byte twice, and keeps removed files for its crashes.

use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use steadfast_storage::disk::{Disk, DiskFile, DiskLock, Space};

/// The size that the disk reports. The machine's memory is the real limit.
const BYTES: u64 = 1 << 40;

/// A disk in memory, for one node.
#[derive(Debug, Default)]
pub(super) struct MemoryDisk(Mutex<BTreeMap<PathBuf, Entry>>);

#[derive(Debug)]
enum Entry {
    File(Arc<MemoryFile>),
    Directory,
}

#[derive(Debug, Default)]
struct MemoryFile(RwLock<Vec<u8>>);

/// No other node can reach the disk, so a lock has nothing to do.
#[derive(Debug)]
struct Lock;

impl DiskLock for Lock {}

impl Disk for MemoryDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let mut entries = self.0.lock();
        if entries.contains_key(path) {
            return Err(ErrorKind::AlreadyExists.into());
        }
        let file = Arc::<MemoryFile>::default();
        entries.insert(path.to_owned(), Entry::File(file.clone()));
        Ok(file)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        match self.0.lock().get(path) {
            Some(Entry::File(file)) => Ok(file.clone()),
            Some(Entry::Directory) => Err(ErrorKind::IsADirectory.into()),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut entries = self.0.lock();
        let entry = entries.remove(from).ok_or(ErrorKind::NotFound)?;
        entries.insert(to.to_owned(), entry);
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let removed = self.0.lock().remove(path);
        removed.map(drop).ok_or_else(|| ErrorKind::NotFound.into())
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.0.lock().retain(|entry, _| !entry.starts_with(path));
        Ok(())
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut entries = self.0.lock();
        for directory in path.ancestors() {
            entries
                .entry(directory.to_owned())
                .or_insert(Entry::Directory);
        }
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let entries = self.0.lock();
        if !entries.contains_key(dir) {
            return Err(ErrorKind::NotFound.into());
        }
        let children = entries.keys().filter(|path| path.parent() == Some(dir));
        let names = children.filter_map(|path| path.file_name());
        Ok(names.map(|name| name.to_string_lossy().into()).collect())
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        Ok(self.0.lock().contains_key(path))
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn space(&self, _: &Path) -> io::Result<Space> {
        let bytes = |entry: &Entry| match entry {
            Entry::File(file) => file.0.read().len() as u64,
            Entry::Directory => 0,
        };
        Ok(Space {
            free: BYTES.saturating_sub(self.0.lock().values().map(bytes).sum()),
            total: BYTES,
        })
    }

    fn lock(&self, _: &Path) -> io::Result<Box<dyn DiskLock>> {
        Ok(Box::new(Lock))
    }
}

fn index(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(|_| ErrorKind::FileTooLarge.into())
}

impl DiskFile for MemoryFile {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let from = index(offset)?;
        let (mut contents, end) = (self.0.write(), from + bytes.len());
        if contents.len() < end {
            contents.resize(end, 0);
        }
        contents[from..end].copy_from_slice(bytes);
        Ok(())
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let contents = self.0.read();
        let rest = contents.get(index(offset)?..).unwrap_or_default();
        let count = rest.len().min(buffer.len());
        buffer[..count].copy_from_slice(&rest[..count]);
        Ok(count)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.read().len() as u64)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.write().resize(index(len)?, 0);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removed_file_stays_readable_and_is_freed_with_its_last_handle() {
        let (disk, dir) = (MemoryDisk::default(), Path::new("/data/log"));
        disk.create_dir_all(dir).unwrap();
        let file = disk.create(&dir.join("new")).unwrap();
        file.write_at(2, b"ab").unwrap();
        disk.rename(&dir.join("new"), &dir.join("1")).unwrap();
        assert_eq!(disk.list(dir).unwrap(), ["1"]);
        assert!(disk.create(&dir.join("1")).is_err());
        disk.remove_dir_all(Path::new("/data")).unwrap();
        assert!(disk.list(dir).is_err());
        let mut buffer = [9; 5];
        assert_eq!(file.read_at(0, &mut buffer).unwrap(), 4);
        assert_eq!(&buffer, b"\0\0ab\x09");
        assert_eq!(file.read_at(7, &mut buffer).unwrap(), 0);
        assert_eq!(Arc::strong_count(&file), 1);
    }
}
