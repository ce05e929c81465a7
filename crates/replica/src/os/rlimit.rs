//! Reads and raises the limit on open files. Each link uses a file descriptor, and default limits are low.

/// Raises the soft limit on open files to the hard limit (`ulimit -Hn`).
///
/// Returns the resulting limit, or `None` if it is unlimited or unknown. A program that runs many nodes
/// should call this once before it starts them, as the `rumormill` binary does.
pub fn raise_limit() -> Option<u64> {
    system::raise_limit()
}

/// Returns the limit on open files, or `None` if it is unlimited or unknown.
pub fn open_file_limit() -> Option<u64> {
    system::open_file_limit()
}

#[cfg(unix)]
mod system {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    pub(super) fn open_file_limit() -> Option<u64> {
        getrlimit(Resource::Nofile).current
    }

    pub(super) fn raise_limit() -> Option<u64> {
        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        // On failure the old limit remains, and the node delays new connections when it is reached.
        match setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
            Ok(()) => maximum,
            Err(_) => current,
        }
    }
}

#[cfg(not(unix))]
mod system {
    pub(super) fn raise_limit() -> Option<u64> {
        None
    }

    pub(super) fn open_file_limit() -> Option<u64> {
        None
    }
}
