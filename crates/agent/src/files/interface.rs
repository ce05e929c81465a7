//! The file operations that a driver implements.

use std::fmt::Debug;
use std::io::{self, Seek, Write};
use std::path::Path;

/// A directory whose files only their owner can read.
pub trait Files: Debug + Send + Sync {
    /// Returns the location of the directory, for the log.
    fn path(&self) -> &Path;

    /// Returns the contents of a file, or `None` if it does not exist.
    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>>;

    /// Replaces a file atomically, and waits until it is on disk.
    fn replace(&self, name: &str, text: &str) -> io::Result<()>;

    /// Creates or truncates a file.
    fn create(&self, name: &str) -> io::Result<Box<dyn OpenFile>>;

    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file if it exists.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Waits until all renames and removals are on disk.
    fn sync(&self) -> io::Result<()>;
}

/// A file that is open for writing. It stays open when it is renamed.
pub trait OpenFile: Write + Seek + Debug + Send {
    /// Waits until the contents are on disk.
    fn sync(&self) -> io::Result<()>;

    /// Returns the space that is available on the file's disk, if it is known.
    fn free_disk_bytes(&self) -> Option<u64>;
}
