//! Processes that run as PID 1, as another user, or with mounted files.

use crate::fixture::Fixture;
use crate::{Process, data_directory, home, program, signal, until};
use rustix::process::Signal;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::process::Command;

/// The check's shell is killed when it times out, which orphans its two children.
pub(crate) fn node_as_pid_1_reaps_orphans_and_handles_signals() {
    let directory = data_directory("pid-1");
    fs::create_dir_all(&directory).expect("create the directory");
    let check = "{command: [sh, -c, 'echo >> runs; sleep 5 | cat'], interval_ms: 200, timeout_ms: 100}";
    fs::write(directory.join("node.yaml"), format!("services: [{{name: slow, check: {check}}}]"))
        .expect("write the file");
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--pid", "--fork", "--mount-proc", "--kill-child"]).arg(program());
    command.current_dir(&directory).env("XDG_CONFIG_HOME", home());
    let mut node =
        Process::start_by(command, "init", "127.0.0.1:0", &["--config", "node.yaml", "--drain-ms", "0"]);
    let init = children(node.running.0.id())[0];

    until("ten checks", || fs::read(directory.join("runs")).ok().filter(|runs| runs.len() >= 10));
    until("the orphans to be reaped", || (children(init).len() == 1).then_some(()));
    signal(Signal::TERM, init);
    let status = until("the node to exit", || node.running.0.try_wait().expect("poll the process"));
    assert_eq!(status.code(), Some(0));
}

/// Returns the children of a process, including zombies.
fn children(parent: u32) -> Vec<u32> {
    let pids = fs::read_dir("/proc")
        .expect("list processes")
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    let line = format!("\nPPid:\t{parent}\n");
    pids.filter(|pid| {
        fs::read_to_string(format!("/proc/{pid}/status")).is_ok_and(|status| status.contains(&line))
    })
    .collect()
}

/// bitnami/charts #27860: each deployment runs as a different user, with access to the data through a shared
/// group.
pub(crate) fn data_that_another_user_shares_with_the_group_opens() {
    // The other user may not have access to the build directory.
    let temporary = tempfile::tempdir().expect("a temporary directory");
    let directory = temporary.path();
    let data = directory.join("data");
    let copy = directory.join("rumormill");
    // If this process wrote the copy, a child that another test is starting could inherit the open file, and running
    // the copy would fail with ETXTBSY.
    assert!(Command::new("cp").arg(program()).arg(&copy).status().expect("run `cp`").success());
    let owner = 3001;
    let other = 3002;
    let group = 2000;
    // Runs a node as this user, and returns the key's value before it is overwritten.
    let replace = |user: u32, value: &str| {
        let mut command = Command::new(&copy);
        command.uid(user).gid(group).current_dir(directory).env("XDG_CONFIG_HOME", directory);
        let mut node = Process::start_by(command, "a", "127.0.0.1:0", &["--insecure", "--data-dir", "data"]);
        let before = node.request(&["keys", "--insecure"])["keys"][0]["value"]
            .as_str()
            .and_then(|value| value.parse::<u64>().ok());
        node.request(&["set", "k", value, "--insecure"]);
        signal(Signal::INT, node.running.0.id());
        assert!(node.running.0.wait().expect("wait for the node").success());
        before
    };
    assert_eq!(replace(0, "1"), None);
    let files = fs::read_dir(&data).expect("list the data").map(|entry| entry.expect("an entry").path());
    for path in files.chain([data.clone()]) {
        let mode = if path.is_dir() { 0o770 } else { 0o660 };
        fs::set_permissions(&path, Permissions::from_mode(mode)).expect("set permissions");
        chown(&path, Some(owner), Some(group)).expect("change the owner");
    }
    assert_eq!(replace(other, "2"), Some(1));
    assert_eq!(replace(0, "3"), Some(2));
}

pub(crate) fn error_for_a_mounted_output_file_names_a_remedy_that_works() {
    let fixture = Fixture::new("mounted-output", "");
    fixture.run("echo old >outside; touch hosts; echo new >t");
    let mounted =
        |command| format!("unshare --map-root-user --mount sh -ec 'mount --bind outside hosts; {command}'");
    for part in ["is a mount point", "--exec cp"] {
        fixture.fails(&mounted("rumormill render t hosts --once"), 1, part);
    }
    assert_eq!(fixture.read("outside"), "old\n");
    fixture.run(&mounted("rumormill render t copy --once --exec cp copy hosts"));
    assert_eq!(fixture.read("outside"), "new\n");
}
