//! Tests of the Live view against real nodes, each in its own process.

mod export;
mod mock_node;
mod key;
mod keyboard;
mod member;
mod page;
mod replay;
mod incidents;
mod audience;
mod robustness;
mod propagation;
mod timeline;
mod views;
mod lab_model;

use crate::page_checks::{check, with_axe};
use page::{
    LIMIT, Running, Stopped, address, assert_quiet_console_except, choose, cluster_and_page, connect_to,
    count, fill, kill, observe_node, pid, serve_response, set_in_page, show_table, wait_for_all_nodes,
    wait_for_element, wait_for_members, wait_for_node_selector, wait_for_observed_node, wait_for_state,
};
use reqwest::Method;
use rumormill_e2e::{Browser, Cluster, FileServer, settings, until};
use serde_json::json;
use std::{net::TcpListener, time::Duration};
use tokio::time::sleep;

const NODES: u16 = 5;

/// Enters a key and a value and submits them before the next render, as a fast typist might on a slow
/// machine.
const TYPE_AND_SEND: &str = "const texts = arguments;
    for (const [at, name] of ['live-key', 'live-content'].entries()) {
        const field = document.querySelector(`[data-testid=${name}]`);
        field.value = texts[at];
        field.dispatchEvent(new InputEvent('input', { bubbles: true }));
    }
    document.querySelector('.live-write').requestSubmit();";

#[tokio::test]
async fn edits_preserve_numbers_and_detect_concurrent_changes() {
    let (cluster, browser) = cluster_and_page(2).await;
    let exact = r#"{"id":123456789012345678901234,"near":0.10000000000000000001,"tiny":3e-400}"#;
    set_in_page(&browser, "k", exact).await;
    browser.text("[data-testid=live-value-k]", |text| text == exact).await;
    let version = async || cluster.get(0, "keys/k").await.expect("missing key")["version"].clone();
    let first = version().await;
    browser.click("[data-testid=live-edit-k]").await;
    browser.click("[data-testid=live-write-send]").await;
    until("the second write", LIMIT, async || (version().await != first).then_some(())).await;
    let (_, entry) = cluster.send(0, Method::GET, "keys/k", &json!({})).await;
    assert!(entry.contains(exact), "{entry}");

    browser.click("[data-testid=live-delete-k]").await;
    wait_for_element(&browser, "[data-testid=live-delete-sure]:enabled").await;
    cluster.send(1, Method::PUT, "keys/k", &json!({ "value": "theirs" })).await;
    wait_for_element(&browser, "[data-testid=live-delete-sure]:disabled").await;
    browser.text("[data-testid=live-entry-whole]", |text| text.starts_with("It has changed meanwhile")).await;

    // The form still contains the old value. Neither changing the kind of write nor a double click bypasses
    // the warning.
    choose(&browser, "[data-testid=live-write-add]").await;
    choose(&browser, "[data-testid=live-write-set]").await;
    browser.click("[data-testid=live-write-send]").await;
    browser.text("[data-testid=live-write-error]", |text| text.ends_with("theirs")).await;
    let second_click = "return document.querySelector('[data-testid=live-write-send]')
        .dispatchEvent(new MouseEvent('click', { bubbles: true, cancelable: true, detail: 2 }))";
    assert_eq!(
        browser.script(second_click, vec![]).await,
        json!(false),
        "the second click must not send a request"
    );
    browser.click("[data-testid=live-write-send]").await;
    browser.text("[data-testid=live-value-k]", |text| !text.contains("theirs")).await;
}

