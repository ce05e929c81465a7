//! `instances.json` in the data directory: the instances that survive a restart.
//!
//! The file is separate from the store, so it is neither replicated nor part of a backup, and releases that do
//! not know it ignore it. It exists only once an instance has been saved.

use super::registry::ServiceRegistry;
use super::snapshot::SavedRegistry;
use super::table::RegistryRevisions;
use crate::os::atomic_file::{Draft, PRIVATE};
use crate::runtime::clock;
use rumormill_core::{Duration, Instant};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::{fs, io};
use tracing::error;

const FILE: &str = "instances.json";

/// Minimum interval between writes that only record heartbeats. After a crash, a TTL continues from the last
/// heartbeat that was saved, so it can expire early but never late.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(5);

/// The file of saved instances.
#[derive(Debug)]
pub(crate) struct SavedInstances {
    path: PathBuf,
    /// The revisions of the registry that were last saved.
    revisions: RegistryRevisions,
    saved_at: Instant,
}

/// New contents of the file.
#[derive(Debug)]
pub(crate) struct RegistryFileUpdate {
    snapshot: SavedRegistry,
    revisions: RegistryRevisions,
    taken_at: Instant,
}

impl SavedInstances {
    /// Reads the file. A file with invalid contents is quarantined, and the node starts without its instances.
    ///
    /// Fails if the file cannot be read, because it may be intact.
    pub(crate) fn open(directory: &Path, now: Instant) -> io::Result<(Self, ServiceRegistry)> {
        let path = directory.join(FILE);
        let registry = match fs::read(&path) {
            Ok(bytes) => parse(&bytes, now).unwrap_or_else(|why| {
                let quarantined = fs::rename(&path, path.with_extension("json.damaged")).is_ok();
                error!(target: "rumormill_node::disk", file = %path.display(), %why, quarantined, "failed to read the saved service instances; register them again");
                ServiceRegistry::default()
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => ServiceRegistry::default(),
            Err(error) => return Err(io::Error::new(error.kind(), format!("{FILE}: {error}"))),
        };
        let mut revisions = registry.table.revisions();
        // A file of version 0.2.0 does not record when its TTLs end, so count the restored ones as renewed.
        if registry.table.checks().next().is_some() {
            revisions.ttl_renewals = u64::MAX;
        }
        Ok((Self { path, revisions, saved_at: now }, registry))
    }

    /// Returns a function that takes a snapshot if the file is outdated. `is_last` is set during a shutdown.
    pub(crate) fn snapshot_taker(
        &self,
        is_last: bool,
    ) -> impl FnOnce(&ServiceRegistry, Instant) -> Option<RegistryFileUpdate> + use<> {
        let saved = self.revisions;
        let renewals_due_at = self.saved_at + RENEWAL_INTERVAL;
        move |registry, now| {
            let revisions = registry.table.revisions();
            let saves_renewals =
                revisions.ttl_renewals != saved.ttl_renewals && (is_last || now >= renewals_due_at);
            if revisions.persistent_state == saved.persistent_state && !saves_renewals {
                return None;
            }
            Some(RegistryFileUpdate {
                snapshot: SavedRegistry::capture(registry, clock::unix_now(), now),
                revisions,
                taken_at: now,
            })
        }
    }

    /// Replaces the file. Only its owner can read it, because checks can contain credentials.
    pub(crate) fn save(&mut self, update: Option<RegistryFileUpdate>) -> Result<(), String> {
        let Some(update) = update else { return Ok(()) };
        let text = serde_json::to_string(&update.snapshot).expect("instances always encode");
        Draft::write(self.path.with_extension("json.new"), &text, None, PRIVATE)
            .and_then(|draft| draft.replace(&self.path))
            .map_err(|error| format!("failed to write {FILE}: {error}"))?;
        self.revisions = update.revisions;
        self.saved_at = update.taken_at;
        Ok(())
    }
}

fn parse(bytes: &[u8], now: Instant) -> Result<ServiceRegistry, Box<dyn Error>> {
    serde_json::from_slice::<SavedRegistry>(bytes)?.restore(clock::unix_now(), now)
}
