//! The layouts of `docs/operate/remote-machines.md`, behind masquerading routers in private network namespaces.

use crate::machines::{Node, add_router, example, in_namespace, run, run_on_machine, start_hubs};
use crate::until;

pub(crate) fn recipe_connects_three_sites_through_two_hubs() {
    in_namespace("nat::recipe_connects_three_sites_through_two_hubs", || {
        let [mut first_hub, second_hub] = start_hubs();
        let sites = [1, 2, 3].map(|site| {
            Node::start(
                "At each site",
                &format!("site{site}"),
                &add_router(site),
                &format!("192.168.{site}.2"),
            )
        });
        second_hub.wait_for_output("members", ", hub", 3);
        example("On the second hub").check_eventually(|script| {
            // A site lists its hubs in either order.
            run_on_machine("hub2", script).replace("hub2, hub1", "hub1, hub2")
        });
        sites[0].assert_write_reaches(&sites[2], "first");

        first_hub.running.kill();
        sites[1].assert_write_reaches(&sites[0], "without-a-hub");
        sites[2].wait_for_output("members", "down", 1);
        let log = second_hub.log();
        assert!(
            !log.lines().any(|line| line.contains("member=site") && line.contains("status=down")),
            "{log}"
        );

        // The router now drops the packets of all existing connections, without sending a reset.
        run("ip netns exec router1 nft 'add chain nat known { type filter hook forward priority 0; }
            add rule nat known ct state new ct mark set 1
            add rule nat known ct mark 0 drop'");
        sites[0].assert_write_reaches(&sites[1], "after-a-router-restart");
    });
}

pub(crate) fn site_with_private_addresses_survives_the_loss_of_its_uplink() {
    in_namespace("nat::site_with_private_addresses_survives_the_loss_of_its_uplink", || {
        const COMMAND: &str = "On each machine at the location";
        let _hubs = start_hubs();
        let router = add_router(1);
        let office = [2, 3].map(|host| {
            Node::start(COMMAND, &format!("office{host}"), &router, &format!("192.168.1.{host}"))
        });
        let branch = Node::start(COMMAND, "branch", &add_router(2), "192.168.2.2");
        office[0].wait_for_output("members", "alive", 5);
        branch.assert_write_reaches(&office[1], "first");
        until("the warning", || branch.log().contains("--outbound-only").then_some(()));

        run("ip -n internet link set to-router1 down");
        office[0].assert_write_reaches(&office[1], "offline");
        run("ip -n internet link set to-router1 up");
        branch.wait_for_output("get offline", "arrived", 1);
        assert_eq!(branch.log().matches("--outbound-only").count(), 1);
    });
}
