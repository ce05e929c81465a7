//! File permissions and standard directories.

use std::fs::{Metadata, OpenOptions};
use std::path::PathBuf;

pub use system::{mode, options_with_mode};

/// Returns the user's configuration directory, if the environment defines one.
pub(crate) fn configuration_directory() -> Option<PathBuf> {
    let named = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    if cfg!(windows) {
        named("APPDATA")
    } else {
        named("XDG_CONFIG_HOME").or_else(|| named("HOME").map(|home| home.join(".config")))
    }
}

#[cfg(unix)]
mod system {
    use super::{Metadata, OpenOptions};
    use std::os::unix::fs::{MetadataExt, OpenOptionsExt};

    /// Returns the mode of a file, on systems that have modes.
    pub fn mode(file: &Metadata) -> Option<u32> {
        Some(file.mode())
    }

    /// Returns options that give a new file this mode, masked by the umask.
    pub fn options_with_mode(mode: u32) -> OpenOptions {
        let mut options = OpenOptions::new();
        options.mode(mode);
        options
    }
}

#[cfg(not(unix))]
mod system {
    use super::{Metadata, OpenOptions};

    pub fn mode(_file: &Metadata) -> Option<u32> {
        None
    }

    /// Returns the default options, with which a new file inherits the permissions of its directory.
    pub fn options_with_mode(_mode: u32) -> OpenOptions {
        OpenOptions::new()
    }
}
