//! The stage shows what the nodes' own APIs report.

use super::page::{
    LIMIT, PATIENT, choose, count, fill, open_tab, wait_for_all_nodes, wait_for_count, wait_for_element,
    wait_for_member_count, wait_for_row, wait_for_script, wait_for_text,
};
use crate::lab::page::{ENTER, ESCAPE, RIGHT, by_testid, click, press};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{
    Browser, Cluster, FileServer, Guard, Server, Viewport, free_address, settings, shell, temp_dir, until,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Records each dot, each note and each state of the nodes that the stage shows, and each sample that the page requests.
const RECORD: &str = "window.seen = { dots: new Set(), notes: new Set(), labels: [], sampleCount: 0 };
    new MutationObserver(() => {
        const dots = document.querySelector('[data-testid=stage-canvas]')?.dataset.dots;
        dots?.split(' ').filter(Boolean).forEach((dot) => seen.dots.add(dot));
        document.querySelectorAll('[data-testid=stage-note]').forEach((note) => seen.notes.add(note.textContent));
        const labels = [...document.querySelectorAll('[data-testid=stage-node]')].map((node) => node.dataset.label || '-').join(' ');
        if (labels !== seen.labels.at(-1)) seen.labels.push(labels);
    }).observe(document.body, { childList: true, subtree: true, attributes: true, characterData: true });
    const send = WebSocket.prototype.send;
    WebSocket.prototype.send = function (text) {
        seen.sampleCount += String(text).includes('\"sample\"');
        send.call(this, text);
    };";

const SETTLED: &str = "[data-testid=gossip-stage][data-playing=false]";

/// Starts a demo, and opens the link that it prints.
async fn open_demo(nodes: u16, arguments: &[&str]) -> (Cluster, Browser) {
    let browser = Browser::start().await;
    let cluster = Cluster::with_key(nodes, arguments).await;
    let link = cluster.printed("Dashboard: ").await;
    wait_for_member_count(&cluster, "alive", nodes).await;
    browser.open(&link).await;
    browser.script(RECORD, vec![]).await;
    (cluster, browser)
}

/// Returns a list that [`RECORD`] has collected.
async fn seen(browser: &Browser, list: &str) -> Vec<String> {
    serde_json::from_value(browser.script(&format!("return [...seen.{list}]"), vec![]).await)
        .expect("a list of strings")
}

/// Clicks a control as soon as it is active. One script does both, so the control cannot become inactive in between.
async fn press_button(browser: &Browser, name: &str) {
    let script = format!(
        "const it = document.querySelector('[data-testid=gossip-{name}]:not([aria-disabled])'); it?.click(); return !!it"
    );
    wait_for_script(browser, &script, json!(true)).await;
}

async fn open_topic(browser: &Browser, topic: &str) {
    click(browser, &format!("gossip-topic-{topic}")).await;
    wait_for_element(browser, &format!("li[data-testid=gossip-topic-{topic}]")).await;
}

/// Waits until the stage has stopped playing, and its text contains all `parts`.
async fn wait_for_result(browser: &Browser, parts: &[&str]) {
    wait_for_row(browser, &format!("{SETTLED} .stage-title"), parts).await;
}

async fn wait_for_labels(browser: &Browser, expected: &[&str]) {
    let labels =
        "return [...document.querySelectorAll('[data-testid=stage-node]')].map((node) => node.dataset.label)";
    wait_for_script(browser, labels, json!(expected)).await;
}

/// Opens the menu of a node with the keyboard. Nodes are numbered from 0.
async fn open_menu(browser: &Browser, node: u16) {
    browser.script("document.getElementById('stage-canvas').focus()", vec![]).await;
    press(browser, ESCAPE).await;
    for _ in 0..=node {
        press(browser, RIGHT).await;
    }
    press(browser, ENTER).await;
    wait_for_element(browser, &by_testid("stage-details")).await;
}

async fn read_list(cluster: &Cluster, node: u16, path: &str, pointer: &str) -> Vec<Value> {
    let response = cluster.get(node, path).await.expect("the request failed");
    response.pointer(pointer).and_then(Value::as_array).expect("a list").clone()
}

/// Checks the trail of the latest write against each node's record of it.
async fn assert_route_is_recorded(browser: &Browser, cluster: &Cluster) {
    let mut senders = json!({});
    for node in 0..cluster.nodes() {
        let facts = read_list(cluster, node, "trace/facts", "/records").await;
        let record = facts.iter().rfind(|record| record["fact"]["changed"]["key"] == "demo/rumor");
        let record = record.expect("the node has the write");
        senders[format!("n{}", node + 1)] = record["fact"]["changed"]["from"].clone();
    }
    let shown = "return Object.fromEntries([...document.querySelectorAll('[data-testid=stage-node]')]
        .map(({ dataset }) => [dataset.member, dataset.from ?? null]))";
    wait_for_script(browser, shown, senders).await;
}

