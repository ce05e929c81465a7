//! Installs rendered output: validates it, replaces the file and runs the `--exec` command.
//!
//! A marker file is created before the replacement and removed after the command succeeds. If the process is
//! killed in between, the next process finds the marker and runs the command.

use crate::args::RenderArgs;
use crate::automation::staged::{RolloutConsumer, stable_copy};
use crate::support::locked_file::LockedFile;
use crate::support::process::Program;
use crate::support::runner::CommandRunner;
use anyhow::Context;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use tracing::{info, warn};

/// Permissions of a new file before the umask is applied, the same as for a shell redirection.
const NEW_FILE: u32 = 0o666;

const PENDING: &str = "pending";

/// The output file and its commands.
pub(super) struct OutputFile<'a> {
    args: &'a RenderArgs,
    consumer: &'a RolloutConsumer,
    file: LockedFile,
    pub(super) runner: CommandRunner,
    /// Whether a restore may be incomplete. At startup, an earlier process may have left one.
    pub(super) needs_restore: bool,
}

impl<'a> OutputFile<'a> {
    pub(super) fn open(args: &'a RenderArgs, consumer: &'a RolloutConsumer) -> anyhow::Result<Self> {
        let file = LockedFile::acquire(&args.out)?;
        let runner = CommandRunner::new(Some(&file), args.command_timeout_ms)?;
        let needs_restore = args.staged_service.is_some()
            || args.restore_stable
            || stable_copy::stable_copy_path(&file).exists();
        Ok(Self { args, consumer, file, runner, needs_restore })
    }

    /// Saves the current output before a staged value replaces it.
    pub(super) fn save_stable_copy(&mut self) -> anyhow::Result<()> {
        let text = fs::read_to_string(self.file.path())
            .with_context(|| format!("failed to save the stable output {}", self.args.out.display()))?;
        self.needs_restore = false;
        stable_copy::save_stable_copy(&text, Some(self.file.path()), &self.file)
    }

    /// Makes the current output the stable one.
    pub(super) fn accept_as_stable(&self) -> anyhow::Result<()> {
        stable_copy::remove_stable_copy(&self.file)
    }

    /// Puts the stable output back if that is due. The command is then pending.
    pub(super) fn restore_stable_file(&self) -> anyhow::Result<()> {
        if !self.needs_restore {
            return Ok(());
        }
        let Some(stable) = stable_copy::read_stable_copy(&self.file)? else { return Ok(()) };
        if fs::read(self.file.path()).is_ok_and(|current| current == stable) {
            return stable_copy::remove_stable_copy(&self.file);
        }
        // `--restore` without a command leaves the command to the next process.
        if self.args.restore_stable || !self.args.exec.is_empty() {
            let marker = self.file.hidden_sibling(PENDING);
            fs::write(&marker, "").with_context(|| format!("failed to create {}", marker.display()))?;
        }
        stable_copy::restore_stable_copy(&self.file)?;
        warn!(target: "rumormill::render::output", file = %self.args.out.display(), "restored the stable output");
        Ok(())
    }

    /// Puts the stable output back and runs the command, if that is due. It needs neither the node nor the template.
    pub(super) async fn restore_and_run_command(&mut self) -> anyhow::Result<()> {
        if self.needs_restore {
            self.restore_stable_file()?;
            self.run_pending_command().await?;
            self.needs_restore = false;
        }
        Ok(())
    }

    /// Replaces the file with `text` if the content differs and passes the `--check` command.
    pub(super) async fn replace_if_changed(&mut self, text: &str) -> anyhow::Result<()> {
        let Self { args, consumer, file, runner, .. } = self;
        if fs::read(file.path()).is_ok_and(|old| old == text.as_bytes()) {
            return Ok(());
        }
        let out = args.out.display();
        let cannot_write = || format!("failed to write {out}");
        // The check command may need the extension to detect the format. Without a check, omit it so that
        // programs that scan the directory do not pick up the temporary file.
        let extension = if args.check_command.is_some() { args.out.extension() } else { None };
        let draft = file.write_temporary(text, extension, NEW_FILE).with_context(cannot_write)?;
        if let Some(check) = &args.check_command {
            let checked = consumer
                .run_command(Program::new(&substitute_path_placeholder(check, draft.path())), text, runner)
                .await;
            checked.with_context(|| format!("the check failed, so {out} was not updated"))?;
        }
        let marker = file.hidden_sibling(PENDING);
        let is_marked_here = !args.exec.is_empty() && !marker.exists();
        if is_marked_here {
            fs::write(&marker, "").with_context(cannot_write)?;
        }
        #[cfg(unix)]
        if fs::metadata(file.path()).is_ok_and(|old| std::os::unix::fs::MetadataExt::nlink(&old) > 1) {
            warn!(target: "rumormill::render::output", file = %out, "other hard links to the file keep the old content; use symbolic links instead");
        }
        let replaced = draft
            .replace(file.path())
            .inspect(|()| info!(target: "rumormill::render::output", file = %out, "written"));
        if replaced.is_err() && is_marked_here {
            fs::remove_file(marker).with_context(cannot_write)?;
        }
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
        let Self { args, consumer, file, runner, .. } = self;
        let marker = file.hidden_sibling(PENDING);
        if args.exec.is_empty() || !marker.exists() {
            return Ok(());
        }
        consumer.run_command(Program::new(&args.exec), "", runner).await?;
        fs::remove_file(&marker).with_context(|| format!("failed to remove {}", marker.display()))
    }
}

/// Substitutes `path` for `{}` in `words`, or appends it if there is no placeholder. A check without the path
/// would silently validate the old file.
fn substitute_path_placeholder(words: &[String], path: &Path) -> Vec<String> {
    let last = words.iter().all(|word| !word.contains("{}")).then_some("{}");
    words
        .iter()
        .map(String::as_str)
        .chain(last)
        .map(|word| word.replace("{}", &path.to_string_lossy()))
        .collect()
}
