//! The file that holds a cluster's keys: where it lies if nobody says, how it is made, and who else may touch it. What
//! stands in it is `key`'s business.

use super::key::{InvalidKeys, Key, Keys};
use crate::draft::{Draft, PRIVATE};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use tracing::warn;

/// Largest file that is read: some keys, and room for what people write beside them.
const FILE_BYTES_MAX: u64 = 64 * 1024;

/// Why there are no keys from a file. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum KeyFileError {
    /// The system does not let it be read, or written.
    #[error("{path}: {source}; {hint}")]
    System {
        /// The file.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
        /// What to do.
        hint: &'static str,
    },
    /// What stands in it are no keys.
    #[error("{path}: {source}")]
    Content {
        /// The file.
        path: PathBuf,
        /// What is wrong, and what to do.
        source: InvalidKeys,
    },
    /// It is longer than any list of keys.
    #[error("{0}: is too long for a list of keys")]
    TooLong(PathBuf),
    /// Whoever can write it can let himself into the cluster.
    #[error(
        "{path}: others can write this file, and so let themselves into the cluster; run `chmod go-w {path}`"
    )]
    Writable {
        /// The file.
        path: PathBuf,
    },
    /// A new key would take an old one's place.
    #[error(
        "{0} is there already; to exchange the key, add a second one to it with `rumormill keygen --add`, or write to \
         another file with --key-file"
    )]
    Exists(PathBuf),
}

/// Where the keys lie if nobody names a file: `rumormill/key` in the person's folder for configuration. None where the
/// system knows no such folder.
pub fn default_path() -> Option<PathBuf> {
    let named = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let folder = if cfg!(windows) {
        named("APPDATA")
    } else {
        named("XDG_CONFIG_HOME").or_else(|| named("HOME").map(|home| home.join(".config")))
    };
    Some(folder?.join("rumormill").join("key"))
}

/// Reads a file of keys. It warns of one that others can read.
///
/// # Errors
/// When it cannot be read, holds something else, or others can write it.
pub fn read(path: &Path) -> Result<Keys, KeyFileError> {
    let (text, others) = text(path)?;
    if let Others::Read = others {
        let path = path.display();
        warn!("every user of this machine can read the keys in {path}; run `chmod o-r {path}`");
    }
    parsed(path, &text)
}

/// As [`read`], for who looks again and again, and was warned already.
///
/// # Errors
/// As [`read`].
pub fn read_again(path: &Path) -> Result<Keys, KeyFileError> {
    parsed(path, &text(path)?.0)
}

fn parsed(path: &Path, text: &str) -> Result<Keys, KeyFileError> {
    text.parse().map_err(|source| KeyFileError::Content { path: path.to_owned(), source })
}

fn text(path: &Path) -> Result<(String, Others), KeyFileError> {
    let hint = "name a file that `rumormill keygen` made";
    let failed = |source| KeyFileError::System { path: path.to_owned(), source, hint };
    let file = File::open(path).map_err(failed)?;
    if file.metadata().map_err(failed)?.is_dir() {
        return Err(failed(io::ErrorKind::IsADirectory.into()));
    }
    let others = others_may(&file).map_err(failed)?;
    if let Others::Write = others {
        return Err(KeyFileError::Writable { path: path.to_owned() });
    }
    let mut text = String::new();
    let read = file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text).map_err(failed)?;
    if read as u64 > FILE_BYTES_MAX {
        return Err(KeyFileError::TooLong(path.to_owned()));
    }
    Ok((text, others))
}

/// Makes a file with a new key that only its owner can read, and the folders above it.
///
/// # Errors
/// When there is such a file already, or the system does not let it be made.
pub fn create(path: &Path) -> Result<(), KeyFileError> {
    let failed = |source| cannot_write(path, source);
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder).map_err(failed)?;
    }
    let beside = write_beside(path, &described(&Key::random()), None)?;
    // Unlike renaming, this never takes the place of a file that somebody else made meanwhile, and none is half there.
    let linked = fs::hard_link(beside.path(), path).or_else(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => Err(source),
        // Not every file system has links. One that is half there is no key, and nobody takes it.
        _ => File::create_new(path).and_then(|mut file| file.write_all(&fs::read(beside.path())?)),
    });
    linked.map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => KeyFileError::Exists(path.to_owned()),
        _ => failed(source),
    })
}

