//! A visitor breaks and repairs the shop demo.

use super::page::{
    LIMIT, confirm, count, open_tab, put, select_key, select_node, set_in_page, wait_for_all_nodes,
    wait_for_count, wait_for_element, wait_for_row, wait_for_text,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use reqwest::Method;
use rumormill_e2e::{Browser, Cluster, FileServer, settings, shell, until};
use serde_json::json;

#[tokio::test]
async fn visitor_breaks_and_repairs_native_nodes() {
    let browser = Browser::start().await;
    let cluster = Cluster::with_key(5, &["--scenario", "shop"]).await;
    browser.open(&shell(&format!("rumormill dashboard --url {}", cluster.url(0)))).await;
    with_axe(&browser).await;
    break_and_repair(&browser, "demo").await;

    // The displayed command has the same effect as its button, and its repeated value is undone too.
    act(&browser, "push", "rumormill set shop/config").await;
    wait_for_text(&browser, "live-open-incidents", &["shop consumes this key"]).await;
    shell(&wait_for_text(&browser, "demo-command", &["rumormill set"]).await);
    wait_for_text(&browser, "live-change", &["replaced"]).await;
    confirm(&browser, "live-undo").await;
    wait_for_shops(&browser, 5).await;

    browser.click("[data-testid=live-overview-services] li a").await;
    wait_for_text(&browser, "live-demo", &["shop.service.rumormill", "/v1/health/service/shop"]).await;
    check(&browser, "demo-service").await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn visitor_breaks_and_repairs_the_nodes_in_the_tab() {
    let (browser, _server) = open_start_screen().await;
    with_axe(&browser).await;
    check(&browser, "start").await;
    click(&browser, "start-demo").await;
    wait_for_text(&browser, "source-facts", &["Simulated"]).await;
    break_and_repair(&browser, "tab").await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn every_part_of_live_works_in_the_tab() {
    let (browser, _server) = open_start_screen().await;
    click(&browser, "start-demo").await;
    wait_for_row(&browser, ".live-legend", &["hub", "outbound-only"]).await;
    select_node(&browser, "n2").await;
    act(&browser, "push", "rumormill set").await;
    wait_for_shops(&browser, 0).await;
    for (tab, parts) in [
        ("nodes", ["n5", "outbound-only via"]),
        ("services", ["shop", "0 of 5"]),
        ("events", ["shop is down", "shop/config"]),
        ("keys", ["config", "Free delivery"]),
    ] {
        open_tab(&browser, tab).await;
        wait_for_text(&browser, "live-content-area", &parts).await;
    }
    select_key(&browser, "shop/config").await;
    wait_for_text(&browser, "live-replication", &["written here", "from n2"]).await;

    click(&browser, "live-replay").await;
    browser.slow_text(&by_testid("replay"), |text| text.contains("Service shop down on 5 nodes")).await;
    wait_for_text(&browser, "replay", &["Service failing on 5 of 5"]).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn actions_need_the_shop_and_the_admin_role() {
    let plain = Cluster::with_key(1, &[]).await;
    assert_eq!(plain.send(0, Method::POST, "demo/crash", &json!({})).await.0, 404);

    let shop = Cluster::with_key(5, &["--scenario", "shop"]).await;
    let request = reqwest::Client::new().post(format!("{}api/v1/demo/crash", shop.url(0)));
    let response =
        request.bearer_auth(shell("rumormill token --role write")).send().await.expect("a response");
    assert_eq!(response.status(), 403);
    assert_eq!(shop.send(0, Method::POST, "demo/unknown", &json!({})).await.0, 404);
}

#[tokio::test]
async fn reset_restores_the_shops_after_a_leave_and_from_an_outbound_only_survivor() {
    let cluster = Cluster::demo(5, &["--scenario", "shop"]).await;
    let perform = async |node, id: &str| {
        let (status, body) = cluster.send(node, Method::POST, &format!("demo/{id}"), &json!({})).await;
        assert_eq!(status, 204, "{id}: {body}");
    };
    perform(0, "reset").await;
    shell(&format!("rumormill leave --insecure --url {}", cluster.url(1)));
    until("n2 to exit", LIMIT, async || cluster.get(1, "status").await.is_none().then_some(())).await;
    perform(4, "crash").await;
    put(&cluster, 4, "alone", json!(1)).await;
    perform(4, "reset").await;
    wait_for_all_nodes(&cluster, "keys/alone", "value", json!(1)).await;

    let demo = cluster.get(4, "demo").await.expect("the request failed");
    let url = format!(
        "{}/v1/health/service/shop?passing",
        demo["endpoints"]["consul_url"].as_str().expect("a URL")
    );
    let entries: Vec<serde_json::Value> =
        reqwest::get(url).await.expect("a response").json().await.expect("a list");
    assert_eq!(entries.len(), 5);
    for entry in entries {
        let response =
            reqwest::get(format!("http://127.0.0.1:{}", entry["Service"]["Port"])).await.expect("a response");
        assert!(response.text().await.expect("a page").contains("Free delivery"));
    }
}

/// Opens a static host. Its policy blocks all other hosts, and any request for a missing file appears in the console.
async fn open_start_screen() -> (Browser, FileServer) {
    let policy = "default-src 'self' 'unsafe-inline' 'wasm-unsafe-eval'";
    let server = FileServer::start_with_policy(&settings::dist(), "/", policy);
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    (browser, server)
}

/// Runs the steps that native and simulated nodes must both pass. `name` begins the names of the screenshots.
async fn break_and_repair(browser: &Browser, name: &str) {
    wait_for_shops(browser, 5).await;
    wait_for_element(browser, &by_testid("demo-push")).await;
    check(browser, &format!("{name}-start")).await;
    bad_value_is_named_and_undone(browser, name).await;
    rollout_contains_the_bad_value(browser, name).await;
    // The split comes last, because it makes the failure detector cautious for minutes.
    last_node_accepts_a_write(browser).await;
    writes_on_both_sides_of_a_split_converge(browser, name).await;
}

async fn bad_value_is_named_and_undone(browser: &Browser, name: &str) {
    act(browser, "push", "rumormill set shop/config").await;
    let parts = ["shop is down", "pool_size must be", "shop consumes this key", "shop/config"];
    wait_for_text(browser, "live-open-incidents", &parts).await;
    check(browser, &format!("{name}-bad-value")).await;
    confirm(browser, "live-undo").await;
    wait_for_shops(browser, 5).await;
}

async fn rollout_contains_the_bad_value(browser: &Browser, name: &str) {
    act(browser, "roll-out", "fails on one machine").await;
    let parts = ["Stopped on n1, where shop is now healthy", "n1 failed", "n2 not reached", "n5 not reached"];
    wait_for_text(browser, "live-open-incidents", &parts).await;
    wait_for_shops(browser, 5).await;
    check(browser, &format!("{name}-rollout")).await;
}

async fn writes_on_both_sides_of_a_split_converge(browser: &Browser, name: &str) {
    act(browser, "split", "Each side").await;
    wait_for_shops(browser, 3).await;
    let writes = wait_for_text(browser, "live-overview-keys", &["split/n1"]).await;
    assert!(!writes.contains("split/n4"), "{writes}");
    assert_eq!(count(browser, &by_testid("live-undo")).await, 0);
    check(browser, &format!("{name}-split")).await;
    reset(browser).await;
    wait_for_text(browser, "live-overview-keys", &["split/n1", "split/n4"]).await;
}

async fn last_node_accepts_a_write(browser: &Browser) {
    act(browser, "crash", "The last node").await;
    wait_for_shops(browser, 1).await;
    assert_eq!(count(browser, &by_testid("live-undo")).await, 0);
    set_in_page(browser, "alone", "1").await;
    wait_for_row(browser, &by_testid("live-entry"), &["alone"]).await;
    open_tab(browser, "overview").await;
    reset(browser).await;
}

async fn reset(browser: &Browser) {
    act(browser, "reset", "All five machines").await;
    wait_for_shops(browser, 5).await;
    wait_for_count(browser, ".live-all-clear", 1).await;
}

/// Clicks an action, and waits until the strip shows `expected`.
async fn act(browser: &Browser, id: &str, expected: &str) {
    click(browser, &format!("demo-{id}")).await;
    wait_for_text(browser, "live-demo", &[expected]).await;
}

async fn wait_for_shops(browser: &Browser, passing: u32) {
    browser.slow_text(&by_testid("live-figure-instances"), |text| text == format!("{passing} of 5")).await;
}
