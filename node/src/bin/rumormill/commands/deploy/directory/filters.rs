//! Finds the files that git stores through a filter, as git-crypt and Git LFS do.

use super::git;
use std::collections::BTreeMap;
use std::path::Path;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Filter {
    Configured,
    /// Git silently uses the stored form of the file.
    Missing,
}

/// Returns those of the paths whose attributes name a filter. `options` precede git's subcommand.
pub(super) fn find<'a>(
    paths: impl Iterator<Item = &'a String>,
    directory: &Path,
    options: &[&str],
) -> anyhow::Result<BTreeMap<String, Filter>> {
    let input: String = paths.flat_map(|path| [path, "\0"]).collect();
    let args = [options, &["check-attr", "-z", "--stdin", "filter"]].concat();
    let output = git::exchange(directory, &args, &input)?;
    let output = String::from_utf8_lossy(&output);
    let fields: Vec<_> = output.split_terminator('\0').collect();
    let settings = git::records(directory, &["config", "-z", "--list", "--name-only"])?;
    let mut filters = BTreeMap::new();
    for &[path, _attribute, name] in fields.as_chunks().0 {
        if matches!(name, "unspecified" | "unset" | "set" | "") {
            continue;
        }
        let has_command = |command| settings.contains(&format!("filter.{name}.{command}"));
        let is_configured = ["smudge", "process", "clean"].into_iter().any(has_command);
        filters.insert(path.to_owned(), if is_configured { Filter::Configured } else { Filter::Missing });
    }
    Ok(filters)
}
