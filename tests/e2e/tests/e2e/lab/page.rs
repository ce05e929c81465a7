//! Helpers that operate the Lab's page, mostly through `data-testid` attributes.

use fantoccini::{Locator, actions};
use rumormill_e2e::{Browser, FileServer, Viewport, settings, temp_dir, until};
use serde_json::json;
use std::{fs, path::PathBuf, time::Duration};
use tempfile::TempDir;

/// Timeout for a simulation run. It allows for a heavily loaded machine.
pub(super) const LIMIT: Duration = Duration::from_secs(60);

pub(crate) const TAB: &str = "\u{E004}";
pub(crate) const ENTER: &str = "\u{E007}";
pub(crate) const ESCAPE: &str = "\u{E00C}";
pub(crate) const HOME: &str = "\u{E011}";
pub(crate) const DOWN: &str = "\u{E015}";
pub(crate) const RIGHT: &str = "\u{E014}";

/// Maximum number of Tab presses between any two controls.
const TABS_MAX: usize = 60;

pub(super) const STATUS: &str = "[data-testid=status-chip]";

/// Opens the Lab, paused at the start of its first preset. A `view` parameter in the URL keeps it from playing.
pub(crate) async fn lab() -> (Browser, FileServer) {
    lab_as(Viewport::DESKTOP).await
}

pub(super) async fn lab_as(viewport: Viewport) -> (Browser, FileServer) {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.viewport(viewport).await;
    browser.open(&format!("{}#/lab?view=grid", server.url())).await;
    browser.text(STATUS, |text| text == "No writes yet").await;
    view(&browser, "ring").await;
    (browser, server)
}

pub(crate) fn by_testid(name: &str) -> String {
    format!("[data-testid=\"{name}\"]")
}

pub(crate) async fn click(browser: &Browser, name: &str) {
    browser.click(&by_testid(name)).await;
}

/// Switches to another view.
pub(crate) async fn view(browser: &Browser, name: &str) {
    set(browser, "view", name).await;
    until(&format!("the view {name}"), LIMIT, async || (chosen_view(browser).await == name).then_some(()))
        .await;
}

/// Returns the name of the selected view.
pub(super) async fn chosen_view(browser: &Browser) -> String {
    let script =
        "return document.querySelector('.module-root > :not([hidden]) [data-testid=view]')?.value ?? ''";
    browser.script(script, vec![]).await.as_str().unwrap_or_default().to_owned()
}

/// Clicks a single-step button, and first expands those buttons if necessary.
pub(crate) async fn step(browser: &Browser, name: &str) {
    let is_folded = format!("return !document.querySelector('{}')", by_testid(name));
    if browser.script(&is_folded, vec![]).await == json!(true) {
        click(browser, "steps").await;
    }
    click(browser, name).await;
}

/// Sets the value of a control and dispatches the events of user input.
pub(crate) async fn set(browser: &Browser, name: &str, value: &str) {
    let script = "const [css, value] = arguments;
        const control = document.querySelector(css);
        control.value = value;
        for (const kind of ['input', 'change']) control.dispatchEvent(new Event(kind, { bubbles: true }));";
    // Yew checks that an `input` event is an `InputEvent`.
    let script = script.replace("new Event(kind,", "new (kind === 'input' ? InputEvent : Event)(kind,");
    // The page may not have rendered the control yet.
    browser.text(&by_testid(name), |_| true).await;
    browser.script(&script, vec![json!(by_testid(name)), json!(value)]).await;
}

/// Sends a key to the focused element.
pub(crate) async fn press(browser: &Browser, key: &str) {
    loop {
        let focus = browser.client().active_element().await.expect("no element has the focus");
        match focus.send_keys(key).await {
            // A live update has removed the element between the two calls, so the key was not sent.
            Err(error) if error.is_stale_element_reference() => {}
            sent => return sent.expect("failed to send the key"),
        }
    }
}

/// Returns the test ID or ID of the focused element.
pub(crate) async fn focused(browser: &Browser) -> String {
    let script = "return document.activeElement.dataset.testid || document.activeElement.id || ''";
    browser.script(script, vec![]).await.as_str().unwrap_or_default().to_owned()
}

/// Presses Tab until the control has the focus.
pub(crate) async fn tab_to(browser: &Browser, name: &str) {
    for _ in 0..TABS_MAX {
        if focused(browser).await == name {
            return;
        }
        press(browser, TAB).await;
    }
    panic!("{name} is not reached by Tab");
}

pub(super) async fn focus(browser: &Browser, name: &str) {
    browser.script("document.querySelector(arguments[0]).focus()", vec![json!(by_testid(name))]).await;
}

