//! The pictures of `docs/reference/lab.md`.

use crate::{LIMIT, open, save_page, wait_for};
use fantoccini::Locator;
use rumormill_e2e::{Browser, FileServer, Viewport, settings, temp_dir, until};
use serde_json::json;
use std::fs;

const STATUS: &str = "[data-testid=status-chip]";

/// Twelve nodes, of which one crashes. The last write crosses a partition after it has healed.
const SCENARIO: &str = "name: partition
nodes: 12
seed: 5
until_us: 12000000
acts:
- {at_us: 500000, act: {set: {node: 0, key: color, value: red}}}
- {at_us: 2000000, act: {crash: {node: 7}}}
- {at_us: 3000000, act: {partition: {groups: [[0, 1, 2, 3, 4, 5], [6, 7, 8, 9, 10, 11]]}}}
- {at_us: 4000000, act: {set: {node: 1, key: color, value: blue}}}
- {at_us: 8000000, act: heal}
";

/// WebDriver's codes of the Home key and the right arrow.
const HOME: &str = "\u{E011}";
const RIGHT: &str = "\u{E014}";

#[tokio::test]
async fn learn() {
    let (browser, _server) = open_at("#/learn?section=both", Viewport::DESKTOP).await;
    browser.slow_text("[data-testid=figure-both]", |text| text.contains("by repair within")).await;
    browser.script("document.activeElement.blur()", vec![]).await;
    save_page(&browser, "learn").await;
}

#[tokio::test]
async fn simulator() {
    let (browser, _server) = open_simulator(Viewport::DESKTOP).await;
    seek(&browser, 660_000).await;
    browser.text(STATUS, |text| text.starts_with("Propagating")).await;
    save_page(&browser, "lab").await;
}

#[tokio::test]
async fn experiments() {
    let (browser, _server) = open_at("#/experiments", Viewport::DESKTOP).await;
    let is_done = "const { done, all } = document.querySelector('[data-testid=experiments]')?.dataset ?? {};
        return +all > 0 && done === all";
    until("all runs to finish", 3 * LIMIT, async || {
        (browser.script(is_done, vec![]).await == true).then_some(())
    })
    .await;
    save_page(&browser, "experiments").await;
}

#[tokio::test]
async fn replay() {
    let temporary = temp_dir();
    let directory = temporary.path();
    let scenario = directory.join("partition.yaml");
    let trace = directory.join("partition.jsonl");
    fs::write(&scenario, SCENARIO).expect("failed to write the scenario");
    let output = settings::node_binary().args(["sim", "run", "--trace"]).args([&trace, &scenario]).output();
    assert!(output.expect("failed to run the binary").status.success());

    let (browser, _server) = open_at("#/replay", Viewport::DESKTOP.dark()).await;
    send_keys(&browser, "[data-testid=trace-file]", &trace.display().to_string()).await;
    wait_for(&browser, "[data-testid=recording-facts]").await;
    seek(&browser, 11_000_000).await;
    browser.text(STATUS, |text| text.starts_with("11 of 11")).await;
    select_node(&browser, 11).await;
    browser.script("document.querySelector('[data-testid=inspector] details').open = true", vec![]).await;
    save_page(&browser, "replay-dark").await;
}

async fn open_at(fragment: &str, viewport: Viewport) -> (Browser, FileServer) {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = open(&format!("{}{fragment}", server.url()), viewport).await;
    (browser, server)
}

/// Opens the simulator, and runs it until all nodes have a write.
async fn open_simulator(viewport: Viewport) -> (Browser, FileServer) {
    let (browser, server) = open_at("#/lab?view=ring", viewport).await;
    browser.click("[data-testid=play]").await;
    browser.slow_text(STATUS, |text| text.starts_with("Converged")).await;
    browser.click("[data-testid=play]").await;
    wait_for(&browser, "[data-playing=false]").await;
    (browser, server)
}

async fn seek(browser: &Browser, time_us: u64) {
    let script = "const slider = document.querySelector('[data-testid=scrubber]');
        slider.value = arguments[0];
        slider.dispatchEvent(new InputEvent('input', { bubbles: true }));
        slider.dispatchEvent(new Event('change', { bubbles: true }))";
    browser.script(script, vec![json!(time_us)]).await;
}

async fn select_node(browser: &Browser, number: usize) {
    send_keys(browser, "[data-testid=ring]", &format!("{HOME}{}", RIGHT.repeat(number))).await;
    browser.text("[data-testid=inspector]", |text| text.contains(&format!("n{number:02}"))).await;
    browser.script("document.activeElement.blur()", vec![]).await;
}

async fn send_keys(browser: &Browser, css: &str, keys: &str) {
    wait_for(browser, css).await;
    let element = browser.client().find(Locator::Css(css)).await.expect("the element exists");
    element.send_keys(keys).await.expect("failed to send the keys");
}
