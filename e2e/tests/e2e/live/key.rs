//! The dashboard of a cluster that has a key, opened with a single-use link.

use super::member::join;
use super::page::{
    LIMIT, observe_node, open_second_tab, set_in_page, wait_for_observed_node, wait_for_state,
};
use rumormill_e2e::{Browser, Cluster, until};

#[tokio::test]
async fn dashboard_link_for_secured_cluster_works_once() {
    let cluster = Cluster::with_key(3, &["--interval-ms", "250", "--probe-ms", "400"]).await;
    let link = until("the dashboard's link", LIMIT, async || {
        cluster.output().iter().find_map(|line| line.strip_prefix("Dashboard: ").map(str::to_owned))
    })
    .await;
    assert!(link.contains("#code="), "{link}");
    let browser = Browser::start().await;
    browser.open(&link).await;
    wait_for_observed_node(&browser, "n1").await;
    let address = browser.script("return location.href", vec![]).await;
    assert!(!address.to_string().contains("code="), "the URL must not keep the code: {address}");
    set_in_page(&browser, "config/color", "teal").await;
    browser.text("[data-testid='live-value-config/color']", |text| text == "teal").await;
    browser.screenshot("live-with-key").await;

    // The session survives a reload, and the tab can join the cluster.
    browser.script("location.reload()", vec![]).await;
    wait_for_observed_node(&browser, "n1").await;
    join(&browser).await;

    // The tab has a token for the other nodes, which also survives a reload.
    observe_node(&browser, "n2").await;
    wait_for_observed_node(&browser, "n2").await;
    browser.script("location.reload()", vec![]).await;
    wait_for_observed_node(&browser, "n2").await;
    observe_node(&browser, "n3").await;
    wait_for_observed_node(&browser, "n3").await;

    // A second tab works too, even with empty session storage.
    open_second_tab(&browser).await;
    wait_for_observed_node(&browser, "n3").await;
    browser.script("sessionStorage.clear()", vec![]).await;
    browser.reload().await;
    wait_for_observed_node(&browser, "n3").await;

    // A used link shows instructions for getting a new one.
    let late = Browser::start().await;
    late.open(&link).await;
    late.text("[data-testid=live-trouble]", |text| text.contains("rumormill dashboard")).await;
    wait_for_state(&late, "waiting").await;
    late.screenshot("live-used-link").await;
}
