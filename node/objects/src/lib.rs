//! An object store: S3 and compatible stores, Google, Azure, or a folder.
//!
//! The crate is internal. Each item can change in any release.

mod address;
mod check;
mod encryption;
mod explain;
mod folder;
mod memory;
mod options;
mod provider;
mod real;
mod store;

pub use address::{clean_url, folder_url};
pub use check::{check, check_writable, list_all};
pub use encryption::{Key, encrypted, is_encrypted};
pub use folder::create_folder;
pub use memory::MemoryStore;
pub use options::Options;
pub use real::open;
pub use store::{Answer, Listed, OBJECT_BYTES_MAX, Store, StoreError};
