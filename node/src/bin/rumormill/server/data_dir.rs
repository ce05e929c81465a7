//! Chooses the data directory of a node that has no `data_dir`.
//!
//! Its path follows from the node's name or address. If that path is new, the node may only have a new name or address, so it first
//! looks for its data in the other directories of its cluster.

use crate::config::Settings;
use crate::os::state_directory;
use crate::support::exit::ExitError;
use anyhow::Context;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rumormill_core::NodeId;
use rumormill_disk::LockedDirectory;
use rumormill_node::address::parse_address;
use rumormill_node::atomic_file::{self, Draft, PRIVATE};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};
use tracing::{info, warn};

pub(super) const ADVICE: &str = "choose a directory with --data-dir, or keep no data with --in-memory";

/// The characters that are escaped in a file name.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The hosts that serve `127.0.0.1`. They share a directory, so that a node keeps its data when it is opened to other machines.
const USUAL_HOSTS: [&str; 4] = ["127.0.0.1", "localhost", "0.0.0.0", "[::]"];

const LAST_RUN_FILE: &str = "last-run.json";

/// The directory that a node will use.
pub(crate) struct DefaultDirectory {
    pub(crate) path: PathBuf,
    run: Run,
    /// If the directory is new, the other ones that have a store.
    unused: Vec<PathBuf>,
}

/// The settings of one start. The JSON is part of the data directory.
#[derive(PartialEq, Serialize, Deserialize)]
struct Run {
    /// The directory name that follows from the node's name or address.
    node: String,
    /// `None` if the run has left no record.
    seeds: Option<BTreeSet<String>>,
}

impl DefaultDirectory {
    /// Returns `None` if the node has an explicit directory, or keeps its data in memory. This changes no file.
    pub(crate) fn choose(settings: &Settings, leaf: Option<&NodeId>) -> anyhow::Result<Option<Self>> {
        let (_, port) = settings.listen_host_and_port();
        if settings.data_dir.is_some() || settings.in_memory || port == 0 {
            return Ok(None);
        }
        let cluster = file_name(&settings.cluster);
        let has_data = |base: &Path| list_stores(&base.join(&cluster)).is_ok_and(|stores| !stores.is_empty());
        let Some(base) = state_directory::find(has_data) else {
            return Err(ExitError::usage(format!("failed to determine your state directory; {ADVICE}")));
        };
        let run = Run::of(settings, leaf);
        let path = base.join(&cluster).join(&run.node);
        // A leaf copies its keys from a hub, and must not use a member's.
        if path.exists() || leaf.is_some() {
            return Ok(Some(Self { path, run, unused: Vec::new() }));
        }
        let earlier = list_stores(&base.join(&cluster))
            .context("failed to list the other data directories")
            .and_then(|stores| find_earlier_directory(stores, &run, port, &path))
            .map_err(|error| ExitError::usage(format!("{error:#}")))?;
        Ok(Some(match earlier {
            Some(path) => Self { path, run, unused: Vec::new() },
            None => Self { path, run, unused: list_stores_of_all_clusters(&base) },
        }))
    }

    /// Logs the choice, and records this run. Call this once the node has locked the directory.
    pub(super) fn on_started(&self) {
        if !self.unused.is_empty() {
            let others = format_paths(&self.unused);
            let message = "this node has a new data directory; if one of the others is its own, pass that with --data-dir and --adopt-data";
            // A node with seeds copies their data.
            if self.run.seeds.as_ref().is_some_and(BTreeSet::is_empty) {
                warn!(others, "{message}");
            } else {
                info!(others, "{message}");
            }
        }
        if Run::read(&self.path).is_ok_and(|last| last == self.run) {
            return;
        }
        if !self.path.ends_with(&self.run.node) {
            warn!(data_dir = %self.path.display(), "continuing with the data of an earlier run on this port; if this is another node, give it a --data-dir");
        }
        if let Err(error) = self.run.write(&self.path) {
            warn!(%error, "failed to save {LAST_RUN_FILE}; check the data directory's disk");
        }
    }
}

impl Run {
    fn of(settings: &Settings, leaf: Option<&NodeId>) -> Self {
        let (host, port) = settings.listen_host_and_port();
        let node = match (leaf, &settings.name) {
            (Some(name), _) => format!("leaf-{name}"),
            (None, Some(name)) => format!("node-{name}"),
            (None, None) if USUAL_HOSTS.contains(&host) => format!("port-{port}"),
            (None, None) => format!("address-{host}-{port}"),
        };
        let to_address =
            |url: &String| parse_address(url, true).expect("the seed has been validated").to_string();
        Self { node: file_name(&node), seeds: Some(settings.join.iter().map(to_address).collect()) }
    }

