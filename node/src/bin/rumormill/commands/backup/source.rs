//! Reads a backup or a Consul export from a file.

use super::consul;
use crate::support::input;
use rumormill_agent::backup::Backup;
use rumormill_node::archive::hash_chunk;
use std::path::Path;

/// The content of a backup or of a Consul export.
pub(super) struct Source {
    pub(super) backup: Backup,
    pub(super) is_consul_export: bool,
    pub(super) skipped_keys: Vec<String>,
}

impl Source {
    /// Reads the file at `path`. The error does not include the path.
    pub(super) fn read(path: &Path, skips_unsupported: bool) -> Result<Self, String> {
        let check_start = |start: &str| {
            Backup::check_start(start, |bytes| hash_chunk(bytes)).map_err(|error| error.to_string())
        };
        let text = input::read_large_text_file(path, check_start)?;
        if !consul::is_export(&text) {
            let backup =
                Backup::parse(&text, |bytes| hash_chunk(bytes)).map_err(|error| error.to_string())?;
            return Ok(Self { backup, is_consul_export: false, skipped_keys: Vec::new() });
        }
        let export = consul::read_export(&text, skips_unsupported)?;
        let skipped_keys = export.unsupported_keys.into_iter().map(|unsupported| unsupported.key).collect();
        Ok(Self { backup: Backup::from_lines(export.lines), is_consul_export: true, skipped_keys })
    }
}
