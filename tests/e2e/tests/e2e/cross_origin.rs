//! Access to a local node from web pages. The tests make the same requests from different origins. The node's
//! own page serves as a control, for which every request must succeed.

use rumormill_e2e::{Browser, Cluster, FileServer, temp_dir, until};
use serde_json::{Value, json};
use std::{fs, time::Duration};

/// Makes every kind of request that a page can make to a node, and returns `true` for each one that succeeds.
const ATTEMPT: &str = "async (node) => {
    const ask = (path, options) => fetch(node + path, options).then((answer) => answer.ok, () => false);
    const firstMessage = (path, ...protocols) => new Promise((resolve) => {
        const socket = new WebSocket(node.replace('http', 'ws') + path, protocols);
        socket.onmessage = ({ data }) => { resolve(JSON.parse(data)); socket.close(); };
        socket.onclose = () => resolve(null);
    });
    const observed = await firstMessage('observe', 'rumormill.observe.v1');
    const badge = observed ? [observed.snapshot.badge] : [];
    const json = { 'content-type': 'application/json' };
    return {
        read: await ask('api/v1/keys'),
        write: await ask('api/v1/keys/secret', { method: 'PUT', headers: json, body: '{\"value\": \"stolen\"}' }),
        configure: await ask('api/v1/config', { method: 'PATCH', headers: json, body: '{\"fanout\": 0}' }),
        measure: await ask('metrics'),
        observe: observed !== null,
        gossip: await firstMessage('gossip', 'rumormill.v1+json', ...badge) !== null,
    };
}";

async fn run(browser: &Browser, script: &str, node: &str) -> Value {
    let done = browser.client().execute_async(script, vec![json!(node)]).await;
    done.unwrap_or_else(|error| panic!("{script}: {error}"))
}

/// Makes the requests from the current page.
async fn attempt(browser: &Browser, node: &str) -> Value {
    run(browser, &format!("({ATTEMPT})(arguments[0]).then(arguments[1])"), node).await
}

/// Makes the requests from an iframe in the current page.
async fn attempt_in_frame(browser: &Browser, node: &str, is_sandboxed: bool) -> Value {
    let sandbox = if is_sandboxed { "frame.sandbox = 'allow-scripts';" } else { "" };
    let script = format!(
        "const [node, done] = arguments;
        addEventListener('message', ({{ data }}) => done(data), {{ once: true }});
        const frame = document.createElement('iframe');
        {sandbox}
        frame.srcdoc = `<script>({ATTEMPT})('${{node}}').then((got) => parent.postMessage(got, '*'))</` + 'script>';
        document.body.append(frame);"
    );
    run(browser, &script, node).await
}

fn each(got: bool) -> Value {
    json!({ "read": got, "write": got, "configure": got, "measure": got, "observe": got, "gossip": got })
}

fn foreign_page() -> FileServer {
    let temporary = temp_dir();
    let folder = temporary.path();
    fs::write(folder.join("index.html"), "<!doctype html><title>Elsewhere</title><body>")
        .expect("failed to write the page");
    FileServer::start(folder, "/")
}

#[tokio::test]
async fn node_rejects_foreign_origins() {
    let cluster = Cluster::demo(2, &[]).await;
    let node = cluster.url(0);
    cluster.send(0, reqwest::Method::PUT, "keys/secret", &json!({ "value": "kept" })).await;
    let server = foreign_page();
    let browser = Browser::start().await;

    browser.open(&server.url()).await;
    assert_eq!(attempt(&browser, &node).await, each(false), "from a page of another server");
    assert_eq!(attempt_in_frame(&browser, &node, true).await, each(false), "from a sandboxed frame");
    // The browser sends a simple request without a preflight. The node must not act on it.
    let leave = "const [node, done] = arguments;
        fetch(node + 'api/v1/leave', { method: 'POST', mode: 'no-cors' }).then((answer) => done(answer.type))";
    assert_eq!(run(&browser, leave, &node).await, "opaque", "the request was not sent");

    browser.console().await;
    browser.script("document.body.innerHTML = `<iframe src=${arguments[0]}>`", vec![json!(node)]).await;
    until("the browser to reject the frame", Duration::from_secs(20), async || {
        browser.console().await.iter().any(|message| message.text.contains("frame-ancestors")).then_some(())
    })
    .await;

    // DNS rebinding: the name resolves to loopback, so the page has the same origin as the node.
    let rebound = node.replace("127.0.0.1", "evil.example");
    browser.open(&format!("{rebound}healthz")).await;
    assert_eq!(attempt(&browser, &rebound).await, each(false), "after DNS rebinding");

    assert_eq!(cluster.get(0, "keys/secret").await.expect("the node is not running")["value"], "kept");
    assert_eq!(cluster.get(0, "config").await.expect("the node is not running")["fanout"], 1);
    assert_eq!(cluster.get(0, "status").await.expect("the node is not running")["status"], "alive");

    // The same requests from allowed origins.
    browser.open(&format!("{}healthz", cluster.url(1))).await;
    assert_eq!(attempt(&browser, &node).await, each(true), "from another node on this machine");
    browser.open(&node).await;
    assert_eq!(attempt(&browser, &node).await, each(true), "from the node's own page");
    assert_eq!(attempt_in_frame(&browser, &node, false).await, each(true), "from a same-origin frame");
    assert_eq!(
        attempt_in_frame(&browser, &node, true).await,
        each(false),
        "from a sandboxed frame in its own page"
    );
}

#[tokio::test]
async fn listed_origin_is_allowed() {
    let server = foreign_page();
    let cluster = Cluster::demo(1, &["--origins", &server.url()]).await;
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    assert_eq!(attempt(&browser, &cluster.url(0)).await, each(true));
    let version = "const [node, done] = arguments;
        fetch(node + 'api/v1/keys/secret').then((answer) => done(answer.headers.get('etag')))";
    let version = run(&browser, version, &cluster.url(0)).await;
    assert!(version.as_str().is_some_and(|version| version.starts_with('"')), "{version}");
}

#[tokio::test]
async fn cross_site_link_opens_the_dashboard() {
    let cluster = Cluster::demo(1, &[]).await;
    let server = foreign_page();
    let browser = Browser::start().await;
    for visit in ["first", "second"] {
        browser.open(&server.url()).await;
        browser
            .script("document.body.innerHTML = `<a href=${arguments[0]}>x</a>`", vec![json!(cluster.url(0))])
            .await;
        browser.click("a").await;
        let mark = "return document.querySelector('meta[name=rumormill-node]')?.content ?? null";
        until(&format!("the {visit} visit to arrive"), Duration::from_secs(20), async || {
            (browser.script(mark, vec![]).await == "n1").then_some(())
        })
        .await;
        // On the second visit, the page's service worker makes the request.
        let kept = "navigator.serviceWorker.ready.then(() => arguments[0](true))";
        browser.client().execute_async(kept, vec![]).await.expect("the page has a service worker");
    }
}
