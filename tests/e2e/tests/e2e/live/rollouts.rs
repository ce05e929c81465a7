//! Starts, follows and aborts rollouts on real nodes.

use super::page::{
    LIMIT, PATIENT, Stopped, choose, confirm, count, fill, kill, open_tab, pid, put, register, select_key,
    wait_for_all_nodes, wait_for_count, wait_for_element, wait_for_row, wait_for_text,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use reqwest::Method;
use rumormill_e2e::{Browser, Cluster, shell, until};
use serde_json::{Value, json};

const KEY: &str = "shop/config";
const ROUTE: &str = "keys/shop%2Fconfig";

#[tokio::test]
async fn rollout_is_previewed_and_then_fails_is_aborted_or_commits() {
    let browser = Browser::start().await;
    let cluster = Cluster::with_key(3, &PATIENT).await;
    prepare(&cluster).await;
    let writer = shell(&format!("rumormill dashboard --role write --name alice --url {}", cluster.url(0)));
    let steps = async {
        browser.open(&writer).await;
        wait_for_text(&browser, "live-figure-instances", &["3 of 3"]).await;
        with_axe(&browser).await;
        bad_value_becomes_an_incident(&browser).await;
        stalled_rollout_is_aborted(&browser).await;
        wait_for_all_nodes(&cluster, ROUTE, "value", json!("stable")).await;
        good_value_commits(&browser).await;
        wait_for_all_nodes(&cluster, ROUTE, "value", json!("good")).await;
        browser.open(&shell(&format!("rumormill dashboard --role admin --url {}", cluster.url(2)))).await;
        wait_for_text(&browser, "live-figure-instances", &["3 of 3"]).await;
        rollback_announces_its_abort(&browser).await;

        preview(&browser, "stalls").await;
        start(&browser, "running").await;
        // A link expires after a minute.
        let reader = shell(&format!("rumormill dashboard --role read --url {}", cluster.url(1)));
        browser.open(&reader).await;
        open_tab(&browser, "keys").await;
        select_key(&browser, KEY).await;
        wait_for_text(&browser, "live-rollout", &["running", "n1 started"]).await;
        assert_eq!(count(&browser, "[data-testid=live-roll-out], [data-testid=live-rollout-abort]").await, 0);
        assert_eq!(count(&browser, &by_testid("live-entry")).await, 1, "reserved keys are not listed");
    };
    with_consumers(&cluster, steps).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn omitted_nodes_dead_participants_and_an_unconfirmed_abort_are_shown() {
    let browser = Browser::start().await;
    let cluster = Cluster::with_key(3, &["--processes"]).await;
    prepare(&cluster).await;
    browser.open(&shell(&format!("rumormill dashboard --role write --url {}", cluster.url(0)))).await;
    let start_steps = async {
        wait_for_text(&browser, "live-figure-instances", &["3 of 3"]).await;
        with_axe(&browser).await;
        preview(&browser, "stalls").await;
        fill(&browser, &by_testid("live-rollout-without"), "n1").await;
        fill(&browser, &by_testid("live-rollout-warm-up"), "7").await;
        choose(&browser, &by_testid("live-rollout-repair")).await;
        click(&browser, "live-rollout-preview").await;
        wait_for_text(&browser, "live-rollout-warning", &["n1 (excluded)"]).await;
        check(&browser, "live-rollout-warning").await;
        start(&browser, "running").await;
        wait_for_text(&browser, "live-rollout", &["warm-up 7", "repair", "n2 started"]).await;
        // A running node would report the loss of its consumer as a failure.
        Stopped::new(&pid(&cluster, 1).await)
    };
    let _frozen = with_consumers(&cluster, start_steps).await;
    kill(&cluster, 2).await;
    open_tab(&browser, "overview").await;
    // No other node can confirm the suspicion, so it lasts for the longest timeout.
    browser.slow_text(&by_testid("live-rollouts"), |text| text.contains("n2 started, now down")).await;
    wait_for_text(&browser, "live-rollouts", &["n2 started, now down", "reverts at the deadline"]).await;
    check(&browser, "live-rollout-stalled").await;

    click(&browser, "live-rollout-abort").await;
    click(&browser, "live-confirm-yes").await;
    wait_for_count(&browser, &by_testid("live-rollout-abort"), 0).await;
    wait_for_text(&browser, "live-confirm-warning", &["No other node has confirmed"]).await;
}

async fn prepare(cluster: &Cluster) {
    put(cluster, 0, KEY, json!("stable")).await;
    for node in 0..3 {
        register(cluster, node, "shop", "up").await;
    }
    until("all instances to reach n1", LIMIT, async || {
        (cluster.get(0, "services").await?["services"].as_array()?.len() == 3).then_some(())
    })
    .await;
}

async fn with_consumers<T>(cluster: &Cluster, steps: impl Future<Output = T>) -> T {
    let consumers = async { tokio::join!(consume(cluster, 0), consume(cluster, 1), consume(cluster, 2)) };
    tokio::select! {
        output = steps => output,
        _ = consumers => unreachable!("the consumers run forever"),
    }
}

async fn bad_value_becomes_an_incident(browser: &Browser) {
    preview(browser, "bad").await;
    check(browser, "live-rollout-preview").await;
    start(browser, "failed").await;
    click(browser, "live-write-send").await;
    wait_for_text(browser, "live-write-error", &["has just failed"]).await;
    open_tab(browser, "overview").await;
    wait_for_text(browser, "status-chip", &["Rollout of shop/config failed"]).await;
    let parts = ["by alice", "unknown directive <b>", "n1 failed", "n3 not reached", "Stopped on n1"];
    wait_for_text(browser, "live-open-incidents", &parts).await;
    wait_for_text(browser, "live-failed-diff", &["- stable", "+ bad"]).await;
    wait_for_element(browser, "[data-lane=Rollouts] [data-kind=failed]").await;
    check(browser, "live-rollout-failed").await;
}

async fn stalled_rollout_is_aborted(browser: &Browser) {
    preview(browser, "stalls").await;
    start(browser, "running").await;
    open_tab(browser, "overview").await;
    wait_for_text(browser, "live-rollouts", &["n1 started", "n2 waiting"]).await;
    confirm(browser, "live-rollout-abort").await;
    open_tab(browser, "events").await;
    wait_for_text(browser, "live-rollouts", &["aborted"]).await;
}

async fn good_value_commits(browser: &Browser) {
    preview(browser, "good").await;
    start(browser, "committed").await;
    wait_for_text(browser, "live-rollout", &["n1 passed", "n2 passed", "n3 passed"]).await;
    wait_for_count(browser, &by_testid("live-discard"), 0).await;
}

async fn rollback_announces_its_abort(browser: &Browser) {
    preview(browser, "stalls").await;
    start(browser, "running").await;
    click(browser, "live-rollback-1").await;
    wait_for_text(browser, "live-confirm", &["aborts the running rollout", "+ stable"]).await;
    click(browser, "live-confirm-yes").await;
    wait_for_count(browser, &by_testid("live-confirm"), 0).await;
    wait_for_element(browser, "[data-testid=live-rollout][data-state=aborted]").await;
}

/// Previews a rollout of `value`. The node refuses the first preview, because the service has no health check.
async fn preview(browser: &Browser, value: &str) {
    open_tab(browser, "keys").await;
    select_key(browser, KEY).await;
    wait_for_element(browser, &by_testid("live-roll-out")).await;
    fill(browser, &by_testid("live-content"), value).await;
    click(browser, "live-roll-out").await;
    wait_for_row(browser, &by_testid("live-rollout-obstacle"), &["n2"]).await;
    assert_eq!(count(browser, "[data-testid=live-rollout-start]:disabled").await, 1);
    choose(browser, &by_testid("live-rollout-unchecked")).await;
    fill(browser, &by_testid("live-rollout-waves"), "1,2").await;
    fill(browser, &by_testid("live-rollout-soak"), "1").await;
    click(browser, "live-rollout-preview").await;
    wait_for_row(browser, "dialog [data-testid=live-wave]", &["Wave 2", "n2", "n3"]).await;
    wait_for_text(browser, "live-rollout-dialog", &[&format!("+ {value}")]).await;
}

/// Starts the previewed rollout, and waits until it is in `state`.
async fn start(browser: &Browser, state: &str) {
    browser.click("[data-testid=live-rollout-start]:enabled").await;
    wait_for_count(browser, &by_testid("live-rollout-dialog"), 0).await;
    wait_for_element(browser, &format!("[data-testid=live-rollout][data-state={state}]")).await;
}

/// Runs a consumer forever. It confirms the value `good`, rejects `bad`, and never finishes applying any other.
async fn consume(cluster: &Cluster, node: u16) {
    let mut staged = Value::Null;
    loop {
        let mut state = json!({ "service": "shop", "keys": [KEY], "received": staged["rollout"] });
        if staged["value"] == "good" {
            state["applied"] = staged["rollout"].clone();
        } else if staged["value"] == "bad" {
            state["failed"] = staged["rollout"].clone();
            state["output"] = json!("shop.conf:3: unknown directive <b>");
        }
        let (status, body) = cluster.send(node, Method::PUT, "consumers/test", &state).await;
        assert_eq!(status, 200, "{body}");
        staged = serde_json::from_str::<Value>(&body).expect("the response is JSON")["staged"].take();
    }
}
