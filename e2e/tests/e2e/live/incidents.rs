//! A dashboard that is opened after an incident shows the incident and the stored keys.

use super::page::{LIMIT, count, fill, kill, open_panel, quick_cluster};
use crate::page_checks::{check, with_axe};
use reqwest::Method;
use rumormill_e2e::{Browser, until};
use serde_json::json;

#[tokio::test]
async fn earlier_incidents_and_all_keys_are_shown() {
    let cluster = quick_cluster(3, "http://127.0.0.1").await;
    for at in 0..260 {
        let value = json!({ "value": format!("line one\nline {at}") });
        cluster.send(0, Method::PUT, &format!("keys/{}-{at:03}", "long".repeat(20)), &value).await;
    }
    until("all nodes to join", LIMIT, async || {
        (cluster.get(0, "status").await?["members"]["alive"] == 3).then_some(())
    })
    .await;
    kill(&cluster, 2).await;
    until("n3 to be down", LIMIT, async || {
        (cluster.get(0, "status").await?["members"]["down"] == 1).then_some(())
    })
    .await;

    let browser = Browser::start().await;
    browser.open(&cluster.url(0)).await;
    browser.text("[data-testid=live-caption]", |text| text.contains("-259")).await;
    browser.click("[data-testid=live-keys-wide]").await;
    browser.click("[data-testid=live-entries-more]").await;
    until("all keys", LIMIT, async || {
        (count(&browser, "[data-testid=live-entry]").await == 260).then_some(())
    })
    .await;
    fill(&browser, "[data-testid=live-entries-search]", "G-257").await;
    browser.text(".entry-line", |text| text == "line one↵line 257").await;
    browser.click(".entry-line").await;
    browser.text("[data-testid=live-entry-whole]", |text| text.ends_with("line one\nline 257")).await;
    with_axe(&browser).await;
    check(&browser, "live-keys-wide").await;

    open_panel(&browser, "members").await;
    browser.click("[data-testid=live-member-n3]").await;
    let is_told = |text: &str| {
        text.starts_with("Down, missed by n")
            && text.contains(" failed: ")
            && text.ends_with("rumormill forget n3")
    };
    browser.text("[data-testid=live-inspector-trouble]", is_told).await;
    browser.click("[data-testid=live-deselect]").await;
    open_panel(&browser, "events").await;
    browser.text("[data-testid=live-incidents] li", |text| text.contains("n3 is down, missed by n")).await;
    browser.text("[data-testid=live-event-list]", |text| text.contains("-259”")).await;
    browser.assert_quiet_console().await;
}
