//! Loads a starting node's store, service instances and history from its data directory, if it has one.

use super::error::StartError;
use super::settings::{HISTORY_BYTES_MAX, HISTORY_RETENTION, NodeBuilder};
use crate::os::cgroup;
use crate::os::data_directory::DataDirectory;
use crate::runtime::commit_task::StateFile;
use rumormill_agent::files::Files;
use rumormill_agent::history::HistorySettings;
use rumormill_agent::keys::write::to_engine_duration;
use rumormill_agent::{LossMarker, Recovered, Savers};
use rumormill_core::store::Limits;
use rumormill_core::{Address, NodeId, Store, Writer};
use rumormill_disk::{Disk, LockedDirectory, OpenError, Opened};
use rumormill_replica::clock::Clock;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::task::spawn_blocking;
use tracing::{error, info, warn};

/// By default, the history uses at most the cgroup's memory limit divided by this number.
const HISTORY_MEMORY_DIVISOR: u64 = 16;

/// The cluster name in the data directory of a leaf. A member must never spread that data, nor a leaf serve a member's.
const LEAF_CLUSTER: &str = "(leaf)";

/// The state with which a node starts.
pub(super) struct Storage {
    pub(super) recovered: Recovered,
    /// The addresses through which the node can rejoin its cluster.
    pub(super) rejoin_addresses: Vec<Address>,
    /// `None` if the node has no data directory.
    pub(super) files: Option<DataFiles>,
}

/// The open files of a data directory.
pub(super) struct DataFiles {
    pub(super) disk: Box<dyn StateFile>,
    pub(super) directory: Arc<dyn Files>,
    pub(super) savers: Savers,
}

/// The policy for the node name and cluster name that are stored in a data directory.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StoredIdentity {
    MustMatch,
    /// The node has no configured name, and its host name or port may have changed.
    TakeName,
    /// The node replaces the stored name, because it has a new one, or its machine may be a clone.
    Rename,
    Replace,
}

impl Storage {
    /// Returns the state of a node without a data directory.
    pub(super) fn in_memory(writer: Writer, settings: HistorySettings, clock: Clock) -> Self {
        let store = Store::new(writer.node, writer.generation);
        let recovered = Recovered::in_memory(store, settings, clock.now());
        Self { recovered, rejoin_addresses: Vec::new(), files: None }
    }
}

impl NodeBuilder {
    pub(super) async fn open_storage(
        &self,
        cluster: &str,
        writer: Writer,
        clock: Clock,
    ) -> Result<Storage, StartError> {
        let settings = self.history_settings();
        let Some(folder) = self.data_dir.clone() else {
            return Ok(Storage::in_memory(writer, settings, clock));
        };
        let identity = match (self.adopts_data, &self.name) {
            _ if self.leaf.is_some() => StoredIdentity::MustMatch,
            (true, _) => StoredIdentity::Replace,
            (false, _) if self.ignores_stored_name => StoredIdentity::Rename,
            (false, Some(_)) => StoredIdentity::MustMatch,
            (false, None) => StoredIdentity::TakeName,
        };
        let cluster = if self.leaf.is_some() { LEAF_CLUSTER } else { cluster };
        let Opened { store, contacts, disk, set_aside } =
            open_disk(folder, cluster, writer, identity).await?;
        let directory = Arc::new(DataDirectory(disk.claim()));
        let files = directory.clone();
        // A leaf copies its keys from its hub again.
        let has_lost_writes = set_aside.is_some() && self.leaf.is_none();
        let opened = spawn_blocking(move || {
            let new_marker = has_lost_writes.then(|| LossMarker::create(files.clone()));
            let (recovered, savers) = Recovered::open(store, files, settings, clock.now())?;
            Ok::<_, io::Error>((recovered, Savers { loss: new_marker.unwrap_or(savers.loss), ..savers }))
        });
        let (recovered, savers) =
            opened.await.expect("loading the files does not panic").map_err(|error| StartError::Disk {
                folder: disk.directory().to_owned(),
                source: error.into(),
            })?;
        Ok(Storage {
            recovered,
            rejoin_addresses: contacts,
            files: Some(DataFiles { disk: Box::new(disk), directory, savers }),
        })
    }

