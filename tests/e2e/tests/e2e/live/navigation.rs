//! The tabs and their URLs, and the first screen of an empty cluster.

use super::page::{
    address, cluster_and_page, open_tab, texts, wait_for_all_nodes, wait_for_connected_node, wait_for_count,
    wait_for_element, wait_for_members, wait_for_script, wait_for_tab, wait_for_text,
};
use crate::lab::page::{TAB, by_testid, click, focused, press};
use rumormill_e2e::{Browser, Cluster, Server, free_address};
use serde_json::json;

const TABS: [(&str, &str); 6] = [
    ("overview", "Overview"),
    ("nodes", "Nodes"),
    ("services", "Services"),
    ("keys", "Key/Value"),
    ("events", "Events"),
    ("topology", "Topology"),
];

#[tokio::test]
async fn tabs_have_urls_and_released_links_open() {
    let cluster = Cluster::demo(2, &[]).await;
    let _tenth =
        Server::node(&free_address(), &["--insecure", "--name", "n10", "--join", &cluster.url(0)]).await;
    let browser = Browser::start().await;
    browser.open(&cluster.url(0)).await;
    wait_for_connected_node(&browser, "n1").await;
    let base = format!("#/live?node={}", address(&cluster, 0));

    for (tab, title) in &TABS[1..] {
        open_tab(&browser, tab).await;
        wait_for_script(&browser, "return location.hash", json!(format!("{base}&tab={tab}"))).await;
        wait_for_script(&browser, "return document.title", json!(format!("{title} · rumormill · Rumormill")))
            .await;
        wait_for_element(&browser, &format!("[data-testid=live-tab-{tab}][aria-current=page]")).await;
    }
    // The way to Topology leads through Overview.
    for (tab, _) in TABS[..5].iter().chain(&TABS[..1]).rev() {
        browser.client().back().await.expect("failed to navigate back");
        wait_for_tab(&browser, tab).await;
    }
    browser.client().forward().await.expect("failed to navigate forward");
    wait_for_tab(&browser, "nodes").await;
    browser.reload().await;
    wait_for_members(&browser, "alive", 3).await;

    let mut reached = Vec::new();
    for _ in 0..10 {
        press(&browser, TAB).await;
        reached.push(focused(&browser).await);
    }
    for (tab, _) in &TABS[..5] {
        assert!(
            reached.contains(&format!("live-tab-{tab}")),
            "ten Tab presses do not reach {tab}: {reached:?}"
        );
    }

    let names = "[data-testid=live-member] td:first-child";
    let mut expected = ["n1", "n2", "n10"];
    click(&browser, "live-sort-node").await;
    assert_eq!(texts(&browser, names).await, expected);
    click(&browser, "live-sort-node").await;
    expected.reverse();
    assert_eq!(texts(&browser, names).await, expected);

    for (query, testid, text) in [
        ("view=table", "live-members-table", "n10"),
        ("view=table&sel=n2", "live-node-heading", "n2"),
        ("key=config/color", "live-key-title", "config/color"),
        ("view=grid&key=color&sel=n3", "live-caption", "color"),
        ("view=space-time", "live-caption", "connections"),
    ] {
        browser.open("about:blank").await;
        browser.open(&format!("{}{base}&{query}", cluster.url(0))).await;
        wait_for_text(&browser, testid, &[text]).await;
    }
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn empty_cluster_offers_sample_data() {
    let (cluster, browser) = cluster_and_page(2).await;
    click(&browser, "live-sample").await;
    wait_for_text(&browser, "live-figure-instances", &["3 of 3"]).await;
    wait_for_count(&browser, &by_testid("live-empty"), 0).await;
    wait_for_all_nodes(&cluster, "keys/sample%2Fgreeting", "value", json!("hello")).await;
    open_tab(&browser, "keys").await;
    wait_for_count(&browser, &by_testid("live-entry"), 5).await;
    browser.assert_quiet_console().await;
}
