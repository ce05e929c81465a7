//! A page in a browser, as a test sees it: nobody has been there before. It knows how to look at a page, never what the
//! page should say.

use crate::{
    settings,
    shared::{self, Context, Idle, Instance},
    took,
    wait::{LOOK_EVERY, until},
};
use base64::{Engine as _, prelude::BASE64_STANDARD as BASE64};
use fantoccini::{Client, Locator, error::CmdError, wd::WebDriverCompatibleCommand};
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

/// How long an element may take to appear.
const ELEMENT_LIMIT: Duration = Duration::from_secs(20);

/// So many characters of a page's text are shown when a test fails.
const TEXT_MAX: usize = 4_000;

/// A running browser with one page. Dropping it closes the page and all that it has stored.
#[derive(Debug)]
pub struct Browser {
    client: Client,
    /// `None` only while it is dropped.
    instance: Option<Instance>,
    /// Dropped after the browser was put there.
    idle: Arc<Idle>,
    context: Context,
}

/// The colour scheme that the user prefers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    /// Dark text on a light ground.
    Light,
    /// Light text on a dark ground.
    Dark,
}

/// The window and the preferences with which a page is looked at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Look {
    /// Width of the page in CSS pixels.
    pub width: u32,
    /// Height of the page in CSS pixels.
    pub height: u32,
    /// What `prefers-color-scheme` says.
    pub scheme: Scheme,
    /// What `prefers-reduced-motion` says.
    pub reduced_motion: bool,
    /// Whether the page is on a small device with touch.
    pub mobile: bool,
}

impl Look {
    /// A desktop window of 1280 by 800, light.
    pub const DESKTOP: Self =
        Self { width: 1280, height: 800, scheme: Scheme::Light, reduced_motion: false, mobile: false };

    /// A phone of 390 by 844 with touch, light.
    pub const PHONE: Self = Self { width: 390, height: 844, mobile: true, ..Self::DESKTOP };

    /// The same in dark.
    #[must_use]
    pub const fn dark(self) -> Self {
        Self { scheme: Scheme::Dark, ..self }
    }
}

/// One line of the browser's console: from a script, or from the browser itself, for example about a request that
/// failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// `SEVERE`, `WARNING`, `INFO` or `DEBUG`.
    pub level: String,
    /// The text with its place.
    pub text: String,
}

impl Browser {
    /// A browser with an empty page, looked at as [`Look::DESKTOP`].
    ///
    /// # Panics
    /// When the driver or the browser cannot be started.
    pub async fn start() -> Self {
        took::count();
        let idle = shared::idle();
        let instance = idle.take().await;
        Self::open_in(instance, idle).await
    }

    /// The same browser, as the next test gets it.
    ///
    /// # Panics
    /// When it has ended.
    #[must_use]
    pub async fn pass_on(mut self) -> Self {
        let instance = self.instance.take().expect("only a dropped browser has none");
        let idle = Arc::clone(&self.idle);
        drop(self);
        Self::open_in(instance, idle).await
    }

    async fn open_in(instance: Instance, idle: Arc<Idle>) -> Self {
        let (client, context) = instance.open().await;
        let browser = Self { client, instance: Some(instance), idle, context };
        browser.look(Look::DESKTOP).await;
        browser
    }

    /// The WebDriver client, for everything that this harness has no shorter way for.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Loads a page, and waits until it has started.
    ///
    /// # Panics
    /// When it cannot be loaded at all.
    pub async fn open(&self, url: &str) {
        self.client.goto(url).await.unwrap_or_else(|error| panic!("cannot open {url}: {error}"));
        self.started().await;
    }

    /// The same for the page that is open.
    ///
    /// # Panics
    /// When it cannot be loaded at all.
    pub async fn reload(&self) {
        self.client.refresh().await.unwrap_or_else(|error| panic!("cannot load the page again: {error}"));
        self.started().await;
    }

    /// The dashboard's program may start after its page has loaded, and then replaces all that the body holds.
    async fn started(&self) {
        let is_loading = "return document.querySelector('.boot')?.textContent === 'Loading…'";
        until("the page to start", ELEMENT_LIMIT, async || {
            (self.client.execute(is_loading, vec![]).await.ok()? == false).then_some(())
        })
        .await;
    }

    /// Changes the window and the preferences; the page sees it at once.
    pub async fn look(&self, look: Look) {
        let metrics = json!({
            "width": look.width, "height": look.height, "deviceScaleFactor": 1, "mobile": look.mobile,
        });
        self.devtools("Emulation.setDeviceMetricsOverride", metrics).await;
        self.devtools("Emulation.setTouchEmulationEnabled", json!({ "enabled": look.mobile })).await;
        let scheme = if look.scheme == Scheme::Dark { "dark" } else { "light" };
        let motion = if look.reduced_motion { "reduce" } else { "no-preference" };
        let features = json!([
            { "name": "prefers-color-scheme", "value": scheme },
            { "name": "prefers-reduced-motion", "value": motion },
        ]);
        self.devtools("Emulation.setEmulatedMedia", json!({ "features": features })).await;
    }

