//! The cluster key file: its default location, its creation and its permissions. The format is defined in
//! `key`.

use super::key::{InvalidKeys, Key, Keys};
use crate::log;
use crate::os::draft::{Draft, PRIVATE};
use crate::os::files;
use crate::text::{Extent, decode_text};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use tracing::warn;

/// Maximum size of a key file in bytes. It leaves room for comments in addition to the keys.
const FILE_BYTES_MAX: u64 = 64 * 1024;

/// An error from reading or writing a key file. The file is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum KeyFileError {
    /// An I/O operation on the file failed.
    #[error("{path}: {source}; {hint}")]
    System {
        /// The path of the file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
        /// A suggested fix.
        hint: &'static str,
    },
    /// The file does not contain a valid list of keys.
    #[error("{path}: {source}")]
    Content {
        /// The path of the file.
        path: PathBuf,
        /// The parse error, including a suggested fix.
        source: InvalidKeys,
    },
    /// The file is too large to be a list of keys.
    #[error("{0}: the file is too large for a key file; check the path")]
    TooLong(PathBuf),
    /// Other users can write to the file, and could add a key of their own to join the cluster.
    #[error(
        "{path}: the key file is writable by other users, who could use it to join the cluster; run `chmod \
         go-w {path}`"
    )]
    Writable {
        /// The path of the file.
        path: PathBuf,
    },
    /// The file already exists, and creating it would overwrite its keys.
    #[error(
        "{0} already exists; to rotate the key, run `rumormill keygen` with the same file and --add, or choose \
         another file"
    )]
    Exists(PathBuf),
}

/// Returns the default path of the key file: `rumormill/key` in the user's configuration directory. Returns
/// `None` if the environment defines no such directory.
pub fn default_path() -> Option<PathBuf> {
    Some(files::configuration_directory()?.join("rumormill").join("key"))
}

/// Reads a key file. Logs a warning if the file is world-readable.
///
/// # Errors
/// Fails if the file is unreadable, invalid, or writable by other users.
pub fn read(path: &Path) -> Result<Keys, KeyFileError> {
    let (text, others) = read_text(path)?;
    if let OtherUsersAccess::Read = others {
        let path = path.display();
        warn!(target: log::TARGET, "the key file {path} is readable by all users; run `chmod o-r {path}`");
    }
    parse_keys(path, &text)
}

/// Reads a key file like [`read`], but without the warning. Use it for polling.
///
/// # Errors
/// See [`read`].
pub fn read_again(path: &Path) -> Result<Keys, KeyFileError> {
    parse_keys(path, &read_text(path)?.0)
}

fn parse_keys(path: &Path, text: &str) -> Result<Keys, KeyFileError> {
    text.parse().map_err(|source| KeyFileError::Content { path: path.to_owned(), source })
}

fn read_text(path: &Path) -> Result<(String, OtherUsersAccess), KeyFileError> {
    let hint = "specify a file created by `rumormill keygen`";
    let failed = |source| KeyFileError::System { path: path.to_owned(), source, hint };
    let file = File::open(path).map_err(failed)?;
    if file.metadata().map_err(failed)?.is_dir() {
        return Err(failed(io::ErrorKind::IsADirectory.into()));
    }
    let others = other_users_access(&file).map_err(failed)?;
    if let OtherUsersAccess::Write = others {
        return Err(KeyFileError::Writable { path: path.to_owned() });
    }
    let mut bytes = Vec::new();
    let read = file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(failed)?;
    if read as u64 > FILE_BYTES_MAX {
        return Err(KeyFileError::TooLong(path.to_owned()));
    }
    // Windows PowerShell writes redirected output as UTF-16.
    let text = decode_text(&bytes, Extent::WholeFile)
        .map_err(|error| failed(io::Error::new(io::ErrorKind::InvalidData, error)))?;
    Ok((text, others))
}

/// Creates a key file with one new key, along with any missing parent directories. Only the owner can read
/// the file.
///
/// # Errors
/// Fails if the file already exists or cannot be created.
pub fn create(path: &Path) -> Result<(), KeyFileError> {
    let failed = |source| cannot_write(path, source);
    if let Some(folder) = path.parent() {
        create_directory(folder).map_err(failed)?;
    }
    let beside = write_temporary_sibling(path, &format_key_entry(&Key::random()), None)?;
    // A hard link is atomic and, unlike a rename, never replaces a file that another process created
    // concurrently.
    let linked = fs::hard_link(beside.path(), path).or_else(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => Err(source),
        // Some file systems do not support hard links. A partially written key is safe, because it fails to
        // parse.
        _ => File::create_new(path).and_then(|mut file| file.write_all(&fs::read(beside.path())?)),
    });
    linked.map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => KeyFileError::Exists(path.to_owned()),
        _ => failed(source),
    })
}

