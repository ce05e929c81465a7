//! Loads a starting node's store, service instances and history from its data directory, if it has one.

use super::error::StartError;
use super::settings::{HISTORY_BYTES_MAX, HISTORY_RETENTION, NodeBuilder};
use crate::history::recorder::History;
use crate::history::saver::HistorySaver;
use crate::history::{self, load::StoreWithHistory};
use crate::os::cgroup;
use crate::runtime::clock::Clock;
use crate::services::registry::ServiceRegistry;
use crate::services::saved::SavedInstances;
use rumormill_core::store::Limits;
use rumormill_core::{Address, NodeId, Store, Writer};
use rumormill_disk::{Disk, Folder, OpenError, Opened};
use std::path::PathBuf;
use std::sync::Arc;
use tracing::error;

pub(super) const LOG_TARGET: &str = "rumormill_node::builder";

/// By default, the history uses at most the cgroup's memory limit divided by this number.
const HISTORY_MEMORY_DIVISOR: u64 = 16;

/// The state with which a node starts.
pub(super) struct Storage {
    pub(super) store: Store,
    /// The addresses through which the node can rejoin its cluster.
    pub(super) rejoin_addresses: Vec<Address>,
    pub(super) registry: ServiceRegistry,
    pub(super) history: Option<Arc<History>>,
    /// `None` if the node has no data directory.
    pub(super) files: Option<DataFiles>,
}

/// The open files of a data directory.
pub(super) struct DataFiles {
    pub(super) disk: Disk<Folder>,
    pub(super) instances: SavedInstances,
    pub(super) history_saver: Option<HistorySaver>,
}

impl NodeBuilder {
    pub(super) async fn open_storage(
        &self,
        cluster: &str,
        writer: Writer,
        clock: Clock,
    ) -> Result<Storage, StartError> {
        let Some(folder) = self.data_dir.clone() else {
            let store = Store::new(writer.node, writer.generation);
            let StoreWithHistory { store, history, .. } = self.load_history(store, clock).await;
            return Ok(Storage {
                store,
                rejoin_addresses: Vec::new(),
                registry: ServiceRegistry::default(),
                history,
                files: None,
            });
        };
        let (store, contacts, disk) = open_disk(folder, cluster, writer, self.name.is_some()).await?;
        let (instances, registry) = open_instances(&disk, &clock)?;
        let StoreWithHistory { store, history, saver } = self.load_history(store, clock).await;
        let files = DataFiles { disk, instances, history_saver: saver };
        Ok(Storage { store, rejoin_addresses: contacts, registry, history, files: Some(files) })
    }

    async fn load_history(&self, store: Store, clock: Clock) -> StoreWithHistory {
        let history_bytes_max = self.history_bytes_max.unwrap_or_else(default_history_bytes_max);
        let history_settings = history::state::HistorySettings {
            bytes_max: usize::try_from(history_bytes_max).unwrap_or(usize::MAX),
            retention: crate::write::to_engine_duration(self.history_retention.unwrap_or(HISTORY_RETENTION)),
        };
        history::load::open_in_background(store, self.data_dir.clone(), history_settings, clock).await
    }
}

/// Opens the data directory, and returns the store, the rejoin addresses and the disk. A node without a
/// configured name takes the stored name, because the host name or the port may have changed.
async fn open_disk(
    folder: PathBuf,
    cluster: &str,
    writer: Writer,
    is_named: bool,
) -> Result<(Store, Vec<Address>, Disk<Folder>), StartError> {
    let path = folder.clone();
    let cluster = cluster.to_owned();
    let open = move || {
        let open_as = |writer| Disk::open(Folder::take(&path)?, &cluster, writer, Limits::default());
        match open_as(writer.clone()) {
            Err(OpenError::Foreign { cluster: theirs, node }) if !is_named && theirs == cluster => {
                let node = NodeId::new(&node).map_err(|error| OpenError::Refused(error.to_string()))?;
                open_as(Writer { node, ..writer })
            }
            opened => opened,
        }
    };
    let opened = tokio::task::spawn_blocking(open).await.expect("the storage code does not panic");
    let Opened { disk, store, contacts, set_aside } =
        opened.map_err(|source| StartError::Disk { folder: folder.clone(), source })?;
    if let Some(damaged) = set_aside {
        error!(target: LOG_TARGET, folder = %folder.display(), "the state file is damaged; starting with an empty store: {damaged}");
    }
    Ok((store, contacts, disk))
}

fn open_instances(
    disk: &Disk<Folder>,
    clock: &Clock,
) -> Result<(SavedInstances, ServiceRegistry), StartError> {
    SavedInstances::open(disk.directory(), clock.now())
        .map_err(|error| StartError::Disk { folder: disk.directory().to_owned(), source: error.into() })
}

fn default_history_bytes_max() -> u64 {
    cgroup::memory_limit()
        .map_or(HISTORY_BYTES_MAX, |limit| HISTORY_BYTES_MAX.min(limit / HISTORY_MEMORY_DIVISOR))
}
