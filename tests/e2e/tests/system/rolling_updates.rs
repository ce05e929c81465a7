//! Rolling updates of pods without volumes, with the settings and the readiness probe of `deploy/kubernetes.yaml`.
//!
//! Each pod is a machine with a new address. A hosts file replaces the DNS records of the headless service.

use crate::machines::{Node, add_machine, directory, in_namespace, run, shell};
use crate::{home, until};
use rumormill_testkit::kubernetes;
use std::collections::BTreeMap;
use std::fs;
use std::thread::sleep;
use std::time::Duration;

/// Longer than a node waits for its first peer by default.
const OBSERVATION: Duration = Duration::from_secs(13);

struct Pod {
    machine: String,
    address: String,
    node: Node,
}

#[derive(Default)]
struct StatefulSet {
    pods: BTreeMap<usize, Pod>,
    started_count: usize,
    is_dns_down: bool,
}

impl StatefulSet {
    /// Starts three pods one after the other, and writes a key.
    fn with_data() -> Self {
        run("touch hosts; echo 'hosts: files' > nsswitch.conf
            mount --bind hosts /etc/hosts; mount --bind nsswitch.conf /etc/nsswitch.conf");
        run(&kubernetes::certificate_command());
        let mut set = Self::default();
        [2, 0, 1].into_iter().for_each(|number| set.replace(number, ""));
        (0..3).for_each(|number| set.wait_until_ready(number));
        set.pods[&0].node.run("set colour blue");
        set.assert_has_data();
        set
    }

    fn next_address(&self, offset: usize) -> String {
        format!("203.0.113.{}", 10 + self.started_count + offset)
    }

    /// Kills a pod if it exists, and starts it at a new address with additional environment variables.
    fn replace(&mut self, number: usize, variables: &str) {
        self.pods.remove(&number);
        let address = self.next_address(0);
        let machine = format!("pod{}", self.started_count);
        self.started_count += 1;
        add_machine(&machine, "internet", &address);
        self.publish_records(Some((number, &address)));
        let mut environment = kubernetes::pod_environment(&format!("rumormill-{number}"));
        environment.insert("RUMORMILL_KEY_FILE".into(), home().join("rumormill/key").display().to_string());
        for variable in ["RUMORMILL_TLS_CERT", "RUMORMILL_TLS_KEY"] {
            let path =
                environment[variable].replace("/etc/rumormill-tls", &directory().display().to_string());
            environment.insert(variable.into(), path);
        }
        let settings: String = environment.iter().map(|(name, value)| format!("{name}='{value}' ")).collect();
        let node =
            Node::spawn(&machine, &machine, &address, &format!("{settings} {variables} rumormill run"));
        self.pods.insert(number, Pod { machine, address, node });
        until("the pod to run", || self.probe(number, "livenessProbe").then_some(()));
    }

    fn publish_records(&self, starting: Option<(usize, &str)>) {
        let running = self.pods.iter().map(|(number, pod)| (*number, pod.address.as_str()));
        let mut records = String::new();
        if !self.is_dns_down {
            for (number, address) in running.chain(starting) {
                records += &format!(
                    "{address} rumormill.default.svc\n{address} rumormill-{number}.rumormill.default.svc\n"
                );
            }
        }
        fs::write(directory().join("hosts"), records).expect("write the records");
    }

    fn probe(&self, number: usize, probe: &str) -> bool {
        let container = kubernetes::container();
        let path = container[probe]["httpGet"]["path"].as_str().expect("a path");
        let url = format!("http://{}:7700{path}", self.pods[&number].address);
        let curl = shell(&format!("ip netns exec internet curl --silent --fail '{url}'")).output();
        curl.expect("a shell").status.success()
    }

    fn wait_until_ready(&self, number: usize) {
        until(&format!("pod {number} to be ready"), || self.probe(number, "readinessProbe").then_some(()));
    }

    /// Replaces one pod for the update, and another as if it were evicted. Neither may let the update continue.
    fn assert_update_stops(&mut self, variables: &str) {
        self.replace(2, variables);
        self.replace(1, variables);
        if !self.is_dns_down {
            self.pods[&2].node.wait_for_log(r#""member":"rumormill-1""#);
        }
        sleep(OBSERVATION);
        for number in [2, 1] {
            assert!(!self.probe(number, "readinessProbe"), "pod {number} is ready without data");
        }
    }

    fn finish_update(&mut self) {
        self.wait_until_ready(2);
        self.wait_until_ready(1);
        self.replace(0, "");
        self.wait_until_ready(0);
        self.assert_has_data();
    }

    fn assert_has_data(&self) {
        self.pods.values().for_each(|pod| pod.node.wait_for_output("get colour", "blue", 1));
    }
}

fn assert_update_survives_setting(variables: &str) {
    let mut set = StatefulSet::with_data();
    set.assert_update_stops(variables);
    set.replace(2, "");
    set.replace(1, "");
    set.finish_update();
}

pub(crate) fn update_with_a_wrong_key_keeps_the_data() {
    in_namespace("rolling_updates::update_with_a_wrong_key_keeps_the_data", || {
        run("rumormill keygen --key-file other.key");
        assert_update_survives_setting("RUMORMILL_KEY_FILE=../other.key");
    });
}

pub(crate) fn update_with_a_wrong_cluster_name_keeps_the_data() {
    in_namespace("rolling_updates::update_with_a_wrong_cluster_name_keeps_the_data", || {
        assert_update_survives_setting("RUMORMILL_CLUSTER=typo");
    });
}

pub(crate) fn update_during_a_dns_outage_keeps_the_data() {
    in_namespace("rolling_updates::update_during_a_dns_outage_keeps_the_data", || {
        let mut set = StatefulSet::with_data();
        set.is_dns_down = true;
        set.assert_update_stops("");
        set.is_dns_down = false;
        set.publish_records(None);
        set.finish_update();
    });
}

pub(crate) fn update_with_blocked_gossip_keeps_the_data() {
    in_namespace("rolling_updates::update_with_blocked_gossip_keeps_the_data", || {
        let mut set = StatefulSet::with_data();
        let new_addresses = [set.next_address(0), set.next_address(1)];
        let old_machines: Vec<String> = set.pods.values().map(|pod| pod.machine.clone()).collect();
        let change_routes = |verb: &str| {
            for machine in &old_machines {
                for address in &new_addresses {
                    run(&format!("ip -n {machine} route {verb} blackhole {address}"));
                }
            }
        };
        change_routes("add");
        set.assert_update_stops("");
        change_routes("delete");
        set.finish_update();
    });
}
