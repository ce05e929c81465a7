//! The Compare view, which simulates the Lab's cluster with each strategy.

use crate::lab::page::{by_testid, click, lab, set};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::until;
use serde_json::json;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(90);

#[tokio::test]
async fn compare_runs_each_strategy_and_opens_a_result() {
    let (browser, _server) = lab().await;
    set(&browser, "nodes", "12").await;
    click(&browser, "to-compare").await;
    let is_done = "const { done, all } = document.querySelector('[data-testid=compare]').dataset;
        return document.getElementById('compare-nodes').value === '12' && +all > 0 && done === all";
    until("all runs to finish", LIMIT, async || {
        (browser.script(is_done, vec![]).await == json!(true)).then_some(())
    })
    .await;
    browser.text(&by_testid("compare-answer"), |text| text.starts_with("Use ")).await;
    browser
        .text(".compare-table", |text| text.contains("2 children per node") && text.contains("100%"))
        .await;
    let hover = "const chart = document.querySelector('[data-testid=compare-hybrid-calm] .chart');
        chart.dispatchEvent(new PointerEvent(arguments[0], { clientX: chart.getBoundingClientRect().right, bubbles: true }))";
    browser.script(hover, vec![json!("pointermove")]).await;
    browser.text(&by_testid("hover-text"), |text| text.contains("Median: 100%")).await;
    browser.script(hover, vec![json!("pointerleave")]).await;
    with_axe(&browser).await;
    check(&browser, "compare").await;
    click(&browser, "compare-plumtree-crashes").await;
    let here = |name: &str| format!("main > :not([hidden]) {}", by_testid(name));
    browser.text(&here("source-facts"), |text| text.contains("plumtree · 12 nodes")).await;
    browser.text(&here("status-chip"), |text| text == "Converged, 11 of 11").await;
    click(&browser, "more").await;
    click(&browser, "more-compare").await;
    browser.slow_text(&by_testid("compare-answer"), |text| text.starts_with("Use ")).await;
    browser.assert_quiet_console().await;
}
