//! Runs the recipe in `docs/reference/consul.md`. Only its addresses are replaced, with loopback addresses and free ports.

use crate::http::Client;
use crate::outside::{directory, run, without_user_settings};
use crate::servers::Server;
use rumormill_testkit::Guard;
use rumormill_testkit::testing::{free_ports, shell_command};
use rustix::process::{Pid, Signal, kill_process_group};
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

const MANUAL: &str = include_str!("../../../../docs/reference/consul.md");

/// One of the recipe's machines, with its node, Traefik, Prometheus and backend. Dropping it kills all of them.
pub(crate) struct Machine {
    pub(crate) traefik: Client,
    pub(crate) prometheus: Client,
    pub(crate) backend: Server,
    directory: PathBuf,
    addresses: BTreeMap<&'static str, String>,
    shell: Guard,
}

/// Returns the recipe's code blocks: three files, the start script, and the script that writes a key.
fn code_blocks() -> [&'static str; 5] {
    let section = MANUAL.split("\n## ").find(|section| section.starts_with("Recipe")).expect("the recipe");
    let blocks =
        section.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').expect("lines").1);
    blocks.collect::<Vec<_>>().try_into().expect("five code blocks")
}

pub(crate) fn start() -> [Machine; 2] {
    let nodes = [free_ports(1), free_ports(1)];
    [0, 1].map(|own| Machine::start(&format!("recipe-{own}"), &nodes[own], &nodes[1 - own]))
}

impl Machine {
    fn start(name: &str, own: &str, other: &str) -> Self {
        let directory = directory(name);
        let backend = Server::backend("127.0.0.1:0");
        let [consul, traefik, prometheus] = [(); 3].map(|()| free_ports(1));
        let addresses = BTreeMap::from([
            ("0.0.0.0:7700", own.to_owned()),
            ("10.0.0.1:7700", own.to_owned()),
            ("10.0.0.2:7700", other.to_owned()),
            ("10.0.0.1:8080", backend.address.to_string()),
            ("port: 8080", format!("port: {}", backend.address.port())),
            ("127.0.0.1:8500", consul),
            ("10.0.0.1:8000", traefik.clone()),
            ("127.0.0.1:9090", prometheus.clone()),
        ]);
        let [node_file, traefik_file, prometheus_file, script, _] =
            code_blocks().map(|block| localize(block, &addresses));
        for (file, text) in
            [("node.yaml", node_file), ("traefik.yml", traefik_file), ("prometheus.yml", prometheus_file)]
        {
            fs::write(directory.join(file), text).expect("a file");
        }
        let shell = Guard::start_in(shell(&script).process_group(0), &directory);
        let traefik = Client::new(&traefik).with_host("shop.example");
        let prometheus = Client::new(&prometheus);
        Self { traefik, prometheus, backend, directory, addresses, shell }
    }

    /// Runs the recipe's last script, and returns its output.
    pub(crate) fn write_key(&self) -> String {
        run(shell(&localize(code_blocks()[4], &self.addresses)).current_dir(&self.directory))
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        // All processes in the group may have exited already.
        let _ = kill_process_group(Pid::from_child(&self.shell.running.0), Signal::KILL);
    }
}

fn localize(text: &str, addresses: &BTreeMap<&str, String>) -> String {
    let text = addresses.iter().fold(text.to_owned(), |text, (written, local)| text.replace(written, local));
    assert!(!text.contains("10.0.0."), "the recipe has an address that this test does not replace:\n{text}");
    text
}

/// Returns a shell that finds the binary and a cluster key.
fn shell(script: &str) -> Command {
    let mut command = without_user_settings(shell_command());
    command.args(["-ec", script]);
    command
}
