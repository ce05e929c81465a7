//! Clusters of more than a thousand nodes, which start only after a click.

use super::page::{by_testid, click, lab, number, set, status, text};
use rumormill_e2e::until;
use rumormill_testkit::testing::is_nightly;
use serde_json::json;
use std::time::Duration;

/// Time limit for a large cluster to open its links and spread a write. It allows for a busy machine.
const LARGE_LIMIT: Duration = Duration::from_secs(300);

/// Counts the simulations that the page starts from now on, each of which has its own worker.
const COUNT_WORKERS: &str = "window.workers = 0;
    window.Worker = class extends Worker {
        constructor(...values) { super(...values); workers += 1; }
    };";

/// The nightly run plays the preset at its full size.
#[tokio::test]
async fn large_preset_waits_for_a_click_shows_progress_and_counts_hops() {
    let (browser, _server) = lab().await;
    set(&browser, "preset", "ten-thousand").await;
    browser.text(&by_testid("large-run"), |text| text.contains("10,000 nodes needs about")).await;
    let (nodes, hops) = if is_nightly() { ("10,000", 5) } else { ("1,001", 3) };
    if !is_nightly() {
        set(&browser, "nodes", "1001").await;
        browser.text(&by_testid("large-run"), |text| text.contains("1,001 nodes")).await;
    }
    status(&browser, "Not started").await;

    let watch_progress = "window.hasShownProgress = false;
        const css = arguments[0];
        new MutationObserver(() => hasShownProgress ||= document.querySelector(css)?.value > 0)
            .observe(document.body, { subtree: true, attributes: true, childList: true });";
    browser.script(watch_progress, vec![json!(format!("{} progress", by_testid("wait")))]).await;
    click(&browser, "large-run-start").await;
    let converged = format!("Converged, {nodes} of {nodes}");
    until("all nodes to have the write", LARGE_LIMIT, async || {
        (text(&browser, "status-chip").await == converged).then_some(())
    })
    .await;
    assert_eq!(browser.script("return hasShownProgress", vec![]).await, true);
    let hint = format!("The write reached all {nodes} nodes in {hops} hops.");
    browser.text(&by_testid("lab"), |text| text.contains(&hint)).await;

    browser.script(COUNT_WORKERS, vec![]).await;
    click(&browser, "share-open").await;
    browser.text(&by_testid("share-hash"), |text| text.contains("computes no trace hash")).await;
    assert_eq!(number(&browser, "return workers").await, 0.0);
    browser.assert_quiet_console().await;
}
