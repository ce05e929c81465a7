//! An operator opens the dashboard during an incident in a cluster with many services and keys.

use super::page::{
    LIMIT, QUICK, count, fill, kill, open_tab, put, select_key, view, wait_for_count, wait_for_element,
    wait_for_member_count, wait_for_row, wait_for_script, wait_for_text, wait_for_value, wait_until_in_view,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use reqwest::Method;
use rumormill_e2e::{Browser, Cluster, Server, free_address, temp_dir, until};
use serde_json::json;
use std::fs;

/// Text that creates an element if the page interprets it as HTML.
const MARKUP: &str = "<b/id=injected>bold</b>";

/// Starts five nodes with 60 instances and 1,000 keys. Node n3, which is the only one that runs `billing`, has
/// been killed, and the health check of `search` on n5 fails.
async fn broken_cluster() -> (Cluster, Server) {
    let cluster = Cluster::demo(4, &QUICK).await;
    let temporary = temp_dir();
    let directory = temporary.path();
    let config = directory.join("node.json");
    let check = json!({ "command": ["sh", "-c", format!("echo 'index is corrupt {MARKUP}'; exit 2")] });
    let services = json!({ "services": [{ "name": "search", "port": 9200, "check": check }] });
    fs::write(&config, services.to_string()).expect("failed to write the configuration");
    let config = config.to_string_lossy();
    let tag = format!("note={MARKUP}");
    let seed = cluster.url(0);
    let arguments = ["--insecure", "--name", "n5", "--config", &config, "--tag", &tag, "--join", &seed];
    let fifth = Server::node(&free_address(), &[&arguments, &QUICK[1..]].concat()).await;
    wait_for_member_count(&cluster, "alive", 5).await;

    for number in 0..59 {
        let node = number % 4;
        let name = if node == 2 && number < 8 {
            "billing"
        } else {
            ["shop", "cart", "mail"][usize::from(number % 3)]
        };
        let id = format!("{name}-{number}");
        let instance = json!({ "name": name, "id": id, "port": 8_000 + number, "tags": { "note": MARKUP } });
        let (status, body) = cluster.send(node, Method::POST, "services", &instance).await;
        assert_eq!(status, 200, "{body}");
    }
    for number in 0..997 {
        let key = format!("team-{}/{}-{number:03}", number % 4, "long".repeat(20));
        put(&cluster, 0, &key, json!(format!("line one\nline {number}"))).await;
    }
    put(&cluster, 0, MARKUP, json!(MARKUP)).await;
    put(&cluster, 0, "before-incident", json!(1)).await;
    until("all instances to reach n1", LIMIT, async || {
        (cluster.get(0, "services").await?["services"].as_array()?.len() == 60).then_some(())
    })
    .await;
    kill(&cluster, 2).await;
    wait_for_member_count(&cluster, "down", 1).await;
    put(&cluster, 0, "after-incident", json!(2)).await;
    (cluster, fifth)
}

/// Checks the accessibility and the wording of the page, and that it has not interpreted [`MARKUP`].
async fn check_page(browser: &Browser, name: &str) {
    assert_eq!(count(browser, "#injected").await, 0, "{name}");
    check(browser, &format!("live-{name}")).await;
}

#[tokio::test]
async fn operator_finds_cause_and_impact_within_two_clicks() {
    let (cluster, _fifth) = broken_cluster().await;
    let browser = Browser::start().await;
    browser.open(&cluster.url(0)).await;
    with_axe(&browser).await;

    // The first screen shows each failure with its start time, its cause and the affected services.
    browser.text(&by_testid("status-chip"), |text| text.starts_with("n3 is down")).await;
    wait_for_text(&browser, "stage-headline", &["4 of 5"]).await;
    wait_for_text(&browser, "live-figure-instances", &["44 of 60"]).await;
    let incident = format!("{} {}", by_testid("live-open-incidents"), by_testid("live-incident"));
    wait_for_row(
        &browser,
        &incident,
        &["n3 is down, which affects billing", "Since ", "Connection failed: "],
    )
    .await;
    wait_for_row(
        &browser,
        &incident,
        &["search is down", "search on n5", "Since ", "index is corrupt", MARKUP],
    )
    .await;
    assert_eq!(count(&browser, &incident).await, 2, "the instances of n3 are not separate incidents");
    check_page(&browser, "overview").await;

    // One click lists the key changes that preceded the node's failure.
    click(&browser, "live-changes-before").await;
    wait_for_text(&browser, "live-change", &["before-incident"]).await;
    let changes = wait_for_text(&browser, "live-changes", &["Key changes before", MARKUP]).await;
    assert!(!changes.contains("after-incident"), "{changes}");

    open_tab(&browser, "events").await;
    wait_for_text(&browser, "live-change", &["after-incident"]).await;
    wait_for_row(&browser, &by_testid("live-incident"), &["n3 is down", "billing", "critical"]).await;
    wait_for_row(&browser, &by_testid("live-event"), &["Key written", "before-incident"]).await;
    check_page(&browser, "events").await;

    open_tab(&browser, "nodes").await;
    wait_for_row(&browser, &by_testid("live-member"), &["n5", "0 of 1 passing", MARKUP]).await;
    check_page(&browser, "nodes").await;
    click(&browser, "live-member-n3").await;
    wait_for_text(&browser, "live-incidents", &["n3 is down", "Since ", "Connection failed: "]).await;
    wait_for_count(&browser, &by_testid("live-instance"), 15).await;
    wait_for_element(&browser, &by_testid("live-forget")).await;
    check_page(&browser, "node").await;

    open_tab(&browser, "services").await;
    let service = by_testid("live-service-row");
    wait_for_row(&browser, &service, &["billing", "0 of 2 passing", "n3"]).await;
    wait_for_row(&browser, &service, &["search", "0 of 1 passing", MARKUP]).await;
    check_page(&browser, "services").await;
    click(&browser, "live-service-search").await;
    wait_for_text(&browser, "live-instance", &["n5", "index is corrupt", MARKUP]).await;
    check_page(&browser, "service").await;

    open_tab(&browser, "gossip").await;
    view(&browser, "ring").await;
    wait_for_text(&browser, "live-caption", &["4 of 4 running nodes"]).await;
    check_page(&browser, "gossip").await;

    open_tab(&browser, "keys").await;
    wait_for_text(&browser, "live-keys", &["1,000 keys"]).await;
    check_page(&browser, "keys").await;
    click(&browser, "live-prefix-team-1/").await;
    click(&browser, "live-keys-more").await;
    wait_for_count(&browser, "[data-testid=live-entry][data-key^='team-1/']", 249).await;
    fill(&browser, &by_testid("live-search"), "G-257 team").await;
    let key = format!("team-1/{}-257", "long".repeat(20));
    wait_for_value(&browser, &key, "line one↵line 257").await;
    select_key(&browser, &key).await;
    wait_for_script(&browser, super::CONTENT, json!("line one\nline 257")).await;
    wait_for_element(&browser, &by_testid("live-diff")).await;
    check_page(&browser, "key").await;

    // A link reveals its key, even beyond the first lines of the tree.
    let link = format!("#/live?key=team-3/{}-995", "long".repeat(20));
    browser.script("location.hash = arguments[0]", vec![json!(link)]).await;
    wait_until_in_view(&browser, "[data-key$='-995'] [aria-current]").await;
    browser.client().back().await.expect("failed to navigate back");
    wait_for_script(
        &browser,
        "return document.querySelector('[data-testid=live-search]').value",
        json!("G-257 team"),
    )
    .await;

    fill(&browser, &by_testid("live-search"), "injected").await;
    select_key(&browser, MARKUP).await;
    wait_for_value(&browser, MARKUP, MARKUP).await;
    wait_for_text(&browser, "live-diff", &[MARKUP]).await;
    assert_eq!(count(&browser, "#injected").await, 0);

    // The incident still names the services after n3 has returned without them.
    let arguments = ["--insecure", "--name", "n3", "--join", &cluster.url(0)];
    let _restarted = Server::node(&free_address(), &arguments).await;
    open_tab(&browser, "events").await;
    wait_for_row(&browser, &by_testid("live-incident"), &["which affected billing", "resolved"]).await;
    let expand = "document.querySelectorAll('[data-testid=live-incident-details]').forEach((button) => button.click())";
    browser.script(expand, vec![]).await;
    wait_for_row(
        &browser,
        &by_testid("live-symptom"),
        &["n3", "billing (no longer registered)", "node restarted"],
    )
    .await;
    check_page(&browser, "symptoms").await;
    browser.assert_quiet_console().await;
}
