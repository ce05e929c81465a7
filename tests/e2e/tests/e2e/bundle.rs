//! Loading of the bundle from a static host and from a node.

use crate::learn::wait_for_result;
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, BundleCopy, Cluster, FileServer, settings, temp_dir, until};
use std::{fs, time::Duration};

#[tokio::test]
async fn bundle_loads_under_any_path() {
    let browser = Browser::start().await;
    for mount in ["/", "/some/folder/"] {
        let server = FileServer::start(&settings::dist(), mount);
        browser.open(&server.url()).await;
        browser.click("[data-testid=start-learn]").await;
        browser.click("[data-testid=learn-simulator]").await;
        browser.text("[data-testid=covered]", |text| text.contains("of 50")).await;
        browser.assert_quiet_console().await;
    }
}

#[tokio::test]
async fn start_page_announces_real_nodes_only_while_they_are_built() {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    browser.text("[data-testid=stage-pause]", |text| text == "Pause").await;
    browser.text("body", |text| !text.contains("being built")).await;

    browser.open(&format!("{}?building", server.url())).await;
    browser.text("[data-testid=building]", |text| text.starts_with("Real nodes are being built")).await;
    browser.text("[data-testid=stage-pause]", |text| text == "Pause").await;
    with_axe(&browser).await;
    check(&browser, "start-building").await;
    browser.click("[data-testid=start-demo]").await;
    browser.slow_text("[data-testid=live-figure-instances]", |text| text == "5 of 5").await;
    browser.text("body", |text| !text.contains("being built")).await;

    browser.click("[data-testid=place-start]").await;
    browser.click("[data-testid=building-close]").await;
    browser.text("body", |text| !text.contains("being built")).await;
}

#[tokio::test]
async fn exported_dashboard_runs_the_demo_and_the_article_and_is_never_overwritten() {
    let temporary = temp_dir();
    let directory = temporary.path();
    let export = || {
        settings::node_binary()
            .args(["dashboard", "--export"])
            .arg(directory)
            .output()
            .expect("the binary runs")
    };
    assert!(export().status.success());
    let refusal = export();
    assert_eq!(refusal.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&refusal.stderr).contains("not empty"), "{refusal:?}");

    let server = FileServer::start(directory, "/some/folder/");
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    browser.click("[data-testid=start-demo]").await;
    browser.slow_text("[data-testid=live-figure-instances]", |text| text == "5 of 5").await;
    browser.click("[data-testid=place-learn]").await;
    wait_for_result(&browser, "random", "8 of 8").await;
}

#[tokio::test]
async fn first_screen_moves_without_the_module_of_the_demo_and_its_absence_is_reported() {
    let copy = BundleCopy::new();
    fs::remove_file(copy.file("demo-", ".wasm")).expect("failed to remove the wasm file");
    let server = FileServer::start(copy.folder(), "/");
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    browser.text("[data-testid=stage-pause]", |text| text == "Pause").await;
    let picture =
        async || browser.script("return document.querySelector('canvas').toDataURL()", vec![]).await;
    let first = picture().await;
    until("the picture to change", Duration::from_secs(20), async || {
        (picture().await != first).then_some(())
    })
    .await;
    browser.click("[data-testid=start-demo]").await;
    browser.text("[data-testid=live-failure]", |text| text.contains("the simulation failed")).await;
    browser.text("[data-testid=missing-module] [data-testid=reload]", |text| text == "Reload").await;
}

#[tokio::test]
async fn load_failure_is_displayed() {
    let copy = BundleCopy::new();
    fs::remove_file(copy.file("page-", ".wasm")).expect("failed to remove the wasm file");
    let server = FileServer::start(copy.folder(), "/");
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    browser.text("body", |text| text.contains("Failed to load the dashboard. Reload the page.")).await;
    browser.text(".boot button", |text| text == "Reload").await;
}

#[tokio::test]
async fn missing_module_offers_a_reload_and_the_other_keeps_working() {
    let copy = BundleCopy::new();
    let code = copy.file("live-", ".wasm");
    let away = copy.folder().join("away");
    fs::rename(&code, &away).expect("failed to move the module");
    let server = FileServer::start(copy.folder(), "/");
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live", server.url())).await;
    browser.text("[data-testid=missing-module]", |text| text.contains("Failed to load")).await;
    with_axe(&browser).await;
    check(&browser, "missing-module").await;

    browser.open(&format!("{}#/lab?view=ring", server.url())).await;
    browser.text("[data-testid=status-chip]", |text| text == "No writes yet").await;
    browser.text("body", |text| !text.contains("Failed to load")).await;

    fs::rename(&away, &code).expect("failed to restore the module");
    browser.click("[data-testid=place-live]").await;
    browser.click("[data-testid=reload]").await;
    browser.text("[data-testid=status-chip]", |text| text == "Not connected").await;
}

/// Covers everything that is fetched before the simulator or Live is usable.
#[tokio::test]
async fn first_visit_fetches_only_its_own_module_and_each_file_once_and_compressed() {
    let cluster = Cluster::demo(1, &[]).await;
    for (hash, status, module) in
        [("#/lab?view=ring", "No writes yet", "lab"), ("", "1 real node, up", "live")]
    {
        let browser = Browser::start().await;
        browser.open(&format!("{}{hash}", cluster.url(0))).await;
        browser.text("[data-testid=status-chip]", |text| text.starts_with(status)).await;
        check_transfers(&browser, module).await;
    }
}

async fn check_transfers(browser: &Browser, module: &str) {
    let fetched = browser
        .script(
            "return performance.getEntriesByType('resource').map((it) => [it.name, it.transferSize, it.encodedBodySize, it.decodedBodySize])",
            vec![],
        )
        .await;
    let fetched: Vec<(String, u64, u64, u64)> =
        serde_json::from_value(fetched).expect("invalid resource timings");
    let code = fetched.iter().filter(|(url, ..)| url.ends_with(".wasm"));
    let modules: Vec<_> = code.filter_map(|(url, ..)| url.rsplit('/').next()?.split('-').next()).collect();
    assert_eq!(modules, ["page", module]);
    // The browser counts 300 bytes for response headers. A transfer of no more than that came from the cache.
    let fetched: Vec<_> = fetched.into_iter().filter(|(_, sent, ..)| *sent > 300).collect();
    let sent: u64 = fetched.iter().map(|(_, sent, ..)| sent).sum();
    println!("{module}: {} requests and {sent} bytes, excluding the HTML", fetched.len());
    if !settings::is_quick_build() {
        assert!(sent <= 950_000, "{module} needs {sent} bytes");
    }
    for (name, _, encoded, decoded) in &fetched {
        assert!(*decoded < 1_000 || encoded < decoded, "{name} was not compressed");
        assert_eq!(fetched.iter().filter(|other| other.0 == *name).count(), 1, "{name} was fetched twice");
    }
}