pub(super) async fn status(browser: &Browser, expected: &str) {
    until(&format!("the status `{expected}`"), LIMIT, async || {
        (text(browser, "status-chip").await == expected).then_some(())
    })
    .await;
}

pub(super) async fn text(browser: &Browser, name: &str) -> String {
    let css = by_testid(name);
    let Ok(element) = browser.client().find(Locator::Css(&css)).await else { return String::new() };
    element.text().await.unwrap_or_default()
}

pub(crate) async fn number(browser: &Browser, script: &str) -> f64 {
    browser.script(script, vec![]).await.as_f64().unwrap_or_else(|| panic!("not a number: {script}"))
}

/// Returns the simulated time in seconds.
pub(super) async fn clock(browser: &Browser) -> f64 {
    let text = text(browser, "clock").await;
    let digits: String = text.chars().filter(|c| c.is_ascii_digit() || *c == '.').collect();
    digits.parse().unwrap_or_else(|_| panic!("not a time: {text}"))
}

pub(crate) async fn until_clock(browser: &Browser, seconds: f64) {
    until(&format!("{seconds} s on the clock"), LIMIT, async || {
        (clock(browser).await >= seconds).then_some(())
    })
    .await;
}

/// Advances the simulation by `count` one-second rounds, independently of the machine's speed.
pub(super) async fn rounds(browser: &Browser, count: u32) {
    for _ in 0..count {
        let before = clock(browser).await;
        step(browser, "step-round").await;
        until_clock(browser, before + 0.999).await;
    }
}

/// Moves the slider to a time that has already been simulated.
pub(super) async fn moment(browser: &Browser, seconds: f64) {
    set(browser, "scrubber", &format!("{:.0}", seconds * 1e6)).await;
    until(&format!("the clock to show {seconds} s"), LIMIT, async || {
        ((clock(browser).await - seconds).abs() < 0.002).then_some(())
    })
    .await;
}

/// Selects a node in the picture with the keyboard.
pub(super) async fn select(browser: &Browser, node: u32) {
    focus(browser, "ring").await;
    press(browser, HOME).await;
    for _ in 0..node {
        press(browser, RIGHT).await;
    }
    browser.text(&by_testid("inspector"), |text| text.contains(&format!("Node n{node:02}"))).await;
}

/// Expands the additional actions of the selected node.
pub(super) async fn expand_actions(browser: &Browser) {
    browser.script("document.querySelector('[data-testid=node-acts]').open = true", vec![]).await;
}

/// Returns the left, top, width and height of the ring's canvas.
pub(super) async fn ring(browser: &Browser) -> [f64; 4] {
    let script = "const r = document.querySelector('#ring').getBoundingClientRect(); return [r.x, r.y, r.width, r.height]";
    serde_json::from_value(browser.script(script, vec![]).await).expect("invalid bounding box")
}

/// Drags the mouse from one point to another.
pub(crate) async fn drag(browser: &Browser, from: (f64, f64), to: (f64, f64)) {
    use actions::{InputSource, MouseActions, PointerAction};
    let at = |(x, y): (f64, f64)| PointerAction::MoveTo { duration: Some(Duration::from_millis(50)), x, y };
    let button = actions::MOUSE_BUTTON_LEFT;
    let mouse = MouseActions::new("mouse".into())
        .then(at(from))
        .then(PointerAction::Down { button })
        .then(at(to))
        .then(PointerAction::Up { button });
    browser.client().perform_actions(mouse).await.expect("failed to drag");
}

/// A download directory that is deleted on drop.
#[derive(Debug)]
pub(crate) struct Downloads(pub(super) TempDir);

impl Downloads {
    pub(crate) async fn of(browser: &Browser) -> Self {
        let folder = temp_dir();
        browser.set_download_dir(folder.path()).await;
        Self(folder)
    }

    /// Waits for a download and returns its path. An incomplete download has a temporary name.
    pub(crate) async fn file(&self, ending: &str) -> PathBuf {
        until(&format!("a file that ends with {ending}"), LIMIT, async || {
            let entries = fs::read_dir(&self.0).ok()?.flatten().map(|entry| entry.path());
            entries.into_iter().find(|path| path.to_string_lossy().ends_with(ending))
        })
        .await
    }
}

/// Returns the painted fraction of the canvas, in thousandths.
pub(crate) const PAINTED: &str = "const canvas = document.querySelector('#ring');
    const copy = Object.assign(document.createElement('canvas'), { width: canvas.width, height: canvas.height });
    const context = copy.getContext('2d', { willReadFrequently: true });
    context.drawImage(canvas, 0, 0);
    const { data } = context.getImageData(0, 0, copy.width, copy.height);
    let painted = 0;
    for (let at = 3; at < data.length; at += 4) painted += data[at] > 0;
    return 1000 * painted / (data.length / 4)";
