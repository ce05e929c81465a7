//! Four outbound-only sites that run nginx and `sync`, and their hub, which runs the operator's commands.

use crate::fixture::Group;
use crate::network::{Machine, Network};
use crate::{LIMIT, text, until};
use rumormill_api::inventory::{DeploymentView, MachineState, MachineView};
use rumormill_testkit::nginx;
use serde_json::Value;
use std::time::{Duration, Instant};
use std::{fs, thread};

/// Prints the body and the status of nginx's response.
const FETCH: &str = "curl -s --noproxy '*' --max-time 10 -w ' %{http_code}' http://127.0.0.1:8080/";

const NODE: &str = "
outbound_only: true
join: ['http://203.0.113.9:7700']
data_dir: data
services:
  - name: shop
    check: {http: 'http://127.0.0.1:8080/', interval_ms: 1000}";

/// `sync` runs as root, so that a bundle can disable the uplink. nginx cannot run as root in the namespace.
const SYNC: &str = "rumormill sync shop/conf conf --service shop --env SITE \
    --check 'unshare --map-user=1 --map-group=1 nginx -e stderr -p . -t -c {}/nginx.conf' \
    --exec timeout 50 sh -e activate";

/// The command of `sync`. It fails if nginx has stopped, and waits while the file `hold` is not empty.
const ACTIVATE: &str = r#"revision=$(cat conf/revision)
echo "$revision" >> activations
ip link set uplink $(cat conf/uplink)
[ -e has-started ] || exit 0
nginx -e stderr -p . -c conf/nginx.conf -s reload
until sh fetch | grep -q "$revision"; do sleep 0.1; done
while [ -s hold ]; do sleep 0.1; done"#;

/// The effect of a revision on the sites.
#[derive(Clone, Copy)]
pub(super) enum Effect {
    Works,
    FailsEverywhere,
    FailsOnLastSite,
    DisconnectsLastSite,
}

pub(super) struct Fleet<'a> {
    /// The first site is the canary.
    pub(super) sites: [Site<'a>; 4],
    pub(super) hub: Machine<'a>,
    _hub_node: Group,
}

pub(super) struct Site<'a> {
    pub(super) machine: Machine<'a>,
    sync: Option<Group>,
    node: Option<Group>,
    nginx: Option<Group>,
}

impl<'a> Fleet<'a> {
    /// Starts the machines, and waits until all sites run the revision `one`.
    pub(super) fn start(network: &'a Network) -> Self {
        let hub = network.add_machine(9);
        let hub_node = hub.start_seed();
        nginx::copy_configuration(&hub.directory.join("shop")).expect("copy the configuration");
        let sites = [1, 2, 3, 4].map(|number| Site::start(network.add_machine(number)));
        let mut fleet = Self { sites, hub, _hub_node: hub_node };
        fleet.deploy("one", Effect::Works, "--create", 0);
        for site in &mut fleet.sites {
            site.wait_for_files("one");
            site.start_nginx();
        }
        fleet.wait_until_confirmed(&fleet.sites, "one");
        fleet
    }

    /// Deploys a revision with which nginx responds with the revision's name. Asserts the exit code of `deploy apply`, and
    /// returns its output.
    #[track_caller]
    pub(super) fn deploy(&self, revision: &str, effect: Effect, flags: &str, code: i32) -> Value {
        let (status, uplink) = match effect {
            Effect::Works => ("200", "up"),
            Effect::FailsEverywhere => ("503", "up"),
            Effect::FailsOnLastSite => ("{{ 503 if env('SITE') == 'web04' else 200 }}", "up"),
            Effect::DisconnectsLastSite => ("200", "{{ 'down' if env('SITE') == 'web04' else 'up' }}"),
        };
        self.hub.write("shop/revision", revision);
        self.hub.write("shop/snippets/shop.conf.j2", &format!("return {status} {revision};"));
        self.hub.write("shop/uplink.j2", uplink);
        let output = self.hub.output(&format!(
            "rumormill deploy apply shop/conf shop --service shop --revision {revision} --soak 1s --yes --json {flags}"
        ));
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
    }

    /// Waits until the hub's report of the site satisfies the condition, and returns it.
    #[track_caller]
    pub(super) fn wait_for_report(
        &self,
        site: &Site,
        condition: impl Fn(&MachineView) -> bool,
    ) -> MachineView {
        wait_for_report(&self.hub, &site.machine, condition)
    }

