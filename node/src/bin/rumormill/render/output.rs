//! Puts a rendered text in place: check it, replace the file, run the command. A marker file exists from before the
//! replacement until the command has succeeded, so a process that is killed in between leaves that to the next one.

use crate::args::RenderArgs;
use crate::locked_file::LockedFile;
use crate::runner::{Runner, command};
use anyhow::Context;
use std::fs;
use std::path::Path;
use tracing::info;

/// The mode of a new file, less the umask. As a shell's `>`.
const NEW_FILE: u32 = 0o666;

const PENDING: &str = "pending";

/// Replaces the file if the text differs and passes the check.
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
    let cannot_write = || format!("cannot write {out}");
    // A check may tell the format by it. Without a check, it would only draw programs that read the whole folder.
    let extension = args.out.extension().filter(|_| args.check.is_some());
    let draft = file.draft(text, extension, NEW_FILE).with_context(cannot_write)?;
    if let Some(check) = &args.check {
        let checked = runner.run(command(&with_path(check, draft.path())), text).await;
        checked.with_context(|| format!("the check did not pass, so {out} stays as it is"))?;
    }
    let marker = file.helper(PENDING);
    let is_marked_here = !args.exec.is_empty() && !marker.exists();
    if is_marked_here {
        fs::write(&marker, "").with_context(cannot_write)?;
    }
    let replaced = draft.replace(file.path()).inspect(|()| info!(file = %out, "written"));
    if replaced.is_err() && is_marked_here {
        fs::remove_file(marker).with_context(cannot_write)?;
    }
    replaced.with_context(cannot_write)
}

/// Runs the command unless it has succeeded since the last replacement.
pub(super) async fn run_pending(
    file: &LockedFile,
    args: &RenderArgs,
    runner: &mut Runner,
) -> anyhow::Result<()> {
    let marker = file.helper(PENDING);
    if args.exec.is_empty() || !marker.exists() {
        return Ok(());
    }
    runner.run(command(&args.exec), "").await?;
    fs::remove_file(&marker).with_context(|| format!("cannot remove {}", marker.display()))
}

/// The path in place of `{}`, or else at the end: a check that is not given it would pass the old file unnoticed.
fn with_path(words: &[String], path: &Path) -> Vec<String> {
    let last = words.iter().all(|word| !word.contains("{}")).then_some("{}");
    words
        .iter()
        .map(String::as_str)
        .chain(last)
        .map(|word| word.replace("{}", &path.to_string_lossy()))
        .collect()
}
