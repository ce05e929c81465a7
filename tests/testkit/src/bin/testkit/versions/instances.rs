//! Service instances in a cluster with both versions.

use super::nodes::Node;
use anyhow::{Context, ensure};
use rumormill_testkit::{Binary, wait_for};
use serde_json::Value;
use std::net::TcpListener;

/// Number of instances of one service on each node.
const SHOPS: usize = 40;

/// Checks that both versions list all of each other's instances, and that saved instances survive an upgrade.
pub(crate) fn versions_share_instances(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let data = current.home().join("instances").display().to_string();
    let new = Node::start(current, "svc-new", &[])?;
    let arguments = ["--join", new.url(), "--data-dir", &data];
    let mut old = Node::start(released, "svc-old", &arguments)?;
    for number in 1..=SHOPS {
        let add = format!("service add shop --id shop:{number:02} --port {number} --label a[0]=b");
        new.run(&add)?;
        old.run(&add)?;
    }
    wait_for("the current node to list all instances", || Ok(services(current, &new)?.len() == 2 * SHOPS))?;
    let expected = services(current, &new)?;
    wait_for("the released node to list all instances", || Ok(services(current, &old)? == expected))?;

    let listen = old.process.listen().to_owned();
    old.stop()?;
    let upgraded = Node::start_at(current, "svc-old", &listen, &arguments)?;
    wait_for("the restored instances", || Ok(services(current, &upgraded)? == expected))?;
    Ok(format!("{} instances on both versions", expected.len()))
}

/// Checks that a released node lists the combined health of an instance with several checks, and that it does not
/// list that instance as healthy after a downgrade.
pub(crate) fn released_nodes_show_combined_health(
    released: &Binary,
    current: &Binary,
) -> anyhow::Result<String> {
    let data = current.home().join("checks").display().to_string();
    let old = Node::start(released, "check-old", &[])?;
    let arguments = ["--join", old.url(), "--data-dir", &data, "--check-networks", "client"];
    let mut owner = Node::start(current, "check-owner", &arguments)?;
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let add =
        format!("service add shop --persist --check-interval-ms 1000 --check-http {}/healthz", old.url());
    owner.run(&format!("{add} --check-tcp {}", listener.local_addr()?))?;
    let new = Node::start(current, "check-new", &["--join", old.url()])?;
    let all_list = |health: &str| {
        let lists =
            |node| anyhow::Ok(services(current, node)?.iter().map(|shop| &shop["health"]).eq([health]));
        wait_for(&format!("both versions to list shop as {health}"), || Ok(lists(&old)? && lists(&new)?))
    };
    all_list("up")?;
    drop(listener);
    all_list("down")?;
    owner.run(&add)?;
    all_list("up")?;

    let listen = owner.process.listen().to_owned();
    owner.stop()?;
    let mut downgraded = Node::start_at(released, "check-owner", &listen, &arguments[..4])?;
    let listed = services(current, &downgraded)?;
    ensure!(listed.len() == 1, "the downgraded node lists {listed:?}");
    ensure!(listed.iter().all(|shop| shop["health"] == "down"), "an unchecked instance is healthy");
    downgraded.stop()?;
    let _owner = Node::start_at(current, "check-owner", &listen, &arguments)?;
    all_list("up")?;
    Ok("both versions follow the checks".to_owned())
}

fn services(current: &Binary, node: &Node) -> anyhow::Result<Vec<Value>> {
    let list: Value =
        serde_json::from_str(&current.run(&format!("service list --json --url {}", node.url()))?)?;
    list["services"].as_array().cloned().context("the response has no list of services")
}

/// Returns the name and the port of each service.
pub(crate) fn ports(current: &Binary, node: &Node) -> anyhow::Result<Vec<(String, u64)>> {
    let port = |service: &Value| Some((service["name"].as_str()?.to_owned(), service["port"].as_u64()?));
    services(current, node)?.iter().map(port).collect::<Option<_>>().context("a service has no port")
}
