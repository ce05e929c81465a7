//! Offline use and installation of the dashboard, and the hosts that it contacts.

use rumormill_e2e::{Browser, Cluster, FileServer, settings, until};
use serde_json::json;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(30);

/// Waits until the service worker has cached the page's files and controls the page.
async fn wait_until_cached(browser: &Browser) {
    until("the dashboard's files to be cached", LIMIT, async || {
        let kept = browser
            .client()
            .execute_async(
                "const done = arguments[0];
                (async () => {
                    const names = (await caches.keys()).filter((name) => name.startsWith('rumormill '));
                    const urls = names.length ? (await (await caches.open(names[0])).keys()).map(({ url }) => url) : [];
                    const has = (end) => urls.some((url) => url.endsWith(end));
                    return !!navigator.serviceWorker.controller && ['/', '.css', '.js', '.wasm'].every(has);
                })().then(done, () => done(false));",
                vec![],
            )
            .await;
        kept.ok()?.as_bool()?.then_some(())
    })
    .await;
}

#[tokio::test]
async fn dashboard_is_installable_and_works_offline_under_any_path() {
    let server = FileServer::start(&settings::dist(), "/some/where/");
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    wait_until_cached(&browser).await;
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
    browser.text("[data-testid=status-chip]", |text| text == "Not connected").await;
    browser.open(&format!("{url}#/lab?view=grid")).await;
    browser.reload().await;
    // The simulation runs, so the worker's script and module were cached too.
    browser.text("[data-testid=status-chip]", |text| text == "No writes yet").await;
    browser.click("[data-testid=play]").await;
    browser.text("[data-testid=status-chip]", |text| text == "Converged, 50 of 50").await;
    browser.screenshot("lab-offline").await;
    browser.open(&url).await;
    browser.click("[data-testid=start-demo]").await;
    browser.slow_text("[data-testid=live-figure-instances]", |text| text == "5 of 5").await;
}

#[tokio::test]
async fn dashboard_contacts_only_its_server_and_the_selected_node() {
    // The policy also applies to workers, because their scripts are served with it. As a member, the tab may
    // connect to any node. Overview reads the history over HTTP.
    let policy = "default-src 'self'; script-src 'self' 'unsafe-inline' 'wasm-unsafe-eval'; \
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
    wait_until_cached(&browser).await;
    assert_eq!(requested_hosts().await, std::slice::from_ref(&own));
    let note = "window.sockets = []; const Plain = WebSocket;
        WebSocket = class extends Plain { constructor(url, ...rest) { super(url, ...rest); sockets.push(new URL(url).host); } }";
    browser.script(note, vec![]).await;
    browser.script("location.hash = arguments[0]", vec![json!(format!("#/live?node={node}"))]).await;
    browser
        .text("[data-testid=live] [data-testid=status-chip]", |text| text == "Healthy · 3 nodes in sync")
        .await;
    let mut hosts = requested_hosts().await;
    hosts.retain(|host| *host != own);
    assert_eq!(hosts, [node]);
    browser.click("[data-testid=live-tab-nodes]").await;
    browser.click("[data-testid=live-join]").await;
    browser
        .text("[data-testid=live] [data-testid=status-chip]", |text| text == "Healthy · 4 nodes in sync")
        .await;
    browser.assert_quiet_console().await;
}
