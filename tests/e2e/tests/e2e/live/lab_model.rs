//! Creating a simulated model of a live cluster.

use super::page::{
    cluster_page, kill, open_tab, set_in_page, view, wait_for_all_nodes, wait_for_element, wait_for_members,
    write_in_page,
};
use crate::lab::page::{self as lab, by_testid, click};
use rumormill_e2e::until;
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use std::time::Duration;

#[tokio::test]
async fn live_cluster_opens_in_the_lab_as_a_model() {
    let (cluster, _server, browser) = cluster_page(4).await;
    let fanout = json!({ "fanout": 3 });
    cluster.send(0, reqwest::Method::PATCH, "config", &fanout).await;
    set_in_page(&browser, "config/color", "teal").await;
    write_in_page(&browser, "set", "tags", "blue").await;
    wait_for_all_nodes(&cluster, "sets/tags", "elements", json!(["blue"])).await;
    open_tab(&browser, "nodes").await;
    kill(&cluster, 3).await;
    wait_for_members(&browser, "down", 1).await;
    // Waits for a few rounds, so that round-trip times have been measured.
    until("some rounds", Duration::from_secs(30), async || {
        let status = cluster.get(0, "status").await?;
        (status["totals"]["rounds"].as_u64()? > 8 && status["tuning"]["fanout"] == 3).then_some(())
    })
    .await;
    open_tab(&browser, "gossip").await;
    view(&browser, "ring").await;
    click(&browser, "live-lab-copy").await;
    let note = browser
        .text("[data-testid=lab-model]", |text| text.contains(&format!("cluster {}", cluster_name())))
        .await;
    assert!(note.starts_with("This is a model, not a prediction."), "{note}");
    assert!(
        note.contains("4 nodes (1 down, simulated as a crash at the start)")
            && note.contains("2 entries")
            && note.contains("round trips"),
        "{note}"
    );
    let facts = browser
        .text("[data-testid=lab] [data-testid=source-facts]", |facts| {
            facts.contains("4 nodes") || facts.contains("n=4")
        })
        .await;
    assert!(facts.starts_with("hybrid · 4 nodes"), "{facts}");
    browser.screenshot("lab-what-if").await;
    click(&browser, "open-settings").await;
    let fanout = "return document.getElementById('fanout').value";
    assert_eq!(
        browser.script(fanout, vec![]).await,
        json!("3"),
        "the model uses the observed node's settings"
    );
    click(&browser, "side-back").await;

    lab::view(&browser, "table").await;
    click(&browser, "play").await;
    lab::until_clock(&browser, 1.0).await;
    click(&browser, "play").await;
    let state = async |node: u32, wanted: &str| {
        browser
            .text(&format!("{} .state-cell", by_testid(&format!("row-{node}"))), |text| text == wanted)
            .await;
    };
    state(3, "down").await;
    state(1, "alive").await;
    click(&browser, "select-1").await;
    let store = browser.text(&by_testid("store"), |text| text.contains("tags")).await;
    for part in ["config/color", "teal", "blue"] {
        assert!(store.contains(part), "{part}: {store}");
    }
    browser.screenshot("lab-what-if-store").await;
    click(&browser, "node-crash-1").await;
    state(1, "down").await;

    for _ in 0..3 {
        if browser.script("return location.hash.startsWith('#/live')", vec![]).await == json!(true) {
            break;
        }
        browser.client().back().await.expect("failed to navigate back");
    }
    assert_eq!(browser.script("return location.hash.startsWith('#/live')", vec![]).await, json!(true));
    wait_for_element(&browser, "[data-testid=live][data-state=live]").await;
    browser.assert_quiet_console().await;
}
