//! Robustness of the Live view against event floods, invalid frames, a changed cluster, rejected writes, a
//! frozen tab, blocked storage and long sessions. The page must report the problem, keep its data and
//! continue to work.

use super::mock_node::{Behaviour, FIRST_SECOND, MockNode};
use super::page::{
    LIMIT, choose, confirm, connect_to, count, fill, open_tab, select_key, show_address, submit_write, texts,
    wait_for_connected_node, wait_for_element, wait_for_outcome, wait_for_state, wait_for_text,
    wait_for_value,
};
use crate::lab::page::{by_testid, click};
use rumormill_e2e::{Browser, FileServer, settings, until};
use rumormill_testkit::testing::is_nightly;
use serde_json::{Value, json};
use std::time::Duration;
use tokio_tungstenite::tungstenite::Message;

/// The real duration of one second of the mock's accelerated clock.
const SECOND: Duration = Duration::from_millis(5);

const HEAP: &str = "JSHeapUsedSize";
const ELEMENTS: &str = "Nodes";
const LISTENERS: &str = "JSEventListeners";

/// Records the memory of every WebAssembly module that the page loads.
const WATCH_MEMORY: &str = "window.memories = [];
    for (const name of ['instantiate', 'instantiateStreaming']) {
        const original = WebAssembly[name];
        WebAssembly[name] = async (...given) => {
            const made = await original.apply(WebAssembly, given);
            const exports = (made.instance ?? made).exports;
            if (exports?.memory) window.memories.push(exports.memory);
            return made;
        };
    }";

async fn page_of(mock: &MockNode) -> (FileServer, Browser) {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live?node={}", server.url(), mock.address())).await;
    wait_for_connected_node(&browser, "mock").await;
    (server, browser)
}

/// Selects the event rows.
const EVENTS: &str = "[data-testid=live-event]";

/// Opens the Events tab, and shows the connection events, which are the only ones that the mock lists.
async fn show_events(browser: &Browser) {
    open_tab(browser, "events").await;
    click(browser, "live-category-connections").await;
    wait_for_text(browser, "live-event-table", &["Connection opened"]).await;
}

async fn until_updates_sent(mock: &MockNode, times: u64, limit: Duration) {
    until(&format!("the node to send {times} updates"), limit, async || {
        (mock.updates_sent() >= times).then_some(())
    })
    .await;
}

