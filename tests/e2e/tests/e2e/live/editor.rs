//! Editing values: a configuration file that is stored as a string, a set, and a value that changes.

use super::CONTENT;
use super::page::{
    choose, cluster_and_page, count, fill, kill, open_tab, put, select_key, set_in_page, texts,
    wait_for_all_nodes, wait_for_count, wait_for_outcome, wait_for_script, wait_for_text, write_in_page,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::Browser;
use serde_json::json;

#[tokio::test]
async fn json_document_in_a_string_is_edited_as_text_and_stays_a_string() {
    let (cluster, browser) = cluster_and_page(1).await;
    let document = |pool: u32| format!("{{\n  \"pool\": {pool},\n  \"host\": \"{}\"\n}}\n", "db".repeat(60));
    put(&cluster, 0, "app/config", json!(document(50))).await;
    open_tab(&browser, "keys").await;
    select_key(&browser, "app/config").await;
    wait_for_script(&browser, CONTENT, json!(document(50))).await;
    wait_for_count(&browser, ".live-code-lines > div", 5).await;
    let hidden_px = "const field = document.querySelector('#live-content'); return field.scrollHeight - field.clientHeight";
    wait_for_script(&browser, hidden_px, json!(0)).await;

    choose(&browser, &by_testid("live-format-json")).await;
    wait_for_script(&browser, CONTENT, json!(json!(document(50)).to_string())).await;
    choose(&browser, &by_testid("live-format-text")).await;
    wait_for_script(&browser, CONTENT, json!(document(50))).await;

    fill(&browser, &by_testid("live-content"), &document(60)).await;
    wait_for_text(&browser, "live-draft-diff", &["60", "1 unchanged line"]).await;
    let changed = texts(&browser, "[data-testid=live-draft-diff] :is(del, ins)").await;
    assert_eq!(changed, ["-   \"pool\": 50,", "+   \"pool\": 60,"]);
    with_axe(&browser).await;
    check(&browser, "live-editor").await;
    click(&browser, "live-write-send").await;
    wait_for_all_nodes(&cluster, "keys/app%2Fconfig", "value", json!(document(60))).await;
    browser.assert_quiet_console().await;
}

/// Presses the mouse button on the middle of an element, as the click with this number in a quick series.
async fn click_in_series(browser: &Browser, testid: &str, number: u32) {
    let middle = "const box = document.querySelector(arguments[0]).getBoundingClientRect();
        return [box.x + box.width / 2, box.y + box.height / 2]";
    let at = browser.script(middle, vec![json!(by_testid(testid))]).await;
    for kind in ["mousePressed", "mouseReleased"] {
        let event = json!({ "type": kind, "x": at[0], "y": at[1], "button": "left", "clickCount": number });
        browser.devtools("Input.dispatchMouseEvent", event).await;
    }
}

#[tokio::test]
async fn double_click_removes_one_element_but_increments_twice() {
    let (cluster, browser) = cluster_and_page(1).await;
    write_in_page(&browser, "set", "s", "a").await;
    for (element, length) in [("b", 2), ("c", 3)] {
        fill(&browser, &by_testid("live-content"), element).await;
        click(&browser, "live-write-send").await;
        wait_for_count(&browser, "[data-testid^=live-part-]", length).await;
    }
    click_in_series(&browser, "live-part-0", 1).await;
    wait_for_count(&browser, "[data-testid^=live-part-]", 2).await;
    click_in_series(&browser, "live-part-0", 2).await;
    let held_enter = "return document.activeElement
        .dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter', repeat: true, bubbles: true, cancelable: true }))";
    assert_eq!(browser.script(held_enter, vec![]).await, false);

    write_in_page(&browser, "counter", "n", "1").await;
    for number in [1, 2] {
        click_in_series(&browser, "live-increment", number).await;
    }
    wait_for_all_nodes(&cluster, "keys/n", "value", json!(3)).await;
    wait_for_all_nodes(&cluster, "keys/s", "value", json!(["b", "c"])).await;
}

#[tokio::test]
async fn outcome_ends_with_its_value_and_a_dialog_outlasts_its_node() {
    let (cluster, browser) = cluster_and_page(1).await;
    set_in_page(&browser, "limit", "500").await;
    wait_for_outcome(&browser, "done", "500").await;
    put(&cluster, 0, "limit", json!(100)).await;
    wait_for_script(&browser, CONTENT, json!("100")).await;
    assert_eq!(count(&browser, &by_testid("live-outcome")).await, 0);

    click(&browser, "live-delete").await;
    kill(&cluster, 0).await;
    wait_for_text(&browser, "live-confirm", &["Nothing is deleted"]).await;
}