/// Checks that a node has a trace record or a fact for each dot so far.
async fn assert_dots_are_recorded(browser: &Browser, cluster: &Cluster) {
    let dots = seen(browser, "dots").await;
    assert!(dots.iter().any(|dot| dot.starts_with("write")), "{dots:?}");
    let mut recorded = BTreeSet::new();
    for node in 0..cluster.nodes() {
        let name = format!("n{}", node + 1);
        for record in read_list(cluster, node, "trace", "").await {
            let event = &record["event"]["node"];
            recorded.extend(
                event["sent"]["to"].as_str().map(|to| format!("routine,{name},{to},{}", record["at"])),
            );
            recorded.extend(
                event["received"]["from"]
                    .as_str()
                    .map(|from| format!("routine,{from},{name},{}", record["at"])),
            );
        }
        for record in read_list(cluster, node, "trace/facts", "/records").await {
            let sender = record["fact"]["changed"]["from"].as_str();
            recorded.extend(sender.map(|from| format!("write,{from},{name},{}", record["at"])));
        }
    }
    let invented: Vec<&String> = dots.iter().filter(|dot| !recorded.contains(*dot)).collect();
    assert_eq!(invented, Vec::<&String>::new());
}

async fn wait_for_routine_gossip_of_all_nodes(browser: &Browser, node_count: u16) {
    let senders = "return new Set([...seen.dots].filter((dot) => dot.startsWith('routine')).map((dot) => dot.split(',')[1])).size";
    wait_for_script(browser, senders, json!(node_count)).await;
}

#[tokio::test]
async fn demo_plays_without_a_click_and_every_dot_has_a_record() {
    let (cluster, browser) = open_demo(5, &PATIENT).await;
    wait_for_routine_gossip_of_all_nodes(&browser, 5).await;
    wait_for_result(&browser, &["All 5 nodes in", "Random gossip", "from n1"]).await;
    assert_route_is_recorded(&browser, &cluster).await;

    choose(&browser, &by_testid("gossip-strategy-tree")).await;
    open_menu(&browser, 2).await;
    click(&browser, "stage-write").await;
    wait_for_result(&browser, &["All 5 nodes in", "Binary tree", "from n3"]).await;
    assert_route_is_recorded(&browser, &cluster).await;

    open_topic(&browser, "config").await;
    press_button(&browser, "compete").await;
    wait_for_result(&browser, &["B wins on all 5 nodes"]).await;
    let labels = seen(&browser, "labels").await;
    assert!(labels.iter().any(|labels| labels == "A A A B B"), "{labels:?}");
    wait_for_all_nodes(&cluster, "keys/demo%2Fmode", "value", json!("B")).await;
    assert_dots_are_recorded(&browser, &cluster).await;
    with_axe(&browser).await;
    check(&browser, "gossip-config").await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn race_and_burst_leave_the_settings_as_they_were() {
    let (cluster, browser) = open_demo(5, &["--scenario", "shop"]).await;
    let settings = cluster.get(0, "config").await.expect("the request failed");
    open_tab(&browser, "gossip").await;
    wait_for_result(&browser, &["All 5 nodes in"]).await;
    press_button(&browser, "race").await;
    wait_for_count(&browser, "[data-testid=gossip-race-view][data-playing=false] circle", 15).await;
    let is_in_order =
        "return [...document.querySelectorAll('.race-lane circle[data-from]')].every((child) => {
        const parent = child.parentNode.querySelector(`[data-member=${child.dataset.from}]`);
        return parseFloat(parent.getAttribute('cx')) <= parseFloat(child.getAttribute('cx'));
    })";
    assert_eq!(browser.script(is_in_order, vec![]).await, true);
    with_axe(&browser).await;
    check(&browser, "gossip-race").await;
    open_tab(&browser, "nodes").await;
    open_tab(&browser, "gossip").await;
    wait_for_element(&browser, "[data-testid=gossip-race]:not([aria-disabled])").await;
    assert_eq!(
        count(&browser, &by_testid("gossip-race-view")).await,
        0,
        "an old race must not hide the cluster"
    );

    open_topic(&browser, "bucket").await;
    press_button(&browser, "burst").await;
    wait_for_row(&browser, "[data-member=n1]", &["of 4 tokens"]).await;
    browser.assert_quiet_console().await;
    browser.open("about:blank").await;
    wait_for_all_nodes(&cluster, "keys/demo%2Fburst", "value", json!(9)).await;
    for setting in ["strategy", "limiter", "interval_us"] {
        wait_for_all_nodes(&cluster, "config", setting, settings[setting].clone()).await;
    }
    let status = cluster.get(0, "status").await.expect("the request failed");
    assert!(status["totals"]["throttled"].as_u64() > Some(0), "{status}");
}

