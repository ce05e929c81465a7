//! A visitor breaks and repairs the shop demo.

use super::page::{
    LIMIT, click_in_menu, confirm, count, open_tab, put, select_key, select_node, set_in_page, view,
    wait_for_all_nodes, wait_for_count, wait_for_element, wait_for_row, wait_for_script, wait_for_tab,
    wait_for_text, wait_for_value, wait_until_in_view,
};
use crate::lab::page::{ENTER, by_testid, click, focused, press, tab_to};
use crate::page_checks::{check, with_axe};
use reqwest::Method;
use rumormill_e2e::{Browser, Cluster, FileServer, Viewport, settings, shell, until};
use serde_json::{Value, json};
use std::time::Instant;

const OPEN: &str = "up 20";

/// Describes each drawn machine by its state and its values.
const DRAWN_MACHINES: &str = "return [...document.querySelectorAll('[data-testid=stage-machine]')].map((machine) =>
    [machine.dataset.state, ...[...machine.querySelectorAll('[data-slot]')].map((value) => value.textContent)].join(' '))";

/// Collects the sender of each write that is drawn with the label of slow motion, by its receiver.
const RECORD_SENDERS: &str = "window.senders = {};
    new MutationObserver(() => {
        if (!document.querySelector('[data-testid=stage-slow]')) return;
        for (const { dataset } of document.querySelectorAll('[data-testid=stage-write]')) senders[dataset.to] = dataset.from ?? null;
    }).observe(document.querySelector('[data-testid=stage-picture]'), { childList: true, subtree: true })";

#[tokio::test]
async fn visitor_breaks_and_repairs_native_nodes() {
    let browser = Browser::start().await;
    let cluster = Cluster::with_key(5, &["--scenario", "shop"]).await;
    browser.open(&shell(&format!("rumormill dashboard --url {}", cluster.url(0)))).await;
    with_axe(&browser).await;
    wait_for_text(&browser, "shop-source", &["Five real nodes on this machine"]).await;
    click(&browser, "demo-show-command").await;
    let push_command = wait_for_text(&browser, "demo-command", &["rumormill set shop/config"]).await;
    break_and_repair(&browser, "demo").await;

    // The displayed command has the same effect as its button, and its repeated value is undone too.
    act(&browser, "push", "broken").await;
    assert_eq!(shop_statuses(&cluster).await, [500; 5]);
    wait_for_text(&browser, "live-open-incidents", &["shop consumes this key"]).await;
    shell(&push_command);
    wait_for_text(&browser, "live-change", &["replaced"]).await;
    confirm(&browser, "live-undo").await;
    wait_for_step(&browser, "repaired").await;
    assert_eq!(shop_statuses(&cluster).await, [200; 5]);
    wait_for_shops(&browser, 5).await;
    wait_for_script(&browser, "return document.activeElement.id", json!("shop-guide")).await;

    browser.click("[data-testid=live-overview-services] li a").await;
    wait_for_text(&browser, "live-demo", &["shop.service.rumormill", "/v1/health/service/shop"]).await;
    check(&browser, "demo-service").await;
    browser.assert_quiet_console().await;

    open_tab(&browser, "overview").await;
    wait_for_step(&browser, "repaired").await;
    drop(cluster);
    wait_for_machines(&browser, ["unknown"; 5]).await;
}

#[tokio::test]
async fn visitor_breaks_and_repairs_the_nodes_in_the_tab() {
    let (browser, _server) = open_start_screen().await;
    with_axe(&browser).await;
    check(&browser, "start").await;
    click(&browser, "start-demo").await;
    wait_for_text(&browser, "source-badge", &["SIM"]).await;
    wait_for_text(&browser, "shop-source", &["Simulated"]).await;
    break_and_repair(&browser, "tab").await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn phone_shows_the_machines_with_the_button_and_reduced_motion_holds_a_write_still() {
    let (browser, _server) = open_start_screen().await;
    browser.viewport(Viewport { reduced_motion: true, ..Viewport::PHONE }).await;
    click(&browser, "start-demo").await;
    wait_for_step(&browser, "start").await;
    wait_until_in_view(&browser, &by_testid("demo-push")).await;
    assert_eq!(count(&browser, &by_testid("shop-dots")).await, 0);
    let record_motion = "new MutationObserver(() => {
            const write = document.querySelector('[data-testid=stage-write]');
            if (write) window.motion = getComputedStyle(write).animationName;
        }).observe(document.body, { childList: true, subtree: true })";
    browser.script(record_motion, vec![]).await;
    act(&browser, "push", "broken").await;
    assert_eq!(browser.script("return window.motion", vec![]).await, "none");
    wait_until_in_view(&browser, &by_testid("demo-undo")).await;
    wait_until_in_view(&browser, &by_testid("stage-picture")).await;

    browser
        .script(
            "document.querySelector('[data-testid=demo-reset]').scrollIntoView({ block: 'center' })",
            vec![],
        )
        .await;
    wait_until_in_view(&browser, &by_testid("stage-picture")).await;
}