    /// Waits until the reports, the files and the responses of these sites all show the revision.
    #[track_caller]
    pub(super) fn wait_until_confirmed(&self, sites: &[Site], revision: &str) {
        for site in sites {
            self.wait_for_report(site, |report| {
                report.is_confirmed && report.revision.as_deref() == Some(revision)
            });
            assert_eq!(site.machine.read("conf/revision"), revision);
            wait_for_response(&site.machine, revision);
        }
    }

    /// Waits until the site has rejected the key's bundle, and asserts that it has restored the revision `one`.
    #[track_caller]
    pub(super) fn wait_for_rejection(&self, site: &Site) -> MachineView {
        let report = self.wait_for_report(site, |report| report.state == MachineState::Rejected);
        assert_eq!(report.revision.as_deref(), Some("one"));
        assert!(report.is_drift);
        assert_eq!(site.machine.read("conf/revision"), "one");
        wait_for_response(&site.machine, "one");
        report
    }
}

impl<'a> Site<'a> {
    fn start(machine: Machine<'a>) -> Self {
        machine.write("node.yaml", NODE);
        machine.write("fetch", FETCH);
        machine.write("activate", ACTIVATE);
        let mut site = Self { machine, sync: None, node: None, nginx: None };
        site.start_node_and_sync();
        site
    }

    pub(super) fn boot(&mut self) {
        self.start_nginx();
        self.start_node_and_sync();
    }

    /// Stops `sync` and the node with SIGTERM, so that the node leaves the cluster.
    pub(super) fn shut_down(&mut self) {
        self.sync.take().expect("sync is running").stop();
        self.node.take().expect("the node is running").stop();
        self.kill_nginx();
    }

    pub(super) fn crash(&mut self) {
        self.sync = None;
        self.node = None;
        self.kill_nginx();
    }

    pub(super) fn start_nginx(&mut self) {
        self.nginx =
            Some(self.machine.spawn("exec nginx -e stderr -p . -c conf/nginx.conf -g 'daemon off;'"));
        self.machine.wait_for(FETCH, " 200");
        self.machine.write("has-started", "");
    }

    pub(super) fn kill_nginx(&mut self) {
        // A reload must not signal a process that has reused the ID.
        fs::remove_file(self.machine.directory.join("nginx.pid")).expect("nginx is running");
        self.nginx = None;
    }

    #[track_caller]
    pub(super) fn wait_for_files(&self, revision: &str) {
        until(&format!("the revision {revision} in {}", self.machine.directory.display()), || {
            (self.machine.read("conf/revision") == revision).then_some(())
        });
    }

    /// Returns the revisions that the site has switched to, in order.
    pub(super) fn activations(&self) -> Vec<String> {
        let mut revisions: Vec<_> = self.machine.read("activations").lines().map(str::to_owned).collect();
        revisions.dedup();
        revisions
    }

    fn start_node_and_sync(&mut self) {
        let name = &self.machine.name;
        self.node = Some(self.machine.spawn(&format!("exec rumormill run --config node.yaml --name {name}")));
        self.sync = Some(self.machine.spawn_as_root(&format!("exec env SITE={name} {SYNC}")));
    }
}

/// Repeats `deploy status` on `operator` until the report of `machine` satisfies the condition, and returns that report.
#[track_caller]
pub(super) fn wait_for_report(
    operator: &Machine,
    machine: &Machine,
    condition: impl Fn(&MachineView) -> bool,
) -> MachineView {
    let deadline = Instant::now() + 4 * LIMIT;
    loop {
        let output = operator.output("rumormill deploy status shop/conf --json");
        assert!(output.status.success(), "{}", text(&output.stderr));
        let inventory: DeploymentView = serde_json::from_slice(&output.stdout).expect("an inventory");
        match inventory.machines.into_iter().find(|report| report.node == machine.name) {
            Some(report) if condition(&report) => return report,
            report => {
                assert!(Instant::now() < deadline, "timed out with {report:?}\n{}", machine.read("log"))
            }
        }
        thread::sleep(Duration::from_millis(500));
    }
}

/// Waits until nginx responds with the status 200 and this body.
#[track_caller]
pub(super) fn wait_for_response(machine: &Machine, body: &str) {
    machine.wait_for(FETCH, &format!("{body} 200"));
}
