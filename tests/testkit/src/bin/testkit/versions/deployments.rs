//! Deploys to 50 current sites through released hubs, while ten of the sites are offline.

use crate::fleet::{Fleet, SitePriority, boot, wait_for_fleet};
use anyhow::{Context, Result, ensure};
use rumormill_api::inventory::MachineView;
use rumormill_testkit::Binary;
use serde_json::{Value, json};

const SITES: u16 = 50;

/// Number of offline sites. They are the first by name, so they would otherwise be the canaries.
const OFFLINE: usize = 10;

pub(crate) fn released_hubs_relay_deployments(released: &Binary, current: &Binary) -> Result<String> {
    let mut fleet = Fleet::start(
        released,
        current,
        SITES,
        SitePriority::Normal,
        &json!({"forget_ms": 30_000, "drain_ms": 0}),
    )?;
    for site in &mut fleet.sites[..OFFLINE / 2] {
        site.crash();
    }
    for site in &mut fleet.sites[OFFLINE / 2..OFFLINE] {
        site.shut_down()?;
    }
    wait_for_fleet("ten sites to be offline", || {
        Ok(fleet.inventory()?.iter().filter(|machine| !machine.is_online).count() == OFFLINE)
    })?;
    deploy_to_online_sites(&fleet, "two").context("before forget_ms")?;

    wait_until_offline_sites_are_forgotten(&fleet, current)?;
    deploy_to_online_sites(&fleet, "three").context("after forget_ms")?;

    boot(&mut fleet.sites[..OFFLINE])?;
    fleet.wait_until_all_confirm("three")?;
    Ok(format!("{OFFLINE} of {SITES} sites were named as offline, and caught up"))
}

/// Runs one `deploy apply`, and compares its result for each site with that site's files.
fn deploy_to_online_sites(fleet: &Fleet, revision: &str) -> Result<()> {
    let mut outcome = fleet.deploy(revision, "--canaries 2 --soak 1s --wait 80%")?;
    ensure!(outcome["action"] == "rollout", "the canaries were skipped: {outcome}");
    ensure!(outcome["committed"] == true, "the bundle was not committed: {outcome}");
    let reports: Vec<MachineView> = serde_json::from_value(outcome["machines"].take())?;
    ensure!(reports.len() == fleet.sites.len(), "expected {SITES} sites: {reports:?}");
    for (index, (site, report)) in fleet.sites.iter().zip(reports).enumerate() {
        let is_online = index >= OFFLINE;
        let expected = if is_online { revision } else { "one" };
        ensure!(report.node == site.machine.name, "expected {}: {report:?}", site.machine.name);
        ensure!(report.is_online == is_online, "is_online is wrong: {report:?}");
        ensure!(report.is_confirmed == is_online, "is_confirmed is wrong: {report:?}");
        ensure!(report.revision.as_deref() == Some(expected), "expected {expected}: {report:?}");
        site.check_files(expected)?;
    }
    Ok(())
}

fn wait_until_offline_sites_are_forgotten(fleet: &Fleet, binary: &Binary) -> Result<()> {
    let is_offline_site =
        |member: &Value| fleet.sites[..OFFLINE].iter().any(|site| member["id"] == site.machine.name);
    for node in fleet.hubs.iter().chain([&fleet.gateway]) {
        wait_for_fleet("the offline sites to leave the member list", || {
            let list: Value =
                serde_json::from_str(&binary.run(&format!("members --json --url {}", node.url))?)?;
            let members = list["members"].as_array().context("the output has no members")?;
            Ok(!members.iter().any(is_offline_site))
        })?;
    }
    Ok(())
}
