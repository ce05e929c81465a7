//! The epoch, the bundles of formats 2 and 3, and the leaves of a restored hub, and the files of one leaf.

use super::data::{assert_has_released_fields, backup, data_directory, fixture, json_fixture};
use super::empty_directory;
use crate::commands::{Process, free_ports, output, shell_command, text, until};
use crate::support::plain_node;
use rumormill_testkit::cluster::use_default_cluster;
use rumormill_testkit::fixture::Group;
use serde_json::{Value, json};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

/// The releases that have leaves.
const RELEASES: [&str; 4] = ["0.5.0", "0.6.0", "0.7.0", "0.8.0"];

/// A copy of the released files for one test.
struct Fleet {
    version: &'static str,
    test: &'static str,
    /// It contains the sources `marked` and `large`, and the link `live` of the leaf's `sync`.
    directory: PathBuf,
    hub_address: String,
}

impl Fleet {
    fn unpack(version: &'static str, test: &'static str) -> Self {
        let directory = empty_directory(&format!("fleet-{test}-{version}"));
        let fleet = Self { version, test, directory, hub_address: free_ports(1) };
        let archive = fixture(&format!("{version}/fleet/directories.tar.gz"));
        // The directory is the root of a repository, so that this project's ignore rules do not apply.
        fleet.run(&format!("mkdir .git; tar -xpzf '{archive}'"));
        fleet
    }

    fn data(&self, node: &str) -> PathBuf {
        data_directory(&format!("{}/fleet/{node}", self.version), self.test)
    }

    /// Returns the path of a private copy of a file, in which this test's hub replaces the released one.
    fn secret_file(&self, name: &str) -> String {
        let released = fixture(&format!("{}/fleet/{name}", self.version));
        let content = fs::read_to_string(released).expect("the file exists");
        let path = self.directory.join(name);
        fs::write(&path, content.replace("127.0.0.1:7790", &self.hub_address))
            .expect("failed to write the file");
        fs::set_permissions(&path, Permissions::from_mode(0o600)).expect("failed to restrict the file");
        path.display().to_string()
    }

    fn start_hub(&self) -> Process {
        let key = self.secret_file("test-fleet-key");
        Process::start_with_data("keeper", &self.hub_address, &self.data("hub"), &["--fleet-key-file", &key])
    }

    fn start_leaf(&self) -> Process {
        let file = self.secret_file("till.leaf");
        let config = self.directory.join("leaf.yaml").display().to_string();
        fs::write(&config, "services: [{name: shop, check: {command: ['true'], interval_ms: 200}}]")
            .expect("failed to write the configuration");
        Process::start_with_data(
            "till",
            "127.0.0.1:0",
            &self.data("leaf"),
            &["--leaf", &file, "--config", &config],
        )
    }

    #[track_caller]
    fn run(&self, script: &str) {
        let result = shell_command().args(["-ec", script]).current_dir(&self.directory).output();
        let result = result.expect("failed to run the shell");
        assert!(result.status.success(), "{script}: {result:?}");
    }

    /// Returns the content of a file, or an empty string if it is missing.
    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.directory.join(file)).unwrap_or_default()
    }

    /// Installs both bundles from `node`, and compares them with their sources.
    fn assert_serves_bundles(&self, node: &Process) {
        for (name, format) in [("marked", 2), ("large", 3)] {
            self.run(&format!("rumormill sync shop/{name} {name}-copy --once --url {}", node.url));
            assert_eq!(node.request(&["get", &format!("shop/{name}")])["value"]["bundle"], format);
            self.run(&format!("diff -r -x color -x color.j2 {name}/ {name}-copy/"));
            assert_eq!(self.read(&format!("{name}-copy/color")), "blue\n");
            let secret =
                fs::metadata(self.directory.join(format!("{name}-copy/secret"))).expect("the file exists");
            assert_eq!(secret.permissions().mode() & 0o777, 0o600, "{name}");
        }
    }
}

fn released(version: &str, file: &str) -> Value {
    json_fixture(&format!("{version}/fleet/{file}"))
}

/// Asserts that the hub has the released keys, chunks, grants and removals.
fn assert_has_released_backup(version: &str, hub: &Process) {
    let printed = until("the hub to serve a backup", || {
        let result = output(&["backup", "--url", &hub.url]);
        result.status.success().then(|| text(&result.stdout))
    });
    let lines: Vec<Value> =
        printed.lines().map(|line| serde_json::from_str(line).expect("each line is JSON")).collect();
    assert_has_released_fields(&json!(lines), &json!(backup(&format!("{version}/fleet"))));
}

