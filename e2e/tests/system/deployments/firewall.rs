//! A site whose bundle contains its firewall rules.

use super::fleet::wait_for_report;
use crate::network::Network;
use crate::text;

const NODE: &str = "
outbound_only: true
join: ['http://203.0.113.9:7700']
services: [{name: shop, check: {command: ['true'], interval_ms: 500}}]";

/// The policy applies only to new connections.
const RULES: &str = "flush ruleset
table inet site {
  chain output {
    type filter hook output priority 0; policy POLICY;
    oif lo accept
    ct state established accept
  }
}
";

pub(crate) fn bundle_that_blocks_new_connections_fails_its_trial() {
    let network = Network::new("deploy-firewall");
    let hub = network.add_machine(9);
    let _hub_node = hub.start_seed();
    let site = network.add_machine(1);
    site.write("node.yaml", NODE);
    let _node = site.spawn("exec rumormill run --config node.yaml --name web01");
    let _sync =
        site.spawn_as_root("exec rumormill sync shop/conf conf --service shop --exec nft -f conf/rules");
    hub.run("mkdir shop .git");
    let apply = |revision: &str, policy: &str| {
        hub.write("shop/rules", &format!("# {revision}\n{}", RULES.replace("POLICY", policy)));
        hub.output(&format!(
            "rumormill deploy apply shop/conf shop --service shop --revision {revision} --create --soak 1ms --wait 1 --yes"
        ))
    };
    let output = apply("one", "accept");
    assert!(output.status.success(), "{output:?}");

    let output = apply("closed", "drop");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(text(&output.stderr).contains("could no longer open a connection"), "{output:?}");
    wait_for_report(&hub, &site, |report| report.is_confirmed && report.revision.as_deref() == Some("one"));

    let output = apply("open", "accept");
    assert!(output.status.success(), "{output:?}");
}
