//! What the last release offered and stored is still there. `released/` holds it, and says how it was made.

/// The routes, parameters and fields of the API.
mod api;
/// The commands and their flags.
mod commands;
/// Data folders and backups.
mod data;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// How a line ends that says what must be given: it may go, but none may come.
const NEEDED: &str = " needed";

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../released")
}

/// An empty folder.
fn place(name: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("released").join(name);
    let _ = std::fs::remove_dir_all(&path);
    std::fs::create_dir_all(&path).expect("a place for it");
    path
}

/// Compares what is offered now with the list that was made of the release. A line that begins with another one and a
/// colon says something about it. With the variable `RELEASE` set it writes the list instead.
#[track_caller]
fn check_offer(list: &str, offered: &BTreeSet<String>) {
    let file = folder().join(list);
    let released = std::fs::read_to_string(&file).expect("the release had a list");
    let released: BTreeSet<&str> = released.lines().collect();
    assert!(released.len() > 30, "{list} holds only {released:?}");
    let is_gone = |line: &&&str| !line.ends_with(NEEDED) && !offered.contains(**line);
    let gone: Vec<_> = released.iter().filter(is_gone).collect();
    let is_new_need = |line: &&String| {
        let of_old = line.split_once(": ").is_some_and(|(about, _)| released.contains(about));
        line.ends_with(NEEDED) && of_old && !released.contains(line.as_str())
    };
    let new_needs: Vec<_> = offered.iter().filter(is_new_need).collect();
    assert!(gone.is_empty(), "what was released is gone or changed, and programs use it: {gone:#?}");
    assert!(new_needs.is_empty(), "programs written for the release do not give this: {new_needs:#?}");
    if std::env::var_os("RELEASE").is_some() {
        let lines: String = offered.iter().map(|line| format!("{line}\n")).collect();
        std::fs::write(&file, lines).expect("failed to write the list");
    }
}