/// Sends 10,000 events per second, in 20 batches of 500.
#[tokio::test]
async fn event_flood_is_sampled_and_page_stays_responsive() {
    let behaviour =
        Behaviour { every: Duration::from_millis(50), records: 500, dropped: 25, ..Behaviour::default() };
    let mock = MockNode::start(Behaviour { step_us: 50_000, ..behaviour }).await;
    let (_server, browser) = page_of(&mock).await;
    let frames = "window.frames_ms = []; let last = performance.now();
        const onFrame = (now) => { window.frames_ms.push(now - last); last = now; requestAnimationFrame(onFrame); };
        requestAnimationFrame(onFrame);";
    browser.script(frames, vec![]).await;
    let before = mock.updates_sent();
    until_updates_sent(&mock, before + 60, LIMIT).await;
    show_events(&browser).await;
    wait_for_text(&browser, "live-events-dropped", &["The node dropped"]).await;
    let spans = browser.script("return window.frames_ms.sort((a, b) => a - b)", vec![]).await;
    let spans: Vec<f64> = serde_json::from_value(spans).expect("milliseconds");
    let p95 = spans[spans.len() * 95 / 100];
    println!(
        "10,500 events a second: {} frames, {p95:.0} ms between two at the 95th percentile",
        spans.len()
    );

    // The page still responds to input.
    click(&browser, "live-events-pause").await;
    wait_for_element(&browser, "[data-testid=live-events-pause][aria-pressed=true]").await;
    let paused = texts(&browser, EVENTS).await;
    assert!(paused.len() <= 400, "{} rows are in the page", paused.len());
    until_updates_sent(&mock, mock.updates_sent() + 20, LIMIT).await;
    assert_eq!(texts(&browser, EVENTS).await, paused, "a paused table does not change");
    click(&browser, "live-events-pause").await;
    until("new events", LIMIT, async || (texts(&browser, EVENTS).await != paused).then_some(())).await;
    browser.screenshot("live-flood").await;
    open_tab(&browser, "keys").await;
    browser.text("[data-testid=live-value-kept]", |text| text != "0").await;
    show_address(&browser).await;
    browser.click("[data-testid=live-disconnect]").await;
    wait_for_state(&browser, "idle").await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn invalid_frames_are_reported_and_data_is_kept() {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live", server.url())).await;
    let cases = [
        (Message::text("{\"update\": {\"at_us\": 1, \"sta"), "EOF"),
        (Message::text("\u{0}\u{fffd} no JSON"), "expected value"),
        (Message::text("{\"telepathy\": {}}"), "unknown variant `telepathy`"),
        (Message::binary(vec![0xff, 0x00, 0x80]), "a binary frame"),
    ];
    for (frame, part) in cases {
        let mock = MockNode::start(Behaviour { frame: Some(frame), ..Behaviour::default() }).await;
        connect_to(&browser, &mock.address().to_string()).await;
        let parts = ["Incompatible version", part, &mock.address().to_string(), "own dashboard"];
        wait_for_text(&browser, "live-failure", &parts).await;
        wait_for_state(&browser, "waiting").await;
        open_tab(&browser, "keys").await;
        wait_for_value(&browser, "kept", "0").await;
        wait_for_element(&browser, "[data-testid=live-content-area].is-stale").await;
    }
    browser.screenshot("live-damaged").await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn different_cluster_at_same_address_is_reported() {
    let first = MockNode::start(Behaviour { cluster: "before", ..Behaviour::default() }).await;
    let (_server, browser) = page_of(&first).await;
    browser.text("[data-testid=status-chip]", |status| status.starts_with("before: ")).await;
    let address = first.address();
    drop(first);
    wait_for_state(&browser, "waiting").await;
    let _second = until("the port to be free", LIMIT, async || {
        // The old connections may keep the port in use briefly.
        let free = std::net::TcpListener::bind(address).is_ok();
        if free {
            Some(MockNode::start_at(address, Behaviour { cluster: "after", ..Behaviour::default() }).await)
        } else {
            None
        }
    })
    .await;
    wait_for_text(&browser, "live-other-cluster", &["belongs to the cluster after", "no longer to before"])
        .await;
    wait_for_state(&browser, "live").await;
    browser.screenshot("live-other-cluster").await;
    browser.click("[data-testid=live-other-cluster-close]").await;
    until("the notice to close", LIMIT, async || {
        (count(&browser, "[data-testid=live-other-cluster]").await == 0).then_some(())
    })
    .await;
}

#[tokio::test]
async fn read_only_role_disables_writes() {
    let mock = MockNode::start(Behaviour { is_read_only: true, ..Behaviour::default() }).await;
    let (_server, browser) = page_of(&mock).await;
    open_tab(&browser, "keys").await;
    select_key(&browser, "kept").await;
    browser.text("#live-write-help", |text| text.contains("needs the role write")).await;
    assert_eq!(count(&browser, "[data-testid=live-write-send]:disabled").await, 1);
    assert_eq!(count(&browser, &by_testid("live-delete")).await, 0);
    open_tab(&browser, "nodes").await;
    assert_eq!(count(&browser, &by_testid("live-join")).await, 0);
}

#[tokio::test]
async fn rejected_write_shows_reason_and_keeps_input() {
    let why = "403: this token may read, not write";
    let mock = MockNode::start(Behaviour { rejection: Some(why), ..Behaviour::default() }).await;
    let (_server, browser) = page_of(&mock).await;
    submit_write(&browser, "register", "config/color", "teal").await;
    wait_for_outcome(&browser, "rejected", why).await;
    let typed =
        "return ['live-key', 'live-content'].map(id => document.querySelector(`[data-testid=${id}]`).value)";
    assert_eq!(browser.script(typed, vec![]).await, json!(["config/color", "teal"]));
    assert_eq!(
        count(&browser, "[data-testid=live-entry][data-key='config/color']").await,
        0,
        "it is not there"
    );
    select_key(&browser, "kept").await;
    confirm(&browser, "live-delete").await;
    wait_for_outcome(&browser, "rejected", "delete kept").await;
    assert_eq!(count(&browser, &by_testid("live-outcome")).await, 1, "the second result replaces the first");
    wait_for_state(&browser, "live").await;
    browser.assert_quiet_console().await;
}

/// Chromium freezes background tabs after a few minutes; this test forces that. While the tab is frozen, the
/// mock sends ten minutes of updates, at 20 events per second, within a few seconds.
#[tokio::test]
async fn frozen_tab_catches_up_after_ten_minutes() {
    let behaviour = Behaviour { every: SECOND, records: 20, step_us: 1_000_000, ..Behaviour::default() };
    let mock = MockNode::start(behaviour).await;
    let (_server, browser) = page_of(&mock).await;
    // The table shows local times, which the test compares with the mock's clock.
    browser.devtools("Emulation.setTimezoneOverride", json!({ "timezoneId": "UTC" })).await;
    show_events(&browser).await;
    browser.devtools("Page.setWebLifecycleState", json!({ "state": "frozen" })).await;
    until_updates_sent(&mock, mock.updates_sent() + 600, LIMIT).await;
    browser.devtools("Page.setWebLifecycleState", json!({ "state": "active" })).await;
    let resumed_second = FIRST_SECOND + mock.updates_sent();

    // Chromium may have closed the frozen tab's connection, in which case the page reconnects. It shows its
    // old state until it notices, and it renders the table separately from the state. One selector therefore
    // requires new events, a live connection and a current view at the same time.
    let current_times = format!(
        "[data-testid=live][data-state=live] [data-testid=live-content-area]:not(.is-stale) {EVENTS} time"
    );
    let newest = "return Math.max(0, ...[...document.querySelectorAll(arguments[0])].map(time => {
        const [hours, minutes, seconds] = time.textContent.split(':').map(Number);
        return hours * 3600 + minutes * 60 + seconds || 0;
    }))";
    until("a current view with events from after the ten minutes", LIMIT, async || {
        let second = browser.script(newest, vec![json!(current_times)]).await.as_f64()?;
        (second > resumed_second as f64).then_some(())
    })
    .await;
    assert_eq!(count(&browser, ".is-stale").await, 0);
}

