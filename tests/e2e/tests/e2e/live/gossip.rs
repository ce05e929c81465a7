//! The Gossip tab shows what the nodes' own APIs report.

use super::page::{
    LIMIT, count, fill, open_tab, texts, wait_for_all_nodes, wait_for_count, wait_for_element,
    wait_for_member_count, wait_for_row, wait_for_script, wait_for_text,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use reqwest::Method;
use rumormill_e2e::{
    Browser, Cluster, FileServer, Guard, Server, Viewport, free_address, settings, shell, temp_dir, until,
};
use serde_json::{Value, json};

/// Sets `window.hasReplayed` when the label of a replay appears.
const NOTE_REPLAY: &str = "window.hasReplayed = false;
    new MutationObserver(() => { hasReplayed ||= !!document.querySelector('[data-testid=gossip-slow]'); })
        .observe(document.body, { childList: true, subtree: true })";

/// Starts a demo, and opens the link that it prints.
async fn open_demo(nodes: u16, scenario: &str) -> (Cluster, Browser) {
    let browser = Browser::start().await;
    let cluster = Cluster::with_key(nodes, &["--scenario", scenario]).await;
    let link = until("the demo's link", LIMIT, async || {
        cluster.output().iter().find_map(|line| line.strip_prefix("Dashboard: ").map(str::to_owned))
    })
    .await;
    wait_for_member_count(&cluster, "alive", nodes).await;
    browser.open(&link).await;
    (cluster, browser)
}

/// Clicks a control as soon as it is active. One script does both, so the control cannot become inactive in between.
async fn press(browser: &Browser, name: &str) {
    let script = format!(
        "const it = document.querySelector('[data-testid=gossip-{name}]:not([aria-disabled])'); it?.click(); return !!it"
    );
    wait_for_script(browser, &script, json!(true)).await;
}

async fn open_topic(browser: &Browser, topic: &str) {
    click(browser, &format!("gossip-topic-{topic}")).await;
    wait_for_element(browser, &format!("[data-testid=gossip-topic-{topic}][aria-current]")).await;
}

/// Selects a strategy and writes, with two clicks. Waits until the route is complete.
async fn write_with(browser: &Browser, strategy: &str, title: &str) {
    press(browser, strategy).await;
    wait_for_element(browser, &format!("[data-testid=gossip-{strategy}][aria-pressed=true]")).await;
    press(browser, "write").await;
    wait_for_row(browser, "[data-testid=gossip-latest][aria-busy=false]", &[title, "Reached 5 of 5 nodes"])
        .await;
}

async fn wait_for_values(browser: &Browser, expected: &[&str]) {
    until(&format!("the values {expected:?}"), LIMIT, async || {
        (texts(browser, &by_testid("gossip-value")).await == expected).then_some(())
    })
    .await;
}

/// Checks the senders and the hops of the latest route against each node's record of the write.
async fn assert_route_is_recorded(browser: &Browser, cluster: &Cluster) {
    let mut senders = json!({});
    for node in 0..cluster.nodes() {
        let facts = cluster.get(node, "trace/facts").await.expect("the request failed");
        let mut changes =
            facts["records"].as_array().expect("a list").iter().map(|record| &record["fact"]["changed"]);
        let change = changes.rfind(|change| change["key"] == "demo/rumor").expect("the node has the write");
        senders[format!("n{}", node + 1)] = change["from"].clone();
    }
    let shown = "return Object.fromEntries([...document.querySelectorAll('[data-testid=gossip-latest] li')]
        .map(({ dataset }) => [dataset.member, dataset.from ?? null]))";
    assert_eq!(browser.script(shown, vec![]).await, senders);
    let hops_to =
        |sender: &Value| std::iter::successors(sender.as_str(), |node| senders[*node].as_str()).count();
    let hops = senders.as_object().expect("an object").values().map(hops_to).max().expect("there are nodes");
    wait_for_text(browser, "gossip-latest", &[&format!("in {hops} hop"), "±"]).await;
}

#[tokio::test]
async fn five_clicks_compare_two_strategies_on_native_nodes() {
    let (cluster, browser) = open_demo(5, "shop").await;
    click(&browser, "stage-to-gossip").await;
    browser.script(NOTE_REPLAY, vec![]).await;
    for (strategy, title) in [("random", "Random gossip"), ("tree", "Tree")] {
        write_with(&browser, strategy, title).await;
        wait_for_all_nodes(&cluster, "config", "strategy", json!(strategy)).await;
        assert_route_is_recorded(&browser, &cluster).await;
    }
    wait_for_text(&browser, "gossip-previous", &["Random gossip", "Reached 5 of 5"]).await;
    assert_eq!(browser.script("return hasReplayed", vec![]).await, true);
    wait_for_values(&browser, &["2"; 5]).await;
    wait_for_all_nodes(&cluster, "keys/demo%2Frumor", "value", json!(2)).await;
    with_axe(&browser).await;
    check(&browser, "gossip-routes").await;

    small_bucket_throttles_the_writer(&browser, &cluster).await;
    press(&browser, "reset").await;
    wait_for_all_nodes(&cluster, "config", "strategy", json!("hybrid")).await;
    let untouched = cluster.get(1, "config").await.expect("the request failed");
    wait_for_all_nodes(&cluster, "config", "limiter", untouched["limiter"].clone()).await;
    browser.assert_quiet_console().await;
}

