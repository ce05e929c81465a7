//! A browser page with a fresh profile, and generic operations on it.

use crate::{
    pool::{self, Context, Instance, Pool},
    settings, timing,
    wait::{POLL_INTERVAL, until},
};
use base64::{Engine as _, prelude::BASE64_STANDARD as BASE64};
use fantoccini::{
    Client, Locator,
    error::CmdError,
    wd::{WebDriverCompatibleCommand, WindowHandle},
};
use reqwest::Method;
use serde_json::{Value, json};
use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};
use tokio::time::{Instant, sleep};
use url::{ParseError, Url};

/// Maximum time to wait for an element.
const ELEMENT_LIMIT: Duration = Duration::from_secs(20);

/// Maximum time to wait for the result of a slow operation on a loaded machine.
const SLOW_LIMIT: Duration = Duration::from_secs(120);

/// Maximum number of characters of the page's text that are printed when a test fails.
const TEXT_MAX: usize = 4_000;

/// A browser with one page. Dropping it closes the page and discards its storage.
#[derive(Debug)]
pub struct Browser {
    client: Client,
    /// `None` only during drop.
    instance: Option<Instance>,
    /// The pool to which the instance is returned on drop.
    idle: Arc<Pool>,
    context: Context,
}

/// The user's preferred colour scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    /// Dark text on a light background.
    Light,
    /// Light text on a dark background.
    Dark,
}

/// The emulated viewport and user preferences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Viewport {
    /// Viewport width in CSS pixels.
    pub width: u32,
    /// Viewport height in CSS pixels.
    pub height: u32,
    /// The value of `prefers-color-scheme`.
    pub scheme: Scheme,
    /// The value of `prefers-reduced-motion`.
    pub reduced_motion: bool,
    /// Whether to emulate a mobile device with a touch screen.
    pub mobile: bool,
}

impl Viewport {
    /// A 1280 × 800 desktop window with the light scheme.
    pub const DESKTOP: Self =
        Self { width: 1280, height: 800, scheme: Scheme::Light, reduced_motion: false, mobile: false };

    /// A 390 × 844 phone with a touch screen and the light scheme.
    pub const PHONE: Self = Self { width: 390, height: 844, mobile: true, ..Self::DESKTOP };

    /// Returns these settings with the dark scheme.
    #[must_use]
    pub const fn dark(self) -> Self {
        Self { scheme: Scheme::Dark, ..self }
    }
}

/// A console message, from a script or from the browser itself (for example, about a failed request).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// `SEVERE`, `WARNING`, `INFO` or `DEBUG`.
    pub level: String,
    /// The message with its source location.
    pub text: String,
}

impl Browser {
    /// Opens an empty page with the settings of [`Viewport::DESKTOP`].
    ///
    /// # Panics
    /// Panics if the driver or the browser cannot be started.
    pub async fn start() -> Self {
        timing::start();
        let idle = pool::idle();
        let instance = idle.take().await;
        Self::open_in(instance, idle).await
    }

    /// Closes the page and opens a new one in the same browser process, as the next test would.
    ///
    /// # Panics
    /// Panics if the browser has exited.
    #[must_use]
    pub async fn into_next(mut self) -> Self {
        let instance = self.instance.take().expect("the instance is present until drop");
        let idle = Arc::clone(&self.idle);
        drop(self);
        Self::open_in(instance, idle).await
    }

    async fn open_in(instance: Instance, idle: Arc<Pool>) -> Self {
        let (client, context) = instance.open().await;
        let browser = Self { client, instance: Some(instance), idle, context };
        browser.viewport(Viewport::DESKTOP).await;
        browser
    }

    /// Returns the WebDriver client, for operations that this type does not provide.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Loads a page and waits until it has started.
    ///
    /// # Panics
    /// Panics if the page cannot be loaded.
    pub async fn open(&self, url: &str) {
        self.client.goto(url).await.unwrap_or_else(|error| panic!("failed to open {url}: {error}"));
        self.wait_until_started().await;
    }

    /// Loads a page in a new tab, which becomes the current one, and returns that tab.
    ///
    /// # Panics
    /// Panics if the tab cannot be opened.
    pub async fn open_in_new_tab(&self, url: &str) -> WindowHandle {
        let before = self.client.windows().await.expect("the browser lists its windows");
        // A tab that the page opens has the same storage, which is discarded after the test.
        self.script("window.open(arguments[0], '', 'noopener')", vec![json!(url)]).await;
        let opened = until("the new tab", ELEMENT_LIMIT, async || {
            self.client.windows().await.ok()?.into_iter().find(|window| !before.contains(window))
        })
        .await;
        self.switch_to(&opened).await;
        opened
    }

