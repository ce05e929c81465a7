//! The file that `backup --output` writes. It replaces the previous backup only once it is complete.

use super::source::Source;
use crate::support::locked_file::resolve_replaceable_file;
use anyhow::{Context, anyhow, bail, ensure};
use rumormill_node::draft::{Draft, PRIVATE};
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

pub(super) struct BackupFile {
    file: File,
    draft: Draft,
    target: PathBuf,
}

impl BackupFile {
    pub(super) fn create(path: &Path) -> anyhow::Result<Self> {
        ensure!(path.exists() || !path.is_symlink(), "it is a link to a file that does not exist");
        // A symbolic link stays, and its target is replaced.
        let target = resolve_replaceable_file(path)
            .map_err(|error| anyhow!("{error}; omit --output to write to stdout"))?;
        // Containers that share the directory can have the same process ID.
        let name = format!(".rumormill-backup-{:016x}.tmp", rand::random::<u64>());
        let (draft, file) = Draft::create(target.with_file_name(name), PRIVATE)?;
        Ok(Self { file, draft, target })
    }

    pub(super) fn write(&mut self, lines: &str) -> anyhow::Result<()> {
        self.file.write_all(lines.as_bytes()).context("failed to write the file")
    }

    /// Fails if the file that would be replaced has more than `key_count` keys, or may have.
    pub(super) fn require_no_larger_predecessor(&self, key_count: u64) -> anyhow::Result<()> {
        if !self.has_predecessor() {
            return Ok(());
        }
        let reason = match Source::read(&self.target, true) {
            Ok(previous) if previous.backup.keys.len() as u64 <= key_count => return Ok(()),
            Ok(previous) => format!("has {} keys instead of {key_count}", previous.backup.keys.len()),
            Err(_) => "cannot be compared with this backup".to_owned(),
        };
        bail!(
            "the node started empty and has not met its cluster, so the previous file was kept, which {reason}; use another \
             node with --url, or --force to replace the file"
        )
    }

    fn has_predecessor(&self) -> bool {
        fs::metadata(&self.target).is_ok_and(|previous| previous.len() > 0)
    }

    pub(super) fn finish(self, has_keys: bool) -> anyhow::Result<()> {
        ensure!(
            has_keys || !self.has_predecessor(),
            "the backup has no keys, so the previous file was kept; check --url and the prefix, or remove that file"
        );
        self.file.sync_all()?;
        drop(self.file);
        Ok(self.draft.replace(&self.target)?)
    }
}