/// Returns a copy of a key file with an additional key, and the path that it must replace.
#[doc(hidden)]
pub fn draft_with_new_key(path: &Path) -> Result<(Draft, PathBuf), KeyFileError> {
    let (old, _) = read_text(path)?;
    let new = format!("{}\n{}", old.trim_end(), format_key_entry(&Key::random()));
    parse_keys(path, &new)?;
    // Replace the target of a symbolic link, not the link itself.
    let path = fs::canonicalize(path).map_err(|source| cannot_write(path, source))?;
    Ok((write_temporary_sibling(&path, &new, Some(&path))?, path))
}

/// Reads a key file, creating it first if it does not exist.
///
/// # Errors
/// See [`read`] and [`create`].
pub fn read_or_create(path: &Path) -> Result<Keys, KeyFileError> {
    match create(path) {
        Ok(()) | Err(KeyFileError::Exists(_)) => read(path),
        // The file may exist even if its directory is read-only.
        Err(error) => read(path).map_err(|_| error),
    }
}

fn format_key_entry(key: &Key) -> String {
    let text = key.to_secret_text();
    format!("# Rumormill key. Protect it like a password. One key per line.\n{text}\n")
}

/// Writes a temporary file in the same directory as `path`. It has the permissions of `original`, or is
/// private to its owner if there is no original.
fn write_temporary_sibling(path: &Path, text: &str, original: Option<&Path>) -> Result<Draft, KeyFileError> {
    let beside = path.with_added_extension(format!("new-{}", std::process::id()));
    Draft::write(beside, text, original, PRIVATE).map_err(|source| cannot_write(path, source))
}

/// Creates a directory and its parents. If a file is in the place of one of them, the error names that file.
fn create_directory(directory: &Path) -> io::Result<()> {
    let Err(error) = fs::create_dir_all(directory) else { return Ok(()) };
    match directory.ancestors().find(|path| path.symlink_metadata().is_ok()) {
        Some(existing) if !existing.is_dir() => {
            let message = format!("{} exists and is not a directory", existing.display());
            Err(io::Error::new(error.kind(), message))
        }
        _ => Err(error),
    }
}

#[doc(hidden)]
pub fn cannot_write(path: &Path, source: io::Error) -> KeyFileError {
    KeyFileError::System { path: path.to_owned(), source, hint: "specify another file with --key-file" }
}

/// The access that users other than the owner have to a file.
enum OtherUsersAccess {
    Nothing,
    Read,
    Write,
}

/// Group read access is not reported, because containers use it to read secrets that root owns.
fn other_users_access(file: &File) -> io::Result<OtherUsersAccess> {
    Ok(match files::mode(&file.metadata()?) {
        Some(mode) if mode & 0o022 != 0 => OtherUsersAccess::Write,
        Some(mode) if mode & 0o004 != 0 => OtherUsersAccess::Read,
        _ => OtherUsersAccess::Nothing,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(path: &Path) -> io::Result<()> {
        let (draft, path) = draft_with_new_key(path).map_err(io::Error::other)?;
        fs::rename(draft.path(), path)
    }

    #[test]
    fn key_file_is_created_once_and_can_be_extended() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let path = folder.path().join("deep").join("key");
        let first = read_or_create(&path).expect("the file is created");
        assert_eq!(read_or_create(&path).expect("it exists"), first);
        assert!(matches!(create(&path), Err(KeyFileError::Exists(_))));
        add(&path).expect("a key is added");
        let both = read(&path).expect("two keys");
        assert_eq!((both.iter().count(), both.iter().next()), (2, first.iter().next()));
        let names = fs::read_dir(path.parent().expect("a folder")).expect("it exists").count();
        assert_eq!(names, 1, "no temporary file remains");
        let missing = read(&folder.path().join("none")).expect_err("not there").to_string();
        assert!(missing.contains("rumormill keygen"), "{missing}");
    }

    #[test]
    #[cfg(unix)]
    fn key_file_permissions_are_preserved_and_checked() {
        use std::os::unix::fs::PermissionsExt;
        let folder = tempfile::tempdir().expect("a temporary directory");
        let path = folder.path().join("key");
        create(&path).expect("the file is created");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).expect("the test owns the file");
        add(&path).expect("a key is added");
        assert_eq!(
            fs::metadata(&path).expect("it exists").permissions().mode() & 0o777,
            0o640,
            "the permissions are preserved"
        );
        fs::remove_file(&path).expect("the test owns the file");
        create(&path).expect("the file is created");
        assert_eq!(fs::metadata(&path).expect("it exists").permissions().mode() & 0o777, 0o600);
        for (mode, is_taken) in [(0o600, true), (0o440, true), (0o644, true), (0o620, false), (0o602, false)]
        {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).expect("the test owns the file");
            match read(&path) {
                Ok(_) => assert!(is_taken, "{mode:o}"),
                Err(error) => {
                    assert!(!is_taken, "{mode:o}: {error}");
                    assert!(error.to_string().contains("chmod go-w"), "{mode:o}:{error}");
                }
            }
        }
    }
}
