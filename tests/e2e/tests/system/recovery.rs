//! The procedures for copies of a data directory in `docs/reference/storage.md`.

use crate::machines::{Node, add_machine, in_namespace, recipe, run, shell};
use crate::text;

const TEST_NODE: &str = "--cluster try --url http://127.0.0.1:7799";

fn address(number: u8) -> String {
    format!("203.0.113.1{number}")
}

/// Returns the arguments with which a command reaches the node of a machine.
fn at(number: u8) -> String {
    format!("--url http://{}:7700", address(number))
}

fn start_production_node(number: u8) -> Node {
    let name = format!("n{number}");
    let command =
        "rumormill run --data-dir data --listen $ADDRESS:7700 --join http://203.0.113.11:7700 --drain-ms 0";
    Node::spawn(&name, &name, &address(number), command)
}

/// Starts three nodes that have a counter and a register.
fn start_production() -> [Node; 3] {
    let nodes = [1, 2, 3].map(|number| {
        add_machine(&format!("n{number}"), "internet", &address(number));
        start_production_node(number)
    });
    nodes[0].wait_for_output(&format!("members {}", at(1)), "alive", 3);
    nodes[0].run(&format!("incr orders 100 {}", at(1)));
    nodes[0].run(&format!("set db production {}", at(1)));
    for (number, node) in (1..).zip(&nodes) {
        node.wait_for_output(&format!("get db {}", at(number)), "production", 1);
    }
    nodes
}

fn stop(mut node: Node) {
    node.running.stop().expect("the node exits");
}

pub(crate) fn copy_of_a_data_directory_does_not_reach_production() {
    in_namespace("recovery::copy_of_a_data_directory_does_not_reach_production", || {
        let [first, _second, third] = start_production();
        stop(third);
        run("mkdir inspection; cp -a n3/data inspection/copy");
        let refusal =
            shell("rumormill run --data-dir inspection/copy --cluster try").output().expect("a shell");
        assert!(text(&refusal.stderr).contains("add --adopt-data"), "{refusal:?}");
        let copy = Node::spawn("inspection", "n3", "", recipe("Open the copy"));
        copy.wait_for_output(&format!("get db {TEST_NODE}"), "production", 1);
        copy.run(&format!("set db test {TEST_NODE}"));

        let third = start_production_node(3);
        first.run(&format!("set later arrived {}", at(1)));
        third.wait_for_output(&format!("get later {}", at(3)), "arrived", 1);
        assert_eq!(third.run(&format!("get db {}", at(3))), "production\n");
        assert!(!copy.log().contains("203.0.113."), "the copy has dialled its contacts: {}", copy.log());
    });
}

pub(crate) fn machines_from_an_image_join_under_their_own_names() {
    in_namespace("recovery::machines_from_an_image_join_under_their_own_names", || {
        let [first, _second, third] = start_production();
        stop(third);
        first.run(&format!("del db {}", at(1)));
        let clones = [4, 5].map(|number| {
            run(&format!("mkdir n{number}; cp -a n3/data n{number}/data"));
            Node::start("On each machine from the image", &format!("n{number}"), "internet", &address(number))
        });
        first.wait_for_output(&format!("members {}", at(1)), "alive", 4);
        for (number, clone) in (4..).zip(&clones) {
            clone.run(&format!("incr orders {}", at(number)));
        }
        for (number, clone) in (4..).zip(&clones) {
            clone.wait_for_output(&format!("get orders {}", at(number)), "102", 1);
            clone.wait_for_output(&format!("keys {}", at(number)), "production", 0);
        }
    });
}