/// A page that is served over HTTPS may open unencrypted connections only to loopback addresses.
#[tokio::test]
async fn https_page_explains_blocked_plain_connection() {
    let mock = MockNode::start(Behaviour::default()).await;
    let server = FileServer::start_secure(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.devtools("Security.setIgnoreCertificateErrors", json!({ "ignore": true })).await;
    browser.open(&format!("{}#/live", server.url())).await;
    // The browser resolves this name to loopback, but treats it as a remote host.
    fill(&browser, "[data-testid=live-address]", &format!("ws://node.example:{}", mock.address().port()))
        .await;
    choose(&browser, "[data-testid=live-connect]").await;
    browser.text("[data-testid=live]", |text| text.contains("mixed content")).await;
    browser.screenshot("live-mixed-content").await;
    fill(&browser, "[data-testid=live-address]", &format!("ws://{}", mock.address())).await;
    choose(&browser, "[data-testid=live-connect]").await;
    wait_for_state(&browser, "live").await;
}

#[tokio::test]
async fn blocked_storage_is_reported_and_page_still_works() {
    let mock = MockNode::start(Behaviour::default()).await;
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    let deny = "for (const name of ['localStorage', 'sessionStorage']) Object.defineProperty(window, name, {
        get() { throw new DOMException('The request was denied.', 'SecurityError'); } });";
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({ "source": deny })).await;
    browser.open(&format!("{}#/lab?view=grid", server.url())).await;
    browser.text("[data-testid=status-chip]", |text| text == "No writes yet").await;
    browser.text("[data-testid=unstored]", |text| text.contains("Browser storage is unavailable")).await;
    browser.screenshot("storage-denied").await;
    choose(&browser, "[data-testid=more]").await;
    choose(&browser, "[data-testid=theme-toggle]").await;
    choose(&browser, "[data-testid=more]").await;
    choose(&browser, "[data-testid=unstored-close]").await;
    browser
        .script("location.hash = arguments[0]", vec![json!(format!("#/live?node={}", mock.address()))])
        .await;
    wait_for_state(&browser, "live").await;
    wait_for_connected_node(&browser, "mock").await;
    open_tab(&browser, "keys").await;
    fill(&browser, "[data-testid=live-key]", "k").await;
    assert_eq!(count(&browser, "[data-testid=unstored]").await, 0, "the notice is shown only once");
    browser.assert_quiet_console().await;
}

