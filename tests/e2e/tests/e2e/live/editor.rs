//! Editing a configuration file that is stored as a string.

use super::CONTENT;
use super::page::{
    choose, cluster_and_page, fill, open_tab, put, select_key, texts, wait_for_all_nodes, wait_for_count,
    wait_for_script, wait_for_text,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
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
