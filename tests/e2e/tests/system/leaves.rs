//! The commands of `docs/operate/leaves.md`, with nginx as the reverse proxy of two hubs, and as the service of three leaves.

use crate::fixture::Group;
use crate::machines::{Node, add_machine, add_router, directory, example, in_namespace, recipe, run, shell};
use crate::proxies::{add_gateway, start_nginx};
use crate::slow_links::measure_idle_traffic;
use crate::{text, until, until_within};
use std::fs;
use std::time::Duration;

/// It covers the spread, and a trial that has to wait for its uplink.
const TRIAL_LIMIT: Duration = Duration::from_secs(180);

const NODE: &str = "services: [{name: shop, check: {http: 'http://127.0.0.1:8080/', interval_ms: 1000}}]";

/// `sync` runs as root, so that a bundle can disable the uplink.
const SYNC: &str = "env RUMORMILL_TOKEN=$(cat sync.token) rumormill sync shop/conf conf --service shop --exec sh -ec \
    'cat conf/revision >> activations; ip link set uplink $(cat conf/uplink); ip route replace default via $(cat gateway) || true; \
    [ ! -e nginx.pid ] || sh ../reload-nginx nginx.pid'";

struct Leaf {
    name: String,
    processes: Vec<Group>,
}

impl Leaf {
    fn add(number: u8, hub: &Node) -> Self {
        let name = format!("shop-{number}");
        add_machine(&name, &add_router(number), &format!("192.168.{number}.2"));
        run(&format!("mkdir {name}; echo 192.168.{number}.1 > {name}/gateway"));
        fs::write(directory().join(&name).join("node.yaml"), NODE).expect("write the file");
        run_on(hub, &name, &format!("cd {name}; {}", recipe("Add a leaf")));
        run(&format!("cd {name}; export XDG_CONFIG_HOME=$PWD; {}", recipe("Once on each leaf")));
        let mut leaf = Self { name, processes: Vec::new() };
        leaf.start_node();
        leaf
    }

    /// The machine has its own key and its own hosts file.
    fn spawn(&mut self, command: &str) {
        let name = &self.name;
        let script = format!("{}.sh", self.processes.len());
        let content = format!("mount --bind ../hosts /etc/hosts; exec {command} >> {script}.log 2>&1");
        fs::write(directory().join(name).join(&script), content).expect("write the script");
        let variables = format!(
            "-u RUMORMILL_IN_MEMORY NAME={name} XDG_CONFIG_HOME=$PWD XDG_STATE_HOME=$PWD RUMORMILL_CA_FILE=../ca.pem"
        );
        let mut command =
            shell(&format!("cd {name}; exec ip netns exec {name} env {variables} sh -e {script}"));
        self.processes.push(Group::spawn(&mut command).expect("a shell"));
    }

    fn start_node(&mut self) {
        self.spawn(recipe("On each leaf"));
    }

    fn start_service(&mut self) {
        self.spawn(SYNC);
        until("the files", || directory().join(&self.name).join("conf/nginx.conf").exists().then_some(()));
        self.spawn("unshare --map-user=1 --map-group=1 nginx -e stderr -p . -c conf/nginx.conf");
    }

    fn switch_off(&mut self) {
        self.processes.clear();
        run(&format!("rm -f {}/nginx.pid", self.name));
    }

    #[track_caller]
    fn wait_for_response(&self, revision: &str) {
        let fetch = format!("ip netns exec {} curl -s --max-time 5 http://127.0.0.1:8080/", self.name);
        until_within(TRIAL_LIMIT, &format!("{} to serve {revision}", self.name), || {
            (text(&shell(&fetch).output().expect("a shell").stdout) == revision).then_some(())
        });
    }
}

#[track_caller]
fn run_on(hub: &Node, leaf: &str, script: &str) -> String {
    fs::write(directory().join("script"), script).expect("write the script");
    run(&format!("NAME={leaf} RUMORMILL_KEY_FILE=$PWD/key ip netns exec {} sh -e script", hub.machine))
}

#[track_caller]
fn wait_for_inventory(hub: &Node, part: &str) {
    until_within(TRIAL_LIMIT, part, || {
        run_on(hub, "", "rumormill deploy status").contains(part).then_some(())
    });
}

