//! The disk of a node: an ext4 image if the machine allows it, otherwise a folder.

use super::{TestMachineError, io, tool};
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The size of a disk image, which is a sparse file. Nodes consider a disk low below 512 MiB.
pub(super) const IMAGE_BYTES: u64 = 4 << 30;
/// The name of the file that fills a disk.
const FILLER: &str = "filler";
/// Limits the writes (4 KiB each) that fill the rest of a disk, to twice the largest slack.
const FILL_WRITES_MAX: u32 = 1 << 15;
/// Calls `EXT4_IOC_SHUTDOWN` from Python, because it needs a raw system call. The first argument is 1
/// (only errors) or 2 (power cut: the journal is not written out). The others are the disks. Prints the
/// machine's monotonic clock in nanoseconds just before the call.
const SHUTDOWN: &str = "import fcntl, os, struct, sys, time
disks = [os.open(path, os.O_RDONLY) for path in sys.argv[2:]]
how = struct.pack('I', int(sys.argv[1]))
moment = time.monotonic_ns()
for disk in disks:
    fcntl.ioctl(disk, 0x8004587D, how)
print(moment)";

#[derive(Debug)]
pub(crate) struct Disk {
    /// `None` if the disk is only a folder.
    image: Option<PathBuf>,
    folder: PathBuf,
    /// Whether every call to the disk fails.
    pub(super) broken: bool,
}

impl Disk {
    /// Creates an empty disk in an image.
    pub(crate) fn image(scratch: &Path, name: &str, bytes: u64) -> Result<Disk, TestMachineError> {
        let image = scratch.join(format!("{name}.ext4"));
        let file = std::fs::File::create(&image).map_err(io(image.display().to_string()))?;
        file.set_len(bytes).map_err(io("the image's size"))?;
        let folder = scratch.join(name);
        std::fs::create_dir_all(&folder).map_err(io(folder.display().to_string()))?;
        let mut disk = Disk {
            image: Some(image.clone()),
            folder,
            broken: false,
        };
        let made = tool(&["mkfs.ext4", "-q", "-F", "-m", "0", &image.to_string_lossy()]);
        let mounted = made.and_then(|_| disk.mount());
        mounted.inspect_err(|_| disk.remove())?;
        Ok(disk)
    }

    /// Creates an empty disk in a folder.
    pub(super) fn folder(scratch: &Path, name: &str) -> Result<Disk, TestMachineError> {
        let folder = scratch.join(name);
        std::fs::create_dir_all(&folder).map_err(io(folder.display().to_string()))?;
        Ok(Disk {
            image: None,
            folder,
            broken: false,
        })
    }

    /// Returns the node's data folder.
    pub(crate) fn data_dir(&self) -> PathBuf {
        self.folder.join("data")
    }

    fn mount(&self) -> Result<(), TestMachineError> {
        let Some(image) = &self.image else {
            return Ok(());
        };
        let (image, folder) = (image.to_string_lossy(), self.folder.to_string_lossy());
        tool(&["mount", "-o", "loop", &image, &folder]).map(drop)
    }

    /// Cuts the power. Data that was not synced is lost, and every later call fails.
    pub(crate) fn cut_power(&mut self) -> Result<(), TestMachineError> {
        cut_power(&mut [self])
    }

    /// Does the same as [`Disk::cut_power`]. Returns the monotonic clock in nanoseconds just before the
    /// cut.
    pub(crate) fn cut_power_at(&mut self) -> Result<u64, TestMachineError> {
        let printed = shut_down("2", &mut [self])?;
        let moment = printed.trim().parse();
        moment.map_err(|_| TestMachineError::Tool(format!("no moment of the power cut: {printed}")))
    }

    /// Makes every later call fail.
    pub(super) fn fail(&mut self) -> Result<(), TestMachineError> {
        shut_down("1", &mut [self]).map(drop)
    }

    /// Turns the power on again. No process may have an open file on the disk.
    pub(crate) fn mount_again(&mut self) -> Result<(), TestMachineError> {
        tool(&["umount", &self.folder.to_string_lossy()])?;
        self.mount()?;
        self.broken = false;
        Ok(())
    }

