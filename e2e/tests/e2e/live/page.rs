//! Helpers that operate the Live view and its nodes.

use crate::lab::page::{by_testid, set};
use fantoccini::Locator;
use rumormill_e2e::{Browser, Cluster, FileServer, settings, until};
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Write},
    net::{SocketAddr, TcpListener},
    process::{Child, Command, Stdio},
    thread,
    time::Duration,
};

/// Timeout for a cluster to converge. It allows for a machine that is also compiling.
pub(super) const LIMIT: Duration = Duration::from_secs(30);

/// Arguments for node processes that gossip and detect failures faster than by default.
const QUICK: [&str; 5] = ["--processes", "--interval-ms", "250", "--probe-ms", "400"];

/// Starts node processes that allow requests from `origin`.
pub(super) async fn quick_cluster(nodes: u16, origin: &str) -> Cluster {
    let arguments = [&QUICK[..], &["--origins", origin]].concat();
    Cluster::demo(nodes, &arguments).await
}

/// Starts a cluster and opens the dashboard of its first node.
pub(super) async fn cluster_and_page(nodes: u16) -> (Cluster, Browser) {
    let cluster = Cluster::demo(nodes, &QUICK).await;
    let browser = Browser::start().await;
    browser.open(&cluster.url(0)).await;
    wait_for_observed_node(&browser, "n1").await;
    (cluster, browser)
}

/// Starts a cluster, and connects a separately served dashboard to its first node.
pub(super) async fn cluster_page(nodes: u16) -> (Cluster, FileServer, Browser) {
    let server = FileServer::start(&settings::dist(), "/");
    let cluster = quick_cluster(nodes, &server.url()).await;
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live?node={}", server.url(), address(&cluster, 0))).await;
    wait_for_observed_node(&browser, "n1").await;
    (cluster, server, browser)
}

pub(super) async fn wait_for_observed_node(browser: &Browser, node: &str) {
    browser.text("[data-testid=source-facts]", |facts| facts.contains(&format!("as seen by {node} "))).await;
    wait_for_state(browser, "live").await;
}

/// Waits until the *See through* selector shows `wanted`.
pub(super) async fn wait_for_node_selector(browser: &Browser, wanted: &str) {
    let shown =
        "return document.querySelector('[data-testid=live-through]')?.selectedOptions[0]?.textContent ?? ''";
    let mut said = json!(null);
    until(&format!("the node selector to show {wanted}"), LIMIT, async || {
        said = browser.script(shown, vec![]).await;
        (said == json!(wanted)).then_some(())
    })
    .await;
}

/// Selects a member in the *See through* selector.
pub(super) async fn observe_node(browser: &Browser, node: &str) {
    let css = format!("[data-testid=live-through] option[value={node}]");
    until(&format!("{node} to be offered"), LIMIT, async || {
        browser.client().find(Locator::Css(&css)).await.ok()?.click().await.ok()
    })
    .await;
}

/// Waits for a connection state: `idle`, `connecting`, `live` or `waiting`.
pub(super) async fn wait_for_state(browser: &Browser, state: &str) {
    wait_for_element(browser, &format!("[data-testid=live][data-state={state}]")).await;
}

pub(super) async fn wait_for_element(browser: &Browser, css: &str) {
    until(css, LIMIT, async || (count(browser, css).await > 0).then_some(())).await;
}

pub(super) async fn count(browser: &Browser, css: &str) -> u64 {
    let found =
        browser.script("return document.querySelectorAll(arguments[0]).length", vec![json!(css)]).await;
    found.as_u64().expect("a length is a number")
}

/// Waits until `wanted` members have the given health. The table view must be open.
pub(super) async fn wait_for_members(browser: &Browser, health: &str, wanted: u64) {
    let css = format!("[data-testid=live-member][data-health={health}]");
    until(&format!("{wanted} members {health}"), LIMIT, async || {
        (count(browser, &css).await == wanted).then_some(())
    })
    .await;
}

pub(super) async fn show_table(browser: &Browser) {
    view(browser, "table").await;
    wait_for_element(browser, "[data-testid=live-members-table]").await;
}

/// Switches to another view of the members.
pub(super) async fn view(browser: &Browser, name: &str) {
    wait_for_element(browser, "[data-testid=live-view]").await;
    set(browser, "live-view", name).await;
}

/// Opens a side panel: `keys`, `spread`, `events`, `services`, `traffic` or `tab`.
pub(super) async fn open_panel(browser: &Browser, what: &str) {
    let name = if what == "keys" { "live-back".to_owned() } else { format!("live-open-{what}") };
    choose(browser, &by_testid(&name)).await;
    wait_for_element(browser, &format!("[data-beside={what}]")).await;
}

/// Shows the address field, which is hidden while the page is connected.
pub(super) async fn show_address(browser: &Browser) {
    if count(browser, "[data-testid=live-address]").await == 0 {
        set(browser, "live-through", "…").await;
    }
    wait_for_element(browser, "[data-testid=live-address]").await;
}

/// Clicks an element from a script. Radio buttons need this because they are transparent.
pub(super) async fn choose(browser: &Browser, css: &str) {
    wait_for_element(browser, css).await;
    browser.script("document.querySelector(arguments[0]).click()", vec![json!(css)]).await;
}

