//! A data directory in memory, for simulated nodes.

use super::interface::{Files, OpenFile};
use std::collections::BTreeMap;
use std::io::{self, Cursor, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[derive(Debug, Default)]
pub struct MemoryFiles(Mutex<BTreeMap<String, MemoryFile>>);

#[derive(Debug, Clone, Default)]
struct MemoryFile(Arc<Mutex<Contents>>);

#[derive(Debug, Default)]
struct Contents {
    bytes: Cursor<Vec<u8>>,
    synced_len: usize,
}

impl MemoryFiles {
    /// Replaces a file with one that is completely synced.
    pub fn insert(&self, name: &str, bytes: Vec<u8>) {
        let contents = Contents { synced_len: bytes.len(), bytes: Cursor::new(bytes) };
        lock(&self.0).insert(name.to_owned(), MemoryFile(Arc::new(Mutex::new(contents))));
    }

    pub fn get(&self, name: &str) -> Option<Vec<u8>> {
        lock(&self.0).get(name).map(|file| lock(&file.0).bytes.get_ref().clone())
    }

    pub fn names(&self) -> Vec<String> {
        lock(&self.0).keys().cloned().collect()
    }

    /// Returns the size of a file, or 0 if it does not exist.
    pub fn size(&self, name: &str) -> usize {
        lock(&self.0).get(name).map_or(0, |file| lock(&file.0).bytes.get_ref().len())
    }

    /// Keeps only this percentage of the bytes that each file has gained since its last sync.
    pub fn cut_power(&self, kept_percent: u8) {
        for file in lock(&self.0).values() {
            let Contents { bytes, synced_len } = &mut *lock(&file.0);
            let unsynced_len = bytes.get_ref().len() - *synced_len;
            *synced_len += unsynced_len * usize::from(kept_percent) / 100;
            bytes.get_mut().truncate(*synced_len);
        }
    }
}

impl Files for MemoryFiles {
    fn path(&self) -> &Path {
        Path::new("memory")
    }

    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(self.get(name))
    }

    fn replace(&self, name: &str, text: &str) -> io::Result<()> {
        self.insert(name, text.into());
        Ok(())
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
        let file = MemoryFile::default();
        lock(&self.0).insert(name.to_owned(), file.clone());
        Ok(Box::new(file))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut files = lock(&self.0);
        let file = files.remove(from).ok_or(io::ErrorKind::NotFound)?;
        files.insert(to.to_owned(), file);
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        lock(&self.0).remove(name);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

impl OpenFile for MemoryFile {
    fn sync(&self) -> io::Result<()> {
        let mut contents = lock(&self.0);
        contents.synced_len = contents.bytes.get_ref().len();
        Ok(())
    }

    fn free_disk_bytes(&self) -> Option<u64> {
        None
    }
}

impl Write for MemoryFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        lock(&self.0).bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for MemoryFile {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        lock(&self.0).bytes.seek(position)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
