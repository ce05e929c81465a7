//! The Lab on a phone with a touch screen.

use super::page::{LIMIT, by_testid, click, expand_actions, lab_as, ring};
use crate::page_checks::check_size;
use fantoccini::Locator;
use rumormill_e2e::{Browser, Viewport, until};
use serde_json::json;
use std::f64::consts::{PI, TAU};

/// Taps one of the 50 nodes on the ring.
async fn tap(browser: &Browser, node: u32) {
    let [left, top, width, height] = ring(browser).await;
    let radius = width.min(height) / 2.0 - 49.0;
    let angle = TAU * f64::from(node) / 50.0 - PI / 2.0;
    let x = left + width / 2.0 + radius * angle.cos();
    let y = top + height / 2.0 + radius * angle.sin();
    for (kind, points) in [("touchStart", json!([{ "x": x, "y": y }])), ("touchEnd", json!([]))] {
        browser.devtools("Input.dispatchTouchEvent", json!({ "type": kind, "touchPoints": points })).await;
    }
}

#[tokio::test]
async fn lab_is_usable_by_touch_on_a_phone() {
    let (browser, _server) = lab_as(Viewport::PHONE).await;
    // Tapping a node scrolls its actions into view.
    tap(&browser, 0).await;
    browser.text(&by_testid("inspector"), |text| text.contains("Node n00")).await;
    let is_visible =
        "const crash = document.querySelector('[data-testid=node-crash]').getBoundingClientRect();
        const bar = document.querySelector('.timebar').getBoundingClientRect();
        const ring = document.querySelector('#ring').getBoundingClientRect();
        return crash.bottom < bar.top && ring.bottom > 200";
    until("the actions to scroll into view", LIMIT, async || {
        (browser.script(is_visible, vec![]).await == json!(true)).then_some(())
    })
    .await;
    expand_actions(&browser).await;

    let narrow = Viewport { width: 320, height: 640, ..Viewport::PHONE };
    browser.viewport(narrow).await;
    check_size(&browser, narrow, "node").await;
    click(&browser, "node-close").await;
    for panel in ["settings", "events", "figures"] {
        click(&browser, &format!("open-{panel}")).await;
        until(&format!("{panel} to be visible"), LIMIT, async || {
            let element = browser.client().find(Locator::Css(&by_testid(panel))).await.ok()?;
            element.is_displayed().await.ok()?.then_some(())
        })
        .await;
        check_size(&browser, narrow, panel).await;
        click(&browser, "side-back").await;
    }
    click(&browser, "steps").await;
    check_size(&browser, narrow, "steps").await;
    browser.viewport(Viewport::PHONE).await;

    browser.script("document.querySelector('[data-testid=cluster]').scrollIntoView()", vec![]).await;
    tap(&browser, 45).await;
    browser.text(&by_testid("inspector"), |text| text.contains("Node n45")).await;
    click(&browser, "node-crash").await;
    browser.text(&by_testid("node-state"), |text| text == "DOWN").await;
    browser.screenshot("lab-phone").await;
    browser.assert_quiet_console().await;
}
