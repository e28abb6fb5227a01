//! The log, and the files and the index that hold the state on disk.

pub mod codec;
pub mod damage;
pub mod directory;
pub mod disk;
pub mod format;
pub mod log;
mod position;
pub mod state;

pub use position::Position;
