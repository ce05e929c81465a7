//! A simulated faulty disk. After a power failure, each unsynced write may be present, missing or torn. Bits
//! can flip, space can run out, and a sync can do nothing, or fail and forget its writes. All faults are determined by the seed.

use rumormill_core::rng::Rng;
use rumormill_disk::{BackendError, FileKind, Medium, StorageBackend};
use std::io::{self, ErrorKind};
use std::mem;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

/// Size of an atomic write, in bytes.
const SECTOR: usize = 512;

/// Size of a page of the database, in bytes.
const PAGE: usize = 4_096;

/// The space that [`Medium::release_space`] frees, as in a real directory.
const RESERVE_BYTES: usize = 1 << 20;

/// The index of the file that [`Medium::replace`] writes. The others have that of their [`FileKind`].
const DRAFT: usize = 2;

#[derive(Debug, Clone)]
enum FileOperation {
    Length(usize),
    Write { offset: usize, bytes: Vec<u8> },
}

/// A disk with one file of each kind. Clones refer to the same disk.
#[derive(Debug, Clone)]
pub(crate) struct FaultyDisk(Arc<Mutex<State>>);

#[derive(Debug)]
pub(crate) struct FaultyFile {
    disk: FaultyDisk,
    /// The index of the file, which changes when a draft is renamed.
    index: Arc<AtomicUsize>,
}

impl FaultyFile {
    fn index(&self) -> usize {
        self.index.load(Ordering::SeqCst)
    }
}

#[derive(Debug)]
struct State {
    rng: Rng,
    files: [FileState; 3],
    /// Number of further writes or resizes until the power fails, or `None` if no failure is scheduled.
    writes_until_failure: Option<u64>,
    /// Maximum length of both files together.
    space: usize,
    is_reserve_released: bool,
    /// Probability that a sync does nothing, in parts per million.
    lazy_ppm: u32,
    /// Probability that a sync fails, in parts per million.
    failing_sync_ppm: u32,
    set_aside: u32,
    traffic: Traffic,
}

#[derive(Debug, Default)]
struct FileState {
    /// The content as a running process sees it, including unsynced writes.
    content: Vec<u8>,
    /// The content as of the last sync. It survives a power failure.
    flushed: Vec<u8>,
    /// The changes since the last sync.
    unflushed: Vec<FileOperation>,
    /// Whether `content` may have writes that will never be flushed.
    has_failed_sync: bool,
}

/// The I/O on a disk since its creation.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Traffic {
    /// Number of reads of at least one page. Each commit makes smaller ones, to detect an overwritten file.
    pub(crate) page_reads: usize,
    pub(crate) bytes_written: usize,
    pub(crate) syncs: usize,
}

