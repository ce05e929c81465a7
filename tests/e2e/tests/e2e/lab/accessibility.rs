//! Accessibility of every view of the Lab, and operation by keyboard.

use super::page::{
    self, DOWN, ENTER, ESCAPE, HOME, LIMIT, PAINTED, RIGHT, STATUS, by_testid, chosen_view, click,
    expand_actions, focus, focused, lab, lab_as, moment, number, press, rounds, select, status, tab_to, text,
    until_clock,
};
use crate::page_checks::{check, check_layout, with_axe};
use rumormill_e2e::{Browser, Viewport, until};
use serde_json::json;

/// Returns the overlap of the picture or table with the timeline, in pixels. It is negative if there is a
/// gap.
const TIMELINE_OVERLAP: &str =
    "const middle = document.querySelectorAll('.lab-picture, .lab-picture :is(.picture-body, .table-frame)');
    const bottoms = [...middle].map((element) => element.getBoundingClientRect().bottom);
    return Math.max(...bottoms) - document.querySelector('.lab .timebar').getBoundingClientRect().top";

async fn is_chosen(browser: &Browser, view: &str) {
    until(&format!("the view {view}"), LIMIT, async || (chosen_view(browser).await == view).then_some(()))
        .await;
}

#[tokio::test]
async fn every_view_renders_is_accessible_and_is_in_the_url() {
    let (browser, server) = lab().await;
    with_axe(&browser).await;
    rounds(&browser, 1).await;
    // At this time the write is still propagating.
    moment(&browser, 0.75).await;
    select(&browser, 3).await;
    expand_actions(&browser).await;
    for view in ["ring", "tree", "way", "grid", "matrix", "writes", "space-time", "table"] {
        page::view(&browser, view).await;
        if view != "table" {
            until(&format!("{view} to be painted"), LIMIT, async || {
                (number(&browser, PAINTED).await > 3.0).then_some(())
            })
            .await;
        }
        match view {
            // These views differ from the ring only in their canvas.
            "tree" | "way" | "grid" => check_layout(&browser, &format!("lab-{view}")).await,
            _ => check(&browser, &format!("lab-{view}")).await,
        }
        browser.viewport(Viewport { height: 600, ..Viewport::DESKTOP }).await;
        until(&format!("{view} to end above the timeline in a short window"), LIMIT, async || {
            (number(&browser, TIMELINE_OVERLAP).await < 0.0).then_some(())
        })
        .await;
    }
    browser.viewport(Viewport::DESKTOP).await;
    browser.client().back().await.expect("failed to navigate back");
    is_chosen(&browser, "space-time").await;
    click(&browser, "help-open").await;
    browser.text(&by_testid("help"), |text| text.contains("Keyboard shortcuts")).await;
    check(&browser, "lab-help").await;

    browser.open(&format!("{}#/lab?view=grid&sel=12", server.url())).await;
    browser.reload().await;
    browser.text(&by_testid("inspector"), |text| text.contains("Node n12")).await;
    is_chosen(&browser, "grid").await;
    until_clock(&browser, 0.75).await;

    let ground = "return getComputedStyle(document.querySelector('.panel')).backgroundColor";
    let light = browser.script(ground, vec![]).await;
    // The toggle goes from the system theme to light and then to dark.
    click(&browser, "more").await;
    click(&browser, "theme-toggle").await;
    click(&browser, "theme-toggle").await;
    browser.reload().await;
    browser.text(&by_testid("clock"), |text| text.contains("0.750 s")).await;
    assert_ne!(browser.script(ground, vec![]).await, light, "the dark theme is kept");
    browser.assert_quiet_console().await;
}

/// Uses only the keyboard, with reduced motion.
#[tokio::test]
async fn lab_is_usable_by_keyboard_alone() {
    let (browser, _server) = lab_as(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    browser.script("document.activeElement.blur()", vec![]).await;
    tab_to(&browser, "share-open").await;
    press(&browser, ENTER).await;
    browser.text(&by_testid("share-hash"), |text| text.starts_with("Trace hash")).await;
    tab_to(&browser, "copy-link").await;
    press(&browser, ENTER).await;
    until("the result of copying", LIMIT, async || {
        let denied = text(&browser, "copy-denied").await;
        (text(&browser, "copy-link").await == "Copied" || denied.contains("The text is selected"))
            .then_some(())
    })
    .await;
    press(&browser, ESCAPE).await;
    until("the focus to return", LIMIT, async || (focused(&browser).await == "share-open").then_some(()))
        .await;
    tab_to(&browser, "preset").await;
    press(&browser, "Mass").await;
    browser.text(".preset-text", |text| text.contains("Thirty of forty nodes")).await;
    press(&browser, HOME).await;
    browser.text(".preset-text", |text| text.contains("The random strategy")).await;
    press(&browser, DOWN).await;
    browser.text(&by_testid("source-facts"), |text| text.contains("31 nodes")).await;
    press(&browser, DOWN).await;
    browser.text(&by_testid("source-facts"), |text| text.contains("50 nodes")).await;
    tab_to(&browser, "ring").await;
    press(&browser, RIGHT).await;
    browser.text(&by_testid("selection"), |text| text.contains("Node n00 selected: alive")).await;
    press(&browser, "w").await;
    browser.text(&by_testid("store"), |text| text.contains("\"red\"")).await;
    press(&browser, " ").await;
    status(&browser, "Converged, 50 of 50").await;
    browser.text(&by_testid("announcer"), |text| text.contains("Converged")).await;
    press(&browser, " ").await;
    press(&browser, "k").await;
    browser.text(&by_testid("selection"), |text| text.contains("Node n00 selected: down")).await;
    press(&browser, "c").await;
    browser.text(STATUS, |text| text.starts_with("Partitioned")).await;
    press(&browser, "h").await;
    browser.text(STATUS, |text| !text.starts_with("Partitioned")).await;
    press(&browser, "?").await;
    browser.text(&by_testid("help"), |text| text.contains("Enable single-key shortcuts")).await;
    press(&browser, ESCAPE).await;
    press(&browser, "/").await;
    press(&browser, "w").await;
    let typed = "return [document.activeElement.id, document.activeElement.value]";
    assert_eq!(
        browser.script(typed, vec![]).await,
        json!(["event-words", "w"]),
        "typing in a field must not trigger shortcuts"
    );
    focus(&browser, "ring").await;
    press(&browser, "7").await;
    browser.text(&by_testid("node-table"), |text| text.contains("n49")).await;
    browser.assert_quiet_console().await;
}