    /// Makes `tab` the current tab.
    ///
    /// # Panics
    /// Panics if the tab is closed.
    pub async fn switch_to(&self, tab: &WindowHandle) {
        self.client.switch_to_window(tab.clone()).await.expect("failed to switch to the tab");
    }

    /// Reloads the page and waits until it has started.
    ///
    /// # Panics
    /// Panics if the page cannot be loaded.
    pub async fn reload(&self) {
        self.client.refresh().await.unwrap_or_else(|error| panic!("failed to reload the page: {error}"));
        self.wait_until_started().await;
    }

    /// Waits for the dashboard's WebAssembly module, which may start after the load event and then replaces
    /// the body.
    async fn wait_until_started(&self) {
        let is_loading = "return document.querySelector('.boot')?.textContent === 'Loading…'";
        until("the page to start", ELEMENT_LIMIT, async || {
            (self.client.execute(is_loading, vec![]).await.ok()? == false).then_some(())
        })
        .await;
    }

    /// Changes the viewport and preferences, with immediate effect.
    pub async fn viewport(&self, viewport: Viewport) {
        let metrics = json!({
            "width": viewport.width, "height": viewport.height, "deviceScaleFactor": 1, "mobile": viewport.mobile,
        });
        self.devtools("Emulation.setDeviceMetricsOverride", metrics).await;
        self.devtools("Emulation.setTouchEmulationEnabled", json!({ "enabled": viewport.mobile })).await;
        let scheme = if viewport.scheme == Scheme::Dark { "dark" } else { "light" };
        let motion = if viewport.reduced_motion { "reduce" } else { "no-preference" };
        let features = json!([
            { "name": "prefers-color-scheme", "value": scheme },
            { "name": "prefers-reduced-motion", "value": motion },
        ]);
        self.devtools("Emulation.setEmulatedMedia", json!({ "features": features })).await;
    }