    /// Runs a script in the page and returns what it returns; `arguments[n]` are `values`.
    ///
    /// # Panics
    /// When the script throws.
    pub async fn script(&self, script: &str, values: Vec<Value>) -> Value {
        self.client.execute(script, values).await.unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// Waits for the text of the first element that `css` selects to be as `wanted` says, and returns it.
    ///
    /// # Panics
    /// When it does not become so in 20 seconds.
    pub async fn text(&self, css: &str, wanted: impl Fn(&str) -> bool) -> String {
        until(&format!("the text of `{css}`"), ELEMENT_LIMIT, async || {
            let element = self.client.find(Locator::Css(css)).await.ok()?;
            element.text().await.ok().filter(|text| wanted(text))
        })
        .await
    }

    /// Waits for the first element that `css` selects and clicks it, as a person would: it must be visible. What lies
    /// under something that stays in place, such as a bar at the page's foot, is scrolled to the middle first.
    ///
    /// # Panics
    /// When it is not there and clickable within 20 seconds; it says why.
    pub async fn click(&self, css: &str) {
        let deadline = Instant::now() + ELEMENT_LIMIT;
        while let Err(error) = self.try_click(css).await {
            assert!(Instant::now() < deadline, "waited {ELEMENT_LIMIT:?} in vain to click `{css}`: {error}");
            sleep(LOOK_EVERY).await;
        }
    }

    async fn try_click(&self, css: &str) -> Result<(), CmdError> {
        let element = self.client.find(Locator::Css(css)).await?;
        let Err(error) = element.click().await else { return Ok(()) };
        let to_middle = "document.querySelector(arguments[0])?.scrollIntoView({ block: 'center' })";
        self.script(to_middle, vec![json!(css)]).await;
        Err(error)
    }

    /// What the console has said since the last call.
    ///
    /// # Panics
    /// When the driver does not tell.
    pub async fn console(&self) -> Vec<Message> {
        let log = self.client.issue_cmd(Raw { path: "se/log", body: json!({ "type": "browser" }) }).await;
        let log = log.unwrap_or_else(|error| panic!("cannot read the console: {error}"));
        let text = |entry: &Value, key: &str| entry[key].as_str().unwrap_or_default().to_owned();
        let entries = log.as_array().cloned().unwrap_or_default();
        entries
            .iter()
            .map(|entry| Message { level: text(entry, "level"), text: text(entry, "message") })
            .collect()
    }

    /// # Panics
    /// When the console has said anything bad since it was last read, warnings included.
    pub async fn assert_quiet_console(&self) {
        let mut messages = self.console().await;
        messages.retain(|message| matches!(message.level.as_str(), "SEVERE" | "WARNING"));
        assert!(messages.is_empty(), "the console is not quiet: {messages:#?}");
    }

    /// Saves what the page looks like as `NAME.png` in the folder for screenshots, and returns where.
    ///
    /// # Panics
    /// When the picture cannot be taken or written.
    pub async fn screenshot(&self, name: &str) -> PathBuf {
        let folder = settings::screenshots();
        fs::create_dir_all(&folder).expect("the folder for screenshots can be made");
        let file = folder.join(format!("{name}.png"));
        let picture = self.client.screenshot().await.expect("the browser can take a picture");
        fs::write(&file, picture).expect("the picture can be written");
        file
    }

    /// Lets the page save files in `folder` without asking.
    ///
    /// # Panics
    /// When the browser refuses it.
    pub async fn save_in(&self, folder: &Path) {
        let allow =
            json!({ "behavior": "allow", "downloadPath": folder, "browserContextId": self.context.id });
        self.devtools("Browser.setDownloadBehavior", allow).await;
    }

    /// A command of the browser's own protocol, such as `Network.emulateNetworkConditions`.
    ///
    /// # Panics
    /// When the browser refuses it.
    pub async fn devtools(&self, command: &str, parameters: Value) -> Value {
        let body = json!({ "cmd": command, "params": parameters });
        let answer = self.client.issue_cmd(Raw { path: "goog/cdp/execute", body }).await;
        answer.unwrap_or_else(|error| panic!("{command}: {error}"))
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let Some(instance) = self.instance.take() else { return };
        if thread::panicking() {
            // Nobody knows what state it is in, so it is closed.
            last_words(&instance);
        } else {
            self.idle.put(instance);
        }
    }
}

/// What helps to understand a failed test: whether the machine kept up, the console, the page's text, and a picture under
/// the test's name.
fn last_words(browser: &Instance) {
    eprintln!("--- longest time that the machine stood still in this run: {} ms", took::longest_stall_ms());
    if let Some(log) = browser.ask("POST", "/se/log", &json!({ "type": "browser" })) {
        eprintln!("--- console of the browser: {log:#}");
    }
    let text = json!({ "script": "return document.body.innerText", "args": [] });
    if let Some(Value::String(text)) = browser.ask("POST", "/execute/sync", &text) {
        let shown: String = text.chars().take(TEXT_MAX).collect();
        eprintln!("--- what the page said:\n{shown}");
    }
    let picture = browser.ask("GET", "/screenshot", &Value::Null);
    let Some(picture) = picture.as_ref().and_then(Value::as_str) else { return };
    let test = thread::current().name().unwrap_or("unnamed").replace("::", "-");
    let file = settings::screenshots().join(format!("FAILED-{test}.png"));
    let written = BASE64
        .decode(picture)
        .map(|bytes| fs::create_dir_all(settings::screenshots()).and_then(|()| fs::write(&file, bytes)));
    if let Ok(Ok(())) = written {
        eprintln!("--- what the page looked like: {}", file.display());
    }
}

/// A command that only this driver knows.
#[derive(Debug)]
struct Raw {
    path: &'static str,
    body: Value,
}

impl WebDriverCompatibleCommand for Raw {
    fn endpoint(&self, base_url: &Url, session_id: Option<&str>) -> Result<Url, ParseError> {
        base_url.join(&format!("session/{}/{}", session_id.unwrap_or_default(), self.path))
    }

    fn method_and_body(&self, _: &Url) -> (Method, Option<String>) {
        (Method::POST, Some(self.body.to_string()))
    }
}
