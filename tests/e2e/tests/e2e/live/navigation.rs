//! The tabs and their URLs, and the first screen of an empty cluster.

use super::page::{
    address, cluster_and_page, connect_to, open_tab, quick_cluster, texts, wait_for_all_nodes,
    wait_for_connected_node, wait_for_count, wait_for_element, wait_for_members, wait_for_script,
    wait_for_state, wait_for_tab, wait_for_text,
};
use crate::lab::page::{TAB, by_testid, click, focused, press};
use rumormill_e2e::{Browser, Cluster, FileServer, Server, Viewport, free_address, settings};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;

const TABS: [(&str, &str); 6] = [
    ("overview", "Overview"),
    ("gossip", "Gossip"),
    ("nodes", "Nodes"),
    ("services", "Services"),
    ("keys", "Key/Value"),
    ("events", "Events"),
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
        wait_for_script(
            &browser,
            "return document.title",
            json!(format!("{title} · {} · Rumormill", cluster_name())),
        )
        .await;
        wait_for_element(&browser, &format!("[data-testid=live-tab-{tab}][aria-current=page]")).await;
    }
    for (tab, _) in TABS[..5].iter().rev() {
        browser.client().back().await.expect("failed to navigate back");
        wait_for_tab(&browser, tab).await;
    }
    for tab in ["gossip", "nodes"] {
        browser.client().forward().await.expect("failed to navigate forward");
        wait_for_tab(&browser, tab).await;
    }
    browser.reload().await;
    wait_for_members(&browser, "alive", 3).await;

    let mut reached = Vec::new();
    // The skip link, the logo, the four sections and the menu precede the tabs.
    for _ in 0..7 + TABS.len() {
        press(&browser, TAB).await;
        reached.push(focused(&browser).await);
    }
    for (tab, _) in &TABS {
        assert!(
            reached.contains(&format!("live-tab-{tab}")),
            "the Tab key does not reach {tab}: {reached:?}"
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
        ("tab=topology", "live-caption", "connections"),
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
    let listed = cluster.get(0, "services").await.expect("the instances").to_string();
    assert!(listed.contains("sample-db"), "{listed}");
    assert!(!listed.contains(r#""persist":true"#), "{listed}");
    open_tab(&browser, "keys").await;
    wait_for_count(&browser, &by_testid("live-entry"), 5).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn each_link_has_one_meaning_whatever_preceded_it() {
    let server = FileServer::start(&settings::dist(), "/");
    let cluster = quick_cluster(1, &server.url()).await;
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    let mut has_opened_shop = false;
    let mut follow = async |link: &str, content: &str| {
        has_opened_shop |= link == "more-demo";
        click(&browser, link).await;
        browser.text(&by_testid(content), |text| !text.is_empty()).await;
        let mut tabs = texts(&browser, ".places a").await;
        let shop_count = tabs.extract_if(.., |tab| tab == "Shop").count();
        assert_eq!(tabs, ["Learn", "Simulator", "Experiments", "Live"]);
        assert_eq!(shop_count, usize::from(has_opened_shop), "the shop has a tab once it has been opened");
    };
    follow("place-lab", "preset").await;
    follow("place-learn", "learn").await;
    click(&browser, "more").await;
    follow("more-demo", "stage").await;
    click(&browser, "place-start").await;
    follow("start-live", "live-connect").await;
    wait_for_state(&browser, "idle").await;

    connect_to(&browser, &address(&cluster, 0)).await;
    wait_for_text(&browser, "stage-detail", &["1 of 1"]).await;
    click(&browser, "more").await;
    follow("more-demo", "stage").await;
    browser.viewport(Viewport { height: 560, ..Viewport::DESKTOP }).await;
    let content = "document.getElementById('live-content-area')";
    wait_for_script(&browser, &format!("{content}.scrollTop = 50; return {content}.scrollTop"), json!(50))
        .await;
    follow("live-tab-gossip", "gossip").await;
    assert_eq!(browser.script(&format!("return {content}.scrollTop"), vec![]).await, 0);
    click(&browser, "place-live").await;
    wait_for_text(&browser, "stage-detail", &["1 of 1"]).await;
    browser.assert_quiet_console().await;
}
