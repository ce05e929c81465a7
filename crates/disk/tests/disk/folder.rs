//! Tests on real directories: locking, ownership, permissions and damaged files.

use crate::support::{address, open, read, set};
#[cfg(unix)]
use rumormill_disk::{CommitError, Opened};
use rumormill_disk::{FileKind, LockedDirectory, Medium, OpenError, StorageBackend};
use std::fs;
use std::io;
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

/// Copies the store's files to the directory `name`, as a kill would leave them.
#[cfg(unix)]
fn snapshot(path: &Path, name: &str) -> PathBuf {
    let snapshot = place(name);
    fs::create_dir(&snapshot).expect("create the directory");
    for file in ["state.redb", "state.wal"] {
        fs::copy(path.join(file), snapshot.join(file)).expect("copy the file");
    }
    snapshot
}

/// Commits no change, and then the whole store if the state file was lost.
#[cfg(unix)]
fn commit_after_loss(opened: &mut Opened<LockedDirectory>) {
    if let Err(error) = opened.disk.commit(Vec::new(), &[]) {
        assert!(matches!(error, CommitError::Lost(_)), "{error}");
        opened.store.forget_saved();
        opened.disk.commit(opened.store.save(), &[]).expect("a new file");
    }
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
        let opened = open(take(&snapshot(&path, "file-lost-snapshot")), "a", 2).expect("open the directory");
        assert_eq!((opened.store.len(), opened.set_aside), (4, None), "{name}");
    }
}

#[cfg(unix)]
#[test]
fn commit_without_changes_restores_a_removed_file() {
    for name in ["state.wal", "state.redb"] {
        let path = place("idle");
        let mut opened = open(take(&path), "a", 1).expect("a new directory");
        for key in ["checkpoint", "logged"] {
            set(&mut opened.store, key, 1);
            opened.disk.commit(opened.store.save(), &[]).expect("the commit succeeds");
        }
        fs::remove_file(path.join(name)).expect("the file exists");
        commit_after_loss(&mut opened);
        let opened = open(take(&snapshot(&path, "idle-snapshot")), "a", 2).expect("open the directory");
        assert_eq!((opened.store.len(), opened.set_aside), (2, None), "{name}");
    }
}

#[cfg(unix)]
#[test]
fn foreign_file_stops_all_commits_until_it_is_removed() {
    for name in ["state.wal", "state.redb"] {
        let path = place("foreign-file");
        let mut opened = open(take(&path), "a", 1).expect("a new directory");
        set(&mut opened.store, "before", 1);
        opened.disk.commit(opened.store.save(), &[]).expect("the commit succeeds");
        fs::remove_file(path.join(name)).expect("the file exists");
        fs::write(path.join(name), "foreign").expect("write the file");

        set(&mut opened.store, "after", 1);
        let error = opened.disk.commit(opened.store.save(), &[]).expect_err("the file is foreign");
        assert!(matches!(&error, CommitError::Refused(why) if why.contains(name)), "{error}");
        assert_eq!(fs::read(path.join(name)).expect("the file exists"), b"foreign");

        fs::remove_file(path.join(name)).expect("the file exists");
        commit_after_loss(&mut opened);
        drop(opened);
        assert_eq!(open(take(&path), "a", 2).expect("open the directory").store.len(), 2, "{name}");
    }
}

/// `cp` writes into the node's own files.
#[cfg(unix)]
#[test]
fn copy_that_is_written_over_the_files_loses_no_commit() {
    let name_lists = [&["state.redb", "state.wal"][..], &["state.redb"], &["state.wal"]];
    for (names, is_checkpointed) in name_lists.into_iter().flat_map(|names| [(names, false), (names, true)]) {
        let path = place("overwritten");
        let mut opened = open(take(&path), "a", 1).expect("a new directory");
        set(&mut opened.store, "old", 1);
        opened.disk.commit(opened.store.save(), &[]).expect("the commit succeeds");
        let copy = snapshot(&path, "overwritten-copy");
        if is_checkpointed {
            opened.disk.request_checkpoint();
        }
        for key in ["new", "newer"] {
            set(&mut opened.store, key, 1);
            opened.disk.commit(opened.store.save(), &[]).expect("the commit succeeds");
        }
        for name in names {
            fs::copy(copy.join(name), path.join(name)).expect("copy the file");
        }
        commit_after_loss(&mut opened);
        let opened =
            open(take(&snapshot(&path, "overwritten-snapshot")), "a", 2).expect("open the directory");
        assert_eq!((opened.store.len(), opened.set_aside), (3, None), "{names:?}, {is_checkpointed}");
    }
}

#[test]
fn file_is_replaced_only_by_a_finished_one() {
    let path = place("replaced");
    fs::create_dir(&path).expect("create the directory");
    fs::write(path.join("state.redb"), "old").expect("write the file");
    fs::write(path.join("state.redb.new"), "left by a crash").expect("write the file");
    let directory = take(&path);
    directory.open(FileKind::State).expect("open the file");
    for (outcome, expected) in [(Err(io::Error::other("the sync failed")), "old"), (Ok(()), "new")] {
        let is_finished = outcome.is_ok();
        let result = directory.replace(FileKind::State, |file| {
            file.write(0, b"new").expect("write the draft");
            outcome
        });
        assert_eq!(result.is_ok(), is_finished);
        assert_eq!(fs::read_to_string(path.join("state.redb")).expect("the file exists"), expected);
        assert!(!path.join("state.redb.new").exists());
        directory.check_for_foreign_files().expect("the file is the directory's own");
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