#[test]
fn hub_serves_bundles_that_match_their_sources() {
    use_default_cluster();
    for version in RELEASES {
        let fleet = Fleet::unpack(version, "bundles");
        let hub = fleet.start_hub();
        assert_has_released_backup(version, &hub);
        fleet.assert_serves_bundles(&hub);
        for name in ["marked", "large"] {
            fleet.run(&format!(
                "rumormill deploy diff shop/{name} {name} --private secret --literal other.j2 --url {}",
                hub.url
            ));
        }
    }
}

#[test]
fn hub_keeps_the_grant_and_the_report_of_an_offline_leaf() {
    use_default_cluster();
    for version in RELEASES {
        let hub = Fleet::unpack(version, "reports").start_hub();
        let leaves = hub.request(&["leaf", "list"]);
        for field in ["name", "id", "grant"] {
            assert_eq!(
                leaves["leaves"][0][field],
                released(version, "leaves.json")["leaves"][0][field],
                "{field}"
            );
        }
        let current = hub.request(&["deploy", "status", "shop/large"]);
        let inventory = released(version, "inventory.json");
        assert_eq!(current["version"], inventory["version"]);
        for field in ["node", "service", "path", "state", "version", "revision", "is_leaf"] {
            assert_eq!(current["machines"][0][field], inventory["machines"][0][field], "{field}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rollback_finds_the_chunks_of_the_first_revision() {
    use_default_cluster();
    for version in RELEASES {
        let fleet = Fleet::unpack(version, "rollback");
        // Unlike the binary, the library accepts a retention period that the fixture never outlives.
        let century = Duration::from_secs(100 * 365 * 24 * 3_600);
        let builder = plain_node().name("keeper").insecure().history_retention(century);
        let node = builder.data_dir(fleet.data("hub")).start().await.expect("the node starts");
        fleet.run(&format!("rumormill deploy rollback shop/large --yes --insecure --url {}", node.url()));
        fleet.run(&format!("rumormill sync shop/large first --once --insecure --url {}", node.url()));
        assert_eq!(fleet.read("first/state"), "one\n");
    }
}

#[test]
fn epoch_holds_back_a_node_with_older_data() {
    use_default_cluster();
    for version in RELEASES {
        let hub = Fleet::unpack(version, "epoch").start_hub();
        assert_eq!(hub.request(&["held"])["restored_us"], released(version, "held.json")["restored_us"]);
        let data = data_directory("0.4.0", "epoch");
        let _old =
            Process::start_with_data("old", "127.0.0.1:0", &data, &["--adopt-data", "--join", &hub.url]);
        until("the hub to hold back the node", || {
            (hub.request(&["held"])["nodes"][0]["node"] == "old").then_some(())
        });
        assert_has_released_backup(version, &hub);
    }
}

#[test]
fn leaf_serves_its_bundles_without_a_hub() {
    use_default_cluster();
    for version in RELEASES {
        let fleet = Fleet::unpack(version, "offline");
        fleet.assert_serves_bundles(&fleet.start_leaf());
    }
}

#[test]
fn leaf_reconnects_and_sync_continues_in_its_directory() {
    use_default_cluster();
    for version in RELEASES {
        let fleet = Fleet::unpack(version, "reconnect");
        let hub = fleet.start_hub();
        let leaf = fleet.start_leaf();
        assert_eq!(fleet.read("live/color"), "blue\n");
        hub.request(&["set", "shop/color", "red"]);
        let script = format!("exec rumormill sync shop/large live --service shop --url {}", leaf.url);
        let _sync = Group::spawn(shell_command().args(["-c", &script]).current_dir(&fleet.directory))
            .expect("failed to start `sync`");
        until("the leaf to render the new value", || (fleet.read("live/color") == "red\n").then_some(()));
    }
}

#[test]
fn removed_leaf_stays_removed() {
    use_default_cluster();
    for version in RELEASES {
        let fleet = Fleet::unpack(version, "removed");
        let _hub = fleet.start_hub();
        let file = fleet.secret_file("removed.leaf");
        let leaf = Process::start_with_data(
            "removed",
            "127.0.0.1:0",
            &fleet.directory.join("data"),
            &["--leaf", &file],
        );
        until("the hub to reject the leaf", || {
            let status = output(&["status", "--url", &leaf.url]);
            text(&status.stdout).contains("the leaf has been removed").then_some(())
        });
    }
}

#[test]
fn backup_restores_chunks_and_leaves() {
    use_default_cluster();
    for version in RELEASES {
        let fleet = Fleet::unpack(version, "backup");
        let key = fleet.secret_file("test-fleet-key");
        let hub = Process::start("new", &fleet.hub_address, &["--fleet-key-file", &key]);
        let restored = hub.request(&["restore", &fixture(&format!("{version}/fleet/backup.jsonl"))]);
        assert_eq!(restored["admitted_leaves"], json!(["till"]));
        assert_has_released_backup(version, &hub);
        fleet.assert_serves_bundles(&hub);
    }
}
