//! The state directory of a named and an unnamed node that were killed.

use super::data::fixture;
use super::empty_directory;
use crate::commands::{Process, free_ports, rumormill};
use rumormill_testkit::cluster::use_default_cluster;
use std::fs;
use std::process::Command;

#[test]
fn nodes_find_their_default_directories() {
    use_default_cluster();
    let home = empty_directory("state-directory");
    let mut tar = Command::new("tar");
    tar.arg("-xpzf").arg(fixture("0.8.0/state-directory.tar.gz")).current_dir(&home);
    assert!(tar.status().expect("failed to start tar").success());
    let state = home.join("state/rumormill");

    for (name, released_port) in [(Some("keeper"), "7790"), (None, "7791")] {
        let listen = free_ports(1);
        let mut command = rumormill(&["run", "--listen", &listen]);
        command.env("STATE_DIRECTORY", &state).env_remove("RUMORMILL_IN_MEMORY");
        if let Some(name) = name {
            command.args(["--name", name]);
        } else {
            // Another program may use the released port.
            let (_, port) = listen.rsplit_once(':').expect("the address has a port");
            let directory = |port| state.join(format!("rumormill/port-{port}"));
            fs::rename(directory(released_port), directory(port)).expect("the directory exists");
        }
        let mut node = Process::spawn(&mut command, &listen, &home.join(format!("{released_port}.log")))
            .expect("failed to start the node");
        node.wait_until_ready().expect("the node starts");
        assert_eq!(node.request(&["get", "port"])["value"], released_port);
        assert_eq!(node.request(&["history", "port"])["versions"][0]["value"], released_port);
        assert_eq!(node.request(&["service", "list"])["services"][0]["port"], 5432);
    }
}
