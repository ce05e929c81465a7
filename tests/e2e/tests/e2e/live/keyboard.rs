//! Keyboard operation of the Live view, and the setting that disables single-key shortcuts.

use super::page::{
    LIMIT, address, count, quick_cluster, wait_for_element, wait_for_outcome, wait_for_state, wait_for_tab,
    wait_for_text,
};
use crate::lab::page::{ENTER, ESCAPE, RIGHT, TAB, by_testid, focused, press, tab_to};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, FileServer, settings, until};
use serde_json::json;

const CONTROL: &str = "\u{E009}";

async fn wait_until_gone(browser: &Browser, testid: &str) {
    until(&format!("{testid} to disappear"), LIMIT, async || {
        (count(browser, &by_testid(testid)).await == 0).then_some(())
    })
    .await;
}

async fn wait_for_focus(browser: &Browser, testid: &str) {
    until(&format!("{testid} to have the focus"), LIMIT, async || {
        (focused(browser).await == testid).then_some(())
    })
    .await;
}

#[tokio::test]
async fn live_is_usable_by_keyboard_alone() {
    let server = FileServer::start(&settings::dist(), "/");
    let cluster = quick_cluster(3, &server.url()).await;
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live", server.url())).await;
    wait_for_element(&browser, &by_testid("live-address")).await;
    with_axe(&browser).await;
    tab_to(&browser, "live-address").await;
    press(&browser, &address(&cluster, 0)).await;
    press(&browser, ENTER).await;
    wait_for_state(&browser, "live").await;

    wait_for_focus(&browser, "live-content-area").await;
    press(&browser, "w").await;
    wait_for_focus(&browser, "live-key").await;
    press(&browser, "color").await;
    tab_to(&browser, "live-content").await;
    press(&browser, "teal").await;
    press(&browser, &format!("{CONTROL}{ENTER}")).await;
    wait_for_outcome(&browser, "done", "teal").await;

    tab_to(&browser, "live-write-send").await;
    for (key, tab) in [
        ("2", "gossip"),
        ("3", "nodes"),
        ("4", "services"),
        ("5", "keys"),
        ("6", "events"),
        ("1", "overview"),
    ] {
        press(&browser, key).await;
        wait_for_tab(&browser, tab).await;
    }
    tab_to(&browser, "stage-canvas").await;
    press(&browser, RIGHT).await;
    press(&browser, RIGHT).await;
    press(&browser, ENTER).await;
    wait_for_focus(&browser, "stage-details").await;
    press(&browser, ENTER).await;
    wait_for_text(&browser, "live-node-heading", &["n2"]).await;
    // The stage is gone, so the focus must move to the page that replaces it.
    wait_for_focus(&browser, "live-content-area").await;

    press(&browser, "6").await;
    wait_for_tab(&browser, "events").await;
    press(&browser, "/").await;
    wait_for_focus(&browser, "live-search").await;
    press(&browser, "2w").await;
    let typed = browser.script("return document.activeElement.value", vec![]).await;
    assert_eq!(typed, json!("2w"), "typing in a field must not trigger shortcuts");
    wait_for_tab(&browser, "events").await;

    press(&browser, TAB).await;
    press(&browser, "?").await;
    browser.text(&by_testid("live-help"), |text| text.contains("Enable single-key shortcuts")).await;
    check(&browser, "live-help").await;
    tab_to(&browser, "live-keys-on").await;
    press(&browser, " ").await;
    press(&browser, ESCAPE).await;
    wait_until_gone(&browser, "live-help").await;
    press(&browser, "3").await;
    press(&browser, "?").await;
    wait_for_element(&browser, &by_testid("live-help")).await;
    assert_eq!(
        count(&browser, &by_testid("live-members-table")).await,
        0,
        "single-key shortcuts are disabled"
    );
    press(&browser, ESCAPE).await;

    // The setting applies to all views, including those that are already open.
    browser.script("location.hash = '#/lab?view=grid'", vec![]).await;
    wait_for_element(&browser, &by_testid("lab")).await;
    let shown = "return document.querySelector('[data-testid=view]').value";
    press(&browser, "7").await;
    press(&browser, "?").await;
    wait_for_element(&browser, &by_testid("help")).await;
    assert_eq!(browser.script(shown, vec![]).await, json!("grid"));
    tab_to(&browser, "keys-on").await;
    press(&browser, " ").await;
    press(&browser, ESCAPE).await;
    wait_until_gone(&browser, "help").await;
    browser.client().back().await.expect("failed to navigate back");
    wait_for_state(&browser, "live").await;
    press(&browser, "3").await;
    wait_for_element(&browser, &by_testid("live-members-table")).await;
    browser.assert_quiet_console().await;
}
