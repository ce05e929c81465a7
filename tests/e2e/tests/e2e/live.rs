//! Tests of the Live view against real nodes, each in its own process.

mod audience;
mod causes;
mod conditions;
mod deployments;
mod editor;
mod export;
mod fleet;
mod frames;
mod gossip;
mod history;
mod incidents;
mod keyboard;
mod lab_model;
mod member;
mod mock_node;
mod navigation;
mod outbound_only;
mod own_state;
mod page;
mod partition;
mod propagation;
mod replay;
mod robustness;
mod rollouts;
mod shop;
mod sign_in;
mod topology;
mod undo;

use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use page::{
    LIMIT, MockServer, Stopped, address, assert_quiet_console_except, choose, cluster_and_page, confirm,
    connect_to, count, fill, kill, open_tab, pid, put, select_key, select_node, set_in_page, submit_write,
    wait_for_all_nodes, wait_for_connected_node, wait_for_count, wait_for_element, wait_for_members,
    wait_for_node_selector, wait_for_outcome, wait_for_script, wait_for_state, wait_for_tab, wait_for_text,
    wait_for_value, write_in_page,
};
use reqwest::Method;
use rumormill_e2e::{Browser, Cluster, FileServer, Server, free_address, settings, until};
use serde_json::json;
use std::time::Duration;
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
    document.querySelector('.live-editor').requestSubmit();";

/// Returns the text of the editor's value field.
const CONTENT: &str = "return document.querySelector('[data-testid=live-content]').value";

