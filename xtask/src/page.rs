//! Maintains the prebuilt dashboard in `crates/page/files`, which lets a plain `cargo build` produce a binary with a
//! dashboard. It is regenerated after a series of changes, not for every commit.

use crate::{
    bundle,
    finish::{self, COMPRESSED},
    process,
    project::Project,
    standalone,
};
use anyhow::{Context, Result, ensure};
use std::{fs, path::PathBuf};

/// The sources of the dashboard, without tests.
const SOURCES: [&str; 8] = [
    "index.html",
    "crates/agent/src",
    "crates/demo/src",
    "crates/api/src",
    "core/src",
    "crates/sim/src",
    "web/src",
    "web/style",
];

/// Builds the dashboard and replaces the prebuilt copy.
pub(crate) fn renew(project: &Project) -> Result<()> {
    let changed = git(project, &[&["status", "--porcelain", "--"][..], &SOURCES].concat())?;
    ensure!(
        changed.is_empty(),
        "the prebuilt dashboard records the git IDs of its sources; commit these files first:\n{changed}"
    );
    bundle::run(project)?;
    let from = project.dist();
    let to = folder(project).join("files");
    if to.exists() {
        fs::remove_dir_all(&to)?;
    }
    for plain in finish::files(&from)? {
        let content = fs::read(&plain)?;
        standalone::check_built(&content)
            .with_context(|| format!("{} cannot be distributed", plain.display()))?;
        let packed = finish::with_suffix(&plain, COMPRESSED[0]);
        let path = if packed.is_file() { packed } else { plain };
        let copy = to.join(path.strip_prefix(&from).expect("the file is in dist/"));
        fs::create_dir_all(copy.parent().expect("the path has a parent"))?;
        fs::copy(path, copy)?;
    }
    fs::write(source_ids_file(project), source_ids(project)?)?;
    Ok(())
}

/// Fails if the prebuilt copy was not built from the committed sources.
pub(crate) fn check(project: &Project) -> Result<()> {
    let noted = fs::read_to_string(source_ids_file(project))?;
    let now = source_ids(project)?;
    let changed: Vec<&str> = now
        .lines()
        .filter(|line| !noted.lines().any(|noted| noted == *line))
        .filter_map(|line| line.split(' ').next())
        .collect();
    ensure!(changed.is_empty(), "the prebuilt dashboard is older than {}", changed.join(", "));
    Ok(())
}

/// Returns the git object ID of each source, one per line.
fn source_ids(project: &Project) -> Result<String> {
    let id = |source: &str| {
        let id = git(project, &["rev-parse", &format!("HEAD:{source}")])?;
        Ok(format!("{source} {id}\n"))
    };
    SOURCES.into_iter().map(id).collect()
}

fn git(project: &Project, arguments: &[&str]) -> Result<String> {
    let root = project.root().display().to_string();
    process::stdout_of("git", &[&["-C", &root][..], arguments].concat())
        .context("failed to query git for the dashboard's sources")
}

fn folder(project: &Project) -> PathBuf {
    project.root().join("crates").join("page")
}

fn source_ids_file(project: &Project) -> PathBuf {
    folder(project).join("made-from")
}
