//! The inventory, drift, and the diffs of bundles.

use super::page::{
    PATIENT, count, open_tab, put, register, select_key, texts, wait_for_count, wait_for_element,
    wait_for_row, wait_for_text,
};
use super::sign_in::{sign_in, sign_out};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, Cluster, Guard, settings, shell, temp_dir, until};
use serde_json::{Value, json};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::{Duration, Instant, SystemTime};
use std::{fs, path::Path};

const APPLY: &str = "deploy apply shop/conf source --service shop --yes";

/// Maximum time from a fault to its incident.
const DRIFT_LIMIT: Duration = Duration::from_secs(60);

/// Replaces the response to `GET deployments` with the status `arguments[0]` and the body `arguments[1]`.
pub(super) const MOCK_INVENTORY: &str = "const [status, body] = arguments;
    const original = window.fetch;
    window.fetch = async (request, options) => (request.url ?? request).endsWith('/deployments')
        ? new Response(JSON.stringify(body), { status })
        : original(request, options);";

#[tokio::test]
async fn bundles_are_compared_by_file_and_faults_become_drift() {
    let browser = Browser::start().await;
    let cluster = Cluster::with_key(3, &PATIENT).await;
    let temporary = temp_dir();
    let directory = temporary.path();
    for node in 0..3 {
        register(&cluster, node, "shop", "up").await;
    }
    put(&cluster, 0, "shop/motd", json!("good")).await;
    fs::write(directory.join("motd.j2"), r#"{{ key("shop/motd") }}"#).unwrap();
    deploy(&cluster, directory, "v1", "pool = 4");
    let start = |node, line: &str| {
        let mut command = settings::node_binary();
        command.args(line.split(' ')).current_dir(directory).env("RUMORMILL_URL", cluster.url(node));
        Guard::start(line, &mut command)
    };
    let [first, second, third] =
        [0, 1, 2].map(|node| start(node, &format!("sync shop/conf site{node} --service shop")));
    let render = start(0, "render motd.j2 motd --staged shop --exec grep -q good motd");
    browser.open(&shell(&format!("rumormill dashboard --role admin --url {}", cluster.url(0)))).await;
    wait_for_text(&browser, "live-deployments", &["v1 (deployed) on 3 machines", "shop/motd"]).await;
    with_axe(&browser).await;

    // With this file, the second bundle needs chunks.
    fs::write(directory.join("source/zeros.bin"), vec![0; 3 << 20]).unwrap();
    deploy(&cluster, directory, "v2", "pool = <b>8</b>");
    bundle_is_compared_and_rolled_back(&browser).await;

    open_tab(&browser, "overview").await;
    wait_for_text(&browser, "stage-headline", &["No failures"]).await;
    let faults_at = Instant::now();
    drop(third);
    fs::write(directory.join("site1/shop.conf"), "edited").unwrap();
    put(&cluster, 0, "shop/motd", json!("bad")).await;
    for (node, state) in [("n1", "failing"), ("n2", "modified"), ("n3", "no-consumer")] {
        until(
            &format!("{node} to be {state}"),
            DRIFT_LIMIT.saturating_sub(faults_at.elapsed()),
            async || {
                let rows = texts(&browser, "[data-testid=live-drift] [data-testid=live-machine]").await;
                rows.into_iter().find(|row| row.starts_with(node) && row.contains(state))
            },
        )
        .await;
    }
    wait_for_text(&browser, "status-chip", &["shop/conf has drifted · 1 more"]).await;
    wait_for_text(
        &browser,
        "live-drift",
        &["deployed at ", "deploy apply --retry", "deploy forget shop/conf n3"],
    )
    .await;
    wait_for_element(&browser, "[data-lane=Deployments] [data-kind=warning]").await;
    check(&browser, "live-drift").await;
    open_tab(&browser, "nodes").await;
    wait_for_row(&browser, &by_testid("live-member"), &["n2", "modified", "v1"]).await;
    open_tab(&browser, "events").await;
    wait_for_text(&browser, "live-incidents", &["shop/conf has drifted: 2 of 3", "shop/motd has drifted"])
        .await;
    put(&cluster, 0, "shop/motd", json!("good")).await;
    wait_for_count(&browser, &by_testid("live-drift"), 1).await;
    wait_for_text(&browser, "live-drift", &["shop/conf has drifted", "Since "]).await;
    wait_for_text(&browser, "live-incidents", &["shop/motd had drifted: 1 of 1 machine", "resolved"]).await;
    open_tab(&browser, "keys").await;
    select_key(&browser, "shop/conf").await;
    click(&browser, "live-rollback-1").await;
    wait_for_text(&browser, "live-confirm", &["This replaces the hand edits of", "site1 on n2"]).await;
    click(&browser, "live-confirm-no").await;
    browser.assert_quiet_console().await;

    write_source(directory, "pool = 16");
    let apply = start(0, &format!("{APPLY} --revision v3 --unchecked --soak 5m"));
    let reader = shell("rumormill token --role read --prefix shop/");
    sign_out(&browser).await;
    sign_in(&browser, &reader, "role read").await;
    open_tab(&browser, "overview").await;
    wait_for_text(&browser, "live-staged-diff", &["Bundle v3 replaces v1", "+ pool = 16"]).await;
    wait_for_text(&browser, "live-deployments", &["v1 (deployed)", "2 drifted"]).await;
    drop(first);
    browser.slow_text("body", |text| text.contains("The value that failed")).await;
    wait_for_text(&browser, "live-failed-diff", &["Bundle v3 replaces v1", "+ pool = 16"]).await;
    shell(&format!("rumormill history shop/conf --purge --yes --url {}", cluster.url(0)));
    wait_for_text(&browser, "live-rollout", &["no longer stored"]).await;
    drop([apply, second, render]);
}

#[tokio::test]
async fn large_inventory_starts_with_its_problems_and_survives_a_failed_request() {
    let browser = Browser::start().await;
    let cluster = Cluster::demo(1, &[]).await;
    browser.open(&cluster.url(0)).await;
    let machines: Vec<_> = (1..=300).map(mock_machine).collect();
    let deployment = json!({ "key": "shop/conf", "is_bundle": true, "revision": "v2", "machines": machines });
    browser.script(MOCK_INVENTORY, vec![json!(200), json!({ "deployments": [deployment] })]).await;
    put(&cluster, 0, "shop/conf", json!(1)).await;
    wait_for_text(&browser, "live-drift", &["2 of 300 machines", "site-150"]).await;
    browser.click("[data-testid=live-drift] .live-more").await;
    let parts =
        ["on 12 machines", "2 drifted", "10 offline", "pending, offline", "21 days", "7 more machines"];
    wait_for_text(&browser, "live-revision", &parts).await;
    assert_eq!(count(&browser, "[data-testid=live-revision] > ul > li").await, 10);
    with_axe(&browser).await;
    check(&browser, "live-machines").await;

    browser.script(MOCK_INVENTORY, vec![json!(502), Value::Null]).await;
    open_tab(&browser, "overview").await;
    wait_for_text(
        &browser,
        "live-open-incidents",
        &["2 of 300 machines", "drift is unknown: HTTP status 502"],
    )
    .await;
}

async fn bundle_is_compared_and_rolled_back(browser: &Browser) {
    open_tab(browser, "keys").await;
    select_key(browser, "shop/conf").await;
    wait_for_text(browser, "live-machines", &["v2 (deployed) on 3 machines"]).await;
    let parts = [
        "Bundle v2 replaces v1",
        "shop.conf (changed)",
        "zeros.bin (added)",
        "- pool = 4",
        "+ pool = <b>8</b>",
    ];
    let diff = wait_for_row(browser, &by_testid("live-bundle-diff"), &parts).await;
    assert!(!diff.contains("mime.types"), "{diff}");
    browser.click("[data-testid=live-bundle] summary").await;
    wait_for_text(browser, "live-bundle", &["Bundle v2", "mime.types", "text/html"]).await;
    let page = wait_for_text(browser, "live-content-area", &[]).await;
    assert!(!page.contains("H4sI"), "the page shows gzip in Base64: {page}");
    check(browser, "live-bundle").await;

    click(browser, "live-rollback-1").await;
    wait_for_text(browser, "live-confirm", &["Bundle v1 replaces v2", "+ pool = 4"]).await;
    click(browser, "live-confirm-yes").await;
    wait_for_text(browser, "live-machines", &["v1 (deployed) on 3 machines", "3 confirmed"]).await;
}

/// Writes a directory that nearly reaches the size limit of a bundle without chunks.
fn write_source(directory: &Path, setting: &str) {
    let source = directory.join("source");
    let hasher = BuildHasherDefault::<DefaultHasher>::new();
    let noise: Vec<u8> = (0..42_000).map(|index| hasher.hash_one(index) as u8).collect();
    fs::create_dir_all(&source).unwrap();
    fs::write(source.join("mime.types"), "text/html html\n").unwrap();
    fs::write(source.join("noise.bin"), noise).unwrap();
    fs::write(source.join("shop.conf"), format!("port = 80\n{setting}\n")).unwrap();
}

fn deploy(cluster: &Cluster, directory: &Path, revision: &str, setting: &str) {
    write_source(directory, setting);
    let options = format!("--revision {revision} --create --force --url {}", cluster.url(0));
    shell(&format!("cd '{}' && rumormill {APPLY} {options}", directory.display()));
}

pub(super) fn mock_machine(number: u32) -> Value {
    const OLD_REVISION: &str = "9fceb02d0ae598e95dc970b74767f19372d61af8";
    const REPORT_AGE: Duration = Duration::from_hours(21 * 24);
    let (state, revision, detail) = match number {
        150 | 300 => ("rejected", OLD_REVISION, "the service did not pass its health checks"),
        20..30 => ("pending", OLD_REVISION, ""),
        _ => ("current", "v2", ""),
    };
    let reported_at = SystemTime::UNIX_EPOCH.elapsed().unwrap() - REPORT_AGE;
    json!({
        "node": format!("site-{number}"), "service": "shop", "path": "/etc/shop", "state": state, "detail": detail,
        "revision": revision, "reported_us": reported_at.as_micros() as u64,
        "is_online": state != "pending", "is_confirmed": state == "current", "is_drift": state == "rejected",
    })
}
