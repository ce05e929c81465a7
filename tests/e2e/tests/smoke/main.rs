//! A smoke test of the dashboard in Firefox ESR and WebKitGTK, served by a static host. Run it with `cargo xtask smoke`.

mod page;

use page::{LIMIT, Page};
use reqwest::Method;
use rumormill_e2e::{Cluster, FileServer, settings, shell, until};
use serde_json::json;
use tokio::task::LocalSet;

const EDITOR: &str = "[data-testid=live-content]";

#[tokio::test]
async fn dashboard_works_in_firefox() {
    let (_driver, page) = Page::start_firefox().await;
    run_and_close(page.clone(), steps(page)).await;
}

#[tokio::test]
async fn dashboard_works_in_webkit() {
    let (_guards, page) = Page::start_webkit().await;
    run_and_close(page.clone(), steps(page)).await;
}

#[tokio::test]
async fn https_page_in_webkit_explains_why_it_cannot_reach_a_local_node() {
    let (_guards, page) = Page::start_webkit().await;
    run_and_close(page.clone(), async move {
        let server = FileServer::start_secure(&settings::dist(), "/");
        let cluster = Cluster::with_key(1, &[]).await;
        page.open(&format!("{}#/live?node={}", server.url(), cluster.url(0))).await;
        page.wait_for_text("[data-testid=live-failure]", "Safari blocks").await;
        page.wait_for_text(&format!("a[href='{}']", cluster.url(0)), "Open the address").await;
    })
    .await;
}

async fn run_and_close(page: Page, steps: impl Future<Output = ()> + 'static) {
    // The steps run as a task, so that the browser is closed even if they panic.
    let tasks = LocalSet::new();
    let result = tasks.run_until(tasks.spawn_local(steps)).await;
    page.close().await;
    result.expect("a step failed");
}

async fn steps(page: Page) {
    let server = FileServer::start(&settings::dist(), "/");
    page.open(&server.url()).await;
    break_and_repair_the_demo(&page).await;
    page.assert_no_errors().await;
    page.open(&server.url()).await;
    read_the_article(&page).await;
    let cluster = Cluster::with_key(2, &[]).await;
    sign_in(&page, &cluster).await;
    edit(&page, &cluster).await;
    page.assert_no_errors().await;
}

async fn break_and_repair_the_demo(page: &Page) {
    page.click("[data-testid=start-demo]").await;
    for (button, caption) in [
        ("demo-push", "5 of 5 shops are down"),
        ("demo-undo", "All shops are open again"),
        ("demo-roll-out", "The rollout kept 4 of 5 shops open"),
    ] {
        page.click(&format!("[data-testid={button}]:not([aria-disabled])")).await;
        page.wait_for_text("[data-testid=stage-caption]", caption).await;
    }
    page.wait_for_text("[data-testid=live-open-incidents]", "Stopped on n1").await;
}

async fn read_the_article(page: &Page) {
    page.click("[data-testid=start-learn]").await;
    page.wait_for_text("[data-testid=figure-random]", "8 of 8").await;
    // WebKit's window is too narrow for the table of contents.
    page.script("document.querySelector('[data-testid=figure-both]').scrollIntoView({ block: 'center' })")
        .await;
    page.wait_for_text("[data-testid=figure-both]", "by repair within").await;
    page.click("[data-testid=learn-simulator]").await;
    page.wait_for_text("[data-testid=covered]", "all, after").await;
}

async fn sign_in(page: &Page, cluster: &Cluster) {
    page.click("[data-testid=place-live]").await;
    page.fill("[data-testid=live-address]", &cluster.url(0)).await;
    page.click("[data-testid=live-connect]").await;
    page.fill("[data-testid=live-credential]", &shell("rumormill token --role admin")).await;
    page.click("[data-testid=live-sign-in-submit]").await;
    page.click("[data-testid=more]").await;
    page.wait_for_text("[data-testid=live-role]", "admin").await;
    page.click("[data-testid=more]").await;
}

async fn edit(page: &Page, cluster: &Cluster) {
    let (status, body) = cluster.send(0, Method::PUT, "keys/app.yaml", &json!({ "value": yaml(10) })).await;
    assert_eq!(status, 200, "{body}");
    page.click("[data-testid=live-tab-keys]").await;
    page.click("[data-testid=live-entry][data-key='app.yaml'] a").await;
    page.wait_for_text("[data-testid=live-key-title]", "app.yaml").await;
    let height = fitted_height(page, &yaml(10)).await;

    page.fill(EDITOR, &yaml(14)).await;
    assert!(fitted_height(page, &yaml(14)).await > height, "the editor did not grow");
    page.click("[data-testid=live-write-send]").await;
    until("the other node to have the edit", LIMIT, async || {
        let entry = cluster.get(1, "keys/app.yaml").await?;
        (entry["value"] == yaml(14)).then_some(())
    })
    .await;
}

/// Waits until the editor shows all of `text` without scrolling, and returns its height in pixels.
async fn fitted_height(page: &Page, text: &str) -> u64 {
    // Firefox ESR 140 lacks `field-sizing`, so the editor must not depend on it in later versions either.
    let script = format!(
        "const field = document.querySelector('{EDITOR}');
        field.style.fieldSizing = 'fixed';
        const fits = field.value === {} && field.scrollHeight <= field.clientHeight + 1;
        return fits ? field.clientHeight : null",
        json!(text)
    );
    until("the editor to fit its text", LIMIT, async || page.script(&script).await.as_u64()).await
}

fn yaml(lines: u32) -> String {
    (1..=lines).map(|line| format!("pool{line}: {line}\n")).collect()
}
