//! Sets up the three machines of `docs/operating.md`, and connects to them from a fourth.

use crate::examples::{blocks, spawn};
use crate::fixture::Group;
use crate::machines::{add_machine, directory, in_namespace, run, run_on_machine};
use crate::output::Example;
use std::fs;

const GUIDE: &str = include_str!("../../../../docs/operating.md");
const TROUBLESHOOTING: &str = include_str!("../../../../docs/operate/troubleshooting.md");
const UPGRADING: &str = include_str!("../../../../docs/operate/upgrading.md");

pub(crate) fn three_machines_form_a_named_cluster() {
    in_namespace("operating::three_machines_form_a_named_cluster", || {
        // The new key differs from the default one, so the commands work only if they read the node's file.
        run(&localize(script("rumormill keygen"), "laptop"));
        let _nodes = [start_node("a", "10.0.0.1"), start_node("b", "10.0.0.2"), start_node("c", "10.0.0.3")];
        let export = script("export RUMORMILL_NODE_CONFIG");
        let run_on_first = |script: &str| run_on_machine("a", &localize(&format!("{export}{script}"), "a"));
        Example::find(GUIDE, "rumormill members").check_eventually(run_on_first);
        Example::find(TROUBLESHOOTING, "rumormill status").check_eventually(run_on_first);
        Example::find(GUIDE, "/metrics").check_eventually(run_on_first);
        Example::find(UPGRADING, "rumormill status").check(run_on_first);

        add_machine("laptop", "internet", "10.0.0.9");
        Example::find(GUIDE, "rumormill dashboard")
            .check(|script| run_on_machine("laptop", &format!("cd laptop; {script}")));
    });
}

fn start_node(name: &str, address: &str) -> Group {
    add_machine(name, "internet", address);
    run(&format!("mkdir {name}; cp -p laptop/key {name}"));
    let configuration = localize(blocks(GUIDE, "yaml")[0], name)
        .replace("name: a", &format!("name: {name}"))
        .replace("advertise: http://10.0.0.1", &format!("advertise: http://{address}"));
    fs::write(directory().join(name).join("node.yaml"), configuration).expect("write the file");
    spawn(&format!("exec ip netns exec {name} {}", localize(script("rumormill run"), name)))
}

fn script(start: &str) -> &'static str {
    blocks(GUIDE, "sh")
        .into_iter()
        .find(|block| block.starts_with(start))
        .expect("the guide has that command")
}

/// Replaces the system's directories with the directory of a machine.
fn localize(text: &str, machine: &str) -> String {
    text.replace("/etc/rumormill", machine).replace("/var/lib/rumormill", &format!("{machine}/data"))
}
