//! Nodes whose disk is full. Each test mounts a small file system in a private mount namespace.

use crate::{Process, data_directory, durable, output, text, until};
use serde_json::{Value, json};
use std::io::Read;
use std::path::PathBuf;
use std::process::{Command, Stdio};

pub(crate) fn node_with_a_full_disk_keeps_serving_and_reports_it() {
    let disk = SmallDisk::mount("full", 2_048);
    let filler = disk.path.join("filler");
    std::fs::write(&filler, vec![0; 1_900_000]).expect("almost fill the disk");
    let node = Process::start_with_data("full", "127.0.0.1:0", &disk.path, &[]);
    let write = |number: u32| {
        let value = json!({ "value": "x".repeat(50_000) });
        durable::change(&node, "PUT", &format!("large/{number}"), Some(&value))
    };
    let mut writes = 0;
    let refused = loop {
        writes += 1;
        if let Err(error) = write(writes) {
            break error;
        }
    };
    assert_eq!(refused.status, 507, "{refused:?}");
    assert!(refused.body.contains("the write was applied and will be replicated"), "{refused:?}");
    let why = |node: &Process| node.request(&["status"])["disk"]["refused"].as_str().map(str::to_owned);
    assert!(why(&node).is_some_and(|why| why.contains("No space left")), "{:?}", why(&node));
    assert_eq!(
        node.request(&["keys"])["keys"].as_array().map(Vec::len),
        Some(writes as usize),
        "the node keeps serving"
    );
    node.logged("failed to write to disk").expect("the failure is logged");

    until("the node to reject writes", || {
        write(1).is_err_and(|error| error.body.contains("disk-failing")).then_some(())
    });
    let run = |arguments: &[&str]| output(&[arguments, &["--url", &node.url]].concat());
    let rejected = run(&["incr", "visits"]);
    assert!(text(&rejected.stderr).contains("nothing was written"), "{rejected:?}");
    assert!(text(&run(&["get", "visits"]).stderr).contains("does not exist"));
    let token = text(&output(&["token", "--role", "read"]).stdout);
    let revoked = run(&["revoke", token.trim()]);
    assert!(text(&revoked.stderr).contains("is not on disk yet"), "{revoked:?}");
    assert!(text(&run(&["keys", "--token", token.trim()]).stderr).contains("revoked"));

    std::fs::remove_file(filler).expect("the path exists");
    until("disk writes to succeed", || why(&node).is_none().then_some(()));
    write(writes + 1).expect("space was freed");
}

/// A small tmpfs in a private mount namespace. It exists until this value is dropped.
struct SmallDisk {
    _holder: crate::Running,
    /// The mount point, as seen from outside the namespace.
    path: PathBuf,
}

impl SmallDisk {
    fn mount(name: &str, kibibytes: usize) -> Self {
        let mount_point = data_directory(name);
        std::fs::create_dir_all(&mount_point).expect("create the mount point");
        let script = format!("mount -t tmpfs -o size={kibibytes}k none \"$1\" && echo && exec cat");
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-c", &script, "sh"]).arg(&mount_point);
        let holder = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("run `unshare`");
        let mut holder = crate::Running(holder);
        holder.0.stdout.as_mut().expect("piped").read_exact(&mut [0]).expect("mount the file system");
        let path = format!("/proc/{}/root{}", holder.0.id(), mount_point.display()).into();
        Self { _holder: holder, path }
    }
}

/// Writes a value of this size and waits until it is on disk. Returns `false` if the node responds with 507.
fn write_durably(node: &Process, key: &str, bytes: usize) -> bool {
    change_durably(node, "PUT", key, Some(&json!({ "value": "x".repeat(bytes) })))
}

fn change_durably(node: &Process, method: &str, key: &str, body: Option<&Value>) -> bool {
    let result = durable::change(node, method, key, body);
    result.inspect_err(|response| assert_eq!(response.status, 507, "{response:?}")).is_ok()
}

/// Writes the keys `0`, `1`, ... until the disk is full. Returns the number of keys.
fn fill(node: &Process, value_bytes: usize) -> usize {
    let failed = (0..10_000).find(|key| !write_durably(node, &key.to_string(), value_bytes));
    failed.expect("the disk fills up") + 1
}

fn exit_code_after_sigterm(node: &mut Process) -> Option<i32> {
    crate::terminate(&node.running.0);
    until("the node to exit", || node.running.0.try_wait().expect("wait")).code()
}

