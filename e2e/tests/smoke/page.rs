//! A page in Firefox, driven through geckodriver. The harness for Chromium cannot be reused, because it depends
//! on the DevTools protocol.

use fantoccini::{Client, ClientBuilder, Locator, elements::Element, wd::Capabilities};
use hyper_util::client::legacy::connect::HttpConnector;
use rumormill_e2e::{Guard, settings, until};
use serde_json::{Value, json};
use std::{env, fs, process::Command, time::Duration};

/// Maximum time to wait for a condition. It allows for a heavily loaded machine.
pub(crate) const LIMIT: Duration = Duration::from_secs(90);

const COLLECT_ERRORS: &str = "window.pageErrors = [];
    addEventListener('error', (event) => pageErrors.push(event.message));
    addEventListener('unhandledrejection', (event) => pageErrors.push(String(event.reason)));";

#[derive(Clone)]
pub(crate) struct Page(Client);

impl Page {
    /// Starts Firefox. The guard stops only the driver, so the caller must also call [`Page::close`].
    pub(crate) async fn start() -> (Guard, Self) {
        let binary = env::var("E2E_FIREFOX").expect("run this test with `cargo xtask firefox`");
        let driver = Guard::start("geckodriver", Command::new("geckodriver").arg("--port=0"));
        let address = until("geckodriver to listen", LIMIT, async || {
            driver.lines().iter().find_map(|line| Some(line.split_once("Listening on ")?.1.to_owned()))
        })
        .await;
        let options = json!({ "binary": binary, "args": ["-headless"] });
        let mut builder = ClientBuilder::new(HttpConnector::new());
        builder.capabilities(Capabilities::from_iter([("moz:firefoxOptions".to_owned(), options)]));
        let client = builder.connect(&format!("http://{address}")).await.expect("failed to start Firefox");
        (driver, Self(client))
    }

    /// Saves a screenshot of the last state, and quits Firefox.
    pub(crate) async fn close(self) {
        let picture = self.0.screenshot().await;
        self.0.close().await.expect("failed to quit Firefox");
        let picture = picture.expect("failed to take a screenshot");
        fs::create_dir_all(settings::screenshots()).expect("failed to create the screenshot directory");
        fs::write(settings::screenshots().join("firefox.png"), picture)
            .expect("failed to save the screenshot");
    }

    /// Loads a page, and starts collecting its uncaught errors.
    pub(crate) async fn open(&self, url: &str) {
        self.0.goto(url).await.expect("failed to open the page");
        self.script(COLLECT_ERRORS).await;
    }

    pub(crate) async fn assert_no_errors(&self) {
        assert_eq!(self.script("return window.pageErrors").await, json!([]));
    }

    pub(crate) async fn script(&self, script: &str) -> Value {
        self.0.execute(script, Vec::new()).await.unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// Waits until the element that matches `css` contains `text`.
    pub(crate) async fn wait_for_text(&self, css: &str, text: &str) {
        until(&format!("`{css}` to contain “{text}”"), LIMIT, async || {
            let actual = self.find(css).await?.text().await.ok()?;
            actual.contains(text).then_some(())
        })
        .await;
    }

    pub(crate) async fn click(&self, css: &str) {
        until(&format!("a click on `{css}`"), LIMIT, async || self.find(css).await?.click().await.ok()).await;
    }

    /// Replaces the text of a field by typing.
    pub(crate) async fn fill(&self, css: &str, text: &str) {
        let field = until(css, LIMIT, async || self.find(css).await).await;
        self.click(css).await;
        self.script("document.activeElement.select()").await;
        field.send_keys(text).await.expect("failed to type");
    }

    async fn find(&self, css: &str) -> Option<Element> {
        self.0.find(Locator::Css(css)).await.ok()
    }
}
