//! Access to the data directory, for state that a node keeps in files of its own.

use crate::{Disk, LockedDirectory};
use std::path::Path;

impl Disk<LockedDirectory> {
    /// Returns the path of the data directory, which is locked for as long as this value exists.
    pub fn directory(&self) -> &Path {
        &self.medium.path
    }
}
