//! Helpers that operate the Live view and its nodes.

use crate::lab::page::{ESCAPE, by_testid, click, press, set};
use fantoccini::Locator;
use rumormill_e2e::{Browser, Cluster, FileServer, settings, until};
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Write},
    net::{SocketAddr, TcpListener},
    process::Command,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

/// Timeout for a cluster to converge. It allows for a machine that is also compiling.
pub(super) const LIMIT: Duration = Duration::from_secs(30);

/// Arguments for node processes that gossip and detect failures faster than by default.
pub(super) const QUICK: [&str; 5] = ["--processes", "--interval-ms", "250", "--probe-ms", "400"];

/// Arguments for nodes that must not suspect each other on a slow machine.
pub(super) const PATIENT: [&str; 2] = ["--probe-ms", "30000"];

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
    wait_for_connected_node(&browser, "n1").await;
    (cluster, browser)
}

/// Starts a cluster, and connects a separately served dashboard to its first node.
pub(super) async fn cluster_page(nodes: u16) -> (Cluster, FileServer, Browser) {
    let server = FileServer::start(&settings::dist(), "/");
    let cluster = quick_cluster(nodes, &server.url()).await;
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live?node={}", server.url(), address(&cluster, 0))).await;
    wait_for_connected_node(&browser, "n1").await;
    (cluster, server, browser)
}

pub(super) async fn wait_for_connected_node(browser: &Browser, node: &str) {
    wait_for_element(browser, &format!("[data-testid=live][data-state=live][data-node='{node}']")).await;
}

/// Waits until the node selector shows `wanted`.
pub(super) async fn wait_for_node_selector(browser: &Browser, wanted: &str) {
    let shown =
        "return document.querySelector('[data-testid=live-node]')?.selectedOptions[0]?.textContent ?? ''";
    wait_for_script(browser, shown, json!(wanted)).await;
}

/// Connects to a member through the node selector.
pub(super) async fn select_node(browser: &Browser, node: &str) {
    let css = format!("[data-testid=live-node] option[value={node}]");
    until(&format!("{node} to be offered"), LIMIT, async || {
        browser.client().find(Locator::Css(&css)).await.ok()?.click().await.ok()
    })
    .await;
    wait_for_connected_node(browser, node).await;
}

/// Waits for a connection state: `idle`, `connecting`, `sign-in`, `live` or `waiting`.
pub(super) async fn wait_for_state(browser: &Browser, state: &str) {
    wait_for_element(browser, &format!("[data-testid=live][data-state={state}]")).await;
}

/// Waits until `script` returns `wanted`.
pub(super) async fn wait_for_script(browser: &Browser, script: &str, wanted: Value) {
    until(&format!("`{script}` to return {wanted}"), LIMIT, async || {
        (browser.script(script, vec![]).await == wanted).then_some(())
    })
    .await;
}

/// Waits until the text of the element with this test ID contains all `parts`, and returns the text.
pub(super) async fn wait_for_text(browser: &Browser, testid: &str, parts: &[&str]) -> String {
    browser.text(&by_testid(testid), |text| parts.iter().all(|part| text.contains(part))).await
}

/// Clicks an entry of the top bar's menu.
pub(super) async fn click_in_menu(browser: &Browser, testid: &str) {
    click(browser, "more").await;
    click(browser, testid).await;
}

/// Waits until the top bar's menu describes the session with `role`.
pub(super) async fn wait_for_role(browser: &Browser, role: &str) {
    wait_for_element(browser, &by_testid("live-role")).await;
    click(browser, "more").await;
    wait_for_text(browser, "live-role", &[role]).await;
    press(browser, ESCAPE).await;
}

/// Waits until `wanted` elements match `css`.
pub(super) async fn wait_for_count(browser: &Browser, css: &str, wanted: u64) {
    until(&format!("{wanted} of {css}"), LIMIT, async || (count(browser, css).await == wanted).then_some(()))
        .await;
}

