//! Replay of the traces that the members of a live cluster have recorded.

use super::page::{
    click_in_menu, cluster_page, kill, open_tab, wait_for_all_nodes, wait_for_members, wait_for_state,
};
use crate::lab::page::{by_testid, click, step, view};
use reqwest::Method;
use rumormill_e2e::{Browser, until};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use std::time::Duration;

const EXPIRY_LIMIT: Duration = Duration::from_secs(30);

/// Maximum number of history entries in Replay: one for each view that was shown and one for Replay itself.
const STEPS_MAX: usize = 10;

/// Maximum number of events before all nodes have started. A time limit for these steps would depend on the load.
const STARTUP_EVENTS_MAX: usize = 500;

async fn is_at(browser: &Browser, place: &str) -> bool {
    browser.script("return location.hash.startsWith(arguments[0])", vec![json!(place)]).await == json!(true)
}

/// After an incident, an operator needs to see the last actions of the failed node.
#[tokio::test]
async fn replay_shows_writes_of_crashed_node_and_back_returns_to_live() {
    let (cluster, _server, browser) = cluster_page(4).await;
    open_tab(&browser, "nodes").await;
    wait_for_members(&browser, "alive", 4).await;
    let session = json!({ "value": "x", "ttl_ms": 5_000 });
    let (status, answer) = cluster.send(3, Method::PUT, "keys/session/42", &session).await;
    assert!((200..300).contains(&status), "{status}: {answer}");
    wait_for_all_nodes(&cluster, "keys/session/42", "value", json!("x")).await;
    kill(&cluster, 3).await;
    wait_for_members(&browser, "down", 1).await;
    for node in 0..3 {
        until("the key to expire", EXPIRY_LIMIT, async || {
            cluster.get(node, "trace/facts").await?.to_string().contains("expiry").then_some(())
        })
        .await;
    }

    click_in_menu(&browser, "live-share").await;
    browser.click("[data-testid=live-replay]").await;
    let in_replay = |name: &str| format!("[data-testid=replay] {}", by_testid(name));
    let facts = browser
        .text(&in_replay("recording-facts"), |text| text.contains(&format!("cluster {}", cluster_name())))
        .await;
    assert!(facts.contains("3 members, collected through n1"), "{facts}");
    browser.text(&in_replay("hint"), |text| text == "Latest incident: n4 is down").await;
    view(&browser, "table").await;
    let dead = format!("{} .state-cell", in_replay("row-3"));
    step(&browser, "to-start").await;
    // The recording starts with the first node, so the others may not be running yet.
    browser.text(&in_replay("status-chip"), |text| text.starts_with("No writes recorded yet")).await;
    let mut step_count = 0;
    while browser.text(&in_replay("status-chip"), |_| true).await != "No writes recorded yet" {
        step_count += 1;
        assert!(step_count <= STARTUP_EVENTS_MAX, "the nodes have not started");
        step(&browser, "step-event").await;
    }
    browser.text(&dead, |text| text == "alive").await;
    step(&browser, "to-end").await;
    browser.text(&dead, |text| text == "down").await;
    // The key has expired on each node, which is not a write.
    browser.text(&in_replay("status-chip"), |text| text == "3 of 3 have the write, 1 not running").await;
    click(&browser, "open-events").await;
    browser.text(&in_replay("event-list"), |text| text.contains("n2: the TTL of “session/42” expired")).await;
    click(&browser, "select-3").await;
    browser.text(&in_replay("node-write-state"), |text| text == "Origin of the write.").await;
    click(&browser, "select-1").await;
    browser.text(&in_replay("node-write-state"), |text| text.starts_with("Received the write at")).await;
    browser.screenshot("live-rewound").await;

    for _ in 0..STEPS_MAX {
        if !is_at(&browser, "#/replay").await {
            break;
        }
        browser.client().back().await.expect("failed to navigate back");
    }
    assert!(is_at(&browser, "#/live").await);
    wait_for_state(&browser, "live").await;
    browser.assert_quiet_console().await;
}
