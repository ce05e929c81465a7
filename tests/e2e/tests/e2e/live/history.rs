//! The history of keys: versions, diffs, rollback, and the causes of changes.

use super::page::{
    cluster_and_page, confirm, count, open_tab, put, select_key, texts, wait_for_all_nodes, wait_for_count,
    wait_for_element, wait_for_row, wait_for_text, wait_for_value,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use reqwest::Method;
use serde_json::json;

#[tokio::test]
async fn versions_are_compared_and_rolled_back() {
    let (cluster, browser) = cluster_and_page(2).await;
    // A long JSON value is compared field by field.
    let config = |pool: u32| json!({ "host": "db".repeat(50), "pool": pool });
    for (node, pool) in [(0, 10), (1, 20), (0, 0)] {
        put(&cluster, node, "app/db", config(pool)).await;
        wait_for_all_nodes(&cluster, "keys/app%2Fdb", "value", config(pool)).await;
    }
    open_tab(&browser, "keys").await;
    select_key(&browser, "app/db").await;
    wait_for_count(&browser, &by_testid("live-version"), 3).await;
    for (version, removed, added) in [(0, "\"pool\": 20", "\"pool\": 0"), (1, "\"pool\": 10", "\"pool\": 20")]
    {
        click(&browser, &format!("live-diff-{version}")).await;
        wait_for_row(&browser, "[data-testid=live-diff] del", &[removed]).await;
        wait_for_row(&browser, "[data-testid=live-diff] ins", &[added]).await;
        let changed = texts(&browser, "[data-testid=live-diff] :is(del, ins)").await;
        assert_eq!(changed.len(), 2, "unchanged lines are not marked: {changed:?}");
    }

    // A change while the dialog is open blocks the rollback.
    click(&browser, "live-rollback-1").await;
    wait_for_text(&browser, "live-confirm", &["\"pool\": 0", "\"pool\": 20"]).await;
    with_axe(&browser).await;
    check(&browser, "live-rollback").await;
    put(&cluster, 1, "app/db", config(1)).await;
    wait_for_element(&browser, "[data-testid=live-confirm-yes]:disabled").await;
    click(&browser, "live-confirm-no").await;
    confirm(&browser, "live-rollback-2").await;
    wait_for_all_nodes(&cluster, "keys/app%2Fdb", "value", config(20)).await;
    wait_for_count(&browser, &by_testid("live-version"), 5).await;

    // A deleted key is restored from the list of recent changes.
    confirm(&browser, "live-delete").await;
    cluster.send(1, Method::PUT, "keys/session", &json!({ "value": "x", "ttl_ms": 1_000 })).await;
    open_tab(&browser, "events").await;
    let events = by_testid("live-event");
    wait_for_row(&browser, &events, &["Key deleted", "app/db"]).await;
    wait_for_row(&browser, &events, &["Key expired", "session"]).await;
    let mut rows = texts(&browser, &events).await;
    rows.retain(|row| row.contains("Key deleted") || row.contains("Key expired"));
    assert_eq!(rows.len(), 2, "{rows:?}");
    // Whether the changes form a burst depends on the speed of this test.
    wait_for_row(&browser, "body", &["6 of 6 changes match"]).await;
    if count(&browser, &by_testid("live-burst")).await > 0 {
        browser.click("[data-testid=live-burst] button").await;
    }
    wait_for_text(&browser, "live-change", &["app/db", "deleted"]).await;
    browser.click("[data-testid=live-change] a").await;
    confirm(&browser, "live-rollback-1").await;
    wait_for_value(&browser, "app/db", &config(20).to_string()).await;
    browser.assert_quiet_console().await;
}