    /// Fills the disk until only `free` bytes are left.
    pub(super) fn fill(&self, free: u64) -> Result<(), TestMachineError> {
        let filler = self.folder.join(FILLER);
        let path = filler.to_string_lossy();
        // The node writes at the same time, so there may be less free space than reported.
        let mut tried = Err(TestMachineError::Tool("nothing was tried".into()));
        for slack in [0, 1 << 20, 16 << 20, 64 << 20] {
            let known = rustix::fs::statvfs(&self.folder)
                .map_err(|error| TestMachineError::Io("statvfs".into(), error.into()))?;
            let taken = (known.f_bavail * known.f_frsize).saturating_sub(free + slack);
            tried = tool(&["fallocate", "-l", &taken.to_string(), &path]).map(drop);
            if tried.is_ok() {
                break;
            }
            self.free();
        }
        tried?;
        if free == 0 {
            fill_up(&filler)?;
        }
        Ok(())
    }

    /// Returns the used bytes of the file system. For a folder, this includes all other data there.
    pub(super) fn used(&self) -> u64 {
        let known = rustix::fs::statvfs(&self.folder);
        known.map_or(0, |known| (known.f_blocks - known.f_bfree) * known.f_frsize)
    }

    /// Returns the bytes written to the disk's device since its creation, or `None` for a folder.
    pub(super) fn written(&self) -> Option<u64> {
        self.image.as_ref()?;
        let device = std::fs::metadata(&self.folder).ok()?.dev();
        let (major, minor) = (rustix::fs::major(device), rustix::fs::minor(device));
        let stat = std::fs::read_to_string(format!("/sys/dev/block/{major}:{minor}/stat")).ok()?;
        // The seventh number is the count of written sectors.
        let sectors: u64 = stat.split_whitespace().nth(6)?.parse().ok()?;
        Some(sectors * 512)
    }

    /// Removes the file that fills the disk.
    pub(super) fn free(&self) {
        // The file may not exist.
        std::fs::remove_file(self.folder.join(FILLER)).ok();
    }

    /// Deletes the node's data.
    pub(crate) fn wipe(&self) -> Result<(), TestMachineError> {
        let data = self.data_dir();
        match std::fs::remove_dir_all(&data) {
            // A power cut may have removed the folder.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(io(data.display().to_string())),
        }
    }

    /// Returns the number of the block device as `MAJOR:MINOR`.
    pub(super) fn device(&self) -> Result<String, TestMachineError> {
        let folder = self.folder.to_string_lossy();
        tool(&["findmnt", "--noheadings", "--output", "MAJ:MIN", &folder])
    }

    /// Unmounts and deletes the disk.
    pub(crate) fn remove(&mut self) {
        if let Some(image) = &self.image {
            tool(&["umount", "--lazy", &self.folder.to_string_lossy()]).ok();
            std::fs::remove_file(image).ok();
            std::fs::remove_dir(&self.folder).ok();
            return;
        }
        std::fs::remove_dir_all(&self.folder).ok();
    }
}

/// Writes until the disk is full.
fn fill_up(path: &Path) -> Result<(), TestMachineError> {
    let file = std::fs::File::options().append(true).open(path);
    let mut file = file.map_err(io(path.display().to_string()))?;
    let zeros = [0_u8; 4_096];
    for _ in 0..FILL_WRITES_MAX {
        if let Err(error) = file.write_all(&zeros) {
            return match error.kind() {
                std::io::ErrorKind::StorageFull => Ok(()),
                _ => Err(TestMachineError::Io("fill a disk".into(), error)),
            };
        }
    }
    Err(TestMachineError::Tool(
        "a disk that does not fill up".into(),
    ))
}

/// Cuts the power of several disks at once.
pub(super) fn cut_power(disks: &mut [&mut Disk]) -> Result<(), TestMachineError> {
    shut_down("2", disks).map(drop)
}

fn shut_down(how: &str, disks: &mut [&mut Disk]) -> Result<String, TestMachineError> {
    let folders: Vec<String> = disks
        .iter()
        .map(|disk| disk.folder.to_string_lossy().into_owned())
        .collect();
    let mut words = vec!["python3", "-c", SHUTDOWN, how];
    words.extend(folders.iter().map(String::as_str));
    for disk in disks {
        disk.broken = true;
    }
    tool(&words)
}