/// Returns the hubs and their proxy. The hubs use a copy of the cluster key, which a test can rotate.
fn start_servers() -> ([Node; 2], Node) {
    add_gateway();
    fs::write(directory().join("reload-nginx"), include_str!("../../../../deploy/reload-nginx"))
        .expect("write the script");
    run(
        "mkdir hub1 hub2; rumormill keygen --fleet-key-file hub1/fleet.key; cp hub1/fleet.key hub2; cp $XDG_CONFIG_HOME/rumormill/key key",
    );
    let hubs = [1, 2].map(|number| {
        let name = format!("hub{number}");
        let address = format!("10.0.0.1{number}");
        add_machine(&name, "gateway", &address);
        Node::spawn(
            &name,
            &name,
            &address,
            &format!("RUMORMILL_KEY_FILE=../key {}", recipe("On each hub for leaves")),
        )
    });
    hubs[0].wait_for_output("members", "alive", 2);
    (hubs, start_nginx())
}

fn deploy(hub: &Node, revision: &str, uplink: &str) {
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("{kind}_temp_path .;"))
        .concat();
    let server = format!("server {{ listen 127.0.0.1:8080; return 200 {revision}; }}");
    run(&format!(
        "mkdir -p .git shop; echo {revision} > shop/revision; echo {uplink} > shop/uplink
        echo 'daemon off; pid nginx.pid; events {{}} http {{ access_log off; {temporary} {server} }}' > shop/nginx.conf"
    ));
    // Some leaves are offline, or not running `sync` yet. The default spread would take minutes.
    let apply = recipe("Deploy to leaves").replace("--wait 90%", "--spread 5s");
    run_on(hub, "", &format!("{apply} --revision {revision}"));
}

pub(crate) fn offline_leaf_catches_up_and_a_bundle_that_cuts_the_uplink_is_reverted() {
    in_namespace("leaves::offline_leaf_catches_up_and_a_bundle_that_cuts_the_uplink_is_reverted", || {
        let (hubs, _proxy) = start_servers();
        let mut leaves = [1, 2, 3].map(|number| Leaf::add(number, &hubs[0]));
        deploy(&hubs[0], "one", "up");
        leaves.iter_mut().for_each(Leaf::start_service);
        wait_for_inventory(&hubs[1], "3 of 3 machines confirmed");
        example("List the leaves").check_eventually(|script| run_on(&hubs[1], "", script));
        let [online, stolen, absent] = &mut leaves;

        absent.switch_off();
        example("Remove a leaf").check(|script| run_on(&hubs[1], &stolen.name, script));
        run("rumormill keygen --add --key-file key");
        hubs[0].wait_for_log("reloaded the cluster keys");
        hubs[1].wait_for_log("reloaded the cluster keys");
        run("tail -n 1 key > new-key; chmod 600 new-key; mv new-key key");
        for hub in &hubs {
            until("the old key to be removed", || {
                (hub.log().matches("reloaded the cluster keys").count() == 2).then_some(())
            });
        }
        deploy(&hubs[0], "two", "up");
        online.wait_for_response("two");
        wait_for_inventory(&hubs[1], "1 of 2 machines confirmed");

        absent.start_node();
        absent.start_service();
        wait_for_inventory(&hubs[1], "2 of 2 machines confirmed");
        absent.wait_for_response("two");
        stolen.wait_for_response("one");

        absent.switch_off();
        deploy(&hubs[0], "three", "down");
        let activations = directory().join(&online.name).join("activations");
        until_within(TRIAL_LIMIT, "the restore", || {
            fs::read_to_string(&activations).ok()?.contains("three\ntwo\n").then_some(())
        });
        online.wait_for_response("two");
        deploy(&hubs[0], "four", "up");
        online.wait_for_response("four");
        wait_for_inventory(&hubs[1], "revision four; 1 of 2 machines confirmed");
    });
}

pub(crate) fn idle_leaf_uses_less_than_30_mb_a_month() {
    in_namespace("leaves::idle_leaf_uses_less_than_30_mb_a_month", || {
        let (hubs, _proxy) = start_servers();
        let mut leaf = Leaf::add(1, &hubs[0]);
        deploy(&hubs[0], "one", "up");
        leaf.start_service();
        wait_for_inventory(&hubs[0], "1 of 1 machine confirmed");
        assert!(measure_idle_traffic("a leaf behind a reverse proxy") <= 30);
        wait_for_inventory(&hubs[0], "1 of 1 machine confirmed");
    });
}
