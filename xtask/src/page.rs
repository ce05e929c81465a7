//! Maintains the prebuilt dashboard in `crates/page/files`, which lets a plain `cargo build` produce a binary with a
//! dashboard. It is regenerated after a series of changes, not for every commit.

use crate::{
    bundle, bundle_size,
    finish::{self, COMPRESSED},
    inputs,
    project::Project,
    standalone,
};
use anyhow::{Context, Result, ensure};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Builds the dashboard, and replaces the prebuilt copy unless the new one exceeds a size limit.
pub(crate) fn renew(project: &Project) -> Result<()> {
    let fingerprint = inputs::fingerprint(project.root())?;
    bundle::run(project)?;
    let from = project.dist();
    bundle_size::check(&from)?;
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
    fs::write(fingerprint_file(project), fingerprint)?;
    Ok(())
}

/// Replaces `directory` with the files of the prebuilt copy, both compressed and uncompressed, as in `dist/`.
pub(crate) fn unpack(project: &Project, directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    let from = folder(project).join("files");
    for path in finish::all_files(&from)? {
        let content = fs::read(&path)?;
        let copy = directory.join(path.strip_prefix(&from)?);
        fs::create_dir_all(copy.parent().expect("the path has a parent"))?;
        fs::write(&copy, &content)?;
        if copy.extension().is_some_and(|extension| extension == COMPRESSED[0]) {
            let mut plain = fs::File::create(copy.with_extension(""))?;
            brotli::BrotliDecompress(&mut content.as_slice(), &mut plain)
                .with_context(|| format!("failed to decompress {}", path.display()))?;
        }
    }
    Ok(())
}

/// Fails if the prebuilt copy was not built from the current sources.
pub(crate) fn check(project: &Project) -> Result<()> {
    let noted = fs::read_to_string(fingerprint_file(project))?;
    let now = inputs::fingerprint(project.root())?;
    let changed: Vec<&str> = now
        .lines()
        .filter(|line| !noted.lines().any(|noted| noted == *line))
        .filter_map(|line| line.split(' ').next())
        .collect();
    ensure!(changed.is_empty(), "the prebuilt dashboard is older than {}", changed.join(", "));
    Ok(())
}

fn folder(project: &Project) -> PathBuf {
    project.root().join("crates").join("page")
}

fn fingerprint_file(project: &Project) -> PathBuf {
    folder(project).join("made-from")
}
