//! A visitor breaks and repairs the shop demo.

use super::page::{
    LIMIT, confirm, count, open_tab, put, set_in_page, wait_for_all_nodes, wait_for_count, wait_for_element,
    wait_for_row, wait_for_text,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use reqwest::Method;
use rumormill_e2e::{Browser, Cluster, shell, until};
use serde_json::json;

#[tokio::test]
async fn visitor_breaks_and_repairs_native_nodes() {
    let browser = Browser::start().await;
    let cluster = Cluster::with_key(5, &["--scenario", "shop"]).await;
    browser.open(&shell(&format!("rumormill dashboard --url {}", cluster.url(0)))).await;
    wait_for_shops(&browser, 5).await;
    wait_for_element(&browser, &by_testid("demo-push")).await;
    with_axe(&browser).await;
    check(&browser, "demo-start").await;

    bad_value_is_named_and_undone(&browser).await;
    rollout_contains_the_bad_value(&browser).await;
    writes_on_both_sides_of_a_split_converge(&browser).await;
    last_node_accepts_a_write(&browser).await;

    browser.click("[data-testid=live-overview-services] li a").await;
    wait_for_text(&browser, "live-demo", &["shop.service.rumormill", "/v1/health/service/shop"]).await;
    check(&browser, "demo-service").await;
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
    let url = format!("{}/v1/health/service/shop?passing", demo["consul_url"].as_str().expect("a URL"));
    let entries: Vec<serde_json::Value> =
        reqwest::get(url).await.expect("a response").json().await.expect("a list");
    assert_eq!(entries.len(), 5);
    for entry in entries {
        let response =
            reqwest::get(format!("http://127.0.0.1:{}", entry["Service"]["Port"])).await.expect("a response");
        assert!(response.text().await.expect("a page").contains("Free delivery"));
    }
}

async fn bad_value_is_named_and_undone(browser: &Browser) {
    act(browser, "push", "rumormill set shop/config").await;
    let parts = ["shop is down", "pool_size must be", "shop consumes this key", "shop/config"];
    wait_for_text(browser, "live-open-incidents", &parts).await;
    check(browser, "demo-bad-value").await;
    let command = wait_for_text(browser, "demo-command", &["rumormill set"]).await;
    shell(&command);
    wait_for_text(browser, "live-change", &["replaced"]).await;
    confirm(browser, "live-undo").await;
    wait_for_shops(browser, 5).await;
}

async fn rollout_contains_the_bad_value(browser: &Browser) {
    act(browser, "roll-out", "fails on one machine").await;
    let parts = ["Stopped on n1, where shop is now healthy", "n1 failed", "n2 not reached", "n5 not reached"];
    wait_for_text(browser, "live-open-incidents", &parts).await;
    wait_for_shops(browser, 5).await;
    check(browser, "demo-rollout").await;
}

async fn writes_on_both_sides_of_a_split_converge(browser: &Browser) {
    act(browser, "split", "Each side").await;
    wait_for_shops(browser, 3).await;
    let writes = wait_for_text(browser, "live-overview-keys", &["split/n1"]).await;
    assert!(!writes.contains("split/n4"), "{writes}");
    assert_eq!(count(browser, &by_testid("live-undo")).await, 0);
    check(browser, "demo-split").await;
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
