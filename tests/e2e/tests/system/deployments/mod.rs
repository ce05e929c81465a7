//! Deployments of Debian's nginx directory to sites that fail, crash and lose their uplinks.

mod fleet;
pub(crate) mod guide;
pub(crate) mod recipes;
pub(crate) mod firewall;
pub(crate) mod full_disk;
pub(crate) mod mounts;
pub(crate) mod other_users;
pub(crate) mod large;

use crate::network::Network;
use crate::{LIMIT, until_within};
use fleet::{Effect, Fleet, wait_for_response};
use rumormill_api::inventory::{MachineCause, MachineState};

/// Index of the site that has the faults. It is never the canary.
const LAST: usize = 3;

pub(crate) fn bad_version_reaches_only_the_canary() {
    let network = Network::new("deploy-canary");
    let fleet = Fleet::start(&network);
    let outcome = fleet.deploy("two", Effect::FailsEverywhere, "", 1);
    assert_eq!(outcome["committed"], false);
    assert_eq!(outcome["rollout"]["failure"]["node"], "web01");
    fleet.sites[0].wait_for_files("one");
    fleet.wait_until_confirmed(&fleet.sites, "one");

    fleet.deploy("three", Effect::Works, "--wait 100%", 0);
    fleet.wait_until_confirmed(&fleet.sites, "three");
    assert_eq!(fleet.sites[0].activations(), ["one", "two", "one", "three"]);
    for site in &fleet.sites[1..] {
        assert_eq!(site.activations(), ["one", "three"]);
    }
}

pub(crate) fn disconnected_site_rejects_a_version_that_it_missed() {
    let network = Network::new("deploy-disconnected");
    let fleet = Fleet::start(&network);
    let site = &fleet.sites[LAST];
    network.configure("ip link set web04 nomaster");
    fleet.wait_for_report(site, |report| !report.is_online);
    fleet.deploy("two", Effect::FailsOnLastSite, "--wait 3", 0);
    // This replaces the plan of the rollout that committed `two`.
    let outcome = fleet.deploy("three", Effect::FailsEverywhere, "", 1);
    assert_eq!(outcome["rollout"]["failure"]["node"], "web01");

    network.configure("ip link set web04 master lan");
    assert_eq!(fleet.wait_for_rejection(site).cause, Some(MachineCause::Health));
    assert_eq!(site.activations(), ["one", "two", "one"]);
    fleet.wait_until_confirmed(&fleet.sites[..LAST], "two");
}

pub(crate) fn switched_off_site_rejects_a_version_that_it_missed() {
    let network = Network::new("deploy-switched-off");
    let mut fleet = Fleet::start(&network);
    fleet.sites[LAST].shut_down();
    let outcome = fleet.deploy("two", Effect::FailsOnLastSite, "--wait 100% --timeout 5s", 5);
    assert_eq!(outcome["committed"], true);
    let report = &outcome["machines"][LAST];
    assert_eq!(report["node"], "web04");
    assert_eq!(report["is_online"], false);
    assert_eq!(report["revision"], "one");

    // An earlier rejection would halt the deployment for the others.
    fleet.wait_until_confirmed(&fleet.sites[..LAST], "two");
    fleet.sites[LAST].boot();
    assert_eq!(fleet.wait_for_rejection(&fleet.sites[LAST]).cause, Some(MachineCause::Health));
    fleet.wait_until_confirmed(&fleet.sites[..LAST], "two");
}

pub(crate) fn version_that_disables_the_uplink_is_rejected_after_three_attempts() {
    let network = Network::new("deploy-uplink");
    let fleet = Fleet::start(&network);
    let site = &fleet.sites[LAST];
    // With a limit, the others would wait for this site whenever it gets its place first.
    fleet.deploy("two", Effect::DisconnectsLastSite, "--max-failures none --wait 3", 0);
    let expected = ["one", "two", "one", "two", "one", "two", "one"];
    // Each attempt waits 30 seconds for an acknowledgement.
    until_within(10 * LIMIT, "three attempts", || (site.activations().len() >= expected.len()).then_some(()));
    assert_eq!(fleet.wait_for_rejection(site).cause, Some(MachineCause::Uplink));
    fleet.wait_until_confirmed(&fleet.sites[..LAST], "two");
    assert_eq!(site.activations(), expected);
}

pub(crate) fn good_version_survives_a_crash_during_its_trial() {
    let network = Network::new("deploy-crash");
    let mut fleet = Fleet::start(&network);
    fleet.sites[LAST].machine.write("hold", "yes");
    fleet.deploy("two", Effect::Works, "", 0);
    let site = &mut fleet.sites[LAST];
    // The machines get their places in a random order, so two trials of about 20 s each can precede this one.
    until_within(4 * LIMIT, "the site's turn", || (site.activations().len() == 2).then_some(()));
    wait_for_response(&site.machine, "two");
    site.crash();
    site.machine.write("hold", "");
    site.boot();
    fleet.wait_until_confirmed(&fleet.sites, "two");
    assert_eq!(fleet.sites[LAST].activations(), ["one", "two", "one", "two"]);
}

pub(crate) fn hand_edit_is_reported_until_a_deployment_replaces_it() {
    let network = Network::new("deploy-hand-edit");
    let fleet = Fleet::start(&network);
    let site = &fleet.sites[LAST];
    site.machine.write("conf/mime.types", "types {}");
    let report = fleet.wait_for_report(site, |report| report.state == MachineState::Modified);
    assert!(report.is_drift);
    assert!(!report.is_confirmed);
    assert_eq!(site.machine.read("conf/mime.types"), "types {}");

    fleet.deploy("two", Effect::Works, "--wait 100%", 0);
    fleet.wait_until_confirmed(&fleet.sites, "two");
    assert_eq!(site.machine.read("conf/mime.types"), fleet.hub.read("shop/mime.types"));
    assert!(site.machine.directory.join("conf/sites-enabled/default").is_symlink());
}

pub(crate) fn rollback_returns_the_fleet_while_every_nginx_is_down() {
    let network = Network::new("deploy-rollback");
    let mut fleet = Fleet::start(&network);
    fleet.deploy("two", Effect::Works, "--wait 100%", 0);
    for site in &mut fleet.sites {
        site.kill_nginx();
    }
    for site in &fleet.sites {
        fleet.wait_for_report(site, |report| !report.is_confirmed);
    }

    let output = fleet.hub.output("rumormill rollback shop/conf");
    assert!(output.status.success(), "{output:?}");
    for site in &fleet.sites {
        site.wait_for_files("one");
        let report = fleet.wait_for_report(site, |report| report.revision.as_deref() == Some("one"));
        assert!(!report.is_confirmed);
    }

    for site in &mut fleet.sites {
        site.start_nginx();
    }
    fleet.wait_until_confirmed(&fleet.sites, "one");
    for site in &fleet.sites {
        assert_eq!(site.activations(), ["one", "two", "one"]);
    }
}
