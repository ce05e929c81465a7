//! The file that `backup --output` writes. It replaces the previous backup only once it is complete.

use super::source::Source;
use crate::support::connect::count_with_noun;
use crate::support::locked_file::resolve_replaceable_file;
use anyhow::{Context, anyhow, bail, ensure};
use rumormill_agent::backup::BackupSummary;
use rumormill_api::restores::Lineage;
use rumormill_node::atomic_file::{self, Draft, PRIVATE};
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

pub(super) struct BackupFile {
    file: File,
    draft: Draft,
    target: PathBuf,
}

/// Describes a new backup.
pub(super) struct Exported {
    pub(super) summary: BackupSummary,
    /// The prefixes of the keys that it covers.
    pub(super) prefixes: Vec<String>,
    /// `None` if the node does not report it.
    pub(super) lineage: Option<Lineage>,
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

    /// Fails if the previous file may have data that the new backup lacks by accident. A scheduled backup of a cluster that has lost its
    /// data would otherwise destroy the only copy.
    pub(super) fn require_no_loss(&self, new: &Exported, is_forced: bool) -> anyhow::Result<()> {
        let Exported { summary, prefixes, lineage } = new;
        if !fs::metadata(&self.target).is_ok_and(|previous| previous.len() > 0) {
            return Ok(());
        }
        ensure!(
            summary.key_count > 0,
            "the backup has no keys, so the previous file was kept; if the cluster has lost its data, restore that file; otherwise \
             check --url and the prefix, or remove it"
        );
        if is_forced {
            return Ok(());
        }
        let previous = Source::read(&self.target, true).map_err(|why| {
            anyhow!(
                "the previous file was kept, because it is not a readable backup ({why}); --force replaces it"
            )
        })?;
        let mut names = previous.backup.keys.iter().map(|key| key.name());
        if let Some(name) = names.find(|name| !prefixes.iter().any(|prefix| name.starts_with(prefix))) {
            bail!(
                "the previous file was kept, because its key '{name}' is outside the prefix or the token's scope; choose another \
                 file, or pass --force to replace it"
            );
        }
        let permanent_key_count = summary.permanent_key_count;
        let previous_count = previous.backup.keys.iter().filter(|key| key.is_permanent()).count() as u64;
        ensure!(
            previous_count <= 2 * permanent_key_count,
            "the previous file was kept, because it has {} without a TTL, and the node has {permanent_key_count}; if the cluster \
             has lost its data, restore that file; otherwise --force replaces it",
            count_with_noun(previous_count, "key")
        );
        ensure!(
            !lineage.as_ref().is_some_and(|lineage| previous.backup.marks.is_foreign_to(lineage)),
            "the previous file was kept, because it is a backup of another cluster; if this cluster has lost its data, restore that \
             file without --import; otherwise check --url, choose another file, or pass --force to replace it"
        );
        Ok(())
    }

    pub(super) fn finish(self) -> anyhow::Result<()> {
        self.file.sync_all()?;
        drop(self.file);
        Ok(atomic_file::replace(self.draft, &self.target)?)
    }
}
