//! Finds the servers whose working directory is below a directory. Only Linux lists them, in `/proc`.
//!
//! A server is a process that listens on a TCP port. That excludes an operator's shell, and a worker that only finishes its requests.

use std::fs;
use std::path::{Path, PathBuf};

/// The state of a listening socket in `/proc/PID/net/tcp`.
const LISTEN: &str = "0A";

pub(crate) struct Server {
    pub(crate) process_id: u32,
    /// The working directory, relative to the directory that was searched.
    pub(crate) path: PathBuf,
}

/// Returns the servers that this process may inspect. Without `/proc`, there are none.
pub(crate) fn find_servers_below(directory: &Path) -> Vec<Server> {
    let Ok(directory) = directory.canonicalize() else { return Vec::new() };
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    processes.filter_map(|process| inspect(&process.path(), &directory)).collect()
}

fn inspect(process: &Path, directory: &Path) -> Option<Server> {
    let process_id = process.file_name()?.to_str()?.parse().ok()?;
    let working_directory = fs::read_link(process.join("cwd")).ok()?;
    let path = working_directory.strip_prefix(directory).ok()?.to_owned();
    // In a container with another root, the same path names another directory.
    let is_same = is_same_file(&process.join("cwd"), &working_directory)?;
    (is_same && is_listening(process)).then_some(Server { process_id, path })
}

#[cfg(unix)]
fn is_same_file(first: &Path, second: &Path) -> Option<bool> {
    use std::os::unix::fs::MetadataExt;
    let first = first.metadata().ok()?;
    let second = second.metadata().ok()?;
    Some(first.dev() == second.dev() && first.ino() == second.ino())
}

#[cfg(not(unix))]
fn is_same_file(_first: &Path, _second: &Path) -> Option<bool> {
    None
}

fn is_listening(process: &Path) -> bool {
    let mut listening = Vec::new();
    for table in ["net/tcp", "net/tcp6"] {
        for line in fs::read_to_string(process.join(table)).unwrap_or_default().lines() {
            if let [_, _, _, LISTEN, _, _, _, _, _, inode, ..] =
                line.split_whitespace().collect::<Vec<_>>()[..]
            {
                listening.push(PathBuf::from(format!("socket:[{inode}]")));
            }
        }
    }
    let mut files = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
    files.any(|file| fs::read_link(file.path()).is_ok_and(|target| listening.contains(&target)))
}
