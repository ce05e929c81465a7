//! Chooses the data directory of a node that has no `data_dir`.

use crate::config::Settings;
use crate::os::state_directory;
use crate::support::exit::ExitError;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rumormill_core::NodeId;
use std::path::PathBuf;

pub(super) const ADVICE: &str = "choose a directory with --data-dir, or keep no data with --in-memory";

/// The characters that are escaped in a file name.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The hosts that serve `127.0.0.1`. They share a directory, so that a node keeps its data when it is opened to other machines.
const USUAL_HOSTS: [&str; 4] = ["127.0.0.1", "localhost", "0.0.0.0", "[::]"];

/// Returns the default data directory, or `None` if the node has an explicit one or keeps its data in memory.
pub(crate) fn default_path(settings: &Settings, leaf: Option<&NodeId>) -> anyhow::Result<Option<PathBuf>> {
    let (host, port) = settings.listen_host_and_port();
    if settings.data_dir.is_some() || settings.in_memory || port == 0 {
        return Ok(None);
    }
    let Some(base) = state_directory::find() else {
        return Err(ExitError::usage(format!("failed to determine your state directory; {ADVICE}")));
    };
    let node = match (leaf, &settings.name) {
        (Some(name), _) => format!("leaf-{name}"),
        (None, Some(name)) => format!("node-{name}"),
        (None, None) if USUAL_HOSTS.contains(&host) => format!("port-{port}"),
        (None, None) => format!("address-{host}-{port}"),
    };
    Ok(Some(base.join(file_name(&settings.cluster)).join(file_name(&node))))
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
