//! The procedures of `docs/operate/backups.md`.

use crate::machines::{Node, add_machine, example, in_namespace, recipe, run, run_on_machine, shell};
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

pub(crate) fn tests_of_a_backup_and_of_a_copy_do_not_reach_production() {
    in_namespace("recovery::tests_of_a_backup_and_of_a_copy_do_not_reach_production", || {
        let [first, _second, third] = start_production();
        first.run(&format!("backup {} > all.jsonl", at(1)));
        let test = Node::spawn("test", "n1", "", recipe("Start a node for the test"));
        test.wait_for_output(&format!("members {TEST_NODE}"), "alive", 1);
        example("Restore the backup, and list its keys").check(|script| run_on_machine("n1", script));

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

pub(crate) fn old_machine_does_not_change_a_rebuilt_cluster() {
    in_namespace("recovery::old_machine_does_not_change_a_rebuilt_cluster", || {
        let [first, second, third] = start_production();
        stop(third);
        first.run(&format!("del db {}", at(1)));
        first.run(&format!("backup {} > all.jsonl", at(1)));
        drop([first, second]);
        run("rm -r n1/data n2/data");

        let rebuild = |number: u8| {
            let name = format!("n{number}");
            Node::spawn(
                &name,
                &name,
                &address(number),
                recipe("On each machine, with an empty data directory"),
            )
        };
        let rebuilt = [1, 2].map(rebuild);
        rebuilt[0].wait_for_output(&format!("members {}", at(1)), "alive", 2);
        run_on_machine("n1", recipe("On one machine"));

        let old = start_production_node(3);
        example("List the held nodes, on any member of the rebuilt cluster")
            .check_eventually(|script| run_on_machine("n2", script));
        old.wait_for_output(&format!("status {}", at(3)), "[critical]", 1);
        assert_eq!(old.run(&format!("get db {}", at(3))), "production\n");

        run_on_machine("n2", recipe("Replace their data with the cluster's"));
        rebuilt[0].wait_for_output(&format!("members {}", at(1)), "alive", 3);
        for (number, node) in [(1, &rebuilt[0]), (3, &old)] {
            assert_eq!(node.run(&format!("get orders {}", at(number))), "100\n");
            assert!(!node.run(&format!("keys {}", at(number))).contains("production"));
        }
        old.wait_for_log("saved this node's old data");
        assert!(run("cat n3/data/discarded-*.jsonl").contains("production"));
    });
}
