//! Service instances in a cluster with both versions.

use super::nodes::{Node, is_before_0_2};
use anyhow::{Context, ensure};
use rumormill_testkit::{Binary, wait_for};
use serde_json::Value;
use std::net::TcpListener;

/// Number of instances of one service, which is more than version 0.1 can list for one member.
const SHOPS: usize = 40;

/// Checks that nodes of version 0.1 see each service, and that current nodes see every instance although they
/// joined through 0.1 nodes.
pub(crate) fn released_nodes_relay_instances(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let data = current.home().join("instances").display().to_string();
    let old = Node::start(released, "svc-old", &[])?;
    let arguments = ["--join", old.url(), "--data-dir", &data];
    let mut owner = Node::start(current, "svc-owner", &arguments)?;
    for number in 1..=SHOPS {
        owner.run(&format!(
            "service add shop --id shop:{number:02} --port {number} --label a[0]=b --persist"
        ))?;
    }
    owner.run("service add db --port 5432 --tag version=17 --persist")?;
    service(current, &old, "add legacy --port 99")?;
    let second_old = Node::start(released, "svc-old-2", &["--join", old.url()])?;
    let new = Node::start(current, "svc-new", &["--join", second_old.url()])?;
    ensure!(services(current, &new)?.len() == SHOPS + 2, "a node was ready without all instances");

    let converged = |shop_port: u64| {
        wait_for(&format!("the released nodes to list shop on port {shop_port}"), || {
            let expected = [("legacy", 99), ("db", 5432), ("shop", shop_port)]
                .map(|(name, port)| (name.to_owned(), port));
            Ok(ports(current, &old)? == expected && ports(current, &second_old)? == expected)
        })
    };
    converged(1)?;
    owner.run("service add shop --id shop:01 --port 1 --health down --persist")?;
    converged(2)?;
    let expected = services(current, &owner)?;
    wait_for("the health change to reach the other current node", || {
        Ok(services(current, &new)? == expected)
    })?;
    for node in [&old, &second_old, &new, &owner] {
        ensure!(node.backup()?.is_empty(), "{} shows instances as keys", node.name());
    }

    // The released version must open a data directory that contains instances, and leave them in it.
    let listen = owner.process.listen().to_owned();
    owner.stop()?;
    let mut downgraded = Node::start_at(released, "svc-owner", &listen, &arguments)?;
    service(current, &downgraded, "add plain --port 7")?;
    wait_for("the downgraded node's service", || {
        Ok(ports(current, &new)?.iter().map(|(_, port)| *port).eq([99, 7]))
    })?;
    downgraded.stop()?;
    let _owner = Node::start_at(current, "svc-owner", &listen, &arguments)?;
    converged(2)?;
    wait_for("the restored instances", || Ok(services(current, &new)? == expected))?;
    Ok(format!("{} instances on current nodes, 3 services on released nodes", expected.len()))
}

/// Checks that both versions list all of each other's instances, and that saved instances survive an upgrade.
pub(crate) fn versions_share_instances(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let data = current.home().join("instances").display().to_string();
    let new = Node::start(current, "svc-new", &[])?;
    let arguments = ["--join", new.url(), "--data-dir", &data];
    let mut old = Node::start(released, "svc-old", &arguments)?;
    for number in 1..=SHOPS {
        let add = format!("service add shop --id shop:{number:02} --port {number} --label a[0]=b");
        new.run(&add)?;
        old.run(&format!("{add} --persist"))?;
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
    ensure!(listed.len() == usize::from(!is_before_0_2(released)?), "the downgraded node lists {listed:?}");
    ensure!(listed.iter().all(|shop| shop["health"] == "down"), "an unchecked instance is healthy");
    downgraded.stop()?;
    let _owner = Node::start_at(current, "check-owner", &listen, &arguments)?;
    all_list("up")?;
    Ok("both versions follow the checks".to_owned())
}

/// Runs a `service` command with the current binary, because version 0.1.0 does not have it.
fn service(current: &Binary, node: &Node, arguments: &str) -> anyhow::Result<String> {
    current.run(&format!("service {arguments} --url {}", node.url()))
}

fn services(current: &Binary, node: &Node) -> anyhow::Result<Vec<Value>> {
    let list: Value = serde_json::from_str(&service(current, node, "list --json")?)?;
    list["services"].as_array().cloned().context("the response has no list of services")
}

/// Returns the name and the port of each service.
pub(crate) fn ports(current: &Binary, node: &Node) -> anyhow::Result<Vec<(String, u64)>> {
    let port = |service: &Value| Some((service["name"].as_str()?.to_owned(), service["port"].as_u64()?));
    services(current, node)?.iter().map(port).collect::<Option<_>>().context("a service has no port")
}
