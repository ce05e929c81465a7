//! The bundles, reports, checks and directories of a machine that lost power during a trial.

use super::data::{assert_has_released_fields, data_directory, fixture, json_fixture};
use crate::commands::{Process, succeeds, until};
use crate::support::plain_node;
use crate::support::request;
use rumormill_testkit::cluster::use_default_cluster;
use rumormill_testkit::fixture::Fixture;
use serde_json::Value;
use std::fs;
use std::io::Read;
use std::net::TcpListener;
use std::path::PathBuf;
use std::time::Duration;

/// The releases that have deployments.
const RELEASES: [&str; 5] = ["0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"];

fn released(version: &str, file: &str) -> Value {
    json_fixture(&format!("{version}/deployments/{file}"))
}

/// Returns the released data directory, and a listener that replaces the target of its gRPC check.
fn data_with_own_target(version: &str, test: &str) -> (PathBuf, TcpListener) {
    let target = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let port = target.local_addr().expect("the listener is bound").port();
    let data = data_directory(&format!("{version}/deployments"), test);
    let instances = fs::read_to_string(data.join("instances.json")).expect("the file exists");
    fs::write(data.join("instances.json"), instances.replace(":7790", &format!(":{port}")))
        .expect("failed to write the file");
    (data, target)
}

fn start_node(version: &str, test: &str) -> (Process, TcpListener) {
    let (data, target) = data_with_own_target(version, test);
    let flags = ["--config", &fixture(&format!("{version}/node.yaml"))];
    (Process::start_with_data("keeper", "127.0.0.1:0", &data, &flags), target)
}

/// Returns an empty node, and a directory with the sources `one` and `two`, and the link `trying`.
fn unpack_directories(version: &str, test: &str) -> Fixture {
    let machine = Fixture::new(&format!("released-{test}-{version}"), "");
    let archive = fixture(&format!("{version}/deployments/directories.tar.gz"));
    // The directory is the root of a repository, so that this project's ignore rules do not apply.
    machine.run(&format!("mkdir .git; tar -xpzf '{archive}'"));
    machine
}

#[test]
fn inventory_is_unchanged() {
    use_default_cluster();
    for version in RELEASES {
        let (node, _target) = start_node(version, "inventory");
        until("the service to be healthy", || {
            (node.request(&["service", "list", "shop"])["services"][0]["health"] == "up").then_some(())
        });
        let current = node.request(&["deploy", "status"])["deployments"].take();
        let mut inventory = released(version, "inventory.json")["deployments"].take();
        for (index, deployment) in inventory.as_array_mut().expect("a list").iter_mut().enumerate() {
            let machines = deployment.as_object_mut().expect("an object").remove("machines");
            assert_has_released_fields(
                &current[index]["machines"],
                &machines.expect("a deployment has machines"),
            );
        }
        assert_has_released_fields(&current, &inventory);
    }
}

#[test]
fn grpc_check_runs_again_and_rejected_check_stays() {
    use_default_cluster();
    for version in RELEASES {
        let (node, target) = start_node(version, "grpc");
        let services = released(version, "services.json")["services"].take();
        let legacy = node.request(&["service", "list", "legacy"])["services"][0].take();
        assert_eq!(legacy["health"], "down");
        assert_has_released_fields(&legacy["checks"], &services[0]["checks"]);

        assert_eq!(node.request(&["service", "list", "rpc"])["services"][0]["checks"][0]["kind"], "grpc");
        target.set_nonblocking(true).expect("the listener is open");
        let (mut connection, _) = until("the check to connect", || target.accept().ok());
        connection.set_nonblocking(false).expect("the connection is open");
        let mut preface = [0; 14];
        connection.read_exact(&mut preface).expect("the check sends a request");
        assert_eq!(&preface, b"PRI * HTTP/2.0");
    }
}

#[test]
fn sync_restores_the_good_bundle_without_a_node() {
    use_default_cluster();
    for version in RELEASES {
        let mut machine = unpack_directories(version, "restore");
        machine.node.running.kill();
        assert_eq!(machine.read("trying/state"), "two\n");
        let _sync = machine
            .spawn("exec rumormill sync shop/conf trying --service shop --exec cp trying/state loaded");
        machine.holds("loaded", "one\n");
        assert_eq!(machine.read("trying/color"), "blue\n");
        machine.run("test -x trying/link; cmp trying/link one/bin/run");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rollback_gives_the_first_bundle() {
    use_default_cluster();
    for version in RELEASES {
        let (data, _target) = data_with_own_target(version, "rollback");
        // Unlike the binary, the library accepts a retention period that the fixture never outlives.
        let century = Duration::from_secs(100 * 365 * 24 * 3_600);
        let builder = plain_node().name("keeper").insecure().history_retention(century);
        let node = builder.data_dir(&data).start().await.expect("the node starts");
        let read =
            async || request(&node, "GET", "/api/v1/keys/shop/conf", &[], "").await.json()["value"].take();
        assert_eq!(read().await, released(version, "two.json"));
        succeeds(&["rollback", "shop/conf", "--insecure", "--url", &node.url()]);
        assert_eq!(read().await, released(version, "one.json"));
    }
}

#[test]
fn same_files_have_the_same_digest() {
    use_default_cluster();
    for version in RELEASES {
        let machine = unpack_directories(version, "digest");
        for revision in ["one", "two"] {
            machine
                .run(&format!("rumormill deploy apply {revision} {revision} --service shop --create --yes"));
            let bundle = machine.node.request(&["get", revision])["value"].take();
            let released = released(version, &format!("{revision}.json"));
            assert_eq!(bundle["bundle"], released["bundle"], "{revision}");
            assert_eq!(bundle["digest"], released["digest"], "{revision}");
        }
    }
}

#[test]
fn stored_bundles_have_the_same_version() {
    use_default_cluster();
    for version in RELEASES {
        let node = Process::start("versions", "127.0.0.1:0", &[]);
        let inventory = released(version, "inventory.json");
        let machines = inventory["deployments"][1]["machines"].as_array().expect("a list");
        for revision in ["one", "two"] {
            node.request(&[
                "set",
                revision,
                &released(version, &format!("{revision}.json")).to_string(),
                "--value-json",
            ]);
            let machine =
                machines.iter().find(|machine| machine["revision"] == revision).expect("a machine runs it");
            assert_eq!(
                node.request(&["deploy", "status", revision])["version"],
                machine["version"],
                "{revision}"
            );
        }
    }
}
