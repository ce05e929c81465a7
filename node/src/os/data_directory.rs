//! The files of a data directory, apart from the store's. They are not changed while the directory contains a foreign store.

use super::atomic_file::{self, Draft, PRIVATE};
use rumormill_agent::files::{Files, OpenFile};
use rumormill_disk::DirectoryClaim;
use rumormill_replica::os::files::options_with_mode;
use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

#[derive(Debug)]
pub(crate) struct DataDirectory(pub(crate) DirectoryClaim);

impl DataDirectory {
    fn path_to_change(&self, name: &str) -> io::Result<PathBuf> {
        self.0.check()?;
        Ok(self.path().join(name))
    }
}

#[derive(Debug)]
struct DataFile(File);

impl Files for DataDirectory {
    fn path(&self) -> &Path {
        self.0.directory()
    }

    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        match fs::read(self.path().join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            bytes => bytes.map(Some),
        }
    }

    fn replace(&self, name: &str, text: &str) -> io::Result<()> {
        let draft = Draft::write(self.path_to_change(&format!("{name}.new"))?, text, None, PRIVATE)?;
        atomic_file::replace(draft, &self.path_to_change(name)?)
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
        let file = options_with_mode(PRIVATE)
            .write(true)
            .create(true)
            .truncate(true)
            .open(self.path_to_change(name)?)?;
        Ok(Box::new(DataFile(file)))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.path_to_change(from)?, self.path_to_change(to)?)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        match fs::remove_file(self.path_to_change(name)?) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    fn sync(&self) -> io::Result<()> {
        rumormill_disk::sync_directory(self.path())
    }
}

impl OpenFile for DataFile {
    fn sync(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    #[cfg(unix)]
    fn free_disk_bytes(&self) -> Option<u64> {
        let disk = rustix::fs::fstatvfs(&self.0).ok()?;
        // Some network and user-space file systems report no sizes.
        (disk.f_blocks > 0).then(|| disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    #[cfg(not(unix))]
    fn free_disk_bytes(&self) -> Option<u64> {
        None
    }
}

impl Write for DataFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl Seek for DataFile {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.0.seek(position)
    }
}
