//! `instances.json` in the data directory: the instances that survive a restart.
//!
//! The file is separate from the store, so it is neither replicated nor part of a backup.
//! It exists only once an instance has been saved.

use super::registry::ServiceRegistry;
use super::snapshot::SavedRegistry;
use super::table::RegistryRevisions;
use crate::LOG_TARGET;
use crate::error::WriteFileError;
use crate::files::Files;
use rumormill_core::{Duration, Instant};
use std::error::Error;
use std::io;
use std::sync::Arc;
use tracing::error;

const FILE: &str = "instances.json";

/// Minimum interval between writes that only record heartbeats. After a crash, a TTL continues from the last
/// heartbeat that was saved, so it can expire early but never late.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(5);

/// The file of saved instances.
#[derive(Debug)]
pub struct SavedInstances {
    files: Arc<dyn Files>,
    /// The revisions of the registry that were last saved.
    revisions: RegistryRevisions,
    saved_at: Instant,
}

/// New contents of the file.
#[derive(Debug)]
pub struct RegistryFileUpdate {
    snapshot: SavedRegistry,
    revisions: RegistryRevisions,
    taken_at: Instant,
}

impl SavedInstances {
    /// Reads the file. A file with invalid contents is quarantined, and the node starts without its instances.
    ///
    /// Fails if the file cannot be read, because it may be intact.
    pub(crate) fn open(
        files: Arc<dyn Files>,
        unix: Instant,
        now: Instant,
    ) -> io::Result<(Self, ServiceRegistry)> {
        let path = files.path().join(FILE);
        let registry = match files.read(FILE) {
            Ok(Some(bytes)) => parse(&bytes, unix, now).unwrap_or_else(|why| {
                let quarantined = files.rename(FILE, &format!("{FILE}.damaged")).is_ok();
                error!(target: LOG_TARGET, file = %path.display(), %why, quarantined, "failed to read the saved service instances; register them again");
                ServiceRegistry::default()
            }),
            Ok(None) => ServiceRegistry::default(),
            Err(error) => return Err(io::Error::new(error.kind(), format!("{FILE}: {error}"))),
        };
        let mut revisions = registry.table.revisions();
        // A file of version 0.2.0 does not record when its TTLs end, so count the restored ones as renewed.
        if registry.table.checks().next().is_some() {
            revisions.ttl_renewals = u64::MAX;
        }
        Ok((Self { files, revisions, saved_at: now }, registry))
    }

    /// Returns a function that takes a snapshot if the file is outdated. It receives the wall-clock time and then
    /// the engine's time. `is_last` is set during a shutdown.
    pub fn snapshot_taker(
        &self,
        is_last: bool,
    ) -> impl FnOnce(&ServiceRegistry, Instant, Instant) -> Option<RegistryFileUpdate> + use<> {
        let saved = self.revisions;
        let renewals_due_at = self.saved_at + RENEWAL_INTERVAL;
        move |registry, unix, now| {
            let revisions = registry.table.revisions();
            let saves_renewals =
                revisions.ttl_renewals != saved.ttl_renewals && (is_last || now >= renewals_due_at);
            if revisions.persistent_state == saved.persistent_state && !saves_renewals {
                return None;
            }
            Some(RegistryFileUpdate {
                snapshot: SavedRegistry::capture(registry, unix, now),
                revisions,
                taken_at: now,
            })
        }
    }

    /// Makes the file outdated. Call this if it may have been removed.
    pub fn forget_saved(&mut self) {
        self.revisions.persistent_state = u64::MAX;
    }

    /// Replaces the file. Only its owner can read it, because checks can contain credentials.
    pub fn save(&mut self, update: Option<RegistryFileUpdate>) -> Result<(), WriteFileError> {
        let Some(update) = update else { return Ok(()) };
        let text = serde_json::to_string(&update.snapshot).expect("instances always encode");
        self.files.replace(FILE, &text).map_err(|cause| WriteFileError { name: FILE.to_owned(), cause })?;
        self.revisions = update.revisions;
        self.saved_at = update.taken_at;
        Ok(())
    }
}

fn parse(bytes: &[u8], unix: Instant, now: Instant) -> Result<ServiceRegistry, Box<dyn Error>> {
    serde_json::from_slice::<SavedRegistry>(bytes)?.restore(unix, now)
}