impl FaultyDisk {
    pub(crate) fn new(seed: u64) -> Self {
        let state = State {
            rng: Rng::new(seed),
            files: Default::default(),
            writes_until_failure: None,
            space: usize::MAX,
            is_reserve_released: false,
            lazy_ppm: 0,
            failing_sync_ppm: 0,
            set_aside: 0,
            traffic: Traffic::default(),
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

    pub(crate) fn has_power(&self) -> bool {
        self.state().check_power().is_ok()
    }

    pub(crate) fn limit_space(&self, space: usize) {
        self.state().space = space;
    }

    pub(crate) fn traffic(&self) -> Traffic {
        self.state().traffic
    }

    /// Returns the length of both files together.
    pub(crate) fn len(&self) -> usize {
        self.state().len()
    }

    /// Sets the probability that a sync does nothing, in parts per million.
    pub(crate) fn be_lazy(&self, ppm: u32) {
        self.state().lazy_ppm = ppm;
    }

    /// Sets the probability that a sync fails, in parts per million. As on Linux, its writes then remain readable, but no later
    /// sync writes them.
    pub(crate) fn fail_syncs(&self, ppm: u32) {
        self.state().failing_sync_ppm = ppm;
    }

    /// Simulates a power failure followed by a restart. Each unsynced write is kept, lost or torn at random.
    pub(crate) fn cycle_power(&self) {
        let state = &mut *self.state();
        for file in &mut state.files {
            file.flush_partly(&mut state.rng);
            *file = FileState::synced(mem::take(&mut file.flushed));
        }
        state.writes_until_failure = None;
    }

    /// Simulates killing the process: further writes fail, but earlier writes are kept.
    pub(crate) fn kill(&self) {
        self.state().writes_until_failure = Some(0);
    }

    pub(crate) fn revive(&self) {
        self.state().writes_until_failure = None;
    }

    /// Flips a random bit of the state file.
    pub(crate) fn flip(&self) {
        let state = &mut *self.state();
        let file = &mut state.files[FileKind::State as usize];
        if !file.content.is_empty() {
            let at = state.rng.below(file.content.len() as u64) as usize;
            file.content[at] ^= 1 << state.rng.below(8);
            *file = FileState::synced(mem::take(&mut file.content));
        }
    }

    pub(crate) fn content(&self, kind: FileKind) -> Vec<u8> {
        self.state().files[kind as usize].content.clone()
    }

    pub(crate) fn overwrite(&self, kind: FileKind, content: Vec<u8>) {
        self.state().files[kind as usize] = FileState::synced(content);
    }

    /// Returns an image of both files.
    pub(crate) fn copy(&self) -> Vec<u8> {
        let state = self.content(FileKind::State);
        [&state.len().to_le_bytes()[..], &state, &self.content(FileKind::Log)].concat()
    }

    /// Replaces the files of this disk with an earlier copy. An empty image is a new disk.
    pub(crate) fn restore(&self, image: &[u8]) {
        let (state, log) = match image.split_first_chunk() {
            Some((state_len, files)) => files.split_at(usize::from_le_bytes(*state_len)),
            None => (image, image),
        };
        self.overwrite(FileKind::State, state.to_vec());
        self.overwrite(FileKind::Log, log.to_vec());
    }
}

impl FileState {
    fn synced(content: Vec<u8>) -> Self {
        Self { flushed: content.clone(), content, ..Self::default() }
    }

    fn flush(&mut self) {
        for change in self.unflushed.drain(..) {
            change.apply(&mut self.flushed);
        }
    }

    /// Keeps, loses or tears each unsynced write.
    fn flush_partly(&mut self, rng: &mut Rng) {
        for change in mem::take(&mut self.unflushed) {
            match change {
                FileOperation::Length(length) if rng.chance(500_000) => self.flushed.resize(length, 0),
                FileOperation::Length(_) => {}
                FileOperation::Write { offset, bytes } => {
                    // A write is lost, complete or torn, with equal probability.
                    let odds = [0, 1_000_000, 500_000][rng.below(3) as usize];
                    for (at, sector) in (offset..).step_by(SECTOR).zip(bytes.chunks(SECTOR)) {
                        if at + sector.len() <= self.flushed.len() && rng.chance(odds) {
                            self.flushed[at..at + sector.len()].copy_from_slice(sector);
                        }
                    }
                }
            }
        }
    }
}

impl FileOperation {
    fn length_after(&self, file: &[u8]) -> usize {
        match self {
            Self::Length(length) => *length,
            Self::Write { offset, bytes } => (offset + bytes.len()).max(file.len()),
        }
    }

    fn apply(&self, file: &mut Vec<u8>) {
        file.resize(self.length_after(file), 0);
        if let Self::Write { offset, bytes } = self {
            file[*offset..offset + bytes.len()].copy_from_slice(bytes);
        }
    }
}

impl State {
    fn len(&self) -> usize {
        self.files.iter().map(|file| file.content.len()).sum()
    }

    fn check_power(&self) -> io::Result<()> {
        if self.writes_until_failure == Some(0) {
            return Err(io::Error::other("the power has failed"));
        }
        Ok(())
    }

    fn change(&mut self, index: usize, change: FileOperation) -> Result<(), BackendError> {
        self.check_power()?;
        if let Some(left) = &mut self.writes_until_failure {
            *left -= 1;
        }
        let space = self.space.saturating_add(if self.is_reserve_released { RESERVE_BYTES } else { 0 });
        let free = space.saturating_sub(self.len());
        let file = &mut self.files[index];
        if let FileOperation::Write { .. } = change {
            assert!(!file.has_failed_sync, "a file was written after a failed sync");
        }
        if change.length_after(&file.content).saturating_sub(file.content.len()) > free {
            return Err(io::Error::from(ErrorKind::StorageFull).into());
        }
        change.apply(&mut file.content);
        file.unflushed.push(change);
        Ok(())
    }
}

impl StorageBackend for FaultyFile {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.disk.state().files[self.index()].content.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let mut state = self.disk.state();
        state.traffic.page_reads += usize::from(out.len() >= PAGE);
        let offset = offset as usize;
        let bytes = state.files[self.index()].content.get(offset..offset + out.len());
        out.copy_from_slice(bytes.ok_or(io::Error::from(ErrorKind::UnexpectedEof))?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.disk.state().change(self.index(), FileOperation::Length(len as usize))
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let state = &mut *self.disk.state();
        state.check_power()?;
        state.traffic.syncs += 1;
        let file = &mut state.files[self.index()];
        // Without a draw, the other faults of a seed do not depend on this one.
        if state.failing_sync_ppm > 0 && state.rng.chance(state.failing_sync_ppm) {
            file.flush_partly(&mut state.rng);
            file.has_failed_sync = true;
            // The file system's journal records the length.
            file.flushed.resize(file.content.len(), 0);
            return Err(io::Error::from(ErrorKind::StorageFull).into());
        }
        if !state.rng.chance(state.lazy_ppm) {
            file.flush();
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut state = self.disk.state();
        state.traffic.bytes_written += data.len();
        state.change(self.index(), FileOperation::Write { offset: offset as usize, bytes: data.to_vec() })
    }
}

impl Medium for FaultyDisk {
    type File = FaultyFile;

    fn open(&self, kind: FileKind) -> io::Result<FaultyFile> {
        Ok(FaultyFile { disk: self.clone(), index: Arc::new((kind as usize).into()) })
    }

    fn drop_cache(&self, kind: FileKind) -> io::Result<()> {
        let file = &mut self.state().files[kind as usize];
        file.flush();
        *file = FileState::synced(mem::take(&mut file.flushed));
        Ok(())
    }

    fn replace<T, E: From<io::Error>>(
        &self,
        kind: FileKind,
        fill: impl FnOnce(FaultyFile) -> Result<T, E>,
    ) -> Result<T, E> {
        let index = Arc::new(AtomicUsize::new(DRAFT));
        let filled = fill(FaultyFile { disk: self.clone(), index: index.clone() });
        let mut state = self.state();
        let draft = mem::take(&mut state.files[DRAFT]);
        let power = state.check_power();
        if filled.is_ok() && power.is_ok() {
            state.files[kind as usize] = draft;
            index.store(kind as usize, Ordering::SeqCst);
        }
        // Closing a database locks the state.
        drop(state);
        power?;
        filled
    }

    fn set_aside(&self, kind: FileKind) -> io::Result<String> {
        let state = &mut *self.state();
        state.check_power()?;
        state.files[kind as usize] = FileState::default();
        state.set_aside += 1;
        Ok(format!("damaged-{}", state.set_aside))
    }

    fn reserve_space(&self) {
        self.state().is_reserve_released = false;
    }

    fn release_space(&self) {
        self.state().is_reserve_released = true;
    }
}
