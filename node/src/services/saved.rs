//! `instances.json` in the data directory: the instances that survive a restart.
//!
//! The file is separate from the store, so it is neither replicated nor part of a backup, and releases that do
//! not know it ignore it. It exists only once an instance has been saved.

use crate::os::atomic_file::{Draft, PRIVATE};
use rumormill_core::{Engine, Instance, Store};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::{fs, io};
use tracing::error;

const FILE: &str = "instances.json";

/// The format of the file. It increases only if older versions could misread the file.
const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Contents<T> {
    format: u32,
    instances: T,
}

/// The file of saved instances.
#[derive(Debug)]
pub(crate) struct SavedInstances {
    path: PathBuf,
    /// The contents of the file.
    instances: Vec<Instance>,
    /// The version of the node's metadata that was last saved.
    version: u64,
}

/// The instances to save, and the version of the node's metadata from which they were taken.
pub(crate) type Snapshot = (u64, Vec<Instance>);

impl SavedInstances {
    /// Reads the file. A file that cannot be read is quarantined, and the node starts without its instances.
    pub(crate) fn open(directory: &Path) -> Self {
        let path = directory.join(FILE);
        let instances = read(&path).unwrap_or_else(|why| {
            let quarantine = path.with_extension("json.damaged");
            let (file, quarantined) = (path.display(), fs::rename(&path, &quarantine).is_ok());
            error!(target: "rumormill_node::disk", %file, %why, quarantined, "failed to read the saved service instances; register them again");
            Vec::new()
        });
        Self { path, instances, version: 0 }
    }

    pub(crate) fn instances(&self) -> &[Instance] {
        &self.instances
    }

    /// Returns a function that takes a snapshot if the node's metadata has changed since the last save.
    pub(crate) fn reader(&self) -> impl FnOnce(&Engine<Store>) -> Option<Snapshot> + use<> {
        let saved = self.version;
        move |engine| {
            let version = engine.members().member(engine.id())?.metadata.version;
            (version != saved)
                .then(|| (version, engine.own_instances().filter(|it| it.persist).cloned().collect()))
        }
    }

    /// Replaces the file, unless only reasons have changed. Many applications vary those in every heartbeat.
    pub(crate) fn save(&mut self, snapshot: Option<Snapshot>) -> Result<(), String> {
        let Some((version, instances)) = snapshot else { return Ok(()) };
        let without_reason = |instance: &Instance| {
            let mut instance = instance.clone();
            instance.service.reason.clear();
            instance
        };
        if !instances.iter().map(without_reason).eq(self.instances.iter().map(without_reason)) {
            let contents = Contents { format: FORMAT, instances: &instances };
            let text = serde_json::to_string(&contents).expect("instances always encode");
            Draft::write(self.path.with_extension("json.new"), &text, None, PRIVATE)
                .and_then(|draft| draft.replace(&self.path))
                .map_err(|error| format!("failed to write {FILE}: {error}"))?;
            self.instances = instances;
        }
        self.version = version;
        Ok(())
    }
}

fn read(path: &Path) -> io::Result<Vec<Instance>> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        bytes => bytes?,
    };
    match serde_json::from_slice(&bytes)? {
        Contents { format: FORMAT, instances } => Ok(instances),
        Contents { format, .. } => {
            Err(io::Error::other(format!("another version wrote it (format {format})")))
        }
    }
}
