//! The recipe of `docs/configure/rollouts.md` on ten machines, in waves of 1, 3 and 6. An eleventh machine runs the commands.
//!
//! The test prints its recovery times, but does not assert them.

pub(crate) mod deaths;
pub(crate) mod restarts;
mod shop;

use crate::fixture::Group;
use crate::network::{Machine, Network};
use crate::output::Example;
use crate::{LIMIT, until, until_within};
use std::time::{Duration, SystemTime};

const GUIDE: &str = include_str!("../../../../../docs/configure/rollouts.md");

/// Wraps nginx. The validation of a configuration waits while the file `hold-check` is not empty.
const NGINX: &str = r#"#!/bin/sh -e
PATH=${PATH#*:}
while [ -s hold-check ]; do sleep 0.1; done
exec nginx "$@"
"#;

/// Wraps the reload. It appends each loaded configuration to `reloads`, and then waits while the file `hold` is not empty.
const RELOAD_NGINX: &str = r#"#!/bin/sh -e
PATH=${PATH#*:}
reload-nginx "$@"
cat nginx.conf >> reloads
while [ -s hold ]; do sleep 0.1; done
"#;

const START: &str = "rumormill rollout start shop/rules --service shop --waves 1,3,6 --soak 1s --yes";
const STATUS: &str = "rumormill rollout status shop/rules";
const SUCCESS: &str = "exit status: 0";

/// The second wave must start within this time.
const DEADLINE: Duration = Duration::from_secs(25);

struct Fleet<'a> {
    servers: Vec<Machine<'a>>,
    operator: Machine<'a>,
}

pub(crate) fn ten_nginx_machines_commit_good_values_and_revert_bad_ones() {
    let network = Network::new("nginx-rollouts");
    let servers = (1..=10).map(|number| network.add_machine(number)).collect();
    let fleet = Fleet { servers, operator: network.add_machine(11) };
    let _processes = fleet.start_servers();

    let operator_node = start_node(&fleet.operator, "{}");
    good_value_commits(&fleet);
    bad_value_reaches_one_machine(&fleet);
    isolated_participant_stops_the_third_wave(&fleet, &network);

    let outcome = fleet.start_and_kill_operator("return 200 three;", operator_node);
    assert!(outcome.ends_with(SUCCESS), "{outcome}");
    fleet.wait_until_all_run("200 three");

    let outcome = fleet.start_and_kill_operator("return 500;", start_node(&fleet.operator, "{}"));
    assert!(outcome.contains("the health check failed on web01"), "{outcome}");
    fleet.wait_until_all_run("200 three");
    fleet.servers[0].wait_for("rumormill service list", "web01  up");
    assert_eq!(fleet.servers_that_ran("return 500"), ["web01"]);
}

fn good_value_commits(fleet: &Fleet) {
    fleet.wait_until_ready();
    let outcome = run_example("A good value", &fleet.operator);
    assert!(outcome.ends_with(SUCCESS), "{outcome}");
    for server in &fleet.servers {
        server.wait_for("rumormill get shop/rules", "200 two");
    }
    fleet.wait_until_all_run("200 two");
    assert_eq!(fleet.servers_that_ran("200 one"), [""; 0], "the commit must not bring back the old value");
}

fn bad_value_reaches_one_machine(fleet: &Fleet) {
    let started = SystemTime::now();
    let outcome = run_example("A bad value", &fleet.operator);
    let (_, error) = outcome.split_once("the health check failed on web01").expect(&outcome);
    assert!(error.contains("503"), "{outcome}");
    assert!(error.ends_with("exit status: 1"), "{outcome}");
    fleet.servers[0].wait_for("rumormill service list", "web01  up");
    println!("healthy again {:.2?} after the start of the command", started.elapsed().unwrap_or_default());
    fleet.wait_until_all_run("200 two");
    assert_eq!(fleet.servers_that_ran("return 503"), ["web01"]);
}

fn isolated_participant_stops_the_third_wave(fleet: &Fleet, network: &Network) {
    fleet.wait_until_ready();
    let isolated = &fleet.servers[2];
    isolated.write("hold", "yes");
    // Each node's deadline is later than this one.
    let deadline = SystemTime::now() + DEADLINE;
    let _command =
        fleet.operator.spawn(&format!("{START} 'return 200 stalled;' --deadline {}s", DEADLINE.as_secs()));
    until("the second wave", || isolated.read("reloads").contains("stalled").then_some(()));
    network.configure("ip link set web03 nomaster");
    isolated.write("hold", "");
    until_within(DEADLINE + LIMIT, "the deadline", || fleet.all_run("200 two").then_some(()));
    println!("all files restored {:.2?} after the deadline", deadline.elapsed().unwrap_or_default());
    fleet.operator.wait_for(STATUS, "when the deadline expired");
    network.configure("ip link set web03 master lan");
    fleet.wait_until_ready();
    assert_eq!(fleet.servers_that_ran("stalled"), ["web01", "web02", "web03", "web04"]);
}

impl Fleet<'_> {
    fn start_servers(&self) -> Vec<Group> {
        let configuration = recipe("node.yaml");
        let mut processes: Vec<_> =
            self.servers.iter().map(|server| start_node(server, &configuration)).collect();
        self.servers[0].wait_for(&recipe("On any machine"), SUCCESS);
        for server in &self.servers {
            server.write("nginx", NGINX);
            server.write("reload-nginx", RELOAD_NGINX);
            server.wait_for("rumormill get shop/rules", "200 one");
            processes.push(server.spawn(&format!(
                "chmod +x nginx reload-nginx; PATH=$PWD:$PATH\n{}",
                recipe("On each machine")
            )));
        }
        processes
    }

    /// Waits until a rollout could start with all ten participants.
    #[track_caller]
    fn wait_until_ready(&self) {
        let script =
            format!("{START} x --dry-run > preview; grep -o 'web[0-9]' preview | wc -l | sed 's/^/ready: /'");
        until_within(4 * LIMIT, "ten ready participants", || {
            self.operator.run(&script).contains("ready: 10").then_some(())
        });
    }

    /// Kills the command and its node as soon as the plan has replicated. Returns the outcome on another node.
    fn start_and_kill_operator(&self, value: &str, operator_node: Group) -> String {
        self.wait_until_ready();
        let first = &self.servers[0];
        // Nothing is applied before the kill.
        first.write("hold-check", "yes");
        let command = self.operator.spawn(&format!("{START} '{value}' --deadline 2m"));
        first.wait_for(STATUS, value);
        drop(command);
        drop(operator_node);
        first.write("hold-check", "");
        first.run(&format!("{STATUS} --follow"))
    }

    /// Returns `true` if every configuration contains `part`, and is the last one that nginx has loaded.
    fn all_run(&self, part: &str) -> bool {
        self.servers.iter().all(|server| {
            let configuration = server.read("nginx.conf");
            configuration.contains(part) && server.read("reloads").ends_with(&configuration)
        })
    }

    #[track_caller]
    fn wait_until_all_run(&self, part: &str) {
        until(&format!("all servers to run {part:?}"), || self.all_run(part).then_some(()));
    }

    fn servers_that_ran(&self, part: &str) -> Vec<&str> {
        let servers = self.servers.iter().filter(|server| server.read("reloads").contains(part));
        servers.map(|server| server.name.as_str()).collect()
    }
}

fn start_node(machine: &Machine, configuration: &str) -> Group {
    let Machine { name, address, .. } = machine;
    machine.write("node.yaml", configuration);
    let join = if name == "web01" { "" } else { "--join http://203.0.113.1:7700" };
    machine.spawn(&format!(
        "exec rumormill run --config node.yaml --name {name} --data-dir data --listen 0.0.0.0:7700 \
         --advertise http://{address}:7700 {join}"
    ))
}

/// Runs a block of the guide, and compares its output. Returns the result of [`Machine::run`].
fn run_example(comment: &str, machine: &Machine) -> String {
    let example = Example::find(GUIDE, comment);
    let outcome = machine.run(&shorten_times(&example.script));
    let (output, _status) = outcome.rsplit_once('\n').expect(&outcome);
    example.assert_output(output);
    outcome
}

/// Returns the code block of the guide that starts with `comment`, with shorter times.
fn recipe(comment: &str) -> String {
    let (_, rest) = GUIDE.split_once(&format!("\n# {comment}\n")).expect("the guide has that block");
    let (block, _) = rest.split_once("```").expect("the block ends");
    shorten_times(block)
}

fn shorten_times(script: &str) -> String {
    script.replace("--soak 10s", "--soak 1s --deadline 2m")
}
