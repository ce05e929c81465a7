//! Loading of the bundle from a static host and from a node.

use rumormill_e2e::{Browser, BundleCopy, Cluster, FileServer, settings};
use std::fs;

#[tokio::test]
async fn bundle_loads_under_any_path() {
    let browser = Browser::start().await;
    for mount in ["/", "/some/folder/"] {
        let server = FileServer::start(&settings::dist(), mount);
        browser.open(&server.url()).await;
        browser.text("[data-testid=status-chip]", |text| text == "Propagating, 1 of 5").await;
        browser.assert_quiet_console().await;
    }
}

#[tokio::test]
async fn load_failure_is_displayed() {
    let copy = BundleCopy::new();
    fs::remove_file(copy.file("page-", ".wasm")).expect("failed to remove the wasm file");
    let server = FileServer::start(copy.folder(), "/");
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    browser.text("body", |text| text.contains("Failed to load the dashboard. Reload the page.")).await;
}

/// Covers everything that is fetched before the first render.
#[tokio::test]
async fn first_visit_fetches_each_file_once_and_compressed() {
    let cluster = Cluster::demo(1, &[]).await;
    let browser = Browser::start().await;
    browser.open(&format!("{}#/lab", cluster.url(0))).await;
    browser.text("[data-testid=status-chip]", |text| text == "Propagating, 1 of 5").await;
    let fetched = browser
        .script(
            "return performance.getEntriesByType('resource').map((it) => [it.name, it.transferSize, it.encodedBodySize, it.decodedBodySize])",
            vec![],
        )
        .await;
    let fetched: Vec<(String, u64, u64, u64)> =
        serde_json::from_value(fetched).expect("invalid resource timings");
    // The browser counts 300 bytes for response headers. A transfer of no more than that came from the cache.
    let fetched: Vec<_> = fetched.into_iter().filter(|(_, sent, ..)| *sent > 300).collect();
    let sent: u64 = fetched.iter().map(|(_, sent, ..)| sent).sum();
    println!("{} requests and {sent} bytes before the first render, excluding the HTML", fetched.len());
    for (name, _, encoded, decoded) in &fetched {
        assert!(*decoded < 1_000 || encoded < decoded, "{name} was not compressed");
        assert_eq!(fetched.iter().filter(|other| other.0 == *name).count(), 1, "{name} was fetched twice");
    }
}
