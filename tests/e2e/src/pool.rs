//! A pool of browser processes. Starting a browser takes longer than many tests, so the tests reuse them.
//! Each test has exclusive use of one, in a new browser context that shares no storage or cache with earlier
//! tests.

use crate::{driver, files::temp_dir, settings, wait::until};
use fantoccini::{Client, ClientBuilder, wd::Capabilities};
use futures_util::{SinkExt, StreamExt};
use hyper_util::client::legacy::connect::HttpConnector;
use rumormill_testkit::Guard;
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream as BlockingStream,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    time::Duration,
};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio_tungstenite::{WebSocketStream, client_async, tungstenite::Message};

/// Maximum startup time of the driver or the browser. It allows for a machine that is also compiling.
const START_LIMIT: Duration = Duration::from_secs(60);

/// Maximum time for the driver to close the browser before both are killed.
const CLOSE_LIMIT: Duration = Duration::from_secs(10);

/// Flags for a headless browser that makes no background requests and can run as root in a container.
const FLAGS: [&str; 10] = [
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-dev-shm-usage",
    // Resolves the reserved `.example` names (RFC 2606) to loopback, which simulates DNS rebinding.
    "--host-resolver-rules=MAP *.example 127.0.0.1",
];

/// The idle browsers. The test harness has no teardown hook, so they are closed when no test holds a
/// reference to the pool.
#[derive(Debug, Default)]
pub(crate) struct Pool(Mutex<Vec<Instance>>);

/// Returns the pool that the running tests share.
pub(crate) fn idle() -> Arc<Pool> {
    static IDLE: Mutex<Weak<Pool>> = Mutex::new(Weak::new());
    let mut idle = lock(&IDLE);
    idle.upgrade().unwrap_or_else(|| {
        let new = Arc::default();
        *idle = Arc::downgrade(&new);
        new
    })
}

impl Pool {
    /// Takes an idle browser or starts a new one.
    pub(crate) async fn take(&self) -> Instance {
        let waiting = lock(&self.0).pop();
        match waiting {
            Some(instance) => instance,
            None => Instance::start().await,
        }
    }

    /// Returns a browser to the pool.
    pub(crate) fn put(&self, instance: Instance) {
        lock(&self.0).push(instance);
    }
}

/// A browser process and its driver. Dropping it closes both.
#[derive(Debug)]
pub(crate) struct Instance {
    _driver: Guard,
    port: u16,
    session: String,
    /// The first window. It stays open because the browser exits when its last window closes.
    first_window: String,
    /// The browser's DevTools address.
    address: String,
    _profile: TempDir,
}

/// An isolated browser context with its own pages and storage. Dropping it disposes of the context.
#[derive(Debug)]
pub(crate) struct Context {
    pub(crate) id: String,
    _socket: Socket,
}

/// A DevTools connection to the browser.
type Socket = WebSocketStream<TcpStream>;

impl Instance {
    async fn start() -> Self {
        let (driver, port) = driver::start(&settings::driver(), START_LIMIT).await;
        let profile = temp_dir();
        let mut builder = ClientBuilder::new(HttpConnector::new());
        let url = format!("http://127.0.0.1:{port}");
        let client = builder.capabilities(capabilities(profile.path())).connect(&url);
        let client = tokio::time::timeout(START_LIMIT, client)
            .await
            .expect("the browser did not start in time")
            .unwrap_or_else(|error| {
                panic!("failed to start the browser: {error}\n{}", driver.lines().join("\n"))
            });
        let session = client.session_id().await.ok().flatten().expect("a started browser has a session");
        let first_window = client.window().await.expect("a started browser has a window").into();
        let options = client.capabilities().and_then(|found| found.get("goog:chromeOptions"));
        let address = options.and_then(|options| options["debuggerAddress"].as_str());
        let address = address.expect("the driver reports the DevTools address").to_owned();
        client.persist().await.expect("the session outlives its client");
        Self { _driver: driver, port, session, first_window, address, _profile: profile }
    }