    /// Runs a script in the page and returns its result. The script receives `values` as `arguments`.
    ///
    /// # Panics
    /// Panics if the script throws.
    pub async fn script(&self, script: &str, values: Vec<Value>) -> Value {
        self.client.execute(script, values).await.unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// Waits until the text of the first element that matches `css` satisfies `wanted`, and returns the text.
    ///
    /// # Panics
    /// Panics after 20 seconds.
    pub async fn text(&self, css: &str, wanted: impl Fn(&str) -> bool) -> String {
        self.text_within(css, wanted, ELEMENT_LIMIT).await
    }

    /// Waits like [`text`](Self::text), for the result of many simulations or of a long timeout.
    ///
    /// # Panics
    /// Panics after two minutes.
    pub async fn slow_text(&self, css: &str, wanted: impl Fn(&str) -> bool) -> String {
        self.text_within(css, wanted, SLOW_LIMIT).await
    }

    async fn text_within(&self, css: &str, wanted: impl Fn(&str) -> bool, limit: Duration) -> String {
        let deadline = Instant::now() + limit;
        loop {
            let result = async { self.client.find(Locator::Css(css)).await?.text().await }.await;
            match result {
                Ok(text) if wanted(&text) => return text,
                _ => assert!(
                    Instant::now() < deadline,
                    "timed out after {limit:?} waiting for the text of `{css}`, which is {result:?}"
                ),
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the first element that matches `css` is visible, and clicks it. An element that is covered
    /// by a fixed one, such as a bottom bar, is first scrolled to the centre.
    ///
    /// # Panics
    /// Panics with the last error if the element cannot be clicked within 20 seconds.
    pub async fn click(&self, css: &str) {
        let deadline = Instant::now() + ELEMENT_LIMIT;
        while let Err(error) = self.try_click(css).await {
            assert!(Instant::now() < deadline, "timed out after {ELEMENT_LIMIT:?} clicking `{css}`: {error}");
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn try_click(&self, css: &str) -> Result<(), CmdError> {
        let element = self.client.find(Locator::Css(css)).await?;
        let Err(error) = element.click().await else { return Ok(()) };
        let to_middle = "document.querySelector(arguments[0])?.scrollIntoView({ block: 'center' })";
        self.script(to_middle, vec![json!(css)]).await;
        Err(error)
    }

    /// Returns the console messages since the last call.
    ///
    /// # Panics
    /// Panics if the driver returns an error.
    pub async fn console(&self) -> Vec<Message> {
        let log =
            self.client.issue_cmd(RawCommand { path: "se/log", body: json!({ "type": "browser" }) }).await;
        let log = log.unwrap_or_else(|error| panic!("failed to read the console: {error}"));
        let text = |entry: &Value, key: &str| entry[key].as_str().unwrap_or_default().to_owned();
        let entries = log.as_array().cloned().unwrap_or_default();
        entries
            .iter()
            .map(|entry| Message { level: text(entry, "level"), text: text(entry, "message") })
            .collect()
    }

    /// Asserts that no warning or error was logged since the console was last read.
    ///
    /// # Panics
    /// Panics if there was one.
    pub async fn assert_quiet_console(&self) {
        let mut messages = self.console().await;
        messages.retain(|message| matches!(message.level.as_str(), "SEVERE" | "WARNING"));
        assert!(messages.is_empty(), "the console has warnings or errors: {messages:#?}");
    }

    /// Saves a screenshot as `NAME.png` in the screenshot directory, and returns its path.
    ///
    /// # Panics
    /// Panics if the screenshot cannot be taken or written.
    pub async fn screenshot(&self, name: &str) -> PathBuf {
        let folder = settings::screenshots();
        fs::create_dir_all(&folder).expect("failed to create the screenshot directory");
        let file = folder.join(format!("{name}.png"));
        let picture = self.client.screenshot().await.expect("failed to take a screenshot");
        fs::write(&file, picture).expect("failed to write the screenshot");
        file
    }

    /// Saves downloads in `folder` without prompting.
    ///
    /// # Panics
    /// Panics if the browser rejects the command.
    pub async fn set_download_dir(&self, folder: &Path) {
        let allow =
            json!({ "behavior": "allow", "downloadPath": folder, "browserContextId": self.context.id });
        self.devtools("Browser.setDownloadBehavior", allow).await;
    }

    /// Sends a DevTools protocol command, such as `Network.emulateNetworkConditions`.
    ///
    /// # Panics
    /// Panics if the browser rejects the command.
    pub async fn devtools(&self, command: &str, parameters: Value) -> Value {
        let body = json!({ "cmd": command, "params": parameters });
        let answer = self.client.issue_cmd(RawCommand { path: "goog/cdp/execute", body }).await;
        answer.unwrap_or_else(|error| panic!("{command}: {error}"))
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let Some(instance) = self.instance.take() else { return };
        if thread::panicking() {
            // The browser's state is unknown, so it is closed instead of reused.
            print_diagnostics(&instance);
        } else {
            self.idle.put(instance);
        }
    }
}

/// Prints diagnostics for a failed test (the longest stall of the machine, the console and the page's text),
/// and saves a screenshot under the test's name.
fn print_diagnostics(browser: &Instance) {
    eprintln!("--- longest stall of the machine in this run: {} ms", timing::longest_stall_ms());
    if let Some(log) = browser.request_blocking("POST", "/se/log", &json!({ "type": "browser" })) {
        eprintln!("--- browser console: {log:#}");
    }
    let text = json!({ "script": "return document.body.innerText", "args": [] });
    if let Some(Value::String(text)) = browser.request_blocking("POST", "/execute/sync", &text) {
        let shown: String = text.chars().take(TEXT_MAX).collect();
        eprintln!("--- page text:\n{shown}");
    }
    let picture = browser.request_blocking("GET", "/screenshot", &Value::Null);
    let Some(picture) = picture.as_ref().and_then(Value::as_str) else { return };
    let test = thread::current().name().unwrap_or("unnamed").replace("::", "-");
    let file = settings::screenshots().join(format!("FAILED-{test}.png"));
    let written = BASE64
        .decode(picture)
        .map(|bytes| fs::create_dir_all(settings::screenshots()).and_then(|()| fs::write(&file, bytes)));
    if let Ok(Ok(())) = written {
        eprintln!("--- screenshot: {}", file.display());
    }
}

/// A ChromeDriver-specific command.
#[derive(Debug)]
struct RawCommand {
    path: &'static str,
    body: Value,
}

impl WebDriverCompatibleCommand for RawCommand {
    fn endpoint(&self, base_url: &Url, session_id: Option<&str>) -> Result<Url, ParseError> {
        base_url.join(&format!("session/{}/{}", session_id.unwrap_or_default(), self.path))
    }

    fn method_and_body(&self, _: &Url) -> (Method, Option<String>) {
        (Method::POST, Some(self.body.to_string()))
    }
}
