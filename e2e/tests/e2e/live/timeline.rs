//! The timeline of the Live view.

use super::page::{cluster_page, count, set_in_page, wait_for_all_nodes, wait_for_element, wait_for_state};
use crate::lab::page::click;
use reqwest::Method;
use rumormill_e2e::Browser;
use serde_json::json;

async fn is_at(browser: &Browser, time: &str) {
    wait_for_element(browser, &format!("[data-testid=live-time][data-time={time}]")).await;
}

#[tokio::test]
async fn timeline_pauses_rewinds_and_resumes() {
    let (cluster, _server, browser) = cluster_page(3).await;
    is_at(&browser, "following").await;
    set_in_page(&browser, "color", "teal").await;
    browser.text("[data-testid=live-value-color]", |text| text == "teal").await;

    // Events during a pause are counted but not displayed.
    click(&browser, "live-play").await;
    is_at(&browser, "paused").await;
    let (status, _) = cluster.send(2, Method::PUT, "keys/color", &json!({ "value": "red" })).await;
    assert_eq!(status, 200);
    wait_for_all_nodes(&cluster, "keys/color", "value", json!("red")).await;
    browser
        .text("[data-testid=live-clock]", |text| text.contains("behind") && !text.contains(" 0 events"))
        .await;
    let shown = "return document.querySelector('[data-testid=live-value-color]').textContent";
    assert_eq!(browser.script(shown, vec![]).await, json!("teal"));
    click(&browser, "live-play").await;
    is_at(&browser, "following").await;
    browser.text("[data-testid=live-value-color]", |text| text == "red").await;

    // An edit is checked against the current value, even during a pause.
    click(&browser, "live-play").await;
    is_at(&browser, "paused").await;
    click(&browser, "live-edit-color").await;
    cluster.send(0, Method::PUT, "keys/color", &json!({ "value": "theirs" })).await;
    // A paused page does not show that the change has arrived, so this waits for one keep-alive interval.
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    click(&browser, "live-write-send").await;
    browser.text("[data-testid=live-write-error]", |text| text.ends_with("read:\ntheirs")).await;
    click(&browser, "live-play").await;

    // At the start of the page's history, the key did not exist yet.
    click(&browser, "live-steps").await;
    click(&browser, "live-to-start").await;
    is_at(&browser, "paused").await;
    wait_for_element(&browser, "[data-testid=live-to-start][aria-disabled=true]").await;
    assert_eq!(count(&browser, "[data-testid=live-value-color]").await, 0);
    click(&browser, "live-go-on").await;
    is_at(&browser, "behind").await;

    // A write returns the page to the present.
    set_in_page(&browser, "color", "white").await;
    is_at(&browser, "following").await;
    browser.text("[data-testid=live-value-color]", |text| text == "white").await;
    wait_for_state(&browser, "live").await;
    browser.assert_quiet_console().await;
}
