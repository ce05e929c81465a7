//! The state file: a redb database with one table for the store's records and one for metadata, such as the
//! names of the node and its cluster. All redb errors are mapped to the few cases that callers handle
//! differently.

use redb::{Database, Error, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition, TableError};
use rumormill_core::store::{Limits, Store};
use rumormill_core::{Address, Writer};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The version of the state file's format. It must change when the store's records or the tables change.
const FORMAT: u32 = 1;

/// Maximum size of redb's page cache, in bytes. A node serves reads from memory, but a commit must read each page that it
/// changes. This size holds the pages of 10,000 small keys, and still suits a container with 128 MiB.
const CACHE_BYTES: usize = 4 * 1024 * 1024;

const RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("records");
const ABOUT: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("about");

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

/// The node to which a file belongs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Owner {
    pub(crate) cluster: String,
    pub(crate) node: String,
}

/// The part of the file that rarely changes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Metadata<'a> {
    pub(crate) owner: &'a Owner,
    pub(crate) contacts: &'a [Address],
}

/// The total size of the records that a commit has replaced, and of those that it has written.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SizeChange {
    pub(crate) removed_bytes: usize,
    pub(crate) added_bytes: usize,
}

/// An open state file.
#[derive(Debug)]
pub(crate) struct File(Option<Database>);

impl File {
    /// Opens the file and verifies the checksum of every page. This is the only chance to detect corruption,
    /// because redb does not verify pages when it reads them later.
    pub(crate) fn open(backend: impl StorageBackend) -> Result<Self, Failure> {
        catch_corruption(|| {
            let mut builder = Database::builder();
            builder.set_cache_size(CACHE_BYTES).set_check_integrity_on_open(true);
            Ok(Self(Some(builder.create_with_backend(backend)?)))
        })
    }

    fn database(&self) -> &Database {
        self.0.as_ref().expect("the database is taken only on drop")
    }

    /// Returns the names of the cluster and node that the file belongs to, or `None` if nothing has been
    /// committed.
    pub(crate) fn owner(&self) -> Result<Option<Owner>, Failure> {
        let format =
            self.read_metadata("format", |bytes| Some(u32::from_le_bytes(bytes.try_into().ok()?)))?;
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).ok();
        match format {
            None => Ok(None),
            Some(FORMAT) => match (self.read_metadata("cluster", text)?, self.read_metadata("node", text)?) {
                (Some(cluster), Some(node)) => Ok(Some(Owner { cluster, node })),
                _ => Err(Failure::Damaged("the file does not name its owner".into())),
            },
            Some(other) => Err(Failure::Format(other)),
        }
    }

    /// Returns the addresses through which the node rejoins its cluster.
    pub(crate) fn contacts(&self) -> Result<Vec<Address>, Failure> {
        Ok(self.read_metadata("contacts", |bytes| postcard::from_bytes(bytes).ok())?.unwrap_or_default())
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

    /// Loads the saved store, which makes its new writes under the writer ID `writer`. Returns an empty store
    /// if none was saved.
    pub(crate) fn load(&self, writer: Writer, limits: Limits) -> Result<Store, Failure> {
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
            let store = Store::load(records, writer, limits);
            match failure {
                Some(error) => Err(error.into()),
                None => store.map_err(|error| Error::Corrupted(error.to_string())),
            }
        })
    }

    /// Returns `true` if committing `records` would reduce the total size of the stored records.
    pub(crate) fn shrinks_with(&self, records: &BTreeMap<Vec<u8>, Option<Vec<u8>>>) -> Result<bool, Failure> {
        catch_corruption(|| {
            let table = match self.database().begin_read()?.open_table(RECORDS) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(false),
                table => table?,
            };
            let mut before = 0;
            let mut after = 0;
            for (key, value) in records {
                before += table.get(key.as_slice())?.map_or(0, |old| key.len() + old.value().len());
                after += value.as_ref().map_or(0, |new| key.len() + new.len());
            }
            Ok(after < before)
        })
    }

    /// Returns the file's unused pages to the file system. A crash during compaction loses no data.
    pub(crate) fn compact(&mut self) -> Result<(), Failure> {
        let database = self.0.as_mut().expect("the database is taken only on drop");
        catch_corruption(|| Ok(database.compact(redb::CompactionMode::Balanced).map(drop)?))
    }

    /// Commits the store's records and any new metadata in one transaction.
    pub(crate) fn commit(
        &self,
        records: &BTreeMap<Vec<u8>, Option<Vec<u8>>>,
        metadata: Option<Metadata<'_>>,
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
                    for key in records.keys() {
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
            if let Some(Metadata { owner, contacts }) = metadata {
                let contacts = postcard::to_vec(contacts).expect("encoding to memory does not fail");
                let mut about = transaction.open_table(ABOUT)?;
                about.insert("format", FORMAT.to_le_bytes().as_slice())?;
                about.insert("cluster", owner.cluster.as_bytes())?;
                about.insert("node", owner.node.as_bytes())?;
                about.insert("contacts", contacts.as_slice())?;
            }
            transaction.commit()?;
            Ok(change)
        })
    }
}

impl Drop for File {
    fn drop(&mut self) {
        let database = self.0.take();
        // Dropping the database writes to the file, and redb can panic if the file is damaged. Ignore such a
        // panic.
        let _ = catch_unwind(AssertUnwindSafe(|| drop(database)));
    }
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
