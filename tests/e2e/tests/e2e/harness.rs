//! Tests of the test harness itself.

use rumormill_e2e::{Browser, FileServer, Viewport, settings, until};
use serde_json::json;
use std::{fs, time::Duration};

async fn with_page() -> (Browser, FileServer) {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    (browser, server)
}

#[tokio::test]
async fn console_reports_every_kind_of_error() {
    let (browser, _server) = with_page().await;
    browser.assert_quiet_console().await;
    for (script, expected) in [
        ("console.error('no such luck')", "no such luck"),
        ("setTimeout(() => { throw new Error('uncaught'); })", "uncaught"),
        ("new Worker('data:text/javascript,throw new Error(\"in the worker\")')", "in the worker"),
        ("fetch('missing.json')", "404"),
    ] {
        browser.script(script, vec![]).await;
        let logged = until("the console message", Duration::from_secs(20), async || {
            browser.console().await.into_iter().find(|message| message.text.contains(expected))
        })
        .await;
        assert_eq!(logged.level, "SEVERE", "{logged:?}");
    }
}

#[tokio::test]
async fn emulation_applies_and_screenshots_are_png() {
    let (browser, _server) = with_page().await;
    let seen = "return [innerWidth, innerHeight, matchMedia('(prefers-color-scheme: dark)').matches,
        matchMedia('(prefers-reduced-motion: reduce)').matches, navigator.maxTouchPoints > 0]";
    assert_eq!(browser.script(seen, vec![]).await, json!([1280, 800, false, false, false]));
    browser.viewport(Viewport { reduced_motion: true, ..Viewport::PHONE.dark() }).await;
    assert_eq!(browser.script(seen, vec![]).await, json!([390, 844, true, true, true]));
    let file = browser.screenshot("harness").await;
    let bytes = fs::read(&file).expect("failed to read the screenshot");
    assert!(bytes.starts_with(b"\x89PNG"), "{}", file.display());
}

#[tokio::test]
async fn open_waits_for_a_slow_start() {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    let late = "const start = WebAssembly.instantiateStreaming;
        WebAssembly.instantiateStreaming = (...given) =>
            new Promise((go) => setTimeout(go, 1000)).then(() => start(...given));";
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({ "source": late })).await;
    browser.open(&server.url()).await;
    assert_eq!(browser.script("return document.querySelector('.boot') === null", vec![]).await, true);
}

#[tokio::test]
async fn reused_browser_keeps_no_state() {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.viewport(Viewport::PHONE.dark()).await;
    browser.open(&server.url()).await;
    let leave = "localStorage.setItem('left', 'behind'); document.cookie = 'left=behind';
        setInterval(() => console.error('left behind'), 1);
        return [localStorage.length, document.cookie]";
    assert_eq!(browser.script(leave, vec![]).await, json!([1, "left=behind"]));

    let browser = browser.into_next().await;
    browser.open(&server.url()).await;
    let found = "return [localStorage.length, document.cookie, innerWidth]";
    assert_eq!(browser.script(found, vec![]).await, json!([0, "", 1280]));
    browser.assert_quiet_console().await;
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn browser_uses_only_the_configured_fonts() {
    let (browser, _server) = with_page().await;
    let width = async |family: &str| {
        let script = "const text = document.body.appendChild(document.createElement('span'));
            Object.assign(text.style, { position: 'fixed', font: `2048px ${arguments[0]}` });
            text.append('i');
            return Math.round(text.getBoundingClientRect().width)";
        browser.script(script, vec![json!(family)]).await
    };
    // The advance widths of "i" in DejaVu Sans and DejaVu Sans Mono, which have 2048 units per em.
    assert_eq!(width("var(--font)").await, 569);
    assert_eq!(width("var(--mono)").await, 1233);
    // This font is in the same package, so it is installed but not selected.
    assert_eq!(width("'DejaVu Serif', var(--font)").await, 569);
}
