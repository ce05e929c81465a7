//! A simulated faulty disk. After a power failure, each unsynced write may be present, missing or torn. Bits
//! can flip, space can run out, and a sync can do nothing. All faults are determined by the seed.

use rumormill_core::rng::Rng;
use rumormill_disk::{BackendError, Medium, StorageBackend};
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard};

/// Size of an atomic write, in bytes.
const SECTOR: usize = 512;

#[derive(Debug, Clone)]
enum FileOperation {
    Length(usize),
    Write { offset: usize, bytes: Vec<u8> },
}

/// A disk that holds one file. Clones refer to the same disk.
#[derive(Debug, Clone)]
pub(crate) struct FaultyDisk(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    rng: Rng,
    /// The content of the file as a running process sees it, including unsynced writes.
    file: Vec<u8>,
    /// The content of the file as of the last sync. It survives a power failure.
    flushed: Vec<u8>,
    /// The changes since the last sync.
    unflushed: Vec<FileOperation>,
    /// Number of further writes or resizes until the power fails, or `None` if no failure is scheduled.
    writes_until_failure: Option<u64>,
    /// Maximum length of the file.
    space: usize,
    /// Probability that a sync does nothing, in parts per million.
    lazy_ppm: u32,
    set_aside: u32,
    bytes_read: usize,
}

impl FaultyDisk {
    pub(crate) fn new(seed: u64) -> Self {
        let state = State {
            rng: Rng::new(seed),
            file: Vec::new(),
            flushed: Vec::new(),
            unflushed: Vec::new(),
            writes_until_failure: None,
            space: usize::MAX,
            lazy_ppm: 0,
            set_aside: 0,
            bytes_read: 0,
        };
        Self(Arc::new(Mutex::new(state)))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("the lock is not poisoned")
    }

    /// Makes the power fail after `changes` further writes or resizes.
    pub(crate) fn fail_after(&self, changes: u64) {
        self.state().writes_until_failure = Some(changes);
    }

    pub(crate) fn limit_space(&self, space: usize) {
        self.state().space = space;
    }

    pub(crate) fn bytes_read(&self) -> usize {
        self.state().bytes_read
    }

    pub(crate) fn len(&self) -> usize {
        self.state().file.len()
    }

    /// Sets the probability that a sync does nothing, in parts per million.
    pub(crate) fn be_lazy(&self, ppm: u32) {
        self.state().lazy_ppm = ppm;
    }

    /// Simulates a power failure followed by a restart. Each unsynced write is kept, lost or torn at random.
    pub(crate) fn cycle_power(&self) {
        let state = &mut *self.state();
        let mut left = std::mem::take(&mut state.flushed);
        for change in std::mem::take(&mut state.unflushed) {
            match change {
                FileOperation::Length(length) if state.rng.chance(500_000) => left.resize(length, 0),
                FileOperation::Length(_) => {}
                FileOperation::Write { offset, bytes } => {
                    // A write is lost, complete or torn, with equal probability.
                    let odds = [0, 1_000_000, 500_000][state.rng.below(3) as usize];
                    for (at, sector) in (offset..).step_by(SECTOR).zip(bytes.chunks(SECTOR)) {
                        if at + sector.len() <= left.len() && state.rng.chance(odds) {
                            left[at..at + sector.len()].copy_from_slice(sector);
                        }
                    }
                }
            }
        }
        state.file = left.clone();
        state.flushed = left;
        state.writes_until_failure = None;
    }

    /// Simulates killing the process: further writes fail, but earlier writes are kept.
    pub(crate) fn kill(&self) {
        self.state().writes_until_failure = Some(0);
    }

    pub(crate) fn revive(&self) {
        self.state().writes_until_failure = None;
    }

    /// Flips a random bit.
    pub(crate) fn flip(&self) {
        let state = &mut *self.state();
        if !state.file.is_empty() {
            let at = state.rng.below(state.file.len() as u64) as usize;
            let bit = 1 << state.rng.below(8);
            state.file[at] ^= bit;
            state.flushed = state.file.clone();
        }
    }

    /// Returns the content of the file.
    pub(crate) fn copy(&self) -> Vec<u8> {
        self.state().file.clone()
    }

    /// Replaces the content of the file with an earlier copy.
    pub(crate) fn restore(&self, copy: Vec<u8>) {
        let state = &mut *self.state();
        state.file = copy.clone();
        state.flushed = copy;
        state.unflushed.clear();
    }
}

impl State {
    fn change(&mut self, change: FileOperation) -> Result<(), BackendError> {
        match &mut self.writes_until_failure {
            Some(0) => return Err(io::Error::other("the power has failed").into()),
            Some(left) => *left -= 1,
            None => {}
        }
        let length = match &change {
            FileOperation::Length(length) => *length,
            FileOperation::Write { offset, bytes } => (offset + bytes.len()).max(self.file.len()),
        };
        if length > self.space.max(self.file.len()) {
            return Err(io::Error::from(ErrorKind::StorageFull).into());
        }
        self.file.resize(length, 0);
        if let FileOperation::Write { offset, bytes } = &change {
            self.file[*offset..offset + bytes.len()].copy_from_slice(bytes);
        }
        self.unflushed.push(change);
        Ok(())
    }
}

impl StorageBackend for FaultyDisk {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.state().file.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let mut state = self.state();
        state.bytes_read += out.len();
        let offset = offset as usize;
        let bytes =
            state.file.get(offset..offset + out.len()).ok_or(io::Error::from(ErrorKind::UnexpectedEof))?;
        out.copy_from_slice(bytes);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.state().change(FileOperation::Length(len as usize))
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let state = &mut *self.state();
        if state.writes_until_failure == Some(0) {
            return Err(io::Error::other("the power has failed").into());
        }
        if !state.rng.chance(state.lazy_ppm) {
            state.flushed = state.file.clone();
            state.unflushed.clear();
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.state().change(FileOperation::Write { offset: offset as usize, bytes: data.to_vec() })
    }
}

impl Medium for FaultyDisk {
    type File = Self;

    fn open(&self) -> io::Result<Self> {
        Ok(self.clone())
    }

    fn set_aside(&self) -> io::Result<String> {
        let state = &mut *self.state();
        if state.writes_until_failure == Some(0) {
            return Err(io::Error::other("the power has failed"));
        }
        state.file.clear();
        state.flushed.clear();
        state.unflushed.clear();
        state.set_aside += 1;
        Ok(format!("damaged-{}", state.set_aside))
    }
}
