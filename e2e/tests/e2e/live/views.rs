//! Every view of a live cluster renders, shows which members have a key's latest value, is accessible, and
//! can be restored from the URL.

use super::page::{
    self, LIMIT, cluster_page, count, kill, set_in_page, show_table, wait_for_element, wait_for_members,
    wait_for_observed_node, wait_for_state,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, check_size, with_axe};
use rumormill_e2e::{Browser, Viewport, until};
use serde_json::json;

/// Returns the number of painted pixels on the canvas.
const PAINTED: &str = "const { width, height } = document.querySelector('.live-ring-canvas');
    const copy = new OffscreenCanvas(width, height).getContext('2d', { willReadFrequently: true });
    copy.drawImage(document.querySelector('.live-ring-canvas'), 0, 0);
    const { data } = copy.getImageData(0, 0, width, height);
    let painted = 0;
    for (let at = 3; at < data.length; at += 4) painted += data[at] > 0;
    return painted";

/// Waits until `wanted` members in the table have the replication state `has`.
async fn have(browser: &Browser, has: &str, wanted: u64) {
    until(&format!("{wanted} members with the state {has}"), LIMIT, async || {
        let css = format!("[data-testid=live-member] [data-testid=live-has][data-has={has}]");
        (count(browser, &css).await == wanted).then_some(())
    })
    .await;
}

#[tokio::test]
async fn every_view_shows_key_replication_and_is_accessible() {
    let (cluster, _server, browser) = cluster_page(4).await;
    with_axe(&browser).await;
    show_table(&browser).await;
    wait_for_members(&browser, "alive", 4).await;
    set_in_page(&browser, "color", "teal").await;
    browser.text("[data-testid=live-value-color]", |text| text == "teal").await;
    click(&browser, "live-who-color").await;
    browser.text("[data-testid=live-caption]", |text| text == "4 of 4 have “color”").await;
    have(&browser, "yes", 4).await;
    // The state of an unresponsive member is unknown. It is marked as down two seconds later, which leaves no
    // time to type a new value.
    let frozen = page::Stopped::new(&page::pid(&cluster, 3).await);
    browser.click("[data-testid=live-write-send]").await;
    have(&browser, "unknown", 1).await;
    have(&browser, "yes", 3).await;
    drop(frozen);
    kill(&cluster, 3).await;
    wait_for_members(&browser, "down", 1).await;
    click(&browser, "live-member-n2").await;
    check(&browser, "live-table").await;
    for name in ["ring", "tree", "grid", "space-time"] {
        page::view(&browser, name).await;
        wait_for_element(&browser, &by_testid(&format!("live-{name}"))).await;
        until(&format!("{name} to be painted"), LIMIT, async || {
            (browser.script(PAINTED, vec![]).await.as_u64()? > 300).then_some(())
        })
        .await;
        let mirrored = "return document.querySelector('.live-ring [role=option]').textContent";
        let mirrored = browser.script(mirrored, vec![]).await;
        assert!(mirrored.as_str().is_some_and(|words| words.contains("has the write")), "{name}: {mirrored}");
        check(&browser, &format!("live-{name}")).await;
    }
    page::view(&browser, "matrix").await;
    wait_for_element(&browser, "[data-testid=live-belief-row] [data-testid=live-has]").await;
    check(&browser, "live-matrix").await;
    let narrow = Viewport { width: 320, height: 640, ..Viewport::PHONE };
    browser.viewport(narrow).await;
    for what in ["keys", "spread", "events", "services", "traffic", "tab"] {
        page::open_panel(&browser, what).await;
        check_size(&browser, narrow, what).await;
    }
    browser.viewport(Viewport::DESKTOP).await;
    let shown = browser.client().current_url().await.expect("failed to read the URL").to_string();
    browser.client().back().await.expect("failed to navigate back");
    wait_for_element(&browser, &by_testid("live-space-time")).await;
    wait_for_state(&browser, "live").await;
    browser.assert_quiet_console().await;

    let other = browser.into_next().await;
    other.open(&shown).await;
    wait_for_observed_node(&other, "n1").await;
    wait_for_element(&other, "[data-testid=live-belief-row] [data-testid=live-has]").await;
    other.text("[data-testid=live-inspector]", |text| text.contains("Member n2")).await;
    assert_eq!(other.script("return location.href", vec![]).await, json!(shown));
    other.assert_quiet_console().await;
}