async fn small_bucket_throttles_the_writer(browser: &Browser, cluster: &Cluster) {
    open_topic(browser, "bucket").await;
    press(browser, "bucket").await;
    wait_for_text(browser, "gossip-tokens", &["of 3 tokens"]).await;
    press(browser, "write").await;
    wait_for_element(browser, "[data-member=n1][data-condition=throttled]").await;
    assert_eq!(count(browser, "[data-condition=throttled]:not([data-member=n1])").await, 0);
    wait_for_values(browser, &["9"; 5]).await;
    check(browser, "gossip-bucket").await;

    // Within one long window, the tokens only decrease, so the page shows a number between two of the API's.
    let window =
        json!({ "limiter": { "window": { "tokens": 900, "period_us": 600_000_000, "reserve": 0 } } });
    assert_eq!(cluster.send(0, Method::PATCH, "config", &window).await.0, 200);
    let total = async |name: &str| {
        cluster.get(0, "status").await.expect("the request failed")["totals"][name].as_u64()
    };
    let shown = async |testid: &str| {
        texts(browser, &by_testid(testid)).await.first()?.split(' ').next()?.parse::<u64>().ok()
    };
    wait_for_text(browser, "gossip-tokens", &["of 900 tokens"]).await;
    let earlier = total("tokens").await;
    let tokens = until("a token to be spent", LIMIT, async || {
        shown("gossip-tokens").await.filter(|tokens| Some(*tokens) < earlier)
    })
    .await;
    assert!(Some(tokens) >= total("tokens").await);
    assert_eq!(shown("gossip-deferred").await, total("throttled").await);
}

#[tokio::test]
async fn scenario_opens_its_topic_and_all_three_demos_repeat() {
    let (cluster, browser) = open_demo(3, "counter").await;
    wait_for_values(&browser, &["300"; 3]).await;
    press(&browser, "count").await;
    wait_for_values(&browser, &["303"; 3]).await;
    wait_for_all_nodes(&cluster, "counters/demo%2Fhits", "value", json!(303)).await;

    open_topic(&browser, "config").await;
    for winner in ["B1", "B2"] {
        press(&browser, "compete").await;
        wait_for_values(&browser, &[winner; 3]).await;
        wait_for_all_nodes(&cluster, "keys/demo%2Fmode", "value", json!(winner)).await;
    }

    open_topic(&browser, "health").await;
    press(&browser, "crash-one").await;
    browser.slow_text("[data-member=n2][data-condition=down]", |_| true).await;
    wait_for_row(&browser, "[data-testid=gossip-node][data-member=n3]", &["n2 is down"]).await;
    assert_eq!(cluster.get(1, "status").await, None);
    with_axe(&browser).await;
    check(&browser, "gossip-health").await;
    press(&browser, "reset").await;
    wait_for_count(&browser, "[data-condition=running]", 3).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn demo_in_the_tab_shows_routes_without_motion_and_both_sides_of_a_split() {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.viewport(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    browser.open(&server.url()).await;
    click(&browser, "place-demo").await;
    click(&browser, "stage-to-gossip").await;
    wait_for_count(&browser, "[data-condition=running]", 5).await;
    browser.script(NOTE_REPLAY, vec![]).await;
    write_with(&browser, "hybrid", "Hybrid").await;
    assert_eq!(browser.script("return hasReplayed", vec![]).await, false);

    open_topic(&browser, "counter").await;
    press(&browser, "split").await;
    press(&browser, "count").await;
    wait_for_values(&browser, &["3", "3", "3", "2", "2"]).await;
    press(&browser, "reset").await;
    wait_for_values(&browser, &["5"; 5]).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn own_cluster_changes_only_through_dialogs_and_masks_secrets() {
    let directory = temp_dir("gossip");
    let key_file = directory.join("key").display().to_string();
    shell(&format!("rumormill keygen --key-file '{key_file}'"));
    let node = Server::node(&free_address(), &["--name", "first", "--key-file", &key_file]).await;
    let run =
        |command: &str| shell(&format!("rumormill {command} --key-file '{key_file}' --url {}", node.url()));
    let browser = Browser::start().await;
    browser.open(&run("dashboard --role admin")).await;
    open_tab(&browser, "gossip").await;
    let join = wait_for_text(&browser, "join-command", &["rumormill run"]).await;
    let _second = Guard::start(
        "the second node",
        settings::node_binary().args(join.split(' ').skip(1)).env("RUMORMILL_KEY_FILE", &key_file),
    );
    wait_for_count(&browser, "[data-condition=running]", 2).await;
    assert_eq!(count(&browser, &by_testid("gossip-tree")).await, 0);

    click(&browser, "gossip-write").await;
    fill(&browser, &by_testid("gossip-write-key"), "db/password").await;
    let keys: Value = serde_json::from_str(&run("keys --json")).expect("the output is JSON");
    assert_eq!(keys["keys"], json!([]));
    click(&browser, "gossip-send").await;
    wait_for_row(
        &browser,
        "[data-testid=gossip-latest][aria-busy=false]",
        &["Reached 2 of 2 nodes in 1 hop"],
    )
    .await;
    wait_for_values(&browser, &["••••••"; 2]).await;
    assert_eq!(run("get db/password"), "hello");
    with_axe(&browser).await;
    check(&browser, "gossip-own").await;
    click(&browser, "gossip-configure").await;
    wait_for_element(&browser, &by_testid("live-config-apply")).await;
    browser.assert_quiet_console().await;

    let reader = browser.into_next().await;
    reader.open(&run("dashboard --role read")).await;
    open_tab(&reader, "gossip").await;
    wait_for_values(&reader, &["••••••"; 2]).await;
    assert_eq!(count(&reader, "[data-testid=gossip] button").await, 0);
    std::fs::remove_dir_all(directory).expect("failed to remove the directory");
}
