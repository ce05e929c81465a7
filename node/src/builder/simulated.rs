//! Starts a node of a test cluster, without a socket or a file.

use super::error::{StartError, checked_name};
use super::network::Location;
use super::settings::NodeBuilder;
use super::storage::{DataFiles, Storage};
use crate::handle::NodeHandle;
use crate::runtime::commit_task::StateFile;
use rumormill_agent::Recovered;
use rumormill_agent::files::MemoryFiles;
use rumormill_api::Protection;
use rumormill_core::store::{Limits, Saved};
use rumormill_core::{Address, Store, Writer};
use rumormill_disk::CommitError;
use rumormill_replica::clock::{Clock, initial_writer_number};
use rumormill_replica::driver::Environment;
use rumormill_replica::net::address::gossip_address;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A data directory in memory. Clones share their contents.
#[derive(Debug, Clone, Default)]
pub(crate) struct MemoryDisk {
    state: Arc<Mutex<StoredState>>,
    files: Arc<MemoryFiles>,
}

#[derive(Debug, Clone, Default)]
struct StoredState {
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    contacts: Vec<Address>,
    /// Whether the node that uses this state has crashed.
    is_detached: bool,
}

impl NodeBuilder {
    /// Ignores the settings for ports, seeds and authentication. A node with a data directory uses `disk` instead.
    pub(crate) fn start_simulated(
        &self,
        local_addr: SocketAddr,
        seeds: &[SocketAddr],
        disk: &MemoryDisk,
        environment: Environment,
    ) -> Result<NodeHandle, StartError> {
        self.tuning.check()?;
        let clock = environment.clock;
        let node = checked_name(self.name.as_deref().unwrap_or_default())?;
        let writer = Writer { node, generation: initial_writer_number(&clock) };
        let storage = match self.data_dir {
            Some(_) => self.open_memory_disk(disk, writer, clock),
            None => Storage::in_memory(writer, self.history_settings(), clock),
        };
        let advertised_address = gossip_address(local_addr);
        let location = Location { local_addr, advertised_address, protection: Protection::Loopback };
        let seeds: Vec<Address> = seeds.iter().copied().map(gossip_address).collect();
        let expects_peers = !seeds.is_empty();
        let prepared = self.prepare_agent(storage, seeds, expects_peers, &location, clock)?;
        Ok(self.spawn_driver(prepared, &location, None, environment))
    }

    pub(crate) fn accepts_links(&self) -> bool {
        !self.outbound_only
    }

    fn open_memory_disk(&self, disk: &MemoryDisk, writer: Writer, clock: Clock) -> Storage {
        let StoredState { records, contacts, .. } = disk.state().clone();
        let store = if records.is_empty() {
            Store::new(writer.node, writer.generation)
        } else {
            Store::load(records, writer, Limits::default()).expect("a node has written these records")
        };
        let opened = Recovered::open(store, disk.files.clone(), self.history_settings(), clock.now());
        let (recovered, savers) = opened.expect("a node has written these files");
        let files = DataFiles { disk: Box::new(disk.clone()), directory: disk.files.clone(), savers };
        Storage { recovered, rejoin_addresses: contacts, files: Some(files) }
    }
}

impl MemoryDisk {
    /// Returns a copy for the next start, and makes later commits of the crashed node fail.
    pub(crate) fn detach(&self) -> Self {
        let files = MemoryFiles::default();
        for name in self.files.names() {
            files.insert(&name, self.files.get(&name).unwrap_or_default());
        }
        let state = self.state().clone();
        self.state().is_detached = true;
        Self { state: Arc::new(Mutex::new(state)), files: Arc::new(files) }
    }

    fn state(&self) -> MutexGuard<'_, StoredState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StateFile for MemoryDisk {
    fn commit(&mut self, changes: Vec<Saved>, contacts: &[Address]) -> Result<(), CommitError> {
        let mut state = self.state();
        if state.is_detached {
            return Err(CommitError::Refused("the node has crashed".to_owned()));
        }
        for Saved { key, value } in changes {
            match value {
                Some(value) => state.records.insert(key, value),
                None => state.records.remove(&key),
            };
        }
        state.contacts = contacts.to_vec();
        Ok(())
    }
}
