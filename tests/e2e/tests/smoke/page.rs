//! A page in Firefox or WebKitGTK. The harness for Chromium cannot be reused, because it depends
//! on the DevTools protocol.

use fantoccini::{Client, ClientBuilder, Locator, elements::Element};
use hyper_util::client::legacy::connect::HttpConnector;
use rumormill_e2e::{Guard, free_address, until};
use serde_json::{Value, json};
use std::{env, net::TcpStream, process::Command, time::Duration};

/// Maximum time to wait for a condition. It allows for a heavily loaded machine.
pub(crate) const LIMIT: Duration = Duration::from_secs(90);

const COLLECT_ERRORS: &str = "window.pageErrors = [];
    addEventListener('error', (event) => pageErrors.push(event.message));
    addEventListener('unhandledrejection', (event) => pageErrors.push(String(event.reason)));";

#[derive(Clone)]
pub(crate) struct Page(Client);

impl Page {
    /// Starts Firefox. The guard stops only the driver, so the caller must also call [`Page::close`].
    pub(crate) async fn start_firefox() -> (Guard, Self) {
        let binary = env::var("E2E_FIREFOX").expect("run this test with `cargo xtask smoke`");
        let driver = Guard::start("geckodriver", Command::new("geckodriver").arg("--port=0"));
        let address = until("geckodriver to listen", LIMIT, async || {
            driver.lines().iter().find_map(|line| Some(line.split_once("Listening on ")?.1.to_owned()))
        })
        .await;
        let options = json!({ "binary": binary, "args": ["-headless"] });
        (driver, Self::connect(&address, json!({ "moz:firefoxOptions": options })).await)
    }

    /// Starts WebKitGTK. It has no headless mode, so it gets a virtual display.
    pub(crate) async fn start_webkit() -> ([Guard; 2], Self) {
        let display = Guard::start(
            "Xvfb",
            Command::new("Xvfb").args([
                "-displayfd",
                "1",
                "-nolisten",
                "unix",
                "-screen",
                "0",
                "1400x1000x24",
            ]),
        );
        let number: u32 = until("the display to open", LIMIT, async || {
            display.lines().iter().find_map(|line| line.parse().ok())
        })
        .await;
        let address = free_address();
        let (_, port) = address.rsplit_once(':').expect("an address has a port");
        let mut command = Command::new("WebKitWebDriver");
        command.arg(format!("--port={port}")).env("DISPLAY", format!(":{number}"));
        let driver = Guard::start("WebKitWebDriver", &mut command);
        until("the driver to listen", LIMIT, async || TcpStream::connect(&address).ok()).await;
        ([driver, display], Self::connect(&address, json!({ "acceptInsecureCerts": true })).await)
    }

    async fn connect(address: &str, capabilities: Value) -> Self {
        let mut builder = ClientBuilder::new(HttpConnector::new());
        builder.capabilities(serde_json::from_value(capabilities).expect("the capabilities are an object"));
        Self(builder.connect(&format!("http://{address}")).await.expect("failed to start the browser"))
    }

    /// Prints the text of the page, which explains a failure, and quits the browser.
    pub(crate) async fn close(self) {
        println!("{:?}", self.0.execute("return document.body.innerText", Vec::new()).await);
        self.0.close().await.expect("failed to quit the browser");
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
        // WebKit's driver drops a line feed, but types the Enter key.
        field.send_keys(&text.replace('\n', "\u{E007}")).await.expect("failed to type");
    }

    async fn find(&self, css: &str) -> Option<Element> {
        self.0.find(Locator::Css(css)).await.ok()
    }
}