/// Replaces the content of a field by typing.
pub(super) async fn fill(browser: &Browser, css: &str, text: &str) {
    wait_for_element(browser, css).await;
    browser.script("document.querySelector(arguments[0]).select()", vec![json!(css)]).await;
    let field = browser.client().find(Locator::Css(css)).await.expect("missing field");
    field.send_keys(text).await.expect("failed to type");
}

pub(super) async fn connect_to(browser: &Browser, address: &str) {
    show_address(browser).await;
    fill(browser, "[data-testid=live-address]", address).await;
    browser.click("[data-testid=live-connect]").await;
}

pub(super) async fn set_in_page(browser: &Browser, key: &str, value: &str) {
    open_panel(browser, "keys").await;
    choose(browser, "[data-testid=live-write-set]").await;
    fill(browser, "[data-testid=live-key]", key).await;
    fill(browser, "[data-testid=live-content]", value).await;
    browser.click("[data-testid=live-write-send]").await;
}

/// Waits until `field` in every node's response for `path` equals `wanted`.
pub(super) async fn wait_for_all_nodes(cluster: &Cluster, path: &str, field: &str, wanted: Value) {
    for node in 0..cluster.nodes() {
        until(&format!("node {node} to return {wanted} for {path}"), LIMIT, async || {
            (cluster.get(node, path).await?[field] == wanted).then_some(())
        })
        .await;
    }
}

/// Kills a node's process to simulate a crash.
pub(super) async fn kill(cluster: &Cluster, node: u16) {
    signal(&pid(cluster, node).await, "-9");
}

/// Returns the process ID of a node, which must be responsive.
pub(super) async fn pid(cluster: &Cluster, node: u16) -> String {
    let status = cluster.get(node, "status").await.expect("the status request failed");
    status["pid"].as_u64().expect("the status contains the process ID").to_string()
}

/// Suspends a process until this guard is dropped.
pub(super) struct Stopped(String);

impl Stopped {
    pub(super) fn new(pid: &str) -> Self {
        signal(pid, "-STOP");
        Self(pid.to_owned())
    }
}

impl Drop for Stopped {
    fn drop(&mut self) {
        // A suspended process would never exit after a failed test.
        signal(&self.0, "-CONT");
    }
}

fn signal(pid: &str, signal: &str) {
    let sent = Command::new("kill").args([signal, pid]).status().expect("failed to run kill");
    assert!(sent.success(), "failed to send {signal} to {pid}");
}

/// Asserts that the console has no warnings or errors, except for failed requests to the addresses in
/// `refusing`.
pub(super) async fn assert_quiet_console_except(browser: &Browser, refusing: &[String]) {
    let mut messages = browser.console().await;
    messages.retain(|message| matches!(message.level.as_str(), "SEVERE" | "WARNING"));
    let is_about = |text: &str, at: &String| {
        text.contains(&format!("'ws://{at}/observe' failed"))
            || text.starts_with(&format!("http://{at}/api/v1/status - Failed to load resource"))
            || text.contains(&format!("fetch at 'http://{at}/api/v1/status' from origin"))
    };
    messages.retain(|message| !refusing.iter().any(|at| is_about(&message.text, at)));
    assert!(messages.is_empty(), "the console has warnings or errors: {messages:#?}");
}

pub(super) fn address(cluster: &Cluster, node: u16) -> String {
    cluster.url(node).trim_start_matches("http://").trim_end_matches('/').to_owned()
}

/// A node that is not part of the demo cluster. It is killed on drop.
pub(super) struct Running(Child);

impl Running {
    pub(super) fn node(name: &str, listen: &str, join: &str) -> Self {
        let child = settings::node_binary()
            .args(["run", "--insecure", "--name", name, "--listen", listen])
            .args(["--join", &format!("ws://{join}/gossip"), "--log", "warn"])
            .stdin(Stdio::null())
            .spawn();
        Self(child.expect("failed to run the binary"))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts a server that sends the same response to every request, and returns its address.
pub(super) fn serve_response(status: &str, headers: &str, body: &str) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
    let address = listener.local_addr().expect("a bound listener has an address");
    let length = body.len();
    let answer =
        format!("HTTP/1.1 {status}\r\n{headers}content-length: {length}\r\nconnection: close\r\n\r\n{body}");
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut lines = BufReader::new(&stream).lines();
            while lines.next().and_then(Result::ok).is_some_and(|line| !line.is_empty()) {}
            // The browser may disconnect early.
            let _ = stream.write_all(answer.as_bytes());
        }
    });
    address
}

/// Opens the current URL in a new tab and switches to it.
pub(super) async fn open_second_tab(browser: &Browser) {
    let before = browser.client().windows().await.expect("the browser lists its windows");
    browser.script("window.open(location.href)", vec![]).await;
    let opened = until("the second tab", LIMIT, async || {
        let windows = browser.client().windows().await.ok()?;
        windows.into_iter().find(|window| !before.contains(window))
    })
    .await;
    browser.client().switch_to_window(opened).await.expect("failed to switch to the second tab");
}