pub(crate) fn deleting_keys_frees_a_disk_that_the_state_file_filled() {
    let disk = SmallDisk::mount("filled", 4_096);
    let mut node = Process::start_with_data("a", "127.0.0.1:0", &disk.path, &["--drain-ms", "0"]);
    // Deleting all keys, then only the oldest half. The second round needs the reserve to have been restored.
    for (value_bytes, divisor) in [(50_000, 1), (20_000, 2)] {
        let keys = fill(&node, value_bytes);
        for key in 0..keys / divisor {
            let deleted = output(&["del", &key.to_string(), "--url", &node.url]);
            let is_unsaved = text(&deleted.stderr).contains("the write was applied");
            assert_eq!(deleted.status.success(), !is_unsaved, "{deleted:?}");
        }
        until("a durable write", || write_durably(&node, "after", 10).then_some(()));
        assert!((0..3).all(|key| write_durably(&node, &key.to_string(), value_bytes)));
    }
    let keys = |node: &Process| node.request(&["status"])["store"]["keys"].clone();
    let before = keys(&node);
    assert_eq!(exit_code_after_sigterm(&mut node), Some(0));
    assert_eq!(keys(&Process::start_with_data("a", "127.0.0.1:0", &disk.path, &[])), before);
}

/// Only the first of these commits follows a failure, and the later ones free pages within the file.
pub(crate) fn deletes_in_several_commits_free_a_full_disk() {
    for first_count in [2, 3, 5, 8, 13] {
        let disk = SmallDisk::mount("several", 4_096);
        let node = Process::start_with_data("a", "127.0.0.1:0", &disk.path, &[]);
        let keys = fill(&node, 50_000);
        let delete = |key: usize| change_durably(&node, "DELETE", &key.to_string(), None);
        // The disk is still full, so these deletes take effect without being saved.
        (0..first_count).for_each(|key| _ = delete(key));
        until("a durable write", || write_durably(&node, "after", 10).then_some(()));
        for key in first_count..keys {
            until("a durable delete", || delete(key).then_some(()));
        }
        let saved_count = fill(&node, 50_000) - 1;
        assert!(saved_count >= 10, "{saved_count} of {keys} keys fit again, after {first_count}");
    }
}

pub(crate) fn history_leaves_the_last_space_to_the_store() {
    let disk = SmallDisk::mount("history", 4_096);
    let node = Process::start_with_data("a", "127.0.0.1:0", &disk.path, &[]);
    // Each overwrite moves the previous value to the history.
    for number in 0..100 {
        assert!(write_durably(&node, "busy", 50_000 + number), "write {number}");
        let history_bytes = disk.path.join("history.log").metadata().map_or(0, |file| file.len());
        // The reserve and the spare space take 1 MiB each.
        assert!(history_bytes <= 2 << 20, "{history_bytes} bytes after write {number}");
    }
    node.logged("failed to save the history").expect("the failure is logged");
}

pub(crate) fn failed_first_start_on_a_full_disk_leaves_no_damaged_file() {
    for free_kibibytes in [0, 4, 8, 12] {
        let disk = SmallDisk::mount("first", 256);
        let filler = disk.path.join("filler");
        std::fs::write(&filler, vec![0; (256 - free_kibibytes) * 1024]).expect("fill the disk");
        let data = disk.path.display().to_string();
        // Standard input is empty, so a node that starts stops immediately.
        let run =
            ["run", "--name", "a", "--listen", "127.0.0.1:0", "--data-dir", &data, "--until-stdin-ends"];
        let first = text(&output(&run).stderr);
        assert!(first.contains("No space left"), "{free_kibibytes} KiB free: {first}");
        std::fs::remove_file(filler).expect("remove the filler");
        let second = output(&run);
        let log = text(&second.stderr);
        assert!(second.status.success(), "{free_kibibytes} KiB free: {log}");
        assert!(!log.contains("damaged"), "{free_kibibytes} KiB free: {log}");
    }
}

pub(crate) fn sigterm_exits_with_1_only_if_changes_remain_unsaved() {
    for is_space_freed in [false, true] {
        let disk = SmallDisk::mount("unsaved", 1_024);
        let filler = disk.path.join("filler");
        std::fs::write(&filler, vec![0; 700 * 1024]).expect("fill the disk");
        let mut command = crate::rumormill(&[]);
        command.env("RUMORMILL_DRAIN_MS", "0").env("RUMORMILL_DATA_DIR", &disk.path);
        let mut node = Process::start_by(command, "a", "127.0.0.1:0", &[]);
        fill(&node, 50_000);
        if is_space_freed {
            std::fs::remove_file(filler).expect("remove the filler");
        }
        assert_eq!(exit_code_after_sigterm(&mut node), Some(i32::from(!is_space_freed)));
    }
}
