//! What the library lacks for a folder: lists in order, and a root that must exist.

use crate::address::Address;
use crate::store::check_name;
use crate::{Listed, StoreError};
use std::fs::{self, DirBuilder, DirEntry, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::Duration;

/// No write takes this long, so an unfinished file of this age is left from a killed process.
const UNFINISHED_AGE: Duration = Duration::from_secs(3_600);

/// Makes the folder of a `file` URL, for its owner only. Does nothing for other URLs.
pub fn create_folder(url: &str) -> Result<(), StoreError> {
    let Some(root) = Address::parse(url)?.folder() else {
        return Ok(());
    };
    let create = || {
        let missing = root.ancestors().take_while(|dir| !dir.exists()).count();
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&root)?;
        let mut changed = root.ancestors().skip(1).take(missing);
        changed.try_for_each(|dir| File::open(dir)?.sync_all())
    };
    create().map_err(|error| StoreError::Refused(format!("{}: {error}", root.display())))
}

/// A disk that is not mounted must neither look like lost objects, nor be replaced silently.
pub(crate) async fn check_root(root: &Path) -> Result<(), StoreError> {
    let why = match tokio::fs::metadata(root).await {
        Ok(found) if found.is_dir() => return Ok(()),
        Ok(_) => "is a file".to_owned(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            "does not exist; check the path and the mount, or create the folder".to_owned()
        }
        Err(error) => format!("cannot be read: {error}"),
    };
    let text = format!("the folder {} {why}", root.display());
    Err(StoreError::Refused(text))
}

/// One page of a list.
pub(crate) struct Page {
    pub(crate) after: String,
    pub(crate) limit: usize,
    pub(crate) found: Vec<Listed>,
}

impl Page {
    /// Adds the objects whose names begin with a prefix, which is empty or ends with `/`.
    pub(crate) fn fill(&mut self, root: &Path, prefix: &str) -> io::Result<()> {
        let Some(entries) = unless_gone(fs::read_dir(root.join(prefix)))? else {
            return Ok(());
        };
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry?;
            let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
            if check_name(&name).is_err() {
                remove_if_abandoned(&entry, &name);
            } else if unless_gone(entry.file_type())?.is_some_and(|kind| kind.is_dir()) {
                names.push(format!("{name}/"));
            } else {
                names.push(name);
            }
        }
        let holds_after = |name: &str| name.ends_with('/') && self.after.starts_with(name);
        names.retain(|name| *name > self.after || holds_after(name));
        names.sort_unstable();
        for name in names {
            if self.found.len() >= self.limit {
                break;
            }
            if name.ends_with('/') {
                self.fill(root, &name)?;
            } else if let Some(file) = unless_gone(fs::metadata(root.join(&name)))? {
                self.found.push(Listed {
                    name,
                    bytes: file.len(),
                    written_at: file.modified()?,
                });
            }
        }
        Ok(())
    }
}

fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    use io::ErrorKind::{NotADirectory, NotFound};
    match result {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Ok(None),
        result => result.map(Some),
    }
}

/// The library writes `NAME#NUMBER` and renames it. No list shows such a file, so nobody else would
/// delete the payloads in it.
fn remove_if_abandoned(entry: &DirEntry, name: &str) {
    let is_unfinished = name
        .rsplit_once('#')
        .is_some_and(|(name, number)| check_name(name).is_ok() && number.parse::<u32>().is_ok());
    let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
    if is_unfinished && age().is_some_and(|age| age > UNFINISHED_AGE) {
        // A reader may lack the right. The next list tries again.
        fs::remove_file(entry.path()).ok();
    }
}