#[tokio::test]
async fn scenario_opens_its_topic_and_the_visitor_crashes_and_restarts_a_node() {
    let (cluster, browser) = open_demo(3, &["--scenario", "counter"]).await;
    wait_for_labels(&browser, &["300"; 3]).await;
    press_button(&browser, "count").await;
    wait_for_result(&browser, &["The sum is 303 on all 3 nodes", "After 3 more increments"]).await;
    wait_for_all_nodes(&cluster, "counters/demo%2Fhits", "value", json!(303)).await;

    open_topic(&browser, "health").await;
    open_menu(&browser, 0).await;
    assert_eq!(count(&browser, &by_testid("stage-crash")).await, 0, "the connected node cannot crash");
    with_axe(&browser).await;
    check(&browser, "gossip-menu").await;
    open_menu(&browser, 1).await;
    click(&browser, "stage-crash").await;
    wait_for_result(&browser, &["All 2 peers know that n2 is down"]).await;
    wait_for_element(&browser, "[data-member=n2][data-look=down]").await;
    assert_eq!(cluster.get(1, "status").await, None);
    check(&browser, "gossip-health").await;
    open_menu(&browser, 1).await;
    click(&browser, "stage-restart").await;
    wait_for_result(&browser, &["All 3 nodes are running"]).await;
    browser.assert_quiet_console().await;
}

/// Returns `true` if the canvas has changed in 30 frames.
async fn is_moving(browser: &Browser) -> bool {
    let script = "const done = arguments[0];
        const canvas = document.getElementById('stage-canvas');
        const before = canvas.toDataURL();
        const wait = (frames) => frames ? requestAnimationFrame(() => wait(frames - 1)) : done(canvas.toDataURL() !== before);
        wait(30);";
    browser.client().execute_async(script, vec![]).await.expect("the script failed") == true
}

