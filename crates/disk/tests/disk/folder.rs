//! Tests on real directories: locking, ownership, permissions and damaged files.

use crate::support::{address, open, read, set};
use rumormill_disk::{LockedDirectory, OpenError};
use std::fs;
use std::path::{Path, PathBuf};

/// Returns a path for a data directory, and removes any data that an earlier test run left there.
fn place(name: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&path);
    path
}

fn take(path: &Path) -> LockedDirectory {
    LockedDirectory::take(path).expect("the directory is not locked")
}

#[test]
fn reopening_returns_committed_data_and_contacts() {
    let path = place("comes-back");
    let mut opened = open(take(&path), "a", 1).expect("a new directory");
    assert!(opened.store.is_empty());
    assert!(opened.contacts.is_empty());
    set(&mut opened.store, "k", 1);
    opened.disk.commit(opened.store.save(), &[address("b")]).expect("the commit succeeds");
    set(&mut opened.store, "never committed", 1);
    drop(opened);

    let opened = open(take(&path), "a", 2).expect("open the directory");
    assert_eq!((read(&opened.store, "k"), opened.store.len()), (Some(1), 1));
    assert_eq!((opened.contacts, opened.set_aside), (vec![address("b")], None));
}

#[test]
fn directory_is_locked_while_in_use() {
    let path = place("in-use");
    let opened = open(take(&path), "a", 1).expect("a new directory");
    let refused = LockedDirectory::take(&path).expect_err("it is in use").to_string();
    assert!(refused.contains("in use by another process; stop that process"), "{refused}");
    drop(opened);
    take(&path);
}

#[test]
fn data_of_another_node_is_rejected_and_unchanged() {
    let path = place("foreign");
    let mut opened = open(take(&path), "a", 1).expect("a new directory");
    set(&mut opened.store, "k", 1);
    opened.disk.commit(opened.store.save(), &[]).expect("the commit succeeds");
    drop(opened);
    let refused = open(take(&path), "b", 1).expect_err("it is the data of a").to_string();
    assert!(refused.contains("node 'a' of cluster 'test'; start with these names"), "{refused}");
    assert_eq!(open(take(&path), "a", 2).expect("open the directory").store.len(), 1);
}

#[test]
fn damaged_file_is_quarantined_and_the_store_starts_empty() {
    let path = place("damaged");
    for (number, garbage) in [(1, &b"this is not a database"[..]), (2, &[7; 100_000][..])] {
        let mut opened = open(take(&path), "a", number).expect("open the directory");
        set(&mut opened.store, "k", 1);
        opened.disk.commit(opened.store.save(), &[]).expect("the commit succeeds");
        drop(opened);
        fs::write(path.join("state.redb"), garbage).expect("write the file");
        let opened = open(take(&path), "a", number + 10).expect("a damaged file does not prevent a start");
        assert!(opened.store.is_empty());
        let aside = opened.set_aside.expect("the file was damaged").name;
        assert!(aside.ends_with(&format!("state.redb.damaged-{number}")), "{aside}");
        assert_eq!(fs::read(aside).expect("it was kept"), garbage);
    }
}

#[cfg(unix)]
#[test]
fn file_that_is_removed_or_emptied_during_a_run_loses_no_commit() {
    for (name, is_removed) in
        [("state.wal", true), ("state.wal", false), ("state.redb", true), ("state.redb", false)]
    {
        let path = place("file-lost");
        let mut opened = open(take(&path), "a", 1).expect("a new directory");
        for key in ["checkpoint", "logged", "after", "last"] {
            set(&mut opened.store, key, 1);
            if opened.disk.commit(opened.store.save(), &[]).is_err() {
                opened.store.forget_saved();
                opened.disk.commit(opened.store.save(), &[]).expect("a new file");
            }
            if key == "logged" {
                let file = path.join(name);
                if is_removed { fs::remove_file(file) } else { fs::write(file, "") }
                    .expect("the file exists");
            }
        }
        let snapshot = place("file-lost-snapshot");
        fs::create_dir(&snapshot).expect("create the directory");
        for file in ["state.redb", "state.wal"] {
            fs::copy(path.join(file), snapshot.join(file)).expect("copy the file");
        }
        let opened = open(take(&snapshot), "a", 2).expect("open the directory");
        assert_eq!((opened.store.len(), opened.set_aside), (4, None), "{name}");
    }
}

#[test]
fn file_in_place_of_the_directory_is_an_error() {
    let path = place("not-a-folder");
    fs::write(&path, "a file").expect("write the file");
    assert!(matches!(LockedDirectory::take(&path), Err(OpenError::Refused(_))));
    fs::remove_file(&path).expect("the path exists");
}

#[cfg(unix)]
#[test]
fn only_the_owner_can_read_the_files() {
    use std::os::unix::fs::PermissionsExt;
    let path = place("permissions");
    let mode =
        |name: &str| fs::metadata(path.join(name)).expect("the path exists").permissions().mode() & 0o777;
    drop(open(take(&path), "a", 1).expect("a new directory"));
    assert_eq!((mode(""), mode("state.redb"), mode("lock")), (0o700, 0o600, 0o600));
    let mut opened = open(take(&path), "a", 2).expect("open the directory");
    opened.disk.commit(opened.store.save(), &[address("b")]).expect("the commit succeeds");
    drop(opened);
    assert_eq!(mode("state.wal"), 0o600);
    fs::set_permissions(path.join("state.redb"), fs::Permissions::from_mode(0o644)).expect("set permissions");
    drop(open(take(&path), "a", 3).expect("open the directory"));
    assert_eq!(mode("state.redb"), 0o600);
}