    pub(super) fn history_settings(&self) -> HistorySettings {
        // A purge would not reach the history of a leaf.
        let bytes_max = if self.leaf.is_some() {
            0
        } else {
            self.history_bytes_max.unwrap_or_else(default_history_bytes_max)
        };
        HistorySettings {
            bytes_max: usize::try_from(bytes_max).unwrap_or(usize::MAX),
            retention: to_engine_duration(self.history_retention.unwrap_or(HISTORY_RETENTION)),
        }
    }
}

/// Opens the data directory, and logs any damage.
async fn open_disk(
    folder: PathBuf,
    cluster: &str,
    writer: Writer,
    identity: StoredIdentity,
) -> Result<Opened<LockedDirectory>, StartError> {
    let path = folder.clone();
    let is_leaf = cluster == LEAF_CLUSTER;
    let cluster = cluster.to_owned();
    let open = move || {
        let open_as = |writer| Disk::open(LockedDirectory::take(&path)?, &cluster, writer, Limits::default());
        match open_as(writer.clone()) {
            Err(OpenError::Foreign { cluster: theirs, node })
                if matches!(identity, StoredIdentity::TakeName | StoredIdentity::Rename)
                    && theirs == cluster =>
            {
                let node = NodeId::new(&node).map_err(|error| OpenError::Refused(error.to_string()))?;
                let opened = open_as(Writer { node: node.clone(), ..writer.clone() })?;
                if identity == StoredIdentity::TakeName {
                    return Ok(opened);
                }
                // Adopting removes the saved addresses, which a renamed node still needs.
                let Opened { contacts, set_aside, disk, store } = opened;
                drop((disk, store));
                let renamed =
                    Disk::adopt(LockedDirectory::take(&path)?, &cluster, writer, Limits::default())?;
                info!(previous_node = %node, "the node keeps its data under a new name");
                Ok(Opened { contacts, set_aside, ..renamed })
            }
            Err(OpenError::Foreign { cluster: theirs, node })
                if identity == StoredIdentity::Replace && theirs != LEAF_CLUSTER =>
            {
                let opened = Disk::adopt(LockedDirectory::take(&path)?, &cluster, writer, Limits::default())?;
                warn!(
                    previous_node = node,
                    previous_cluster = theirs,
                    "adopted the data directory, and removed its saved peer addresses"
                );
                if theirs == cluster {
                    warn!(
                        "the cluster name is unchanged, so this node's writes reach every member that it meets; give a copy another cluster name, and a renamed node a seed"
                    );
                }
                Ok(opened)
            }
            // The next commit replaces the saved addresses.
            Ok(opened) if identity == StoredIdentity::Replace => {
                Ok(Opened { contacts: Vec::new(), ..opened })
            }
            opened => opened,
        }
    };
    let opened = spawn_blocking(open).await.expect("the storage code does not panic");
    let opened = opened.map_err(|source| match source {
        OpenError::Foreign { cluster, .. } if is_leaf || cluster == LEAF_CLUSTER => {
            StartError::ForeignLeafData(folder.clone())
        }
        source => StartError::Disk { folder: folder.clone(), source },
    })?;
    if let Some(damaged) = &opened.set_aside {
        let remainder =
            if opened.store.is_empty() { "an empty store" } else { "the data from before the damage" };
        error!(folder = %folder.display(), "the saved data is damaged, and only peers or a backup can restore the lost writes; starting with {remainder}: {damaged}");
    } else if opened.disk.had_torn_log() {
        warn!(folder = %folder.display(), "the write-ahead log ends with an interrupted or damaged commit; if the disk has damaged it, the last few writes are lost unless a peer has them");
    }
    Ok(opened)
}

fn default_history_bytes_max() -> u64 {
    cgroup::memory_limit()
        .map_or(HISTORY_BYTES_MAX, |limit| HISTORY_BYTES_MAX.min(limit / HISTORY_MEMORY_DIVISOR))
}
