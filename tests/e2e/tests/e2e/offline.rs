//! Offline use and installation of the dashboard, and the hosts that it contacts.

use crate::learn::wait_for_result;
use rumormill_e2e::{Browser, BundleCopy, Cluster, FileServer, settings, until};
use serde_json::json;
use std::{fs, time::Duration};

const LIMIT: Duration = Duration::from_secs(30);

/// Waits until the service worker controls the page, and has cached it with exactly these modules, in alphabetical order.
async fn wait_until_cached(browser: &Browser, modules: &[&str]) {
    until(&format!("the modules {modules:?} to be cached"), LIMIT, async || {
        let kept = browser
            .client()
            .execute_async(
                "const done = arguments[0];
                (async () => {
                    const names = (await caches.keys()).filter((name) => name.startsWith('rumormill '));
                    const urls = names.length ? (await (await caches.open(names[0])).keys()).map(({ url }) => url) : [];
                    const has = (end) => urls.some((url) => url.endsWith(end));
                    if (!navigator.serviceWorker.controller || !['/', '.css', '.js'].every(has)) return null;
                    return urls.flatMap((url) => url.match(/(\\w+)-\\w+\\.wasm$/)?.[1] ?? []).sort();
                })().then(done, () => done(null));",
                vec![],
            )
            .await;
        (kept.ok()? == json!(modules)).then_some(())
    })
    .await;
}

#[tokio::test]
async fn dashboard_is_installable_and_works_offline_under_any_path() {
    let server = FileServer::start(&settings::dist(), "/some/where/");
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    wait_until_cached(&browser, &["lab", "page"]).await;
    let manifest = browser.devtools("Page.getAppManifest", json!({})).await;
    assert_eq!(manifest["errors"], json!([]), "{manifest}");
    let errors = browser.devtools("Page.getInstallabilityErrors", json!({})).await;
    let errors: Vec<_> = errors["installabilityErrors"].as_array().cloned().unwrap_or_default();
    let real: Vec<_> = errors.iter().filter(|error| error["errorId"] != "in-incognito").collect();
    assert!(real.is_empty(), "{real:?}");
    browser.assert_quiet_console().await;
    let url = server.url();
    drop(server);
    browser.open(&format!("{url}#/live")).await;
    browser.reload().await;
    browser.text("[data-testid=missing-module]", |text| text.contains("Reload")).await;
    browser.open(&format!("{url}#/lab?view=grid")).await;
    browser.reload().await;
    // The simulation runs, so the worker's script and module were cached too.
    browser.text("[data-testid=status-chip]", |text| text == "No writes yet").await;
    browser.click("[data-testid=play]").await;
    browser.text("[data-testid=status-chip]", |text| text == "Converged, 50 of 50").await;
    browser.screenshot("lab-offline").await;
    browser.open(&format!("{url}index.html#/learn?section=tree")).await;
    browser.reload().await;
    wait_for_result(&browser, "tree", "8 of 14").await;
}

#[tokio::test]
async fn other_modules_work_offline_after_their_first_use() {
    let server = FileServer::start(&settings::dist(), "/some/where/");
    let url = server.url();
    let browser = Browser::start().await;
    let run_demo = async || {
        browser.open(&url).await;
        browser.click("[data-testid=start-demo]").await;
        browser.slow_text("[data-testid=live-figure-instances]", |text| text == "5 of 5").await;
    };
    run_demo().await;
    wait_until_cached(&browser, &["demo", "lab", "live", "page"]).await;
    drop(server);
    run_demo().await;
}

#[tokio::test]
async fn new_version_replaces_a_cached_module_before_its_next_use() {
    let copy = BundleCopy::new();
    // The directory's name must not make its files look immutable.
    let server = FileServer::start(copy.folder(), "/site-123456789012/");
    let url = server.url();
    let browser = Browser::start().await;
    // Live is loaded before there is a service worker.
    browser.open(&format!("{url}#/live")).await;
    wait_until_cached(&browser, &["lab", "live", "page"]).await;

    let new_name = "live-0123456789abcdef_bg.wasm";
    let old = copy.file("live-", ".wasm");
    fs::rename(&old, copy.folder().join(new_name)).expect("failed to rename the module");
    let old_name = old.file_name().expect("a file has a name").to_string_lossy();
    let index = copy.folder().join("index.html");
    let page = fs::read_to_string(&index).expect("failed to read the page");
    fs::write(index, page.replace(&*old_name, new_name)).expect("failed to write the page");
    browser.open(&url).await;
    until("the old version to be evicted", LIMIT, async || {
        let is_cached =
            "caches.match(arguments[0], { ignoreVary: true }).then((kept) => arguments[1](!!kept))";
        (browser.client().execute_async(is_cached, vec![json!(old_name)]).await.ok()? == false).then_some(())
    })
    .await;
    drop(server);
    browser.open(&format!("{url}#/live")).await;
    browser.text("[data-testid=status-chip]", |text| text == "Not connected").await;
}

#[tokio::test]
async fn dashboard_contacts_only_its_server_and_the_selected_node() {
    // The policy also applies to workers, because their scripts are served with it. As a member, the tab may
    // connect to any node. Overview reads the history over HTTP.
    let policy = "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; \
        style-src 'self' 'unsafe-inline'; connect-src 'self' ws://127.0.0.1:* http://127.0.0.1:*";
    let server = FileServer::start_with_policy(&settings::dist(), "/", policy);
    let cluster = Cluster::demo(3, &["--processes", "--origins", &server.url()]).await;
    let node = cluster.url(1).trim_start_matches("http://").trim_end_matches('/').to_owned();
    let browser = Browser::start().await;
    let requested_hosts = async || {
        let hosts = "return [...new Set([
            ...performance.getEntriesByType('resource').map((entry) => new URL(entry.name).host),
            ...(window.sockets ?? [])])]";
        let hosts = browser.script(hosts, vec![]).await;
        serde_json::from_value::<Vec<String>>(hosts).expect("invalid list of hosts")
    };
    let own = server.url().trim_start_matches("http://").trim_end_matches('/').to_owned();
    browser.open(&format!("{}#/lab", server.url())).await;
    wait_until_cached(&browser, &["lab", "page"]).await;
    assert_eq!(requested_hosts().await, std::slice::from_ref(&own));
    let note = "window.sockets = []; const Plain = WebSocket;
        WebSocket = class extends Plain { constructor(url, ...rest) { super(url, ...rest); sockets.push(new URL(url).host); } }";
    browser.script(note, vec![]).await;
    browser.script("location.hash = arguments[0]", vec![json!(format!("#/live?node={node}"))]).await;
    browser
        .text("[data-testid=live] [data-testid=status-chip]", |text| text == "3 real nodes, in sync")
        .await;
    let mut hosts = requested_hosts().await;
    hosts.retain(|host| *host != own);
    assert_eq!(hosts, [node]);
    browser.click("[data-testid=live-tab-nodes]").await;
    browser.click("[data-testid=live-join]").await;
    browser
        .text("[data-testid=live] [data-testid=status-chip]", |text| text == "4 real nodes, in sync")
        .await;
    browser.assert_quiet_console().await;
}