/// Adds a new key to a file, after those that stand in it.
///
/// # Errors
/// When the file cannot be read or written, or has something else in it.
pub fn add(path: &Path) -> Result<(), KeyFileError> {
    let (old, _) = text(path)?;
    let new = format!("{}\n{}", old.trim_end(), described(&Key::random()));
    parsed(path, &new)?;
    // Behind a link lies the file that is meant.
    let path = fs::canonicalize(path).map_err(|source| cannot_write(path, source))?;
    write_beside(&path, &new, Some(&path))?.replace(&path).map_err(|source| cannot_write(&path, source))
}

/// The keys of a file, which is made if it is not there.
///
/// # Errors
/// As [`read`] and [`create`].
pub fn read_or_create(path: &Path) -> Result<Keys, KeyFileError> {
    match create(path) {
        Ok(()) | Err(KeyFileError::Exists(_)) => read(path),
        // Where nothing can be written, a file may lie all the same.
        Err(error) => read(path).map_err(|_| error),
    }
}

fn described(key: &Key) -> String {
    let text = key.to_secret_text();
    format!("# A key of a Rumormill cluster: whoever has it is a member. One a line.\n{text}\n")
}

/// Writes a file in the same folder: for those who could read the original, or else for its owner only.
fn write_beside(path: &Path, text: &str, original: Option<&Path>) -> Result<Draft, KeyFileError> {
    let beside = path.with_added_extension(format!("new-{}", std::process::id()));
    Draft::write(beside, text, original, PRIVATE).map_err(|source| cannot_write(path, source))
}

fn cannot_write(path: &Path, source: io::Error) -> KeyFileError {
    KeyFileError::System { path: path.to_owned(), source, hint: "name another file with --key-file" }
}

/// What others than its owner may do with a file.
enum Others {
    Nothing,
    Read,
    Write,
}

/// A group may read: that is how a container gets a secret that is root's.
#[cfg(unix)]
fn others_may(file: &File) -> io::Result<Others> {
    let mode = std::os::unix::fs::PermissionsExt::mode(&file.metadata()?.permissions());
    Ok(match mode {
        mode if mode & 0o022 != 0 => Others::Write,
        mode if mode & 0o004 != 0 => Others::Read,
        _ => Others::Nothing,
    })
}

#[cfg(not(unix))]
fn others_may(_: &File) -> io::Result<Others> {
    Ok(Others::Nothing)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A folder that goes with its guard.
    struct Folder(PathBuf);

    impl Folder {
        fn new(name: &str) -> Self {
            Self(std::env::temp_dir().join(format!("rumormill-key-{name}-{}", std::process::id())))
        }
    }

    impl Drop for Folder {
        fn drop(&mut self) {
            // What is left in the system's folder for such things does no harm.
            let _ = fs::remove_dir_all(&self.0);
        }
    }

    #[test]
    fn a_key_is_made_once_and_a_second_one_is_added() {
        let folder = Folder::new("made");
        let path = folder.0.join("deep").join("key");
        let first = read_or_create(&path).expect("it is made");
        assert_eq!(read_or_create(&path).expect("it is there"), first);
        assert!(matches!(create(&path), Err(KeyFileError::Exists(_))));
        add(&path).expect("one more");
        let both = read(&path).expect("two keys");
        assert_eq!((both.iter().count(), both.iter().next()), (2, first.iter().next()));
        let names = fs::read_dir(path.parent().expect("a folder")).expect("it is there").count();
        assert_eq!(names, 1, "nothing lies beside it");
        let missing = read(&folder.0.join("none")).expect_err("not there").to_string();
        assert!(missing.contains("rumormill keygen"), "{missing}");
    }

    #[test]
    #[cfg(unix)]
    fn who_else_may_touch_it_matters() {
        use std::os::unix::fs::PermissionsExt;
        let folder = Folder::new("modes");
        let path = folder.0.join("key");
        create(&path).expect("it is made");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).expect("the file is ours");
        add(&path).expect("one more");
        assert_eq!(
            fs::metadata(&path).expect("it is there").permissions().mode() & 0o777,
            0o640,
            "as it was"
        );
        fs::remove_file(&path).expect("the file is ours");
        create(&path).expect("it is made");
        assert_eq!(fs::metadata(&path).expect("it is there").permissions().mode() & 0o777, 0o600);
        for (mode, is_taken) in [(0o600, true), (0o440, true), (0o644, true), (0o620, false), (0o602, false)]
        {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).expect("the file is ours");
            match read(&path) {
                Ok(_) => assert!(is_taken, "{mode:o}"),
                Err(error) => {
                    assert!(!is_taken && error.to_string().contains("chmod go-w"), "{mode:o}: {error}")
                }
            }
        }
    }
}
