//! Checks that apply to every page at every size: accessibility (axe-core), horizontal overflow, and the size
//! of touch targets.

use rumormill_e2e::{Browser, Viewport, settings, until};
use rumormill_testkit::testing::is_nightly;
use serde_json::{Value, json};
use std::{fs, time::Duration};

/// Maximum time to wait for animations to finish.
const LIMIT: Duration = Duration::from_secs(20);

/// The configurations that are checked: a desktop with the light scheme and a phone with the dark scheme.
const VIEWPORTS: [(Viewport, &str); 2] = [(Viewport::DESKTOP, "desktop"), (Viewport::PHONE.dark(), "phone")];

/// Runs axe-core and returns the violations. The target size rule of WCAG 2.2 is off by default, so it is
/// enabled here.
const CHECK: &str = "const done = arguments[arguments.length - 1];
    axe.run(document, { resultTypes: ['violations'], rules: { 'target-size': { enabled: true } } }).then(
        ({ violations }) => done(violations.map(({ id, nodes }) => id + ': ' + nodes.map(n => n.target.join(' ')).join(', '))),
        error => done(['axe-core failed: ' + error]));";

/// Returns the containers and controls whose content is wider than they are, each with some of the elements that protrude.
/// Tables and the list of branches are meant to scroll, and have scroll containers of their own.
const OVERFLOW: &str = "const boxes = 'html, .topbar, .sourcebar, .timebar, .panel, .panel-body, .dialog, .button, .segmented label';
    const name = (e) => e.dataset.testid || e.getAttribute('class') || e.tagName;
    return [...document.querySelectorAll(boxes)]
        .filter((box) => box.scrollWidth > box.clientWidth + (box.matches('html') ? 0 : 1))
        .map((box) => {
            const edge = box.getBoundingClientRect().left + box.clientWidth + 1;
            const outside = [...box.querySelectorAll('*')].filter((e) => e.getBoundingClientRect().right > edge);
            return `${name(box)} by ${box.scrollWidth - box.clientWidth} px: ${outside.slice(0, 5).map(name).join(', ')}`;
        });";

/// Returns the visible controls that are too small for touch. Radio buttons and checkboxes are measured by
/// their labels, and inline links are exempt.
const SMALL: &str = "const side = 44;
    return [...document.querySelectorAll('button, select, summary, .segmented label, .check, .place, .scrubber, input:not([type=checkbox]):not([type=radio]):not([type=file])')]
        .filter((e) => e.offsetParent !== null && !e.closest('.sr-only'))
        .filter((e) => { const r = e.getBoundingClientRect(); return r.height < side - 0.5 || r.width < side - 0.5; })
        .map((e) => `${e.dataset.testid || e.className || e.textContent}: ${e.getBoundingClientRect().width} x ${e.getBoundingClientRect().height}`);";

/// Letter spacings that simulate other fonts: the test font itself, a condensed font, and a very wide one. The last value is
/// the spacing that a page must tolerate according to WCAG 2.2, 1.4.12.
const LETTER_SPACINGS: [&str; 3] = ["normal", "-0.1em", "0.12em"];

/// Sets the letter spacing to `arguments[0]`. Canvases are exempt, because they would keep it until they are redrawn.
const SET_LETTER_SPACING: &str = "const sheet = new CSSStyleSheet();
    sheet.replaceSync(`* { letter-spacing: ${arguments[0]} !important } canvas { letter-spacing: normal !important }`);
    document.adoptedStyleSheets = [sheet];";

/// Injects axe-core, which remains available until another page is loaded.
pub(crate) async fn with_axe(browser: &Browser) {
    let path = settings::axe();
    let axe = fs::read_to_string(&path).unwrap_or_else(|error| {
        panic!("axe-core is not at {}: {error}. `cargo xtask test browser` fetches it.", path.display())
    });
    browser.script(&axe, vec![]).await;
}

/// Checks accessibility and layout in each configuration. The nightly run also takes screenshots. Call
/// [`with_axe`] first. Leaves the browser in the desktop configuration.
pub(crate) async fn check(browser: &Browser, name: &str) {
    for (viewport, place) in VIEWPORTS {
        let name = format!("{name}-{place}");
        set_viewport(browser, viewport).await;
        let found = browser.client().execute_async(CHECK, vec![]).await.expect("failed to run axe-core");
        assert_eq!(found, Value::Array(Vec::new()), "{name}");
        check_size(browser, viewport, &name).await;
        if is_nightly() {
            browser.screenshot(&name).await;
        }
    }
    browser.viewport(Viewport::DESKTOP).await;
}

/// Checks only the layout in each configuration, for a page whose elements [`check`] covers elsewhere. Leaves
/// the browser in the desktop configuration.
pub(crate) async fn check_layout(browser: &Browser, name: &str) {
    for (viewport, place) in VIEWPORTS {
        set_viewport(browser, viewport).await;
        check_size(browser, viewport, &format!("{name}-{place}")).await;
    }
    browser.viewport(Viewport::DESKTOP).await;
}

/// Checks that nothing overflows and that, on a phone, each visible control is at least 44 pixels in size
/// (WCAG 2.2, 2.5.5). Repeats both checks with narrower and wider text. axe-core checks the 24-pixel minimum
/// for a mouse, with its exceptions (2.5.8).
pub(crate) async fn check_size(browser: &Browser, viewport: Viewport, what: &str) {
    for spacing in LETTER_SPACINGS {
        let what = format!("{what}, letter spacing {spacing}");
        browser.script(SET_LETTER_SPACING, vec![json!(spacing)]).await;
        assert_eq!(browser.script(OVERFLOW, vec![]).await, json!([]), "{what}: horizontal overflow");
        if viewport.mobile {
            assert_eq!(browser.script(SMALL, vec![]).await, json!([]), "{what}: touch targets are too small");
        }
    }
    browser.script("document.adoptedStyleSheets = []", vec![]).await;
}

/// Changes the configuration, and waits for the resulting transitions.
async fn set_viewport(browser: &Browser, viewport: Viewport) {
    browser.viewport(viewport).await;
    until("animations to finish", LIMIT, async || {
        let running = "return document.getAnimations().filter(a => a.playState === 'running').length";
        (browser.script(running, vec![]).await == json!(0)).then_some(())
    })
    .await;
}