#[tokio::test]
async fn dashboard_writes_reach_all_nodes() {
    let (cluster, browser) = cluster_and_page(NODES).await;
    show_table(&browser).await;
    wait_for_members(&browser, "alive", NODES.into()).await;

    set_in_page(&browser, "config/color", "teal").await;
    wait_for_element(&browser, "[data-testid=live-fate][data-fate=done]").await;
    wait_for_all_nodes(&cluster, "keys/config%2Fcolor", "value", json!("teal")).await;
    set_in_page(&browser, "config/limits", r#"{"rate": 12}"#).await;
    wait_for_all_nodes(&cluster, "keys/config%2Flimits", "value", json!({ "rate": 12 })).await;
    browser.script(TYPE_AND_SEND, vec![json!("quick"), json!("as typed")]).await;
    wait_for_all_nodes(&cluster, "keys/quick", "value", json!("as typed")).await;

    choose(&browser, "[data-testid=live-write-add]").await;
    fill(&browser, "[data-testid=live-key]", "visits").await;
    fill(&browser, "[data-testid=live-content]", "3").await;
    browser.click("[data-testid=live-write-send]").await;
    browser.text("[data-testid=live-value-visits]", |text| text == "3").await;
    browser.click("[data-testid=live-add-visits]").await;
    browser.text("[data-testid=live-value-visits]", |text| text == "4").await;
    wait_for_all_nodes(&cluster, "counters/visits", "value", json!(4)).await;

    let (status, _) = cluster.send(3, Method::PUT, "keys/from-elsewhere", &json!({ "value": "hello" })).await;
    assert_eq!(status, 200);
    browser.text("[data-testid=live-value-from-elsewhere]", |text| text == "hello").await;
    browser.text("[data-testid=status-chip]", |text| text == "Live · all 5 in sync").await;

    set_in_page(&browser, &"k".repeat(300), "x").await;
    browser.text("[data-testid=live-fate][data-fate=refused]", |text| text.contains("256 bytes")).await;
    browser.click("[data-testid=live-delete-from-elsewhere]").await;
    browser.click("[data-testid=live-delete-sure]").await;
    until("the key to be deleted", LIMIT, async || {
        cluster.get(4, "keys/from-elsewhere").await.is_none().then_some(())
    })
    .await;

    kill(&cluster, 4).await;
    wait_for_members(&browser, "down", 1).await;
    let first = "return document.querySelector('[data-testid=live-member]').dataset.member";
    assert_eq!(browser.script(first, vec![]).await, "n5", "unhealthy members are listed first");
    browser.text("[data-testid=status-chip]", |text| text.contains("n5 is down")).await;
    browser
        .text("[data-testid=live-announcer]", |text| text.contains("4 of 5 members alive, n5 is down"))
        .await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn dashboard_resolves_conflicts_edits_sets_and_configures_members() {
    let (cluster, browser) = cluster_and_page(3).await;
    // Two members write concurrently, so both values are kept.
    let body = |value: &str| json!({ "value": value, "kind": "multi-value" });
    let mut tries = 0;
    until("two concurrent writes to conflict", LIMIT, async || {
        tries += 1;
        let (ada, bob) = (body(&format!("ada {tries}")), body(&format!("bob {tries}")));
        tokio::join!(
            cluster.send(1, Method::PUT, "keys/owner", &ada),
            cluster.send(2, Method::PUT, "keys/owner", &bob),
        );
        let both = json!([ada["value"], bob["value"]]);
        // If one member received the other's write first, there is no conflict and the attempt is repeated.
        until("the nodes to converge", LIMIT, async || {
            let [one, two, three] = [0, 1, 2].map(|node| cluster.get(node, "keys/owner"));
            let (one, two, three) = tokio::join!(one, two, three);
            let value = one?["value"].clone();
            let is_new = value.to_string().contains(&tries.to_string());
            (is_new && value == two?["value"] && value == three?["value"]).then_some(value)
        })
        .await
        .eq(&both)
        .then_some(())
    })
    .await;
    browser.text("[data-testid=live-conflict-owner]", |text| text == "conflict: 2 values").await;
    browser.click("[data-testid=live-part-owner-1]").await;
    wait_for_all_nodes(&cluster, "keys/owner", "value", json!([format!("bob {tries}")])).await;

    choose(&browser, "[data-testid=live-write-insert]").await;
    fill(&browser, "[data-testid=live-key]", "tags").await;
    fill(&browser, "[data-testid=live-content]", "blue").await;
    browser.click("[data-testid=live-write-send]").await;
    wait_for_all_nodes(&cluster, "sets/tags", "elements", json!(["blue"])).await;

    browser.click("[data-testid=live-configure-open]").await;
    choose(&browser, "[data-testid=live-config-everywhere]").await;
    fill(&browser, "[data-testid=live-config-fanout]", "2").await;
    browser.click("[data-testid=live-config-apply]").await;
    wait_for_all_nodes(&cluster, "config", "fanout", json!(2)).await;
    fill(&browser, "[data-testid=live-config-fanout]", "9999").await;
    browser.click("[data-testid=live-config-apply]").await;
    browser.text("[data-testid=live-config-error]", |text| text.contains("0 to 64")).await;
    fill(&browser, "[data-testid=live-config-fanout]", "2").await;
    fill(&browser, "[data-testid=live-config-log]", "rumormill=loud").await;
    browser.click("[data-testid=live-config-apply]").await;
    browser.text("[data-testid=live-config-fate][data-fate=refused]", |text| text.contains("loud")).await;
    browser.assert_quiet_console().await;
}

/// Each kind of connection failure has its own message, which includes the address.
#[tokio::test]
async fn connection_failures_have_distinct_messages() {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live", server.url())).await;
    browser.text("[data-testid=status-chip]", |text| text == "Not connected").await;
    with_axe(&browser).await;
    check(&browser, "live-welcome").await;
    connect_to(&browser, "ftp://somewhere").await;
    browser.text("[data-testid=live-address-error]", |text| text.contains("not by ftp://")).await;

    let nobody = {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        listener.local_addr().expect("a bound listener has an address")
    };
    let open = "access-control-allow-origin: *\r\n";
    // The console error for one address may arrive while the next one is being tried.
    let mut refusing = Vec::new();
    for (at, words) in [
        (nobody, "Refused"),
        (serve_response("200 OK", "", "hi"), "Closed to this page"),
        (serve_response("200 OK", open, "hello there"), "“hello there”"),
        (serve_response("200 OK", open, r#"{"node":"old","version":"9.9.9"}"#), "9.9.9"),
        (serve_response("401 Unauthorized", open, "<h1>Log in first</h1>"), "(HTTP 401): Log in first"),
    ] {
        connect_to(&browser, &at.to_string()).await;
        browser
            .text("[data-testid=live-trouble]", |text| text.contains(words) && text.contains(&at.to_string()))
            .await;
        refusing.push(at.to_string());
        assert_quiet_console_except(&browser, &refusing).await;
    }
    browser.screenshot("live-trouble").await;
    browser.click("[data-testid=live-disconnect]").await;
    wait_for_state(&browser, "idle").await;
}

#[tokio::test]
async fn link_without_node_connects_to_the_serving_node() {
    let cluster = Cluster::demo(1, &[]).await;
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live?view=zones", cluster.url(0))).await;
    wait_for_observed_node(&browser, "n1").await;
    assert_eq!(browser.script("return location.hash.endsWith('&view=zones')", vec![]).await, true);
}

#[tokio::test]
async fn dashboard_switches_to_another_node() {
    let (cluster, browser) = cluster_and_page(NODES).await;
    wait_for_node_selector(&browser, "n1").await;
    connect_to(&browser, &address(&cluster, 1)).await;
    wait_for_observed_node(&browser, "n2").await;
    wait_for_node_selector(&browser, "n2").await;
    let hash = browser.script("return location.hash", vec![]).await;
    assert!(hash.as_str().is_some_and(|hash| hash.contains(&address(&cluster, 1))), "{hash}");

    observe_node(&browser, "n3").await;
    wait_for_observed_node(&browser, "n3").await;
    wait_for_node_selector(&browser, "n3").await;
    browser.screenshot("live-see-through").await;

    show_table(&browser).await;
    browser.click("[data-testid=live-member-n5]").await;
    browser.click("[data-testid=live-see-through]").await;
    wait_for_observed_node(&browser, "n5").await;
    wait_for_node_selector(&browser, "n5").await;

    browser.client().back().await.expect("failed to navigate back");
    wait_for_observed_node(&browser, "n3").await;
    wait_for_node_selector(&browser, "n3").await;
    let recent = browser.script("return localStorage.getItem('rumormill.live.recent')", vec![]).await;
    assert!(recent.as_str().is_some_and(|recent| recent.contains(&address(&cluster, 4))), "{recent}");
    browser.assert_quiet_console().await;
}

/// The page and its node are suspended together, as on a machine that is overloaded or asleep.
#[tokio::test]
async fn suspended_page_does_not_fail_over() {
    let (cluster, browser) = cluster_and_page(NODES).await;
    let node = pid(&cluster, 0).await;
    for busy_ms in [2_600, 3_200, 3_800, 4_400] {
        let busy = "const end = performance.now() + arguments[0]; while (performance.now() < end);";
        let stopped = Stopped::new(&node);
        browser.script(busy, vec![json!(busy_ms)]).await;
        drop(stopped);
        // The page would have failed over within two keep-alive intervals.
        sleep(Duration::from_secs(2)).await;
        assert_eq!(count(&browser, "[data-testid=live-moved]").await, 0, "busy for {busy_ms} ms");
        wait_for_observed_node(&browser, "n1").await;
    }
}

#[tokio::test]
async fn dashboard_fails_over_when_its_node_crashes() {
    let (cluster, browser) = cluster_and_page(NODES).await;
    show_table(&browser).await;
    set_in_page(&browser, "kept", "yes").await;
    wait_for_all_nodes(&cluster, "keys/kept", "value", json!("yes")).await;
    kill(&cluster, 0).await;
    wait_for_element(&browser, ".live-body.is-stale").await;
    browser.text("[data-testid=live-value-kept]", |text| text == "yes").await;
    assert_eq!(count(&browser, "[data-testid=live-member]").await, u64::from(NODES), "the last data is kept");
    browser.text("[data-testid=live-moved]", |text| text.contains("n1 does not answer")).await;
    wait_for_observed_node(&browser, "n2").await;
    wait_for_element(&browser, "[data-testid=live-spread-body][data-key=kept]").await;
    browser.screenshot("live-moved").await;
    browser.click("[data-testid=live-moved-close]").await;
    wait_for_members(&browser, "down", 1).await;

    let _reborn = Running::node("n1", &address(&cluster, 0), &address(&cluster, 1));
    wait_for_members(&browser, "alive", NODES.into()).await;
    browser.text("[data-testid=live-value-kept]", |text| text == "yes").await;
    assert_eq!(count(&browser, ".is-stale").await, 0);
    assert_quiet_console_except(&browser, &[address(&cluster, 0)]).await;
}

#[tokio::test]
async fn write_delayed_at_frozen_node_does_not_replace_newer_write() {
    let (cluster, browser) = cluster_and_page(2).await;
    set_in_page(&browser, "k", "old").await;
    wait_for_all_nodes(&cluster, "keys/k", "value", json!("old")).await;
    let frozen = Stopped::new(&pid(&cluster, 0).await);
    browser.script(TYPE_AND_SEND, vec![json!("k"), json!("late")]).await;
    wait_for_observed_node(&browser, "n2").await;
    wait_for_element(&browser, "[data-testid=live-fate][data-fate=unknown]").await;
    cluster.send(1, Method::PUT, "keys/k", &json!({ "value": "newer" })).await;
    // Waits for the write's deadline to pass.
    sleep(Duration::from_secs(5)).await;
    drop(frozen);
    wait_for_all_nodes(&cluster, "keys/k", "value", json!("newer")).await;
}

#[tokio::test]
async fn unreplicated_write_is_reported_as_lost_after_crash() {
    let (cluster, browser) = cluster_and_page(2).await;
    show_table(&browser).await;
    wait_for_members(&browser, "alive", 2).await;
    let frozen = Stopped::new(&pid(&cluster, 1).await);
    wait_for_members(&browser, "down", 1).await;
    set_in_page(&browser, "only-here", "yes").await;
    browser.text("[data-testid=live-caption]", |text| text.contains("only-here")).await;
    kill(&cluster, 0).await;
    drop(frozen);
    connect_to(&browser, &address(&cluster, 1)).await;
    let around_its_time = ["n2 lacks writes that n1 made. At ", " n1 showed yes under “only-here”."];
    browser
        .text("[data-testid=live-at-risk]", |text| around_its_time.iter().all(|it| text.contains(it)))
        .await;
    assert_eq!(cluster.get(1, "keys/only-here").await, None);
    with_axe(&browser).await;
    check(&browser, "live-at-risk").await;
}
