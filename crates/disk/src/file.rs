//! The state file: a redb database with one table for the store's records and one for metadata, such as the
//! names of the node and its cluster. All redb errors are mapped to the few cases that callers handle
//! differently.

use crate::fuse::Fused;
use crate::log::LogId;
use redb::{BackendError, Database, Error, ReadableDatabase, ReadableTable, TableDefinition, TableError};
use rumormill_core::store::{Limits, Store};
use rumormill_core::{Address, Writer};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::iter::from_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The format of a state file that is complete. Both formats must change when the store's records or the tables change.
const FORMAT: u32 = 1;

/// The format of a state file that the write-ahead log continues. A version that would ignore the log rejects it.
const FORMAT_WITH_LOG: u32 = 2;

/// Maximum size of redb's page cache, in bytes. A node serves reads from memory, but a commit must read each page that it
/// changes. This size holds the pages of 10,000 small keys, and still suits a container with 128 MiB.
const CACHE_BYTES: usize = 4 * 1024 * 1024;

const RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("records");
const ABOUT: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("about");

/// Changes to the store's records, by key. `None` deletes a record.
pub(crate) type Records = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// An item of [`Records`].
pub(crate) type RecordRef<'a> = (&'a Vec<u8>, &'a Option<Vec<u8>>);

/// The reason that the file cannot be used.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The content is corrupt.
    Damaged(String),
    /// Another process has the file open.
    InUse,
    /// The file has an unsupported format version.
    Format(u32),
    /// The file belongs to another node or cluster.
    Foreign(Owner),
    /// An I/O operation failed, for example because the disk is full.
    Refused(String),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match &error {
            Error::DatabaseAlreadyOpen | Error::LockProtocolMismatch => Self::InUse,
            Error::UpgradeRequired(format) => Self::Format((*format).into()),
            Error::Io(io) if matches!(io.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) => {
                Self::Damaged(error.to_string())
            }
            Error::Io(_)
            | Error::Backend(_)
            | Error::PreviousIo
            | Error::Unsupported
            | Error::DatabaseClosed => Self::Refused(error.to_string()),
            _ => Self::Damaged(error.to_string()),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Error::Io(error).into()
    }
}

impl From<BackendError> for Failure {
    fn from(error: BackendError) -> Self {
        Self::Refused(error.to_string())
    }
}

/// The node to which a file belongs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Owner {
    pub(crate) cluster: String,
    pub(crate) node: String,
}

/// The write-ahead log that continues a state file.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LogReference {
    pub(crate) id: LogId,
    /// Whether the state file has only some records of the log's commits, and is therefore inconsistent without the whole log.
    pub(crate) is_partly_applied: bool,
}

/// The content of the file besides the store's records.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Metadata<'a> {
    pub(crate) owner: &'a Owner,
    pub(crate) contacts: &'a [Address],
    pub(crate) log: Option<LogReference>,
    /// The latest log whose commits are all in the file.
    pub(crate) applied_log: LogId,
}

/// The total size of the records that a commit has replaced, and of those that it has written.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SizeChange {
    pub(crate) removed_bytes: usize,
    pub(crate) added_bytes: usize,
}

/// An open state file.
#[derive(Debug)]
pub(crate) struct File {
    database: Option<Database>,
    pub(crate) backend: Fused,
}

impl File {
    /// Opens the file and verifies the checksum of every page. This is the only chance to detect corruption,
    /// because redb does not verify pages when it reads them later.
    pub(crate) fn open(backend: Fused) -> Result<Self, Failure> {
        catch_corruption(|| {
            let mut builder = Database::builder();
            builder.set_cache_size(CACHE_BYTES).set_check_integrity_on_open(true);
            Ok(Self { database: Some(builder.create_with_backend(backend.clone())?), backend })
        })
    }

    fn database(&self) -> &Database {
        self.database.as_ref().expect("the database is taken only on drop")
    }

