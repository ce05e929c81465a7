//! Installs rendered output: validates it, replaces the file and runs the `--exec` command.
//!
//! A marker file is created before the replacement and removed after the command succeeds. If the process is
//! killed in between, the next process finds the marker and runs the command. The marker also remains while there
//! is a stable copy, so that a restore creates no file.

use crate::args::RenderArgs;
use crate::automation::consumer::{RolloutConsumer, stable_copy};
use crate::os::files::{hard_link_count, open_for_metadata, permissions_from_mode};
use crate::support::locked_file::LockedFile;
use crate::support::process::{Program, substitute_path_placeholder};
use crate::support::runner::CommandRunner;
use anyhow::Context;
use rumormill_node::atomic_file::{self, Draft, PRIVATE};
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::rc::Rc;
use std::time::Duration;
use tracing::{info, warn};

const PENDING: &str = "pending";

/// The output file and its commands.
pub(super) struct OutputFile<'a> {
    args: &'a RenderArgs,
    pub(super) consumer: Rc<RolloutConsumer>,
    file: LockedFile,
    pub(super) runner: CommandRunner,
    /// Whether the file has changed since the `--exec` command last succeeded.
    is_command_pending: bool,
    /// The latest output for which the `--check` command failed.
    rejected_text: Option<String>,
    /// The permissions from `--mode`.
    permissions: Option<Permissions>,
    /// The latest output, which keeps its permissions if another program removes it.
    installed: Option<File>,
}

impl<'a> OutputFile<'a> {
    pub(super) fn open(args: &'a RenderArgs) -> anyhow::Result<Self> {
        let file = LockedFile::acquire(&args.out)?;
        let runner = CommandRunner::new(Some(&file), args.command_timeout_ms)?;
        let is_command_pending = file.hidden_sibling(PENDING).exists();
        // A consumer's pending command may be the second half of a restore.
        let is_consumer = args.staged_service.is_some() || args.restore_stable;
        let needs_restore =
            stable_copy::stable_copy_path(&file).exists() || (is_consumer && is_command_pending);
        let consumer =
            Rc::new(RolloutConsumer::start(args.staged_service.as_deref(), needs_restore, &args.target));
        let permissions = args.mode.map(permissions_from_mode).transpose()?;
        let installed = open_for_metadata(file.path());
        Ok(Self {
            args,
            permissions,
            installed,
            consumer,
            file,
            runner,
            is_command_pending,
            rejected_text: None,
        })
    }

    /// Completes the restore that an earlier process left outstanding. This needs neither the node nor the template.
    pub(super) async fn restore_after_crash(mut self) -> anyhow::Result<()> {
        if self.consumer.next_step().is_none() {
            return Ok(());
        }
        self.restore_stable_file()?;
        self.run_pending_command().await
    }

    pub(super) fn has_stable_copy(&self) -> bool {
        stable_copy::stable_copy_path(&self.file).exists()
    }

    /// Saves the current output before a staged value replaces it.
    pub(super) fn save_stable_copy(&self) -> anyhow::Result<()> {
        // If the previous restore could not replace the file, the current output is not stable.
        if self.has_stable_copy() {
            return Ok(());
        }
        let text = fs::read_to_string(self.file.path())
            .with_context(|| format!("failed to save the stable output {}", self.args.out.display()))?;
        stable_copy::save_stable_copy(&text, Some(self.file.path()), &self.file)
    }

    /// Replaces the stable copy, if there is one, with the first of `outputs` that passes the `--check` command.
    pub(super) async fn refresh_stable_copy(
        &mut self,
        outputs: &[String],
        check_time_limit: Option<Duration>,
    ) {
        for text in outputs {
            if self.rejected_text.as_ref() == Some(text) {
                continue;
            }
            let Err(error) = self.replace_stable_copy(text, check_time_limit).await else { return };
            warn!("failed to refresh the stable output: {error:#}; a restore will use older values");
        }
    }

    /// Makes the current output the stable one.
    pub(super) fn accept_as_stable(&self) -> anyhow::Result<()> {
        stable_copy::remove_stable_copy(&self.file)?;
        self.remove_unneeded_marker()
    }

    /// Puts the stable output back if there is a copy. The command is then pending.
    pub(super) fn restore_stable_file(&mut self) -> anyhow::Result<()> {
        let Some(stable) = stable_copy::read_stable_copy(&self.file)? else { return Ok(()) };
        if self.contains(&stable) {
            return self.accept_as_stable();
        }
        let marked = self.create_marker();
        self.is_command_pending = true;
        self.installed = None;
        stable_copy::restore_stable_copy(&self.file)?;
        self.remember_installed_file();
        warn!(file = %self.args.out.display(), "restored the stable output");
        // On a full disk, the rename has freed an inode.
        if let Err(error) = marked.or_else(|_| self.create_marker()) {
            warn!("{error:#}; the next process will not repeat the command");
        }
        Ok(())
    }