#[tokio::test]
async fn demo_in_the_tab_shows_results_without_motion_and_both_sides_of_a_split() {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.viewport(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    browser.open(&server.url()).await;
    browser.script(RECORD, vec![]).await;
    click(&browser, "more").await;
    click(&browser, "more-demo").await;
    open_tab(&browser, "gossip").await;
    wait_for_result(&browser, &["All 5 nodes in"]).await;
    assert_eq!(count(&browser, "[data-testid=stage-node][data-from]").await, 4);
    assert!(!is_moving(&browser).await);

    open_topic(&browser, "counter").await;
    press_button(&browser, "split").await;
    wait_for_element(&browser, &by_testid("gossip-heal")).await;
    press_button(&browser, "count").await;
    wait_for_labels(&browser, &["3", "3", "3", "2", "2"]).await;
    press_button(&browser, "heal").await;
    wait_for_labels(&browser, &["5"; 5]).await;
    assert_eq!(seen(&browser, "dots").await, Vec::<String>::new());
    assert_eq!(seen(&browser, "notes").await, Vec::<String>::new());
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn processes_keep_their_switches_and_a_hidden_page_requests_no_traces() {
    let (cluster, browser) = open_demo(3, &[&["--processes"], &PATIENT[..]].concat()).await;
    wait_for_routine_gossip_of_all_nodes(&browser, 3).await;
    press_button(&browser, "tree").await;
    wait_for_element(&browser, "[data-testid=gossip-tree][aria-pressed=true]").await;
    press_button(&browser, "write").await;
    wait_for_result(&browser, &["All 3 nodes in", "Binary tree"]).await;
    assert_route_is_recorded(&browser, &cluster).await;
    wait_for_all_nodes(&cluster, "config", "strategy", json!("tree")).await;
    assert_eq!(count(&browser, &by_testid("gossip-split")).await, 0);

    until("the stage to move", LIMIT, async || is_moving(&browser).await.then_some(())).await;
    click(&browser, "stage-pause").await;
    wait_for_text(&browser, "stage-pause", &["Resume"]).await;
    assert!(!is_moving(&browser).await);

    let hide = "Object.defineProperty(document, 'hidden', { value: true, configurable: true }); seen.sampleCount = 0";
    browser.script(hide, vec![]).await;
    // A visible page would have sampled each node several times in that time.
    let uptime_ms =
        async || cluster.get(0, "status").await.expect("the request failed")["uptime_ms"].as_u64();
    let start_ms = uptime_ms().await.expect("a number");
    until("two seconds to pass", LIMIT, async || (uptime_ms().await > Some(start_ms + 2_000)).then_some(()))
        .await;
    assert_eq!(browser.script("return seen.sampleCount", vec![]).await, 0);
    browser.script("delete document.hidden", vec![]).await;
    wait_for_script(&browser, "return seen.sampleCount > 0", json!(true)).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn own_cluster_changes_only_through_dialogs_and_masks_secrets() {
    let temporary = temp_dir();
    let directory = temporary.path();
    let key_file = directory.join("key").display().to_string();
    shell(&format!("rumormill keygen --key-file '{key_file}'"));
    let node = Server::node(&free_address(), &["--name", "first", "--key-file", &key_file]).await;
    let run =
        |command: &str| shell(&format!("rumormill {command} --key-file '{key_file}' --url {}", node.url()));
    let browser = Browser::start().await;
    browser.open(&run("dashboard --role admin")).await;
    browser.script(RECORD, vec![]).await;
    let join = wait_for_text(&browser, "join-command", &["rumormill run"]).await;
    let _second = Guard::start(
        "the second node",
        settings::node_binary().args(join.split(' ').skip(1)).env("RUMORMILL_KEY_FILE", &key_file),
    );
    wait_for_routine_gossip_of_all_nodes(&browser, 2).await;
    assert_eq!(
        browser.script("return seen.sampleCount", vec![]).await,
        0,
        "Overview makes no other node trace"
    );
    open_tab(&browser, "gossip").await;
    wait_for_text(&browser, "stage-headline", &["2 nodes are gossiping"]).await;
    assert_eq!(count(&browser, "[data-testid=gossip-tree], [data-testid=gossip-race]").await, 0);
    open_menu(&browser, 1).await;
    assert_eq!(count(&browser, "[role=menuitem]").await, 1, "only a demo's nodes write and crash");
    press(&browser, ESCAPE).await;

    with_axe(&browser).await;
    run("set limit 600 --ttl 1h");
    click(&browser, "gossip-write").await;
    fill(&browser, &by_testid("gossip-write-key"), " limit ").await;
    wait_for_text(&browser, "gossip-dialog", &["600", "cannot be undone", "keeps the TTL"]).await;
    check(&browser, "gossip-write-ttl").await;
    click(&browser, "gossip-send").await;
    wait_for_count(&browser, &by_testid("gossip-dialog"), 0).await;
    until("the write", LIMIT, async || (run("get limit") == "hello").then_some(())).await;
    let entry: Value = serde_json::from_str(&run("get limit --json")).expect("the output is JSON");
    assert!(entry["expires_us"].is_u64(), "{entry}");
    run("del limit");

    click(&browser, "gossip-write").await;
    fill(&browser, &by_testid("gossip-write-key"), "db/password").await;
    let keys: Value = serde_json::from_str(&run("keys --json")).expect("the output is JSON");
    assert_eq!(keys["keys"], json!([]));
    click(&browser, "gossip-send").await;
    wait_for_result(&browser, &["Both nodes in", "1 hop from first"]).await;
    wait_for_row(&browser, "[data-member=second]", &["from first", "value ••••••"]).await;
    assert_eq!(run("get db/password"), "hello");
    check(&browser, "gossip-own").await;
    click(&browser, "gossip-configure").await;
    wait_for_element(&browser, &by_testid("live-config-apply")).await;
    browser.assert_quiet_console().await;

    let reader = browser.into_next().await;
    reader.open(&run("dashboard --role read")).await;
    open_tab(&reader, "gossip").await;
    wait_for_row(&reader, "[data-member=second]", &["from first", "value ••••••"]).await;
    assert_eq!(count(&reader, ".gossip-side button").await, 0);
}
