//! Three machines on which a supervisor runs nginx, and a fourth that runs the operator's commands.

use super::{SUCCESS, recipe, start_node};
use crate::fixture::Group;
use crate::network::{Machine, Network};
use crate::{LIMIT, until_within};

pub(super) const START: &str = "rumormill rollout start shop/rules --service shop --waves 1,1,1 --yes";

pub(super) const FETCH: &str = "curl -sf --noproxy '*' http://127.0.0.1:8080/";

pub(super) const RELOAD: &str = "nginx -p . -c nginx.conf -s reload";

/// Starts nginx again two seconds after a stop, and sooner after a crash. Crashes it while it serves `crashes`.
const SUPERVISOR: &str = "
while :; do
  nginx -p . -c nginx.conf -g 'daemon off;' || true
  if [ -e crashed ]; then rm crashed; sleep 0.6; else sleep 2; fi
done &
while sleep 2; do
  if sh fetch | grep -q crashes; then touch crashed; nginx -p . -c nginx.conf -s stop || true; fi
done &";

pub(super) struct Shop<'a> {
    pub(super) servers: Vec<Server<'a>>,
    pub(super) operator: Machine<'a>,
    _operator_node: Group,
}

pub(super) struct Server<'a> {
    pub(super) machine: Machine<'a>,
    pub(super) processes: Vec<Group>,
}

impl<'a> Shop<'a> {
    /// Starts the machines. Their consumers run the script `command`, and their health checks have `check_settings`.
    pub(super) fn start(network: &'a Network, command: &str, check_settings: &str) -> Self {
        let configuration = recipe("node.yaml").replace("interval_ms: 1000", check_settings);
        let setup = recipe("On each machine");
        let (render_once, _) = setup.split_once("nginx -p").expect("the recipe starts nginx");
        let consumer = "rumormill render nginx.j2 nginx.conf --staged shop --exec sh -e apply";
        let mut servers = Vec::new();
        for number in 1..=3 {
            let machine = network.add_machine(number);
            let node = start_node(&machine, &configuration);
            if number == 1 {
                machine.wait_for(&recipe("On any machine"), SUCCESS);
            }
            machine.wait_for("rumormill get shop/rules", "200 one");
            machine.write("fetch", FETCH);
            machine.write("apply", &format!("grep location nginx.conf >> runs\n{command}"));
            let service = machine.spawn(&format!("{render_once}{SUPERVISOR}\n{consumer}"));
            servers.push(Server { machine, processes: vec![node, service] });
        }
        let operator = network.add_machine(4);
        let shop = Self { servers, _operator_node: start_node(&operator, "{}"), operator };
        shop.wait_until_all_serve("one");
        shop
    }

    /// Waits until all servers respond with `body`, and are ready for a rollout.
    #[track_caller]
    pub(super) fn wait_until_all_serve(&self, body: &str) {
        until_within(4 * LIMIT, &format!("three ready servers that serve {body:?}"), || {
            let all_serve = self.servers.iter().all(|server| server.machine.run(FETCH).starts_with(body));
            let preview = self.operator.run(&format!("{START} x --dry-run"));
            let all_participate = self.servers.iter().all(|server| preview.contains(&server.machine.name));
            (all_serve && all_participate && preview.ends_with(SUCCESS)).then_some(())
        });
    }

    /// Returns how often each server has run its command with a configuration that contains `part`.
    pub(super) fn count_runs(&self, part: &str) -> Vec<usize> {
        self.servers.iter().map(|server| server.machine.read("runs").matches(part).count()).collect()
    }
}
