//! A first visit: the user watches a write propagate, opens the simulator, partitions the network, shares the run
//! and compares strategies. Controls are located by their visible text, not by test IDs. Each step is saved
//! as a screenshot.

use rumormill_e2e::{Browser, FileServer, Viewport, settings, until};
use serde_json::{Value, json};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

/// Finds the first enabled, uncovered control whose text starts with the given words, scrolls to it and
/// returns its centre.
const FIND_CONTROL: &str = "const [words, kinds] = arguments;
    for (const thing of document.querySelectorAll(kinds)) {
        const text = (thing.innerText || thing.getAttribute('aria-label') || '').trim();
        if (!text.startsWith(words) || thing.disabled || thing.ariaDisabled || !thing.checkVisibility()) continue;
        thing.scrollIntoView({ block: 'center' });
        const { x, y, width, height } = thing.getBoundingClientRect();
        const place = [x + width / 2, y + height / 2];
        if (width > 0 && thing.contains(document.elementFromPoint(...place))) return place;
    }
    return null;";

/// Clicks the control whose text starts with `words`.
async fn press(browser: &Browser, words: &str) {
    let values = vec![json!(words), json!("button, a, label, summary")];
    let place = until(&format!("a control labelled “{words}”"), LIMIT, async || {
        let place = browser.script(FIND_CONTROL, values.clone()).await;
        Some((place.get(0)?.as_f64()?, place.get(1)?.as_f64()?))
    })
    .await;
    tap(browser, place).await;
}

async fn tap(browser: &Browser, (x, y): (f64, f64)) {
    for kind in ["mouseMoved", "mousePressed", "mouseReleased"] {
        let event = json!({ "type": kind, "x": x, "y": y, "button": "left", "clickCount": 1 });
        browser.devtools("Input.dispatchMouseEvent", event).await;
    }
}

/// Waits until the page's text contains `words`.
async fn read(browser: &Browser, words: &str) {
    let page = "return document.body.innerText";
    until(&format!("the text “{words}”"), LIMIT, async || {
        browser.script(page, vec![]).await.as_str()?.contains(words).then_some(())
    })
    .await;
}

#[tokio::test]
async fn new_user_can_navigate_by_visible_text() {
    let server = FileServer::start(&settings::dist(), "/");
    for (name, viewport) in [("visit", Viewport::DESKTOP), ("visit-phone", Viewport::PHONE)] {
        let browser = Browser::start().await;
        browser.viewport(viewport).await;
        browser.open(&server.url()).await;
        press(&browser, "Learn how gossip works").await;
        read(&browser, "How does every node find out").await;
        browser.screenshot(&format!("{name}-1-arrived")).await;
        press(&browser, "Crash none").await;
        read(&browser, "12 of 12").await;
        browser.screenshot(&format!("{name}-2-played")).await;

        press(&browser, "Open the simulator").await;
        read(&browser, "50 of 50").await;
        browser.screenshot(&format!("{name}-3-simulator")).await;
        press(&browser, "Partition network").await;
        read(&browser, "Partitioned").await;
        browser.screenshot(&format!("{name}-4-cut")).await;

        press(&browser, "Share").await;
        read(&browser, "Link to this run").await;
        browser.screenshot(&format!("{name}-5-shared")).await;
        let link = "return [...document.querySelectorAll('input')].map(input => input.value)
            .find(value => /^http.*#.*lab/.test(value)) ?? null";
        let link = until("the link", LIMIT, async || {
            Some(browser.script(link, vec![]).await).filter(Value::is_string)
        })
        .await;
        assert!(link.as_str().is_some_and(|link| link.len() > server.url().len() + 20), "{link}");
        press(&browser, "Close").await;

        if viewport.mobile {
            // Another test covers the grid on a desktop.
            press(&browser, "Compare strategies").await;
            read(&browser, "The time is lowest with").await;
            browser.screenshot(&format!("{name}-6-compared")).await;
        }
        browser.assert_quiet_console().await;
    }
}
