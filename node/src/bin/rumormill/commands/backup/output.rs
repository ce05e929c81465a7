//! The file that `backup --output` writes. It replaces the previous backup only once it is complete.

use anyhow::{Context, bail, ensure};
use rumormill_node::draft::{Draft, PRIVATE};
use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

pub(super) struct BackupFile {
    file: File,
    draft: Draft,
    target: PathBuf,
}

impl BackupFile {
    pub(super) fn create(path: &Path) -> anyhow::Result<Self> {
        let target = match fs::metadata(path) {
            // A symbolic link stays, and its target is replaced.
            Ok(metadata) if metadata.is_file() => fs::canonicalize(path)?,
            Ok(_) => bail!("it is not a regular file; name a file, or omit --output to write to stdout"),
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error.into()),
            Err(_) if path.is_symlink() => bail!("it is a link to a file that does not exist"),
            Err(_) => path.to_owned(),
        };
        // Containers that share the directory can have the same process ID.
        let name = format!(".rumormill-backup-{:016x}.tmp", rand::random::<u64>());
        let (draft, file) = Draft::create(target.with_file_name(name), PRIVATE)?;
        Ok(Self { file, draft, target })
    }

    pub(super) fn write(&mut self, lines: &str) -> anyhow::Result<()> {
        self.file.write_all(lines.as_bytes()).context("failed to write the file")
    }

    pub(super) fn finish(self, has_keys: bool) -> anyhow::Result<()> {
        let has_previous = fs::metadata(&self.target).is_ok_and(|previous| previous.len() > 0);
        ensure!(
            has_keys || !has_previous,
            "the backup has no keys, so the previous file was kept; check --url and the prefix, or remove that file"
        );
        self.file.sync_all()?;
        drop(self.file);
        Ok(self.draft.replace(&self.target)?)
    }
}