#[tokio::test]
async fn every_part_of_live_works_in_the_tab() {
    let (browser, _server) = open_start_screen().await;
    click(&browser, "start-demo").await;
    open_tab(&browser, "gossip").await;
    view(&browser, "ring").await;
    wait_for_row(&browser, ".live-legend", &["hub", "outbound-only"]).await;
    open_tab(&browser, "overview").await;
    select_node(&browser, "n2").await;
    act(&browser, "push", "broken").await;
    wait_for_shops(&browser, 0).await;
    for (tab, parts) in [
        ("nodes", ["n5", "outbound-only via"]),
        ("services", ["shop", "0 of 5"]),
        ("events", ["shop is down", "shop/config"]),
        ("keys", ["config", "Free delivery"]),
    ] {
        open_tab(&browser, tab).await;
        wait_for_text(&browser, "live-content-area", &parts).await;
    }
    select_key(&browser, "shop/config").await;
    wait_for_text(&browser, "live-replication", &["written here", "from n2"]).await;

    click_in_menu(&browser, "live-share").await;
    click(&browser, "live-replay").await;
    browser.slow_text(&by_testid("replay"), |text| text.contains("shop is down: 5 of 5 instances")).await;
    wait_for_text(&browser, "replay", &["Service failing on 5 of 5"]).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn actions_need_the_shop_and_the_admin_role() {
    let plain = Cluster::with_key(1, &[]).await;
    assert_eq!(plain.send(0, Method::POST, "demo/crash", &json!({})).await.0, 404);

    let shop = Cluster::with_key(5, &["--scenario", "shop"]).await;
    let request = reqwest::Client::new().post(format!("{}api/v1/demo/crash", shop.url(0)));
    let response =
        request.bearer_auth(shell("rumormill token --role write")).send().await.expect("a response");
    assert_eq!(response.status(), 403);
    assert_eq!(shop.send(0, Method::POST, "demo/unknown", &json!({})).await.0, 404);
}

#[tokio::test]
async fn reset_restores_the_shops_after_a_leave_and_from_an_outbound_only_survivor() {
    let cluster = Cluster::demo(5, &["--scenario", "shop"]).await;
    let perform = async |node, id: &str| {
        let (status, body) = cluster.send(node, Method::POST, &format!("demo/{id}"), &json!({})).await;
        assert_eq!(status, 204, "{id}: {body}");
    };
    perform(0, "reset").await;
    shell(&format!("rumormill leave --insecure --url {}", cluster.url(1)));
    until("n2 to exit", LIMIT, async || cluster.get(1, "status").await.is_none().then_some(())).await;
    perform(4, "crash").await;
    put(&cluster, 4, "alone", json!(1)).await;
    perform(4, "reset").await;
    wait_for_all_nodes(&cluster, "keys/alone", "value", json!(1)).await;

    let shops = request_shops(&cluster, "?passing").await;
    assert_eq!(shops.len(), 5);
    for response in shops {
        assert!(response.text().await.expect("a page").contains("Free delivery"));
    }
}

/// Requests the home page of each shop that the Consul API of n5 lists for `query`.
async fn request_shops(cluster: &Cluster, query: &str) -> Vec<reqwest::Response> {
    let demo = cluster.get(4, "demo").await.expect("the request failed");
    let consul_url = demo["endpoints"]["consul_url"].as_str().expect("a URL");
    let mut request = reqwest::Client::new().get(format!("{consul_url}/v1/health/service/shop{query}"));
    if let Some(token) = cluster.token() {
        request = request.header("X-Consul-Token", token);
    }
    let entries: Vec<Value> = request.send().await.expect("a response").json().await.expect("a list");
    let mut responses = Vec::new();
    for entry in entries {
        let url = format!("http://127.0.0.1:{}", entry["Service"]["Port"]);
        responses.push(reqwest::get(url).await.expect("a response"));
    }
    responses
}

async fn shop_statuses(cluster: &Cluster) -> Vec<u16> {
    request_shops(cluster, "").await.iter().map(|response| response.status().as_u16()).collect()
}

/// Opens a static host. Its policy blocks all other hosts, and any request for a missing file appears in the console.
async fn open_start_screen() -> (Browser, FileServer) {
    let policy = "default-src 'self' 'unsafe-inline' 'wasm-unsafe-eval'";
    let server = FileServer::start_with_policy(&settings::dist(), "/", policy);
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    (browser, server)
}

/// Runs the steps that native and simulated nodes must both pass. `name` begins the names of the screenshots.
///
/// The shop has a route of its own, so the other parts of Live are an independent source for what the nodes contain.
async fn break_and_repair(browser: &Browser, name: &str) {
    wait_for_shops(browser, 5).await;
    wait_for_step(browser, "start").await;
    wait_for_machines(browser, [OPEN; 5]).await;
    check(browser, &format!("{name}-start")).await;
    routine_gossip_moves_until_it_is_paused(browser).await;
    bad_value_is_named_and_undone(browser, name).await;
    rollout_contains_the_bad_value(browser, name).await;
    // The split comes last, because it makes the failure detector cautious for minutes.
    last_node_accepts_a_write(browser).await;
    writes_on_both_sides_of_a_split_converge(browser, name).await;
}

async fn routine_gossip_moves_until_it_is_paused(browser: &Browser) {
    wait_for_element(browser, "[data-testid=shop-dots][d^=M]").await;
    click(browser, "shop-pause").await;
    wait_for_count(browser, &by_testid("shop-dots"), 0).await;
    click(browser, "shop-pause").await;
}

async fn bad_value_is_named_and_undone(browser: &Browser, name: &str) {
    browser.script(RECORD_SENDERS, vec![]).await;
    tab_to(browser, "demo-push").await;
    let before_push = Instant::now();
    press(browser, ENTER).await;
    wait_for_step(browser, "broken").await;
    let after_push = Instant::now();
    assert_eq!(focused(browser).await, "demo-undo");
    wait_for_machines(browser, ["down 0"; 5]).await;
    let parts = ["shop is down", "pool_size must be", "shop consumes this key", "shop/config"];
    wait_for_text(browser, "live-open-incidents", &parts).await;
    wait_for_script(
        browser,
        "return document.querySelector('[data-testid=live-incident] del mark')?.textContent",
        json!("2"),
    )
    .await;
    check(browser, &format!("{name}-bad-value")).await;
    drawn_path_is_the_recorded_one(browser).await;

    wait_for_step(browser, "broken").await;
    tab_to(browser, "demo-undo").await;
    let shortest_s = after_push.elapsed().as_secs_f64();
    press(browser, ENTER).await;
    wait_for_step(browser, "repaired").await;
    let longest_s = before_push.elapsed().as_secs_f64();
    assert_eq!(focused(browser).await, "demo-roll-out");
    wait_for_machines(browser, [OPEN; 5]).await;
    wait_for_shops(browser, 5).await;
    let drawn_s = outage_seconds(browser, "stage-direct-write", 5).await;
    // The figure is rounded to a second.
    assert!(
        (shortest_s - 1.0..longest_s + 1.0).contains(&drawn_s),
        "{shortest_s} <= {drawn_s} <= {longest_s}"
    );
}

async fn drawn_path_is_the_recorded_one(browser: &Browser) {
    let senders = browser.script("return senders", vec![]).await;
    let senders = senders.as_object().expect("an object");
    assert_eq!(senders.len(), 5, "{senders:?}");
    open_tab(browser, "keys").await;
    select_key(browser, "shop/config").await;
    for node in ["n1", "n2", "n3", "n4"] {
        let sender = &senders[node];
        let expected = sender.as_str().map_or("written here".to_owned(), |sender| format!("from {sender}"));
        wait_for_row(browser, &format!("[data-testid=live-replica][data-member={node}]"), &[&expected]).await;
    }
    // Live cannot query an outbound-only node, but it knows the hubs through which that node receives writes.
    open_tab(browser, "nodes").await;
    let hub = senders["n5"].as_str().expect("a peer has sent the write");
    wait_for_row(browser, &by_testid("live-member"), &["outbound-only via", hub]).await;
    open_tab(browser, "overview").await;
}

async fn rollout_contains_the_bad_value(browser: &Browser, name: &str) {
    press(browser, ENTER).await;
    wait_for_machines(browser, ["down 20 0", OPEN, OPEN, OPEN, OPEN]).await;
    wait_for_step(browser, "compared").await;
    assert_eq!(focused(browser).await, "stage-to-gossip");
    wait_for_machines(browser, [OPEN; 5]).await;
    let canary_s = outage_seconds(browser, "stage-rollout", 1).await;
    assert!(canary_s >= 3.5, "the canary failed for only {canary_s} s");
    let parts = ["Stopped on n1, where shop is now healthy", "n1 failed", "n2 not reached", "n5 not reached"];
    wait_for_text(browser, "live-open-incidents", &parts).await;
    wait_for_shops(browser, 5).await;
    check(browser, &format!("{name}-rollout")).await;
    click(browser, "stage-to-gossip").await;
    wait_for_tab(browser, "gossip").await;
    open_tab(browser, "overview").await;
}

async fn last_node_accepts_a_write(browser: &Browser) {
    act(browser, "crash", "crashed").await;
    wait_for_machines(browser, [OPEN, "stopped", "stopped", "stopped", "stopped"]).await;
    wait_for_count(browser, "[data-link=open]", 0).await;
    wait_for_shops(browser, 1).await;
    assert_eq!(count(browser, &by_testid("live-undo")).await, 0);
    set_in_page(browser, "alone", "1").await;
    wait_for_row(browser, &by_testid("live-entry"), &["alone"]).await;
    open_tab(browser, "overview").await;
    act(browser, "restart", "restarted").await;
    wait_for_machines(browser, [OPEN; 5]).await;
    wait_for_recovery(browser).await;
}

async fn writes_on_both_sides_of_a_split_converge(browser: &Browser, name: &str) {
    act(browser, "split", "split").await;
    wait_for_machines(browser, ["up 20 A1", "up 20 A1", "up 20 A1", "up 20 B1", "up 20 B1"]).await;
    wait_for_count(browser, "[data-link=open]:is([data-ends$=n4], [data-ends$=n5]):not([data-ends^=n4])", 0)
        .await;
    wait_for_shops(browser, 3).await;
    assert_eq!(count(browser, &by_testid("live-undo")).await, 0);
    check(browser, &format!("{name}-split")).await;
    open_tab(browser, "keys").await;
    wait_for_value(browser, "split/n1", "A1").await;
    assert_eq!(count(browser, &by_testid("live-value-split/n4")).await, 0);

    open_tab(browser, "overview").await;
    act(browser, "heal", "merged").await;
    wait_for_machines(browser, ["up 20 A1 B1"; 5]).await;
    wait_for_recovery(browser).await;
    open_tab(browser, "keys").await;
    wait_for_value(browser, "split/n4", "B1").await;
    open_tab(browser, "overview").await;
}

/// Clicks an action, and waits until the shop has reached `step`.
async fn act(browser: &Browser, id: &str, step: &str) {
    browser.click(&format!("[data-testid=demo-{id}]:not([aria-disabled])")).await;
    wait_for_step(browser, step).await;
}

/// Waits until the shop is at rest at `step`, and checks that it has one primary button.
async fn wait_for_step(browser: &Browser, step: &str) {
    wait_for_element(browser, &format!("[data-testid=stage][data-step={step}][data-busy=false]")).await;
    assert_eq!(count(browser, "[data-testid=stage] .button-primary").await, 1);
}

async fn wait_for_machines(browser: &Browser, expected: [&str; 5]) {
    wait_for_script(browser, DRAWN_MACHINES, json!(expected)).await;
}

/// Checks the number of shops in a figure of the comparison, and returns its duration.
async fn outage_seconds(browser: &Browser, testid: &str, down_count: u64) -> f64 {
    let prefix = format!("{down_count} of 5 down for ");
    let caption = wait_for_text(browser, testid, &[&prefix]).await;
    let bars = format!(
        "return [...document.querySelectorAll('[data-testid={testid}] .shop-lanes span')].filter((bar) => bar.offsetWidth > 0).length"
    );
    assert_eq!(browser.script(&bars, vec![]).await, down_count);
    let (_, duration) = caption.split_once(&prefix).expect("the caption has the prefix");
    let words: Vec<&str> = duration.split_whitespace().collect();
    let number = |word: &str| word.parse::<f64>().expect("a number");
    match words[..] {
        [seconds, "s", ..] => number(seconds),
        [minutes, "min", seconds, "s", ..] => 60.0 * number(minutes) + number(seconds),
        _ => panic!("unexpected duration: {duration}"),
    }
}

async fn wait_for_recovery(browser: &Browser) {
    wait_for_shops(browser, 5).await;
    wait_for_count(browser, &by_testid("live-open-incidents"), 0).await;
}

async fn wait_for_shops(browser: &Browser, passing: u32) {
    browser.slow_text(&by_testid("live-figure-instances"), |text| text == format!("{passing} of 5")).await;
}