    /// Returns a client for an empty page in a new context.
    pub(crate) async fn open(&self) -> (Client, Context) {
        let url = format!("http://127.0.0.1:{}", self.port);
        let client = Client::with_existing_session(&url, &self.session, HttpConnector::new()).await;
        let client = client.expect("failed to attach to the session");
        client.persist().await.expect("the session outlives its client");
        until("the previous test's pages to close", CLOSE_LIMIT, async || {
            (client.windows().await.ok()?.len() == 1).then_some(())
        })
        .await;
        self.switch(&client, &self.first_window).await;
        // Discards the console messages of the previous test.
        self.request_blocking("POST", "/se/log", &json!({ "type": "browser" }));
        let (context, page) = self.new_page().await;
        self.switch(&client, &page).await;
        (client, context)
    }

    async fn switch(&self, client: &Client, window: &str) {
        let window = window.to_owned().try_into().expect("invalid window handle");
        client.switch_to_window(window).await.expect("failed to switch to the window");
    }

    /// Creates a context and a page through DevTools, because WebDriver has no command for contexts.
    async fn new_page(&self) -> (Context, String) {
        let about = format!("http://{}/json/version", self.address);
        let about = reqwest::get(about).await.expect("the browser responds");
        let about: Value = about.json().await.expect("the response is JSON");
        let url = about["webSocketDebuggerUrl"].as_str().expect("the response contains the DevTools URL");
        let stream = TcpStream::connect(&self.address).await.expect("failed to connect to DevTools");
        let (mut socket, _) = client_async(url, stream).await.expect("the WebSocket handshake failed");
        let name = |response: &Value, key: &str| {
            response[key].as_str().expect("the response contains an ID").to_owned()
        };
        let context = command(&mut socket, "Target.createBrowserContext", json!({ "disposeOnDetach": true }));
        let id = name(&context.await, "browserContextId");
        let page = json!({ "url": "about:blank", "browserContextId": id });
        let page = name(&command(&mut socket, "Target.createTarget", page).await, "targetId");
        (Context { id, _socket: socket }, page)
    }

    /// Sends a blocking request to the driver. The async runtime may no longer exist when a guard is dropped.
    pub(crate) fn request_blocking(&self, method: &str, path: &str, body: &Value) -> Option<Value> {
        let mut stream = BlockingStream::connect(("127.0.0.1", self.port)).ok()?;
        stream.set_read_timeout(Some(CLOSE_LIMIT)).ok()?;
        let body = if body.is_null() { String::new() } else { body.to_string() };
        write!(
            stream,
            "{method} /session/{}{path} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
            self.session,
            body.len(),
        )
        .ok()?;
        // The driver ignores `connection: close`, so the end of the response is found from its length.
        let mut response = BufReader::new(stream);
        let mut length = 0;
        loop {
            let mut line = String::new();
            response.read_line(&mut line).ok().filter(|read| *read > 0)?;
            let Some((name, value)) = line.split_once(':') else {
                if line.trim().is_empty() {
                    break;
                }
                continue;
            };
            if name.eq_ignore_ascii_case("content-length") {
                length = value.trim().parse().ok()?;
            }
        }
        let mut body = String::new();
        response.take(length).read_to_string(&mut body).ok()?;
        Some(serde_json::from_str::<Value>(&body).ok()?["value"].take())
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        // Ending the session closes the browser. Killing the driver would not.
        let _ = self.request_blocking("DELETE", "", &Value::Null);
    }
}

/// Sends a DevTools command to the browser target, as opposed to a page.
async fn command(socket: &mut Socket, method: &str, parameters: Value) -> Value {
    let command = json!({ "id": 1, "method": method, "params": parameters }).to_string();
    socket.send(Message::text(command)).await.expect("failed to send the command");
    loop {
        let message =
            socket.next().await.expect("the browser responds").expect("failed to read the response");
        let mut response: Value = serde_json::from_slice(&message.into_data()).expect("the response is JSON");
        if response["id"] == 1 {
            return response["result"].take();
        }
    }
}

fn capabilities(profile: &Path) -> Capabilities {
    let mut arguments = FLAGS.map(str::to_owned).to_vec();
    arguments.push(format!("--user-data-dir={}", profile.display()));
    let mut chrome = json!({ "args": arguments });
    if let Some(program) = settings::browser() {
        chrome["binary"] = json!(program);
    }
    let mut capabilities = Capabilities::new();
    capabilities.insert("goog:chromeOptions".to_owned(), chrome);
    capabilities.insert("goog:loggingPrefs".to_owned(), json!({ "browser": "ALL" }));
    capabilities
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
