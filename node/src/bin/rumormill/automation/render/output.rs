//! Installs rendered output: validates it, replaces the file and runs the `--exec` command.
//!
//! A marker file is created before the replacement and removed after the command succeeds. If the process is
//! killed in between, the next process finds the marker and runs the command.

use crate::args::RenderArgs;
use crate::support::locked_file::LockedFile;
use crate::support::process::Program;
use crate::support::runner::Runner;
use anyhow::Context;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use tracing::{info, warn};

/// Permissions of a new file before the umask is applied, the same as for a shell redirection.
const NEW_FILE: u32 = 0o666;

const PENDING: &str = "pending";

/// Replaces the file with `text` if the content differs and passes the `--check` command.
pub(super) async fn replace(
    text: &str,
    file: &LockedFile,
    args: &RenderArgs,
    runner: &mut Runner,
) -> anyhow::Result<()> {
    if fs::read(file.path()).is_ok_and(|old| old == text.as_bytes()) {
        return Ok(());
    }
    let out = args.out.display();
    let cannot_write = || format!("failed to write {out}");
    // The check command may need the extension to detect the format. Without a check, omit it so that
    // programs that scan the directory do not pick up the temporary file.
    let extension = if args.check.is_some() { args.out.extension() } else { None };
    let draft = file.draft(text, extension, NEW_FILE).with_context(cannot_write)?;
    if let Some(check) = &args.check {
        let checked = runner.run(Program::new(&with_path(check, draft.path())), text).await;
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
pub(super) async fn run_pending(
    file: &LockedFile,
    args: &RenderArgs,
    runner: &mut Runner,
) -> anyhow::Result<()> {
    let marker = file.hidden_sibling(PENDING);
    if args.exec.is_empty() || !marker.exists() {
        return Ok(());
    }
    runner.run(Program::new(&args.exec), "").await?;
    fs::remove_file(&marker).with_context(|| format!("failed to remove {}", marker.display()))
}

/// Substitutes `path` for `{}` in `words`, or appends it if there is no placeholder. A check without the path
/// would silently validate the old file.
fn with_path(words: &[String], path: &Path) -> Vec<String> {
    let last = words.iter().all(|word| !word.contains("{}")).then_some("{}");
    words
        .iter()
        .map(String::as_str)
        .chain(last)
        .map(|word| word.replace("{}", &path.to_string_lossy()))
        .collect()
}