    /// Replaces the file with `text` if the content differs and passes the `--check` command.
    pub(super) async fn replace_if_changed(&mut self, text: &str) -> anyhow::Result<()> {
        self.remember_installed_file();
        self.apply_mode()
            .with_context(|| format!("failed to set the permissions of {}", self.args.out.display()))?;
        if self.contains(text.as_bytes()) {
            return Ok(());
        }
        let out = self.args.out.display();
        let cannot_write = || format!("failed to write {out}");
        let draft = self.write_checked_draft(text, None).await?;
        self.create_marker().with_context(cannot_write)?;
        let file = &self.file;
        if fs::metadata(file.path()).is_ok_and(|old| hard_link_count(&old) > Some(1)) {
            warn!(file = %out, "other hard links to the file keep the old content; use symbolic links instead");
        }
        let replaced = atomic_file::replace(draft, file.path()).inspect(|()| info!(file = %out, "written"));
        self.remember_installed_file();
        // The rename may have succeeded although the directory could not be synced.
        self.is_command_pending |= replaced.is_ok() || self.contains(text.as_bytes());
        self.remove_unneeded_marker()?;
        match replaced {
            Err(error) if error.kind() == ErrorKind::ResourceBusy => {
                anyhow::bail!(
                    "{}: {error}, or render to another FILE and add `--exec cp FILE {out}`",
                    cannot_write()
                )
            }
            replaced => replaced.with_context(cannot_write),
        }
    }

    /// Runs the `--exec` command unless it has already succeeded since the file was last replaced.
    pub(super) async fn run_pending_command(&mut self) -> anyhow::Result<()> {
        if self.args.exec.is_empty() || !self.is_command_pending {
            return Ok(());
        }
        self.runner.run(Program::new(&self.args.exec), "", None, &*self.consumer).await?;
        self.is_command_pending = false;
        self.remove_unneeded_marker()
    }

    fn remember_installed_file(&mut self) {
        if let Some(file) = open_for_metadata(self.file.path()) {
            self.installed = Some(file);
        }
    }

    /// Applies `--mode` to the existing file, from which its replacement takes its permissions.
    fn apply_mode(&self) -> io::Result<()> {
        match (&self.installed, &self.permissions) {
            (Some(file), Some(permissions)) => file.set_permissions(permissions.clone()),
            _ => Ok(()),
        }
    }

    fn write_draft(&self, text: &str, extension: Option<&OsStr>) -> io::Result<Draft> {
        let permissions = match &self.installed {
            Some(file) => Some(file.metadata()?.permissions()),
            None => self.permissions.clone(),
        };
        let draft = self.file.write_temporary(text, extension, PRIVATE)?;
        if let Some(permissions) = permissions
            && !self.file.path().exists()
        {
            fs::set_permissions(draft.path(), permissions)?;
        }
        Ok(draft)
    }

    fn contains(&self, bytes: &[u8]) -> bool {
        fs::read(self.file.path()).is_ok_and(|current| current == bytes)
    }

    async fn replace_stable_copy(
        &mut self,
        text: &str,
        check_time_limit: Option<Duration>,
    ) -> anyhow::Result<()> {
        if stable_copy::read_stable_copy(&self.file)?.is_none_or(|saved| saved == text.as_bytes()) {
            return Ok(());
        }
        // The current output has passed the check. It becomes stable when a watch delivers the commit.
        if self.contains(text.as_bytes()) {
            return stable_copy::save_stable_copy(text, Some(self.file.path()), &self.file);
        }
        let draft = self.write_checked_draft(text, check_time_limit).await?;
        Ok(atomic_file::replace(draft, &stable_copy::stable_copy_path(&self.file))?)
    }

    /// Writes `text` to a temporary file, and runs the `--check` command on it.
    async fn write_checked_draft(
        &mut self,
        text: &str,
        time_limit: Option<Duration>,
    ) -> anyhow::Result<Draft> {
        let args = self.args;
        let out = args.out.display();
        // The check command may need the extension to detect the format. Without a check, omit it so that
        // programs that scan the directory do not pick up the temporary file.
        let extension = if args.check_command.is_some() { args.out.extension() } else { None };
        let draft = self.write_draft(text, extension).with_context(|| format!("failed to write {out}"))?;
        let Some(check) = &args.check_command else { return Ok(draft) };
        let program = Program::new(&substitute_path_placeholder(check, draft.path()));
        if let Err(error) = self.runner.run(program, text, time_limit, &*self.consumer).await {
            self.rejected_text = Some(text.to_owned());
            return Err(error.context(format!("the check failed, so {out} was not updated")));
        }
        self.rejected_text.take_if(|rejected| rejected == text);
        Ok(draft)
    }

    fn create_marker(&self) -> anyhow::Result<()> {
        let marker = self.file.hidden_sibling(PENDING);
        // `--restore` without a command leaves the command to the next process.
        let has_command = self.args.restore_stable || !self.args.exec.is_empty();
        if !has_command || marker.exists() {
            return Ok(());
        }
        fs::write(&marker, "").with_context(|| format!("failed to create {}", marker.display()))
    }

    fn remove_unneeded_marker(&self) -> anyhow::Result<()> {
        let marker = self.file.hidden_sibling(PENDING);
        if self.is_command_pending || self.has_stable_copy() || !marker.exists() {
            return Ok(());
        }
        fs::remove_file(&marker).with_context(|| format!("failed to remove {}", marker.display()))
    }
}
