//! Compatibility with the interfaces and files of all releases. `tests/released/README.md` describes the fixtures.

/// Routes, parameters, fields and metrics.
mod api;
/// Commands and flags.
mod commands;
/// Stored files.
mod data;
/// The files of a machine that lost power during the trial of a bundle.
#[cfg(unix)]
mod deployments;
/// Both sides of a dismissed hold.
mod dismissal;
/// The files of a restored hub and its leaf.
#[cfg(unix)]
mod fleet;
/// Rate counts and shared values.
mod library;
/// The places of deployments with a limit on failures, and the health of a leaf.
#[cfg(unix)]
mod places;
/// The files of a machine that lost power during a rollout.
mod rollouts;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The suffix of lines that describe a required input. Such a requirement may be removed, but not added to a
/// released item.
const NEEDED: &str = " needed";

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released")
}

/// Creates an empty directory.
fn empty_directory(name: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("released").join(name);
    let _ = std::fs::remove_dir_all(&path);
    std::fs::create_dir_all(&path).expect("failed to create the directory");
    path
}

/// Compares the current interface with the released one in the file `list`. A line of the form `ITEM: ...`
/// describes a property of `ITEM`.
///
/// If the environment variable `RELEASE` is set and the comparison passes, the file is replaced with the
/// current interface.
#[track_caller]
fn check_interface(list: &str, interface: &BTreeSet<String>) {
    let file = folder().join(list);
    let released = std::fs::read_to_string(&file).expect("failed to read the list");
    let released: BTreeSet<&str> = released.lines().collect();
    assert!(released.len() > 30, "{list} contains only {released:?}");
    let is_gone = |line: &&&str| !line.ends_with(NEEDED) && !interface.contains(**line);
    let gone: Vec<_> = released.iter().filter(is_gone).collect();
    let is_new_need = |line: &&String| {
        let of_old = line.split_once(": ").is_some_and(|(about, _)| released.contains(about));
        line.ends_with(NEEDED) && of_old && !released.contains(line.as_str())
    };
    let new_needs: Vec<_> = interface.iter().filter(is_new_need).collect();
    assert!(gone.is_empty(), "released items were removed or changed: {gone:#?}");
    assert!(new_needs.is_empty(), "released items have new required inputs: {new_needs:#?}");
    if std::env::var_os("RELEASE").is_some() {
        let lines: String = interface.iter().map(|line| format!("{line}\n")).collect();
        std::fs::write(&file, lines).expect("failed to write the list");
    }
}
