//! A site and a hub whose bundles contain their firewall rules.

use super::fleet::wait_for_report;
use crate::network::{Machine, Network};
use crate::text;

const SERVICE: &str = "services: [{name: shop, check: {command: ['true'], interval_ms: 500}}]";

/// The policy applies only to new connections, and not to those from a second hub.
const RULES: &str = "flush ruleset
table inet site {
  chain HOOK {
    type filter hook HOOK priority 0; policy POLICY;
    ip daddr 127.0.0.0/8 accept
    ip saddr 203.0.113.8 accept
    ct state established accept
  }
}
";

pub(crate) fn bundle_that_blocks_new_connections_fails_its_trial() {
    check_firewall("output", 1, |_, site| site);
}

pub(crate) fn bundle_that_locks_out_the_sites_of_a_hub_fails_its_trial() {
    check_firewall("input", 1, |hub, _| hub);
}

pub(crate) fn hub_that_admits_only_other_hubs_fails_its_trial() {
    check_firewall("input", 2, |hub, _| hub);
}

/// Deploys rules for a `hook` of nftables to the machine that `select` chooses from the hub and the site.
fn check_firewall(
    hook: &str,
    hub_count: usize,
    select: for<'a> fn(&'a Machine<'a>, &'a Machine<'a>) -> &'a Machine<'a>,
) {
    let network = Network::new(&format!("deploy-firewall-{hook}-{hub_count}"));
    let hub = network.add_machine(9);
    let site = network.add_machine(1);
    let machine = select(&hub, &site);
    hub.write("node.yaml", "{}");
    site.write("node.yaml", "{}");
    machine.write("node.yaml", SERVICE);
    let address = "http://203.0.113.9:7700";
    let run = "exec rumormill run --config node.yaml";
    let _hub_node = hub.spawn(&format!("{run} --name web09 --listen 0.0.0.0:7700 --advertise {address}"));
    hub.wait_for("rumormill keys", "exit status: 0");
    let other_hub = network.add_machine(8);
    let _other_hub_node = (hub_count > 1).then(|| {
        let node = other_hub.spawn(&format!(
            "exec rumormill run --name web08 --listen 0.0.0.0:7700 --advertise http://203.0.113.8:7700 --join {address}"
        ));
        hub.wait_for("rumormill members", "web08");
        node
    });
    let _site_node = site.spawn(&format!("{run} --name web01 --outbound-only --join {address}"));
    hub.wait_for("rumormill members", "web01");
    let _sync =
        machine.spawn_as_root("exec rumormill sync shop/conf conf --service shop --exec nft -f conf/rules");
    hub.run("mkdir shop .git");
    let apply = |revision: &str, policy: &str| {
        hub.write(
            "shop/rules",
            &format!("# {revision}\n{}", RULES.replace("HOOK", hook).replace("POLICY", policy)),
        );
        hub.output(&format!(
            "rumormill deploy apply shop/conf shop --service shop --revision {revision} --create --soak 1ms --wait 1 --yes"
        ))
    };
    let output = apply("one", "accept");
    assert!(output.status.success(), "{output:?}");

    let output = apply("closed", "drop");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(text(&output.stderr).contains("could no longer open a connection"), "{output:?}");
    wait_for_report(&hub, machine, |report| report.is_confirmed && report.revision.as_deref() == Some("one"));

    let output = apply("open", "accept");
    assert!(output.status.success(), "{output:?}");
}
