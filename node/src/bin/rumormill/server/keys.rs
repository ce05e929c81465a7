//! Finds or creates the key of a node.

use crate::config::Settings;
use crate::support::exit::ExitError;
use crate::support::key_file::find_cluster_keys;
use rumormill_node::address::{is_loopback, parse_address};
use rumormill_node::trust::{Keys, file};
use std::path::PathBuf;
use tracing::info;

/// Returns the key file and its keys, or `None` for an insecure node. Creates only the default file, and never one that
/// `key_file` names.
pub(super) fn find_or_create(settings: &Settings) -> anyhow::Result<Option<(PathBuf, Keys)>> {
    if settings.insecure {
        return Ok(None);
    }
    if let Some(found) = find_cluster_keys(settings.key_file.as_deref())? {
        return Ok(Some(found));
    }
    // A new key would only hide that the operator has not copied the cluster's key to this machine.
    if let Some(reason) = reason_for_shared_key(settings) {
        return Err(ExitError::usage(format!(
            "this node needs the cluster key, because {reason}; create it once with `rumormill keygen`, and copy it to the \
             same path on every machine or name it with --key-file, or allow unauthenticated access with --insecure"
        )));
    }
    let Some(path) = file::default_path() else {
        return Err(ExitError::usage(
            "failed to determine your configuration directory; name a file from `rumormill keygen` with --key-file, or \
             allow unauthenticated access with --insecure",
        ));
    };
    let keys = file::read_or_create(&path).map_err(|error| {
        ExitError::usage(format!(
            "failed to create a key file: {error}, or allow unauthenticated access with --insecure"
        ))
    })?;
    info!(path = %path.display(), "created a key file; other users and programs need a token from `rumormill token`");
    Ok(Some((path, keys)))
}

/// Describes the setting with which the node needs the key of other machines, if there is one.
fn reason_for_shared_key(settings: &Settings) -> Option<String> {
    // The key of a leaf protects only its own API.
    if settings.leaf.is_some() {
        return None;
    }
    let (host, _) = settings.listen_host_and_port();
    if !is_loopback(host) {
        return Some(format!("it listens on {}", settings.listen));
    }
    let is_local = |url: &str| parse_address(url, true).is_ok_and(|address| is_loopback(address.host()));
    let remote_seed = settings.join.iter().find(|url| !is_local(url))?;
    Some(format!("it joins {remote_seed}"))
}