    /// Returns the names of the cluster and node that the file belongs to, or `None` if nothing has been
    /// committed.
    pub(crate) fn owner(&self) -> Result<Option<Owner>, Failure> {
        let format =
            self.read_metadata("format", |bytes| Some(u32::from_le_bytes(bytes.try_into().ok()?)))?;
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).ok();
        match format {
            None => Ok(None),
            Some(FORMAT | FORMAT_WITH_LOG) => {
                match (self.read_metadata("cluster", text)?, self.read_metadata("node", text)?) {
                    (Some(cluster), Some(node)) => Ok(Some(Owner { cluster, node })),
                    _ => Err(Failure::Damaged("the file does not name its owner".into())),
                }
            }
            Some(other) => Err(Failure::Format(other)),
        }
    }

    /// Returns the addresses through which the node rejoins its cluster.
    pub(crate) fn contacts(&self) -> Result<Vec<Address>, Failure> {
        Ok(self.read_metadata("contacts", |bytes| postcard::from_bytes(bytes).ok())?.unwrap_or_default())
    }

    /// Returns the log that has further commits, or `None` if the file is complete.
    pub(crate) fn log(&self) -> Result<Option<LogReference>, Failure> {
        self.read_metadata("log", |bytes| {
            let (id, is_partly_applied) = postcard::from_bytes(bytes).ok()?;
            Some(LogReference { id: LogId(id), is_partly_applied })
        })
    }

    /// See [`Metadata::applied_log`].
    pub(crate) fn applied_log(&self) -> Result<LogId, Failure> {
        let id =
            self.read_metadata("applied_log", |bytes| Some(u64::from_le_bytes(bytes.try_into().ok()?)))?;
        Ok(LogId(id.unwrap_or_default()))
    }

    /// Reads a metadata value. Returns [`Failure::Damaged`] if `read` cannot decode it.
    fn read_metadata<T>(&self, name: &str, read: impl Fn(&[u8]) -> Option<T>) -> Result<Option<T>, Failure> {
        catch_corruption(|| {
            let table = match self.database().begin_read()?.open_table(ABOUT) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(None),
                table => table?,
            };
            let Some(value) = table.get(name)? else { return Ok(None) };
            let value = read(value.value());
            value.map(Some).ok_or_else(|| Error::Corrupted(format!("failed to decode the metadata '{name}'")))
        })
    }

    /// Loads the saved store with the changes in `logged`. The store makes its new writes under the writer ID `writer`, and is
    /// empty if none was saved.
    pub(crate) fn load(&self, logged: &Records, writer: Writer, limits: Limits) -> Result<Store, Failure> {
        catch_corruption(|| {
            let table = match self.database().begin_read()?.open_table(RECORDS) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(Store::with_limits(writer, limits)),
                table => table?,
            };
            let mut failure = None;
            let records = table.iter()?.map_while(|record| match record {
                Ok((key, value)) => Some((key.value().to_vec(), value.value().to_vec())),
                Err(error) => {
                    failure = Some(error);
                    None
                }
            });
            let store = Store::load(apply_changes(records, logged), writer, limits);
            match failure {
                Some(error) => Err(error.into()),
                None => store.map_err(|error| Error::Corrupted(error.to_string())),
            }
        })
    }

    /// Returns `true` if committing `records` would reduce the total size of the records in this file and in `logged`.
    pub(crate) fn shrinks_with<'a>(
        &self,
        records: impl Iterator<Item = RecordRef<'a>>,
        logged: &Records,
    ) -> Result<bool, Failure> {
        catch_corruption(|| {
            let table = match self.database().begin_read()?.open_table(RECORDS) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(false),
                table => table?,
            };
            let mut before = 0;
            let mut after = 0;
            for (key, value) in records {
                let old_len = match logged.get(key) {
                    Some(old) => old.as_ref().map(Vec::len),
                    None => table.get(key.as_slice())?.map(|old| old.value().len()),
                };
                before += old_len.map_or(0, |len| key.len() + len);
                after += value.as_ref().map_or(0, |new| key.len() + new.len());
            }
            Ok(after < before)
        })
    }

    /// Returns the file's unused pages to the file system. A crash during compaction loses no data.
    pub(crate) fn compact(&mut self) -> Result<(), Failure> {
        let database = self.database.as_mut().expect("the database is taken only on drop");
        catch_corruption(|| Ok(database.compact(redb::CompactionMode::Balanced).map(drop)?))
    }

    /// Commits the store's records and the metadata in one transaction.
    pub(crate) fn commit<'a>(
        &self,
        records: impl Iterator<Item = RecordRef<'a>> + Clone,
        Metadata { owner, contacts, log, applied_log }: Metadata<'_>,
        is_short_of_space: bool,
    ) -> Result<SizeChange, Failure> {
        catch_corruption(|| {
            let mut change = SizeChange::default();
            let transaction = self.database().begin_write()?;
            {
                let mut table = transaction.open_table(RECORDS)?;
                if is_short_of_space {
                    // Remove the old records before inserting the new ones, because redb merges underfull
                    // pages on removal. Overwriting a large value in place would leave its small tombstone
                    // occupying a whole page.
                    for (key, _) in records.clone() {
                        let old = table.remove(key.as_slice())?;
                        change.removed_bytes += old.map_or(0, |old| key.len() + old.value().len());
                    }
                }
                for (key, value) in records {
                    let old = match value {
                        Some(value) => table.insert(key.as_slice(), value.as_slice())?,
                        None => table.remove(key.as_slice())?,
                    };
                    change.removed_bytes += old.map_or(0, |old| key.len() + old.value().len());
                    change.added_bytes += value.as_ref().map_or(0, |new| key.len() + new.len());
                }
            }
            {
                let contacts = postcard::to_vec(contacts).expect("encoding to memory does not fail");
                let mut about = transaction.open_table(ABOUT)?;
                let format = if log.is_some() { FORMAT_WITH_LOG } else { FORMAT };
                about.insert("format", format.to_le_bytes().as_slice())?;
                about.insert("cluster", owner.cluster.as_bytes())?;
                about.insert("node", owner.node.as_bytes())?;
                about.insert("contacts", contacts.as_slice())?;
                about.insert("applied_log", applied_log.0.to_le_bytes().as_slice())?;
                if let Some(LogReference { id, is_partly_applied }) = log {
                    let log = postcard::to_vec(&(id.0, is_partly_applied));
                    about.insert("log", log.expect("encoding to memory does not fail").as_slice())?;
                } else {
                    about.remove("log")?;
                }
            }
            transaction.commit()?;
            Ok(change)
        })
    }
}

impl Drop for File {
    fn drop(&mut self) {
        let database = self.database.take();
        // Dropping the database writes to the file, and redb can panic if the file is damaged. Ignore such a
        // panic.
        let _ = catch_unwind(AssertUnwindSafe(|| drop(database)));
    }
}

/// Returns the records that result from applying `changes` to `records`. Both are in key order.
fn apply_changes(
    records: impl Iterator<Item = (Vec<u8>, Vec<u8>)>,
    changes: &Records,
) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
    let mut records = records.peekable();
    let mut changes = changes.iter().peekable();
    from_fn(move || {
        while let Some((key, value)) =
            changes.next_if(|(key, _)| records.peek().is_none_or(|(next, _)| *key <= next))
        {
            records.next_if(|(replaced, _)| replaced == key);
            if let Some(value) = value {
                return Some((key.clone(), value.clone()));
            }
        }
        records.next()
    })
}

/// Runs `work` and converts a panic to `Failure::Damaged`, because a corrupt page can make redb panic.
fn catch_corruption<T>(work: impl FnOnce() -> Result<T, Error>) -> Result<T, Failure> {
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(done) => Ok(done?),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
            Err(Failure::Damaged(text.unwrap_or("the database panicked").to_owned()))
        }
    }
}
