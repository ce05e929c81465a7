//! Every view of the Gossip tab renders, shows which members have a key's latest value, is accessible, and
//! can be restored from the URL.

use super::page::{
    LIMIT, Stopped, cluster_page, kill, open_tab, pid, set_in_page, view, wait_for_connected_node,
    wait_for_count, wait_for_element, wait_for_member_count, wait_for_row, wait_for_state, wait_for_text,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, check_layout, check_size, with_axe};
use rumormill_e2e::{Browser, Viewport, until};
use serde_json::json;

/// Returns the number of painted pixels on the canvas.
const PAINTED: &str = "const { width, height } = document.querySelector('.live-graph canvas');
    const copy = new OffscreenCanvas(width, height).getContext('2d', { willReadFrequently: true });
    copy.drawImage(document.querySelector('.live-graph canvas'), 0, 0);
    const { data } = copy.getImageData(0, 0, width, height);
    let painted = 0;
    for (let at = 3; at < data.length; at += 4) painted += data[at] > 0;
    return painted";

/// Waits until `wanted` members have the replication state `state`.
async fn wait_for_replicas(browser: &Browser, state: &str, wanted: u64) {
    wait_for_count(browser, &format!("[data-testid=live-replica][data-replica='{state}']"), wanted).await;
}

#[tokio::test]
async fn every_view_shows_key_replication_and_is_accessible() {
    let (cluster, _server, browser) = cluster_page(4).await;
    with_axe(&browser).await;
    wait_for_member_count(&cluster, "alive", 4).await;
    set_in_page(&browser, "color", "teal").await;
    wait_for_replicas(&browser, "same version", 4).await;
    // The state of an unresponsive member is unknown.
    let frozen = Stopped::new(&pid(&cluster, 3).await);
    click(&browser, "live-write-send").await;
    wait_for_replicas(&browser, "unknown", 1).await;
    wait_for_replicas(&browser, "same version", 3).await;
    drop(frozen);
    kill(&cluster, 3).await;
    wait_for_text(&browser, "status-chip", &["n4 is down"]).await;
    click(&browser, "live-key-graph").await;
    for name in ["ring", "tree", "way", "zones", "grid"] {
        view(&browser, name).await;
        until(&format!("{name} to be painted"), LIMIT, async || {
            (browser.script(PAINTED, vec![]).await.as_u64()? > 300).then_some(())
        })
        .await;
        wait_for_row(&browser, ".live-graph [role=option]", &["n2", "same version"]).await;
        // The other views differ from the ring only in their canvas and caption.
        if name == "ring" {
            check(&browser, "live-ring").await;
        } else {
            check_layout(&browser, &format!("live-{name}")).await;
        }
    }
    view(&browser, "matrix").await;
    wait_for_element(&browser, &by_testid("live-matrix-row")).await;
    check(&browser, "live-matrix").await;
    let url = browser.client().current_url().await.expect("failed to read the URL").to_string();
    browser.client().back().await.expect("failed to navigate back");
    wait_for_element(&browser, &by_testid("live-grid")).await;
    wait_for_state(&browser, "live").await;

    let narrow = Viewport { width: 320, height: 640, ..Viewport::PHONE };
    browser.viewport(narrow).await;
    for tab in ["overview", "nodes", "services", "keys", "events", "gossip"] {
        open_tab(&browser, tab).await;
        check_size(&browser, narrow, tab).await;
    }
    browser.assert_quiet_console().await;

    let other = browser.into_next().await;
    other.open(&url).await;
    wait_for_connected_node(&other, "n1").await;
    wait_for_element(&other, &by_testid("live-matrix-row")).await;
    assert_eq!(other.script("return location.href", vec![]).await, json!(url));
    other.assert_quiet_console().await;
}
