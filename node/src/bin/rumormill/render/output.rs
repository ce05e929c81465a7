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

pub(super) async fn update(
    text: &str,
    file: &LockedFile,
    args: &RenderArgs,
    runner: &mut Runner,
) -> anyhow::Result<()> {
    let (pending, has_command) = (file.helper("pending"), !args.exec.is_empty());
    let cannot_write = || format!("cannot write {}", args.out.display());
    if !fs::read(file.path()).is_ok_and(|old| old == text.as_bytes()) {
        let draft = file.draft(text, NEW_FILE).with_context(cannot_write)?;
        if let Some(check) = &args.check {
            let checked = runner.run(command(&with_path(check, draft.path())), text).await;
            checked.with_context(|| {
                format!("the check did not pass, so {} stays as it is", args.out.display())
            })?;
        }
        if has_command {
            fs::write(&pending, "").with_context(cannot_write)?;
        }
        draft.replace(file.path()).with_context(cannot_write)?;
        info!(file = %args.out.display(), "written");
    }
    if has_command && pending.exists() {
        runner.run(command(&args.exec), "").await?;
        fs::remove_file(pending).with_context(cannot_write)?;
    }
    Ok(())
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
