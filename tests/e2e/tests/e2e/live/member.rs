//! A browser tab as a member of a real cluster.

use super::page::{
    LIMIT, choose, cluster_page, open_second_tab, open_tab, set_in_page, submit_write, wait_for_all_nodes,
    wait_for_count, wait_for_element, wait_for_outcome, wait_for_text, wait_for_value, write_in_page,
};
use rumormill_e2e::{Browser, Cluster, Viewport, settings, until};
use serde_json::{Value, json};

/// Joins the cluster from the tab and returns the tab's member name.
pub(super) async fn join(browser: &Browser) -> String {
    open_tab(browser, "nodes").await;
    browser.click("[data-testid=live-join]").await;
    wait_until_member(browser).await
}

async fn wait_until_member(browser: &Browser) -> String {
    open_tab(browser, "nodes").await;
    wait_for_element(browser, "[data-testid=live-browser][data-state=member]").await;
    browser.text("[data-testid=live-browser-name]", |name| name.starts_with("tab-")).await
}

/// Waits until a node lists the member with `status`, and returns the member's record.
async fn wait_for_status(cluster: &Cluster, node: u16, name: &str, status: &str) -> Value {
    until(&format!("node {node} to list {name} as {status}"), LIMIT, async || {
        let list = cluster.get(node, "members").await?;
        let member = list["members"].as_array()?.iter().find(|member| member["id"] == name)?.clone();
        (member["status"] == status).then_some(member)
    })
    .await
}

/// Runs a `rumormill` command against a node and returns its output.
fn rumormill(cluster: &Cluster, node: u16, arguments: &[&str]) -> String {
    let url = cluster.url(node);
    let output = settings::node_binary().args(arguments).args(["--insecure", "--url", &url]).output();
    let output = output.expect("failed to run the binary");
    assert!(output.status.success(), "{arguments:?}: {output:?}");
    String::from_utf8(output.stdout).expect("the output is UTF-8")
}

#[tokio::test]
async fn tab_joins_writes_and_leaves() {
    let (cluster, _server, browser) = cluster_page(3).await;
    let name = join(&browser).await;
    for node in 0..3 {
        let member = wait_for_status(&cluster, node, &name, "alive").await;
        assert_eq!(member["address"], Value::Null, "a tab cannot be dialled");
    }
    let printed = rumormill(&cluster, 1, &["members"]);
    let is_listed = printed.lines().any(|line| line.contains(&name) && line.contains("alive"));
    assert!(is_listed, "{printed}");
    browser.text("[data-testid=live-browser-connection]", |text| text.starts_with("connected to n")).await;
    wait_for_text(&browser, "live-browser-facts", &["4 of 4 members active"]).await;

    choose(&browser, "[data-testid=live-write-through-browser]").await;
    set_in_page(&browser, "from/tab", "hello").await;
    wait_for_outcome(&browser, "done", "from/tab").await;
    wait_for_all_nodes(&cluster, "keys/from%2Ftab", "value", json!("hello")).await;
    assert_eq!(rumormill(&cluster, 2, &["get", "from/tab"]).trim(), "hello");
    let entry = cluster.get(2, "keys/from%2Ftab").await.expect("missing key");
    assert_eq!(entry["author"], json!(name), "the tab is the writer");
    wait_for_value(&browser, "from/tab", "hello").await;

    write_in_page(&browser, "counter", "visits", "3").await;
    wait_for_all_nodes(&cluster, "counters/visits", "value", json!(3)).await;
    submit_write(&browser, "register", "visits", "no counter").await;
    wait_for_outcome(&browser, "rejected", "is a counter").await;
    cluster.send(0, reqwest::Method::POST, "counters/visits", &json!({ "by": 4 })).await;
    wait_for_value(&browser, "visits", "7").await;
    open_tab(&browser, "nodes").await;
    wait_for_text(&browser, "live-browser-facts", &["in sync"]).await;
    for (shot, viewport) in [
        ("live-member", Viewport::DESKTOP),
        ("live-member-dark", Viewport::DESKTOP.dark()),
        ("live-member-phone", Viewport::PHONE),
    ] {
        browser.viewport(viewport).await;
        browser.screenshot(shot).await;
    }
    browser.viewport(Viewport::DESKTOP).await;

    browser.click("[data-testid=live-browser-leave]").await;
    for node in 0..3 {
        wait_for_status(&cluster, node, &name, "left").await;
    }
    wait_for_element(&browser, "[data-testid=live-browser][data-state=none]").await;
    // The table lists a closed tab only if the filter asks for it.
    wait_for_count(&browser, "[data-testid=live-member]", 3).await;
    crate::lab::page::set(&browser, "live-status-filter", "left").await;
    wait_for_text(&browser, "live-member", &[&name]).await;
    browser.assert_quiet_console().await;
}

/// Makes the page appear so busy that it defers its work, and never runs the deferred work.
const BUSY: &str = "const now = Date.now;
    let late = 0;
    Date.now = () => now() + (late += 100);
    window.setTimeout = () => { window.isBusy = true; return 0; };";

#[tokio::test]
async fn reloaded_tab_keeps_its_name_and_closed_tab_is_marked_down() {
    let (cluster, _server, browser) = cluster_page(3).await;
    let name = join(&browser).await;
    let first = wait_for_status(&cluster, 2, &name, "alive").await;
    browser.script(BUSY, vec![]).await;
    until("the page to defer work", LIMIT, async || {
        (browser.script("return window.isBusy === true", vec![]).await == json!(true)).then_some(())
    })
    .await;
    browser.reload().await;
    assert_eq!(wait_until_member(&browser).await, name);
    until("a higher incarnation of the tab", LIMIT, async || {
        let again = wait_for_status(&cluster, 2, &name, "alive").await;
        (again["incarnation"].as_u64() > first["incarnation"].as_u64()).then_some(())
    })
    .await;
    browser.open("about:blank").await;
    wait_for_status(&cluster, 0, &name, "down").await;
    wait_for_status(&cluster, 2, &name, "down").await;
}

#[tokio::test]
async fn duplicated_tab_is_a_separate_member() {
    let (cluster, _server, browser) = cluster_page(3).await;
    let name = join(&browser).await;
    // Like "Duplicate tab", this copies the tab's session storage.
    open_second_tab(&browser).await;
    let other = join(&browser).await;
    assert_ne!(other, name);
    wait_for_status(&cluster, 2, &other, "alive").await;
    wait_for_status(&cluster, 2, &name, "alive").await;
}

#[tokio::test]
async fn tab_moves_to_another_node_when_its_host_crashes() {
    let (cluster, _server, browser) = cluster_page(4).await;
    let name = join(&browser).await;
    let place = browser
        .text("[data-testid=live-browser-connection]", |text| text.starts_with("connected to n"))
        .await;
    let host: u16 = place.trim_start_matches("connected to n").parse().expect("node names end in a number");
    super::page::kill(&cluster, host - 1).await;
    browser
        .text("[data-testid=live-browser-connection]", |text| {
            text.starts_with("connected to n") && text != place
        })
        .await;
    let other = if host == 4 { 0 } else { 3 };
    wait_for_status(&cluster, other, &name, "alive").await;
}
