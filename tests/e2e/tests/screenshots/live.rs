//! The pictures of `docs/reference/dashboard.md`, from native nodes.

use crate::{LIMIT, open, save, save_page, wait_for};
use fantoccini::Locator;
use reqwest::Method;
use rumormill_e2e::{Cluster, Guard, Viewport, settings, shell, temp_dir, until};
use rumormill_testkit::cluster::use_default_cluster;
use serde_json::{Value, json};
use std::fs;

#[tokio::test]
async fn overview_and_keys() {
    use_default_cluster();
    let mut cluster = Cluster::with_key(5, &[]).await;
    cluster.use_token_named("alice");
    put(&cluster, "auth/session-minutes", json!(30)).await;
    put(&cluster, "flags/checkout", json!(true)).await;
    put(&cluster, "shop/database", database(20)).await;
    register(&cluster, "auth", "up", "").await;
    register(&cluster, "shop", "up", "").await;
    let link = shell(&format!("rumormill dashboard --name alice --url {}", cluster.url(0)));
    let browser = open(&link, Viewport::DESKTOP).await;
    browser.slow_text("[data-testid=live-figure-instances]", |text| text == "10 of 10").await;

    cluster.use_token_named("deploy-bot");
    put(&cluster, "shop/database", database(2)).await;
    register(&cluster, "shop", "down", "HTTP 500: the connection pool is exhausted").await;
    browser.text("[data-testid=live-figure-instances]", |text| text == "5 of 10").await;
    wait_for(&browser, "[data-testid=live-incident] [data-testid=live-diff] mark").await;
    wait_for(&browser, "[data-testid=live-changes-before]").await;
    save_page(&browser, "live-overview").await;

    browser.open(&format!("{}#/live?tab=keys&key=shop/database", cluster.url(0))).await;
    browser.click("[data-testid=live-diff-0]").await;
    wait_for(&browser, "[data-testid=live-history] [data-testid=live-diff]").await;
    save_page(&browser, "live-keys").await;
}

#[tokio::test]
async fn fleet() {
    use_default_cluster();
    let cluster = Cluster::with_key(30, &[]).await;
    let temporary = temp_dir();
    let directory = temporary.path();
    let deploy = |revision: &str, setting: &str| {
        fs::write(directory.join("source/shop.conf"), setting).expect("failed to write the source");
        let options = format!("--revision {revision} --create --force --yes --url {}", cluster.url(0));
        shell(&format!(
            "rumormill deploy apply shop/conf '{}/source' --service shop {options}",
            directory.display()
        ));
    };
    let wait_for_machines = async |state: &str, wanted: usize| {
        until(state, LIMIT, async || {
            let inventory = cluster.get(0, "deployments").await?;
            let machines = inventory["deployments"][0]["machines"].as_array()?;
            (machines.iter().filter(|machine| machine["state"] == state).count() == wanted).then_some(())
        })
        .await
    };
    fs::create_dir_all(directory.join("source")).expect("failed to create the directory");
    register(&cluster, "shop", "up", "").await;
    deploy("v1", "pool = 4");
    let start_sync = |node: u16| {
        let check = if node % 12 == 4 { "grep -rq 'pool = 4'" } else { "true" };
        let mut command = settings::node_binary();
        command.args(["sync", "shop/conf", &format!("shop{node}"), "--service", "shop", "--check", check]);
        Guard::start("sync", command.args(["--url", &cluster.url(node)]).current_dir(directory))
    };
    let consumers: Vec<Guard> = (0..cluster.nodes()).map(start_sync).collect();
    wait_for_machines("current", 30).await;
    deploy("v2", "pool = 8");
    wait_for_machines("current", 27).await;
    fs::write(directory.join("shop6/shop.conf"), "pool = 9").expect("failed to edit the file");
    wait_for_machines("modified", 1).await;

    let link = shell(&format!("rumormill dashboard --url {}", cluster.url(0)));
    let browser = open(&link, Viewport::DESKTOP).await;
    browser.click("[data-testid=live-tile-n07][data-drift]").await;
    wait_for(&browser, "[data-testid=live-tile-details] [data-testid=live-remedy]").await;
    let panel =
        browser.client().find(Locator::Css("[data-testid=live-fleet]")).await.expect("the panel exists");
    save("live-fleet", &panel.screenshot().await.expect("failed to take a screenshot"));
    drop(consumers);
}

fn database(pool_size: u32) -> Value {
    json!({ "host": "db-1.internal", "name": "shop", "pool_size": pool_size, "timeout_ms": 500, "user": "storefront" })
}

/// Writes a key, and waits until all nodes have it.
async fn put(cluster: &Cluster, key: &str, value: Value) {
    let path = format!("keys/{key}");
    let (status, body) = cluster.send(0, Method::PUT, &path, &json!({ "value": value })).await;
    assert_eq!(status, 200, "{body}");
    for node in 0..cluster.nodes() {
        until(key, LIMIT, async || (cluster.get(node, &path).await?["value"] == value).then_some(())).await;
    }
}

/// Registers an instance on every node, or changes its health.
async fn register(cluster: &Cluster, name: &str, health: &str, reason: &str) {
    let instance = json!({ "name": name, "port": 8080, "health": health, "reason": reason });
    for node in 0..cluster.nodes() {
        let (status, body) = cluster.send(node, Method::POST, "services", &instance).await;
        assert_eq!(status, 200, "{body}");
    }
}