/// Waits until an element that matches `css` contains all `parts`, and returns its text.
pub(super) async fn wait_for_row(browser: &Browser, css: &str, parts: &[&str]) -> String {
    until(&format!("{css} with {parts:?}"), LIMIT, async || {
        texts(browser, css).await.into_iter().find(|text| parts.iter().all(|part| text.contains(part)))
    })
    .await
}

/// Returns the text of each element that matches `css`.
pub(super) async fn texts(browser: &Browser, css: &str) -> Vec<String> {
    let script = "return [...document.querySelectorAll(arguments[0])].map((element) => element.textContent)";
    serde_json::from_value(browser.script(script, vec![json!(css)]).await).expect("a list of strings")
}

/// Waits until the key list shows `wanted` as the value of `key`.
pub(super) async fn wait_for_value(browser: &Browser, key: &str, wanted: &str) {
    browser.text(&by_testid(&format!("live-value-{key}")), |text| text == wanted).await;
}

/// Waits until the editor shows a write with the outcome `state`, and returns its text.
pub(super) async fn wait_for_outcome(browser: &Browser, state: &str, part: &str) -> String {
    wait_for_row(browser, &format!("[data-testid=live-outcome][data-outcome={state}]"), &[part]).await
}

pub(super) async fn wait_for_element(browser: &Browser, css: &str) {
    until(css, LIMIT, async || (count(browser, css).await > 0).then_some(())).await;
}

pub(super) async fn count(browser: &Browser, css: &str) -> u64 {
    let found =
        browser.script("return document.querySelectorAll(arguments[0]).length", vec![json!(css)]).await;
    found.as_u64().expect("a length is a number")
}

/// Waits until the first element that matches `css` is entirely inside the viewport.
pub(super) async fn wait_until_in_view(browser: &Browser, css: &str) {
    let script = "const box = document.querySelector(arguments[0])?.getBoundingClientRect();
        return box?.height > 0 && box.top >= 0 && box.bottom <= innerHeight && box.right <= innerWidth";
    until(&format!("{css} to be in view"), LIMIT, async || {
        (browser.script(script, vec![json!(css)]).await == true).then_some(())
    })
    .await;
}

/// Registers an instance through a node's HTTP API, or changes its health.
pub(super) async fn register(cluster: &Cluster, node: u16, name: &str, health: &str) {
    let instance =
        json!({ "name": name, "port": 80, "health": health, "reason": format!("check is {health}") });
    let (status, body) = cluster.send(node, reqwest::Method::POST, "services", &instance).await;
    assert_eq!(status, 200, "{body}");
}

/// Waits until `wanted` members have the given health. The Nodes tab must be open.
pub(super) async fn wait_for_members(browser: &Browser, health: &str, wanted: u64) {
    wait_for_count(browser, &format!("[data-testid=live-member][data-health={health}]"), wanted).await;
}

/// Opens a tab, without a selection.
pub(super) async fn open_tab(browser: &Browser, tab: &str) {
    click(browser, &format!("live-tab-{tab}")).await;
    wait_for_tab(browser, tab).await;
    wait_for_count(browser, "[data-testid=live-key-title], [data-testid=live-back]", 0).await;
}

pub(super) async fn wait_for_tab(browser: &Browser, tab: &str) {
    wait_for_element(browser, &format!("[data-testid=live-content-area][data-tab={tab}]")).await;
}

/// Opens a key from the key list.
pub(super) async fn select_key(browser: &Browser, key: &str) {
    browser.click(&format!("[data-testid=live-entry][data-key='{key}'] a")).await;
    browser.text(&by_testid("live-key-title"), |text| text == key).await;
}

/// Switches the Gossip tab to another view.
pub(super) async fn view(browser: &Browser, name: &str) {
    wait_for_element(browser, "[data-testid=live-view], [data-testid=gossip]").await;
    if count(browser, &by_testid("gossip")).await > 0 {
        click(browser, "live-to-topology").await;
        wait_for_element(browser, &by_testid("live-view")).await;
    }
    set(browser, "live-view", name).await;
    wait_for_element(browser, &by_testid(&format!("live-{name}"))).await;
}

