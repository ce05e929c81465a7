//! A node whose file system is frozen, like a network volume that has stalled.

use crate::{Process, Running, data_directory, durable, free_ports, succeeds, text, until};
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// Mounts an image, and passes each line of its input to `fsfreeze`. It thaws the file system when the input ends.
const HOLDER: &str = r#"truncate -s 32M image && mkfs.ext4 -q image && mount -o loop image disk || exit
    echo
    while read -r option; do fsfreeze "$option" disk && echo || break; done
    fsfreeze --unfreeze disk 2> /dev/null"#;

/// An ext4 file system in a private mount namespace.
struct Volume {
    holder: Running,
    /// The mount point, as seen from outside the namespace.
    path: PathBuf,
}

impl Volume {
    fn mount() -> Self {
        let directory = data_directory("stalled");
        std::fs::create_dir_all(directory.join("disk")).expect("create the mount point");
        let mut command = Command::new("unshare");
        command
            .args(["--mount", "sh", "-c", &format!("PATH=$PATH:/usr/sbin; {HOLDER}")])
            .current_dir(&directory);
        let holder = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("run `unshare`");
        let path = format!("/proc/{}/root{}/disk", holder.id(), directory.display()).into();
        let mut volume = Self { holder: Running(holder), path };
        volume.wait_for_confirmation();
        volume
    }

    fn fsfreeze(&mut self, option: &str) {
        writeln!(self.holder.0.stdin.as_mut().expect("piped"), "{option}").expect("the holder is running");
        self.wait_for_confirmation();
    }

    fn wait_for_confirmation(&mut self) {
        let output = BufReader::new(self.holder.0.stdout.as_mut().expect("piped"));
        output.lines().next().expect("the step succeeds").expect("a line");
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        // This closes the input. A process that writes to a frozen file system cannot be killed.
        let _ = self.holder.0.wait();
    }
}

fn curl(arguments: &[&str]) -> String {
    let mut command = Command::new("curl");
    command.args(["--silent", "--noproxy", "*", "--max-time", "14", "--write-out", " HTTP %{http_code}"]);
    text(&command.args(arguments).output().expect("run curl").stdout)
}

pub(crate) fn stalled_disk_is_reported_and_no_request_waits_forever() {
    let volume = Volume::mount();
    let consul = free_ports(1);
    let node =
        Process::start_with_data("a", "127.0.0.1:0", &volume.path.join("data"), &["--consul", &consul]);
    // After a failure, the volume must be dropped before the node.
    let mut volume = volume;
    let body = json!({ "value": 1 });
    let write_durably = || durable::change(&node, "PUT", "k", Some(&body));
    let authorization = format!("Authorization: Bearer {}", succeeds(&["token", "--role", "admin"]).trim());
    let get = |path: &str| curl(&["--header", &authorization, &format!("{}{path}", node.url)]);
    let status = || succeeds(&["status", "--url", &node.url]);
    until("readiness", || get("/readyz").ends_with("HTTP 200").then_some(()));

    volume.fsfreeze("--freeze");
    let error = write_durably().expect_err("the disk has stalled").body;
    assert!(error.contains("the write was applied"), "{error}");
    assert!(error.contains("a commit has taken more than 5 s"), "{error}");
    let register = format!("http://{consul}/v1/agent/service/register");
    let response =
        curl(&["--header", &authorization, "--request", "PUT", "--data", r#"{"Name": "web"}"#, &register]);
    assert!(response.contains("a commit has taken more than 5 s"), "{response}");
    let error = write_durably().expect_err("the disk is still stalled").body;
    assert!(error.contains("nothing was written"), "{error}");
    node.logged("the disk has stalled").expect("the fault is logged");
    assert!(status().contains("[critical] The disk of a is failing"), "{}", status());
    assert!(get("/metrics").contains("rumormill_disk_stalled 1"));
    for probe in ["/healthz", "/readyz?complete"] {
        assert!(get(probe).ends_with("HTTP 200"), "{probe}");
    }

    volume.fsfreeze("--unfreeze");
    until("the end of the incident", || status().contains("incident  none").then_some(()));
    assert!(get("/metrics").contains("rumormill_disk_stalled 0"));
    write_durably().expect("the disk responds again");
}