/// Sends one update per accelerated second, for 25 minutes or, in the nightly run, for an hour. Memory use does not
/// depend on the machine's load, so the test can assert that it stops growing.
#[tokio::test]
async fn an_hour_of_a_live_view_does_not_grow() {
    let behaviour = Behaviour { every: SECOND, records: 20, step_us: 1_000_000, ..Behaviour::default() };
    let mock = MockNode::start(behaviour).await;
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.devtools("Performance.enable", json!({})).await;
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({ "source": WATCH_MEMORY })).await;
    browser.open(&format!("{}#/live?node={}", server.url(), mock.address())).await;
    wait_for_connected_node(&browser, "mock").await;
    show_events(&browser).await;
    let mut taken = Vec::new();
    // The page's traffic history is full after ten minutes, so the baseline is taken later.
    let duration_s = if is_nightly() { 3_600 } else { 1_500 };
    for seconds in (900..=duration_s).step_by(300) {
        until_updates_sent(&mock, seconds, LIMIT * 3).await;
        let figures = at_rest(&browser).await;
        println!("after {seconds} s: {figures:?}");
        taken.push(figures);
    }
    let first = &taken[0];
    let last = &taken[taken.len() - 1];
    println!("{duration_s} s at {} times real speed: from {first:?} to {last:?}", 1_000 / SECOND.as_millis());
    // Allows two WebAssembly pages for differences in heap layout.
    assert!(last.wasm <= first.wasm + 2 * 65_536, "the dashboard's memory grew: {taken:?}");
    assert!(last.elements < first.elements + 500, "{taken:?}");
    assert!(last.listeners < first.listeners + 100, "{taken:?}");
    assert!(last.heap < first.heap + 4_000_000, "{taken:?}");
    wait_for_state(&browser, "live").await;
    browser.assert_quiet_console().await;
}

/// The page's resource use. Memory is in bytes.
#[derive(Debug)]
struct Figures {
    wasm: u64,
    heap: u64,
    elements: u64,
    listeners: u64,
}

/// Returns the smallest of several readings, each taken after garbage collection. A reading during a render
/// may count a list twice.
async fn at_rest(browser: &Browser) -> Figures {
    let mut least: Option<Figures> = None;
    for _ in 0..5 {
        browser.devtools("HeapProfiler.collectGarbage", json!({})).await;
        let now = figures(browser).await;
        if least.as_ref().is_none_or(|least| now.elements < least.elements) {
            least = Some(now);
        }
    }
    least.expect("no memory sample")
}

async fn figures(browser: &Browser) -> Figures {
    let wasm = browser
        .script("return window.memories.reduce((sum, memory) => sum + memory.buffer.byteLength, 0)", vec![])
        .await;
    let metrics = browser.devtools("Performance.getMetrics", json!({})).await;
    let metric = |name: &str| -> u64 {
        let metrics = metrics["metrics"].as_array().expect("a list of metrics");
        let found =
            metrics.iter().find(|metric| metric["name"] == name).and_then(|metric| metric["value"].as_f64());
        found.unwrap_or_else(|| panic!("no {name} in {metrics:?}")) as u64
    };
    let wasm = wasm
        .as_u64()
        .filter(|bytes| *bytes > 0)
        .unwrap_or_else(|| panic!("no memory was measured: {}", Value::Null));
    Figures { wasm, heap: metric(HEAP), elements: metric(ELEMENTS), listeners: metric(LISTENERS) }
}