#[tokio::test]
async fn edits_preserve_numbers_and_detect_concurrent_changes() {
    let (cluster, browser) = cluster_and_page(2).await;
    let exact = r#"{"id":123456789012345678901234,"near":0.10000000000000000001,"tiny":3e-400}"#;
    set_in_page(&browser, "k", exact).await;
    wait_for_value(&browser, "k", exact).await;
    let version = async || cluster.get(0, "keys/k").await.expect("missing key")["version"].clone();
    let first = version().await;
    click(&browser, "live-write-send").await;
    until("the second write", LIMIT, async || (version().await != first).then_some(())).await;
    let (_, entry) = cluster.send(0, Method::GET, "keys/k", &json!({})).await;
    assert!(entry.contains(exact), "{entry}");

    // The editor follows a change as long as the user has typed nothing.
    put(&cluster, 1, "k", json!("followed")).await;
    wait_for_script(&browser, CONTENT, json!("followed")).await;

    fill(&browser, &by_testid("live-content"), "mine").await;
    click(&browser, "live-delete").await;
    wait_for_element(&browser, "[data-testid=live-confirm-yes]:enabled").await;
    put(&cluster, 1, "k", json!("theirs")).await;
    wait_for_element(&browser, "[data-testid=live-confirm-yes]:disabled").await;
    wait_for_text(&browser, "live-confirm-error", &["has changed"]).await;
    click(&browser, "live-confirm-no").await;

    // Unsaved input survives the change and a visit to another tab. A double click does not bypass the warning.
    open_tab(&browser, "nodes").await;
    browser.client().back().await.expect("failed to navigate back");
    wait_for_tab(&browser, "keys").await;
    assert_eq!(browser.script(CONTENT, vec![]).await, "mine");
    let button_top = "return document.querySelector('[data-testid=live-write-send]').offsetTop";
    let top_before = browser.script(button_top, vec![]).await;
    click(&browser, "live-write-send").await;
    browser.text("[data-testid=live-write-error]", |text| text.ends_with("theirs")).await;
    wait_for_element(&browser, &by_testid("live-replication")).await;
    assert_eq!(browser.script(button_top, vec![]).await, top_before, "the button must not move");
    let second_click = "return document.querySelector('[data-testid=live-write-send]')
        .dispatchEvent(new MouseEvent('click', { bubbles: true, cancelable: true, detail: 2 }))";
    assert_eq!(
        browser.script(second_click, vec![]).await,
        json!(false),
        "the second click must not send a request"
    );
    click(&browser, "live-write-send").await;
    wait_for_value(&browser, "k", "mine").await;

    // In the form for a new key, changing the type does not bypass the warning either.
    open_tab(&browser, "keys").await;
    fill(&browser, &by_testid("live-key"), "k").await;
    put(&cluster, 1, "k", json!("theirs again")).await;
    wait_for_value(&browser, "k", "theirs again").await;
    choose(&browser, &by_testid("live-type-counter")).await;
    choose(&browser, &by_testid("live-type-register")).await;
    click(&browser, "live-write-send").await;
    browser.text("[data-testid=live-write-error]", |text| text.ends_with("theirs again")).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn unsaved_input_is_kept_per_key_until_it_is_discarded() {
    let (cluster, browser) = cluster_and_page(1).await;
    for key in ["a", "b"] {
        put(&cluster, 0, key, json!(format!("stored {key}"))).await;
    }
    open_tab(&browser, "keys").await;
    for key in ["a", "b"] {
        select_key(&browser, key).await;
        wait_for_script(&browser, CONTENT, json!(format!("stored {key}"))).await;
        fill(&browser, &by_testid("live-content"), &format!("draft {key}")).await;
    }
    select_key(&browser, "a").await;
    wait_for_script(&browser, CONTENT, json!("draft a")).await;
    click(&browser, "live-discard").await;
    wait_for_script(&browser, CONTENT, json!("stored a")).await;
    select_key(&browser, "b").await;
    wait_for_script(&browser, CONTENT, json!("draft b")).await;

    // The form for a new key warns before it replaces an existing one.
    open_tab(&browser, "keys").await;
    wait_for_script(&browser, CONTENT, json!("")).await;
    fill(&browser, &by_testid("live-key"), "a").await;
    wait_for_text(&browser, "live-write-send", &["Overwrite"]).await;
    browser.text("#live-write-help", |text| text == "This key exists, with the value stored a").await;
    wait_for_all_nodes(&cluster, "keys/b", "value", json!("stored b")).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn dashboard_writes_reach_all_nodes() {
    let (cluster, browser) = cluster_and_page(NODES).await;
    open_tab(&browser, "nodes").await;
    wait_for_members(&browser, "alive", NODES.into()).await;

    set_in_page(&browser, "config/color", "teal").await;
    wait_for_outcome(&browser, "done", "config/color").await;
    wait_for_all_nodes(&cluster, "keys/config%2Fcolor", "value", json!("teal")).await;
    set_in_page(&browser, "config/limits", r#"{"rate": 12}"#).await;
    wait_for_all_nodes(&cluster, "keys/config%2Flimits", "value", json!({ "rate": 12 })).await;
    open_tab(&browser, "keys").await;
    browser.script(TYPE_AND_SEND, vec![json!("quick"), json!("as typed")]).await;
    wait_for_all_nodes(&cluster, "keys/quick", "value", json!("as typed")).await;
    wait_for_text(&browser, "live-key-title", &["quick"]).await;

    write_in_page(&browser, "counter", "visits", "3").await;
    wait_for_value(&browser, "visits", "3").await;
    click(&browser, "live-increment").await;
    wait_for_value(&browser, "visits", "4").await;
    wait_for_all_nodes(&cluster, "counters/visits", "value", json!(4)).await;

    put(&cluster, 3, "from-elsewhere", json!("hello")).await;
    wait_for_value(&browser, "from-elsewhere", "hello").await;

    submit_write(&browser, "register", &"k".repeat(300), "x").await;
    wait_for_outcome(&browser, "rejected", "256 bytes").await;
    select_key(&browser, "from-elsewhere").await;
    confirm(&browser, "live-delete").await;
    until("the key to be deleted", LIMIT, async || {
        cluster.get(4, "keys/from-elsewhere").await.is_none().then_some(())
    })
    .await;

    open_tab(&browser, "nodes").await;
    browser.text("[data-testid=status-chip]", |text| text == "5 real nodes, in sync").await;
    kill(&cluster, 4).await;
    wait_for_members(&browser, "down", 1).await;
    let first = "return document.querySelector('[data-testid=live-member]').dataset.member";
    assert_eq!(browser.script(first, vec![]).await, "n5", "unhealthy members are listed first");
    browser.text("[data-testid=status-chip]", |text| text.starts_with("n5 is down")).await;
    wait_for_text(&browser, "live-announcer", &["n5 is down"]).await;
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
        let ada = body(&format!("ada {tries}"));
        let bob = body(&format!("bob {tries}"));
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
    open_tab(&browser, "keys").await;
    select_key(&browser, "owner").await;
    wait_for_text(&browser, "live-conflict", &["2 concurrent values"]).await;
    click(&browser, "live-part-1").await;
    wait_for_text(&browser, "live-confirm", &["bob", "cannot be undone"]).await;
    click(&browser, "live-confirm-yes").await;
    wait_for_all_nodes(&cluster, "keys/owner", "value", json!([format!("bob {tries}")])).await;
    wait_for_script(&browser, CONTENT, json!(format!("bob {tries}"))).await;
    fill(&browser, "[data-testid=live-content]", "eve").await;
    click(&browser, "live-write-send").await;
    wait_for_text(&browser, "live-confirm", &["Replace all values", "cannot be undone", "+ eve"]).await;
    browser.screenshot("live-replace-values").await;
    click(&browser, "live-confirm-yes").await;
    wait_for_all_nodes(&cluster, "keys/owner", "value", json!(["eve"])).await;

    write_in_page(&browser, "set", "tags", "blue").await;
    wait_for_all_nodes(&cluster, "sets/tags", "elements", json!(["blue"])).await;

    open_tab(&browser, "nodes").await;
    click(&browser, "live-configure-open").await;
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
    browser
        .text("[data-testid=live-config-outcome][data-outcome=rejected]", |text| text.contains("loud"))
        .await;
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
    browser.text("[data-testid=live-address-error]", |text| text.contains("ftp:// is not supported")).await;

    let open = "access-control-allow-origin: *\r\n";
    let serve = |status, headers, body| MockServer::start(status, headers, body).address.to_string();
    // The console error for one address may arrive while the next one is being tried.
    let mut refusing = Vec::new();
    for (at, part) in [
        (free_address(), "Connection failed"),
        (serve("200 OK", "", "hi"), "Origin not allowed"),
        (serve("200 OK", open, "hello there"), "“hello there”"),
        (serve("200 OK", open, r#"{"node":"old","version":"9.9.9"}"#), "9.9.9"),
        (serve("401 Unauthorized", open, "<h1>Log in first</h1>"), "(HTTP 401): Log in first"),
    ] {
        connect_to(&browser, &at).await;
        wait_for_text(&browser, "live-failure", &[part, &at]).await;
        refusing.push(at);
        assert_quiet_console_except(&browser, &refusing).await;
    }
    browser.screenshot("live-failure").await;
    browser.click("[data-testid=live-disconnect]").await;
    wait_for_state(&browser, "idle").await;
}

#[tokio::test]
async fn link_without_node_connects_to_the_serving_node() {
    let cluster = Cluster::demo(1, &[]).await;
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live?view=zones", cluster.url(0))).await;
    wait_for_connected_node(&browser, "n1").await;
    assert_eq!(browser.script("return location.hash.endsWith('&view=zones')", vec![]).await, true);
}

#[tokio::test]
async fn dashboard_switches_to_another_node() {
    let (cluster, browser) = cluster_and_page(NODES).await;
    wait_for_node_selector(&browser, "n1").await;
    connect_to(&browser, &address(&cluster, 1)).await;
    wait_for_connected_node(&browser, "n2").await;
    wait_for_node_selector(&browser, "n2").await;
    let hash = browser.script("return location.hash", vec![]).await;
    assert!(hash.as_str().is_some_and(|hash| hash.contains(&address(&cluster, 1))), "{hash}");

    select_node(&browser, "n3").await;
    wait_for_node_selector(&browser, "n3").await;

    open_tab(&browser, "nodes").await;
    browser.click("[data-testid=live-member-n5]").await;
    browser.click("[data-testid=live-connect-to]").await;
    wait_for_connected_node(&browser, "n5").await;
    wait_for_node_selector(&browser, "n5").await;

    browser.client().back().await.expect("failed to navigate back");
    wait_for_connected_node(&browser, "n3").await;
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
        assert_eq!(count(&browser, "[data-testid=live-failover]").await, 0, "busy for {busy_ms} ms");
        wait_for_connected_node(&browser, "n1").await;
    }
}

#[tokio::test]
async fn dashboard_fails_over_when_its_node_crashes() {
    let (cluster, browser) = cluster_and_page(NODES).await;
    set_in_page(&browser, "kept", "yes").await;
    wait_for_all_nodes(&cluster, "keys/kept", "value", json!("yes")).await;
    wait_for_count(&browser, &by_testid("live-replica"), NODES.into()).await;
    fill(&browser, &by_testid("live-content"), "unsaved").await;
    kill(&cluster, 0).await;
    wait_for_element(&browser, "[data-testid=live-content-area].is-stale").await;
    wait_for_value(&browser, "kept", "yes").await;
    assert_eq!(count(&browser, &by_testid("live-replica")).await, u64::from(NODES), "the last data is kept");
    wait_for_text(&browser, "live-failover", &["n1 is not responding"]).await;
    wait_for_connected_node(&browser, "n2").await;
    wait_for_text(&browser, "live-key-title", &["kept"]).await;
    assert_eq!(browser.script(CONTENT, vec![]).await, "unsaved");
    browser.screenshot("live-failover").await;
    click(&browser, "live-failover-close").await;
    open_tab(&browser, "nodes").await;
    wait_for_members(&browser, "down", 1).await;

    // The browser's older history entries name n1, but going back must not reconnect to it.
    for _ in 0..2 {
        browser.client().back().await.expect("failed to navigate back");
    }
    wait_for_tab(&browser, "keys").await;
    let names_n2 = format!("return location.hash.includes('{}')", address(&cluster, 1));
    wait_for_script(&browser, &names_n2, json!(true)).await;
    wait_for_connected_node(&browser, "n2").await;
    open_tab(&browser, "nodes").await;

    let arguments = ["--insecure", "--name", "n1", "--join", &cluster.url(1)];
    let _restarted = Server::node(&address(&cluster, 0), &arguments).await;
    wait_for_members(&browser, "alive", NODES.into()).await;
    open_tab(&browser, "keys").await;
    wait_for_value(&browser, "kept", "yes").await;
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
    wait_for_connected_node(&browser, "n2").await;
    wait_for_outcome(&browser, "unknown", "late").await;
    cluster.send(1, Method::PUT, "keys/k", &json!({ "value": "newer" })).await;
    // Waits for the write's deadline to pass.
    sleep(Duration::from_secs(5)).await;
    drop(frozen);
    wait_for_all_nodes(&cluster, "keys/k", "value", json!("newer")).await;
}

#[tokio::test]
async fn unreplicated_write_is_reported_as_lost_after_crash() {
    let (cluster, browser) = cluster_and_page(2).await;
    open_tab(&browser, "nodes").await;
    wait_for_members(&browser, "alive", 2).await;
    let frozen = Stopped::new(&pid(&cluster, 1).await);
    wait_for_members(&browser, "down", 1).await;
    set_in_page(&browser, "only-here", "y`e`s").await;
    wait_for_value(&browser, "only-here", "y`e`s").await;
    set_in_page(&browser, "db_password", "s3cr3t").await;
    wait_for_outcome(&browser, "done", "••••••").await;
    wait_for_element(&browser, "[data-testid=live-secret-diff]:not([open])").await;
    wait_for_script(&browser, "return document.body.innerText.includes('s3cr3t')", json!(false)).await;
    kill(&cluster, 0).await;
    drop(frozen);
    connect_to(&browser, &address(&cluster, 1)).await;
    let parts = ["n2 is missing writes from n1", "“only-here” = y`e`s", "“db_password” = ••••••"];
    wait_for_text(&browser, "live-lost-writes", &parts).await;
    assert_eq!(cluster.get(1, "keys/only-here").await, None);
    with_axe(&browser).await;
    check(&browser, "live-lost-writes").await;
}