/// Clicks a button that opens a confirmation dialog, and confirms.
pub(super) async fn confirm(browser: &Browser, testid: &str) {
    click(browser, testid).await;
    browser.click("[data-testid=live-confirm-yes]:enabled").await;
    wait_for_count(browser, &by_testid("live-confirm"), 0).await;
}

/// Shows the address field, which is hidden while the page is connected.
pub(super) async fn show_address(browser: &Browser) {
    if count(browser, "[data-testid=live-address]").await == 0 {
        set(browser, "live-node", "…").await;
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

/// Submits the form for a new key. `kind` is `register`, `counter` or `set`.
pub(super) async fn submit_write(browser: &Browser, kind: &str, key: &str, content: &str) {
    open_tab(browser, "keys").await;
    choose(browser, &by_testid(&format!("live-type-{kind}"))).await;
    fill(browser, "[data-testid=live-key]", key).await;
    fill(browser, "[data-testid=live-content]", content).await;
    click(browser, "live-write-send").await;
}

/// Writes a key, and waits until the editor has selected it.
pub(super) async fn write_in_page(browser: &Browser, kind: &str, key: &str, content: &str) {
    submit_write(browser, kind, key, content).await;
    browser.text(&by_testid("live-key-title"), |text| text == key).await;
}

pub(super) async fn set_in_page(browser: &Browser, key: &str, value: &str) {
    write_in_page(browser, "register", key, value).await;
}

/// Sets a register through a node's HTTP API.
pub(super) async fn put(cluster: &Cluster, node: u16, key: &str, value: Value) {
    let path = format!("keys/{}", url::form_urlencoded::byte_serialize(key.as_bytes()).collect::<String>());
    let (status, body) = cluster.send(node, reqwest::Method::PUT, &path, &json!({ "value": value })).await;
    assert_eq!(status, 200, "{body}");
}

/// Waits until the first node counts `wanted` members with `status`.
pub(super) async fn wait_for_member_count(cluster: &Cluster, status: &str, wanted: u16) {
    until(&format!("{wanted} members to be {status}"), LIMIT, async || {
        (cluster.get(0, "status").await?["members"][status] == wanted).then_some(())
    })
    .await;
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
        // A request to any route can be in progress when its node stops.
        let is_network_error = text.starts_with(&format!("http://{at}/api/v1/"))
            && text.contains("Failed to load resource: net::");
        is_network_error
            || text.contains(&format!("'ws://{at}/observe' failed"))
            || text.starts_with(&format!("http://{at}/api/v1/status - Failed to load resource"))
            || text.starts_with(&format!("http://{at}/api/v1/rollouts - Failed to load resource"))
            || text.starts_with(&format!("http://{at}/api/v1/deployments - Failed to load resource"))
            || text.contains(&format!("fetch at 'http://{at}/api/v1/status' from origin"))
    };
    messages.retain(|message| !refusing.iter().any(|at| is_about(&message.text, at)));
    assert!(messages.is_empty(), "the console has warnings or errors: {messages:#?}");
}

pub(super) fn address(cluster: &Cluster, node: u16) -> String {
    cluster.url(node).trim_start_matches("http://").trim_end_matches('/').to_owned()
}

/// A server that sends the same response to every request.
pub(super) struct MockServer {
    pub(super) address: SocketAddr,
    lines: Arc<Mutex<Vec<String>>>,
}

impl MockServer {
    pub(super) fn start(status: &str, headers: &str, body: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = listener.local_addr().expect("a bound listener has an address");
        let length = body.len();
        let response = format!(
            "HTTP/1.1 {status}\r\n{headers}content-length: {length}\r\nconnection: close\r\n\r\n{body}"
        );
        let lines = Arc::<Mutex<Vec<String>>>::default();
        let received = Arc::clone(&lines);
        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let head = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<String> = head.take_while(|line| !line.is_empty()).collect();
                received.lock().expect("the lock is not poisoned").extend(head);
                // The browser may disconnect early.
                let _ = stream.write_all(response.as_bytes());
            }
        });
        Self { address, lines }
    }

    /// Returns the request lines and the headers of all requests so far.
    pub(super) fn requests(&self) -> String {
        self.lines.lock().expect("the lock is not poisoned").join("\n")
    }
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