    fn read(directory: &Path) -> io::Result<Self> {
        match fs::read(directory.join(LAST_RUN_FILE)) {
            Ok(json) => Ok(serde_json::from_slice(&json)?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let name = directory.file_name().unwrap_or_default();
                Ok(Self { node: name.to_string_lossy().into_owned(), seeds: None })
            }
            Err(error) => Err(error),
        }
    }

    fn write(&self, directory: &Path) -> io::Result<()> {
        let path = directory.join(LAST_RUN_FILE);
        let draft =
            Draft::write(path.with_added_extension("new"), &serde_json::to_string(self)?, None, PRIVATE)?;
        atomic_file::replace(draft, &path)
    }
}

/// Returns the directory with which a node continues instead of creating `new_path`.
///
/// # Errors
/// Fails if a directory may be the node's, and only the operator can decide that.
fn find_earlier_directory(
    stores: Vec<PathBuf>,
    run: &Run,
    port: u16,
    new_path: &Path,
) -> anyhow::Result<Option<PathBuf>> {
    let mut own = Vec::new();
    let mut possible = Vec::new();
    for path in stores {
        // Only the directory of an unnamed node is ever passed on.
        if path.file_name().and_then(|name| port_of_unnamed_node(name.to_str()?)).is_none() {
            continue;
        }
        let last = Run::read(&path).with_context(|| {
            format!("failed to read {}; remove that file", path.join(LAST_RUN_FILE).display())
        })?;
        if last.node == run.node {
            own.push((path, None));
        } else if port_of_unnamed_node(&last.node) == Some(port) && !LockedDirectory::is_taken(&path) {
            possible.push((path, last.seeds));
        }
    }
    let candidates = if own.is_empty() { possible } else { own };
    let doubt = match candidates.as_slice() {
        [] => return Ok(None),
        [(path, Some(seeds))] if Some(seeds) != run.seeds.as_ref() => {
            let seeds =
                if seeds.is_empty() { "none".to_owned() } else { Vec::from_iter(seeds.clone()).join(", ") };
            format!(
                "{} has the data of an earlier run on this port, which had other seeds ({seeds})",
                path.display()
            )
        }
        [(path, _)] => return Ok(Some(path.clone())),
        several => format!(
            "several directories have the data of an earlier run on this port: {}",
            format_paths(several.iter().map(|(path, _)| path))
        ),
    };
    anyhow::bail!(
        "{doubt}. To continue with the data, rename its directory to {}. To start empty, create that directory, or {ADVICE}",
        new_path.display()
    )
}

fn port_of_unnamed_node(directory_name: &str) -> Option<u16> {
    let (kind, rest) = directory_name.split_once('-')?;
    if !matches!(kind, "port" | "address") {
        return None;
    }
    rest.rsplit('-').next()?.parse().ok()
}

/// Returns the sorted directories in `parent` that contain a store.
fn list_stores(parent: &Path) -> io::Result<Vec<PathBuf>> {
    if !parent.is_dir() {
        return Ok(Vec::new());
    }
    let mut stores = Vec::new();
    for entry in fs::read_dir(parent)? {
        stores.push(entry?.path());
    }
    stores.retain(|path| LockedDirectory::has_store(path));
    stores.sort();
    Ok(stores)
}

/// Omits unreadable directories, because the result only serves the log.
fn list_stores_of_all_clusters(base: &Path) -> Vec<PathBuf> {
    let clusters = fs::read_dir(base).into_iter().flatten().flatten();
    clusters.flat_map(|cluster| list_stores(&cluster.path()).unwrap_or_default()).collect()
}

fn format_paths<'a>(paths: impl IntoIterator<Item = &'a PathBuf>) -> String {
    Vec::from_iter(paths.into_iter().map(|path| path.display().to_string())).join(", ")
}

/// Returns a different file name for each string.
fn file_name(text: &str) -> String {
    let name = utf8_percent_encode(text, ESCAPED).to_string();
    // A final dot makes `.` and `..` special, and Windows removes it from any name.
    match name.strip_suffix('.') {
        Some(start) => format!("{start}%2E"),
        None => name,
    }
}

#[cfg(test)]
mod tests {
    use super::file_name;

    #[test]
    fn file_name_stays_in_its_directory() {
        for (text, expected) in
            [("eu.prod-1", "eu.prod-1"), ("..", ".%2E"), ("/a\\b", "%2Fa%5Cb"), ("%2F", "%252F")]
        {
            assert_eq!(file_name(text), expected);
        }
    }
}
