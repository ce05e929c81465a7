//! Keyboard operation of the Live view, and the setting that disables single-key shortcuts.

use super::page::{LIMIT, address, count, quick_cluster, wait_for_element, wait_for_state};
use crate::lab::page::{ENTER, ESCAPE, RIGHT, TAB, by_testid, click, focused, press, tab_to};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, FileServer, settings, until};
use serde_json::json;

async fn is_gone(browser: &Browser, testid: &str) {
    until(&format!("{testid} to disappear"), LIMIT, async || {
        (count(browser, &by_testid(testid)).await == 0).then_some(())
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

    until("the diagram to have the focus", LIMIT, async || {
        (focused(&browser).await == "live-members").then_some(())
    })
    .await;
    press(&browser, "w").await;
    until("the key field", LIMIT, async || (focused(&browser).await == "live-key").then_some(())).await;
    press(&browser, "color").await;
    press(&browser, TAB).await;
    press(&browser, "teal").await;
    press(&browser, ENTER).await;
    wait_for_element(&browser, "[data-testid=live-fate][data-fate=done]").await;

    press(&browser, TAB).await;
    for (key, shown) in [
        ("2", "live-tree"),
        ("3", "live-way"),
        ("4", "live-grid"),
        ("5", "live-beliefs"),
        ("6", "live-space-time"),
        ("7", "live-members-table"),
    ] {
        press(&browser, key).await;
        wait_for_element(&browser, &by_testid(shown)).await;
    }
    press(&browser, "1").await;
    wait_for_element(&browser, &by_testid("live-ring")).await;
    click(&browser, "live-steps").await;
    tab_to(&browser, "live-ring").await;
    press(&browser, RIGHT).await;
    press(&browser, RIGHT).await;
    browser.text(&by_testid("live-inspector"), |text| text.contains("Member n2")).await;

    press(&browser, " ").await;
    wait_for_element(&browser, "[data-testid=live-time][data-time=paused]").await;
    press(&browser, ",").await;
    wait_for_element(&browser, "[data-testid=live-time][data-time=paused]").await;
    press(&browser, "p").await;
    wait_for_element(&browser, "[data-testid=live-time]:is([data-time=behind], [data-time=following])").await;
    press(&browser, "g").await;
    wait_for_element(&browser, "[data-testid=live-to-start][aria-disabled=true]").await;
    press(&browser, "G").await;
    is_gone(&browser, "live-events-behind").await;
    press(&browser, " ").await;
    wait_for_element(&browser, "[data-testid=live-time][data-time=paused]").await;
    press(&browser, " ").await;
    is_gone(&browser, "live-events-behind").await;
    press(&browser, ESCAPE).await;
    wait_for_element(&browser, "[data-beside=keys]").await;

    press(&browser, "/").await;
    until("the search field", LIMIT, async || (focused(&browser).await == "live-event-words").then_some(()))
        .await;
    press(&browser, "2w").await;
    let typed = browser.script("return document.activeElement.value", vec![]).await;
    assert_eq!(typed, json!("2w"), "typing in a field must not trigger shortcuts");
    wait_for_element(&browser, &by_testid("live-ring")).await;

    press(&browser, TAB).await;
    press(&browser, "?").await;
    browser.text(&by_testid("live-help"), |text| text.contains("Enable single-key shortcuts")).await;
    check(&browser, "live-help").await;
    tab_to(&browser, "live-keys-on").await;
    press(&browser, " ").await;
    press(&browser, ESCAPE).await;
    is_gone(&browser, "live-help").await;
    press(&browser, "7").await;
    press(&browser, "?").await;
    wait_for_element(&browser, &by_testid("live-help")).await;
    assert_eq!(
        count(&browser, &by_testid("live-members-table")).await,
        0,
        "single-key shortcuts are disabled"
    );
    press(&browser, ESCAPE).await;

    // The setting applies to all views, including those that are already open.
    browser.script("location.hash = '#/lab'", vec![]).await;
    wait_for_element(&browser, &by_testid("lab")).await;
    let shown = "return document.querySelector('[data-testid=view]').value";
    press(&browser, "7").await;
    press(&browser, "?").await;
    wait_for_element(&browser, &by_testid("help")).await;
    assert_eq!(browser.script(shown, vec![]).await, json!("tree"));
    tab_to(&browser, "keys-on").await;
    press(&browser, " ").await;
    press(&browser, ESCAPE).await;
    is_gone(&browser, "help").await;
    browser.client().back().await.expect("failed to navigate back");
    wait_for_state(&browser, "live").await;
    press(&browser, "7").await;
    wait_for_element(&browser, &by_testid("live-members-table")).await;
    browser.assert_quiet_console().await;
}
