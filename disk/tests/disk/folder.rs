//! Tests on real directories: locking, ownership, permissions and damaged files.

use crate::support::{address, open, read, set};
use rumormill_disk::{Folder, OpenError};
use std::fs;
use std::path::{Path, PathBuf};

/// Returns a path for a data directory, removing any data from an earlier run.
fn place(name: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&path);
    path
}

fn take(path: &Path) -> Folder {
    Folder::take(path).expect("nobody uses it")
}

#[test]
fn reopening_returns_committed_data_and_contacts() {
    let path = place("comes-back");
    let mut opened = open(take(&path), "a", 1).expect("a new folder");
    assert!(opened.store.is_empty() && opened.contacts.is_empty());
    set(&mut opened.store, "k", 1);
    opened.disk.commit(opened.store.save(), &[address("b")]).expect("it is written");
    set(&mut opened.store, "never committed", 1);
    drop(opened);

    let opened = open(take(&path), "a", 2).expect("its own folder");
    assert_eq!((read(&opened.store, "k"), opened.store.len()), (Some(1), 1));
    assert_eq!((opened.contacts, opened.set_aside), (vec![address("b")], None));
}

#[test]
fn directory_is_locked_while_in_use() {
    let path = place("in-use");
    let opened = open(take(&path), "a", 1).expect("a new folder");
    let refused = Folder::take(&path).expect_err("it is in use").to_string();
    assert!(refused.contains("another process uses this data: stop it"), "{refused}");
    drop(opened);
    take(&path);
}

#[test]
fn data_of_another_node_is_rejected_and_unchanged() {
    let path = place("foreign");
    let mut opened = open(take(&path), "a", 1).expect("a new folder");
    set(&mut opened.store, "k", 1);
    opened.disk.commit(opened.store.save(), &[]).expect("it is written");
    drop(opened);
    let refused = open(take(&path), "b", 1).expect_err("it is the data of a").to_string();
    assert!(refused.contains("node 'a' of the cluster 'test': start under these names"), "{refused}");
    assert_eq!(open(take(&path), "a", 2).expect("its own folder").store.len(), 1);
}

#[test]
fn damaged_file_is_quarantined_and_the_store_starts_empty() {
    let path = place("damaged");
    for (number, garbage) in [(1, &b"this is not a database"[..]), (2, &[7; 100_000][..])] {
        let mut opened = open(take(&path), "a", number).expect("a folder of its own");
        set(&mut opened.store, "k", 1);
        opened.disk.commit(opened.store.save(), &[]).expect("it is written");
        drop(opened);
        fs::write(path.join("state.redb"), garbage).expect("it can be written");
        let opened = open(take(&path), "a", number + 10).expect("damage keeps no node from starting");
        assert!(opened.store.is_empty());
        let aside = opened.set_aside.expect("the file was damaged").name;
        assert!(aside.ends_with(&format!("state.redb.damaged-{number}")), "{aside}");
        assert_eq!(fs::read(aside).expect("it was kept"), garbage);
    }
}

#[test]
fn file_in_place_of_the_directory_is_an_error() {
    let path = place("not-a-folder");
    fs::write(&path, "a file").expect("it can be written");
    assert!(matches!(Folder::take(&path), Err(OpenError::Refused(_))));
    fs::remove_file(&path).expect("it was there");
}

#[cfg(unix)]
#[test]
fn only_the_owner_can_read_the_files() {
    use std::os::unix::fs::PermissionsExt;
    let path = place("permissions");
    let mode = |name: &str| fs::metadata(path.join(name)).expect("it is there").permissions().mode() & 0o777;
    drop(open(take(&path), "a", 1).expect("a new folder"));
    assert_eq!((mode(""), mode("state.redb"), mode("lock")), (0o700, 0o600, 0o600));
    fs::set_permissions(path.join("state.redb"), fs::Permissions::from_mode(0o644)).expect("it is ours");
    drop(open(take(&path), "a", 2).expect("its own folder"));
    assert_eq!(mode("state.redb"), 0o600);
}

/// Environment variable that passes the data directory to the test below when it runs again as another user.
const AS_ANOTHER: &str = "DATA_OF_ANOTHER_USER";

/// bitnami/charts #27860: each deployment runs as a different user, with access to the data through a shared
/// group.
#[test]
#[cfg(unix)]
fn data_that_another_user_shares_with_the_group_opens() {
    use std::os::unix::fs::{PermissionsExt, chown};
    use std::os::unix::process::CommandExt;
    if let Some(path) = std::env::var_os(AS_ANOTHER) {
        let mut opened = open(take(Path::new(&path)), "a", 2).expect("the group may write there");
        assert_eq!(read(&opened.store, "k"), Some(1));
        set(&mut opened.store, "k", 2);
        return opened.disk.commit(opened.store.save(), &[]).expect("it is written");
    }
    let path = std::env::temp_dir().join(format!("rumormill-shared-{}", std::process::id()));
    let mut opened = open(take(&path), "a", 1).expect("a new folder");
    set(&mut opened.store, "k", 1);
    opened.disk.commit(opened.store.save(), &[]).expect("it is written");
    drop(opened);

    let (owner, other, group) = (3001, 3002, 2000);
    let entries = fs::read_dir(&path).expect("it is there").map(|entry| entry.expect("readable").path());
    let is_given = entries.chain([path.clone()]).all(|at| {
        let mode = if at.is_dir() { 0o770 } else { 0o660 };
        fs::set_permissions(&at, fs::Permissions::from_mode(mode)).expect("its owner may");
        chown(&at, Some(owner), Some(group)).is_ok()
    });
    if is_given {
        // The other user may not have access to the build directory.
        let program = path.with_extension("test");
        fs::copy(std::env::current_exe().expect("it runs"), &program).expect("there is room");
        let mut again = std::process::Command::new(&program);
        again.args(["--exact", "folder::data_that_another_user_shares_with_the_group_opens", "--nocapture"]);
        let output = again.env(AS_ANOTHER, &path).gid(group).uid(other).output().expect("it runs");
        fs::remove_file(program).expect("it was there");
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
        );
        assert_eq!(read(&open(take(&path), "a", 3).expect("root may").store, "k"), Some(2));
    } else {
        eprintln!("left out: only root can give data to another user");
    }
    fs::remove_dir_all(path).expect("it was there");
}
