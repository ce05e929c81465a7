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
/// Deployments to an unhealthy machine.
#[cfg(unix)]
mod spare_places;
/// The default data directories.
#[cfg(unix)]
mod state_directory;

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
/// describes a property of `ITEM`. The breaks must be exactly those that `breaks.txt` has for this list.
///
/// If the environment variable `RELEASE` is set and the comparison passes, the file is replaced with the
/// current interface.
#[track_caller]
fn check_interface(list: &str, interface: &BTreeSet<String>) {
    let file = folder().join(list);
    let released = std::fs::read_to_string(&file).expect("failed to read the list");
    let released: BTreeSet<&str> = released.lines().collect();
    assert!(released.len() >= data::RELEASES.len(), "{list} contains only {released:?}");
    let breaks = find_breaks(&released, interface);

    let intended = std::fs::read_to_string(folder().join("breaks.txt")).expect("failed to read the breaks");
    let scope = format!("{list}: ");
    let intended: BTreeSet<&str> = intended.lines().filter_map(|line| line.strip_prefix(&scope)).collect();
    let unintended: String = breaks.difference(&intended).map(|line| format!("\n{scope}{line}")).collect();
    assert!(
        unintended.is_empty(),
        "undo these breaks, or add them to tests/released/breaks.txt:{unintended}"
    );
    let stale: String = intended.difference(&breaks).map(|line| format!("\n{scope}{line}")).collect();
    assert!(
        stale.is_empty(),
        "these lines match no break; remove them from tests/released/breaks.txt:{stale}"
    );

    if std::env::var_os("RELEASE").is_some() {
        let lines: String = interface.iter().map(|line| format!("{line}\n")).collect();
        std::fs::write(&file, lines).expect("failed to write the list");
    }
}

/// Returns the released lines that are missing from `interface`, and the new required inputs of released items.
fn find_breaks<'a>(released: &BTreeSet<&'a str>, interface: &'a BTreeSet<String>) -> BTreeSet<&'a str> {
    let mut breaks = BTreeSet::new();
    for &line in released {
        if !line.ends_with(NEEDED) && !interface.contains(line) {
            breaks.insert(line);
        }
    }
    for line in interface {
        let is_of_released_item = line.split_once(": ").is_some_and(|(item, _)| released.contains(item));
        if line.ends_with(NEEDED) && is_of_released_item && !released.contains(line.as_str()) {
            breaks.insert(line);
        }
    }
    breaks
}
