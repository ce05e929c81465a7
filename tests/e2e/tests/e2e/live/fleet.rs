//! The picture of a large fleet.

use super::deployments::{MOCK_INVENTORY, mock_machine};
use super::page::{
    PATIENT, choose, count, fill, open_tab, put, register, texts, wait_for_count, wait_for_element,
    wait_for_member_count, wait_for_tab, wait_for_text,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, check_layout, with_axe};
use rumormill_e2e::{Browser, Cluster, Guard, settings, shell, temp_dir, until};
use rumormill_testkit::testing::free_ports;
use serde_json::json;
use std::fs;
use std::net::TcpStream;
use std::time::Duration;

/// Maximum time from a fault to its tile.
const LIMIT: Duration = Duration::from_secs(90);

#[tokio::test]
async fn tiles_show_health_drift_and_absence_and_their_commands_repair_them() {
    let cluster = Cluster::with_key(14, &[&PATIENT[..], &["--processes"]].concat()).await;
    wait_for_member_count(&cluster, "alive", 14).await;
    let temporary = temp_dir();
    let directory = temporary.path();
    fs::create_dir_all(directory.join("source")).unwrap();
    fs::write(directory.join("source/shop.conf"), "pool = 4").unwrap();
    let run = |line: &str| {
        shell(&format!("cd '{}' && RUMORMILL_URL={} {line}", directory.display(), cluster.url(0)))
    };
    register(&cluster, 1, "shop", "up").await;
    register(&cluster, 2, "cart", "down").await;
    run("rumormill deploy apply shop/conf source --service shop --revision v1 --create --force --yes");
    let mut command = settings::node_binary();
    command.args(["sync", "shop/conf", "site", "--service", "shop", "--url", &cluster.url(1)]);
    let sync = Guard::start("sync", command.current_dir(directory));

    let browser = Browser::start().await;
    browser.open(&shell(&format!("rumormill dashboard --role admin --url {}", cluster.url(0)))).await;
    wait_for_text(&browser, "live-fleet", &["14 machines", "v1 (deployed)"]).await;
    assert_eq!(count(&browser, &by_testid("stage-node")).await, 14, "the stage is next to the tiles");
    until("the first installation", LIMIT, async || {
        let inventory = cluster.get(0, "deployments").await?;
        (inventory["deployments"][0]["machines"][0]["state"] == "current").then_some(())
    })
    .await;
    fs::write(directory.join("site/shop.conf"), "edited").unwrap();
    shell(&format!("rumormill leave --url {}", cluster.url(12)));
    for css in [
        "[data-testid=live-tile-n02][data-drift]",
        "[data-testid=live-tile-n03][data-condition=failing]",
        "[data-testid=live-tile-n13][data-condition=absent]",
    ] {
        until(css, LIMIT, async || (count(&browser, css).await == 1).then_some(())).await;
    }
    wait_for_count(&browser, ".live-tile[data-condition=healthy]:not([data-drift])", 11).await;
    select(&browser, "n13", &["has left"]).await;
    run(&remedy(&browser).await);
    select(&browser, "n03", &["cart is down: check is down"]).await;
    select(&browser, "n02", &["shop/conf: modified"]).await;
    with_axe(&browser).await;
    check(&browser, "live-fleet").await;

    run(&format!("{} --force --yes", remedy(&browser).await.replace("SOURCE_DIR", "source")));
    until("the drift to end", LIMIT, async || (count(&browser, "[data-drift]").await == 0).then_some(()))
        .await;
    browser.slow_text(&by_testid("live-fleet"), |text| text.contains("13 machines")).await;

    click(&browser, "live-to-topology").await;
    wait_for_tab(&browser, "gossip").await;
    drop(sync);
}

#[tokio::test]
async fn thousand_machines_have_labelled_tiles_with_their_problems_first() {
    let browser = Browser::start().await;
    let cluster = Cluster::demo(1, &[]).await;
    browser.open(&cluster.url(0)).await;
    let machines: Vec<_> = (1..=1_000).map(mock_machine).collect();
    let deployment = json!({ "key": "shop/conf", "is_bundle": true, "revision": "v2", "machines": machines });
    browser.script(MOCK_INVENTORY, vec![json!(200), json!({ "deployments": [deployment] })]).await;
    put(&cluster, 0, "shop/conf", json!(1)).await;
    wait_for_count(&browser, ".live-tile", 1_001).await;
    assert_eq!(texts(&browser, ".live-tile").await[..3], ["site-150", "site-300", "site-20"]);
    let clipped = "return [...document.querySelectorAll('.live-tile span')].filter(e => e.scrollWidth > e.clientWidth).length";
    assert_eq!(browser.script(clipped, vec![]).await, json!(0));
    let height = "return document.querySelector('[data-testid=live-fleet]').offsetHeight < innerHeight";
    assert_eq!(browser.script(height, vec![]).await, json!(true), "all groups fit on one screen");
    check_layout(&browser, "live-fleet-large").await;
}

#[tokio::test]
async fn ten_thousand_leaves_are_summarised() {
    let browser = Browser::start().await;
    let cluster = Cluster::demo(1, &[]).await;
    browser.open(&cluster.url(0)).await;
    let mut machines = Vec::new();
    for number in (1..=60).chain([150]) {
        let mut machine = mock_machine(number);
        machine["is_leaf"] = json!(true);
        machine["similar"] = json!(if number == 60 { 9_939 } else { 0 });
        machines.push(machine);
    }
    let deployment = json!({ "key": "shop/conf", "is_bundle": true, "revision": "v2", "machines": machines });
    browser.script(MOCK_INVENTORY, vec![json!(200), json!({ "deployments": [deployment] })]).await;
    put(&cluster, 0, "shop/conf", json!(1)).await;
    let parts = ["10,001 machines", "9,989 healthy", "10 absent", "1 drifted", "9,939 more leaves"];
    wait_for_text(&browser, "live-fleet", &parts).await;
    select(&browser, "site-20", &["not connected to a hub"]).await;
    assert_eq!(remedy(&browser).await, "rumormill status");
    check_layout(&browser, "live-fleet-leaves").await;
}

#[tokio::test]
async fn outage_of_leaves_reaches_the_headline_the_tiles_and_the_nodes() {
    let temporary = temp_dir();
    let directory = temporary.path();
    let [hub, first, second] = [(); 3].map(|()| free_ports(1));
    let run = |line: &str| {
        shell(&format!(
            "cd '{}' && export RUMORMILL_URL=http://{hub} RUMORMILL_KEY_FILE=key && {line}",
            directory.display()
        ))
    };
    let start = |line: &str| {
        let mut command = settings::node_binary();
        command.args(line.split(' ')).args(["--key-file", "key"]).env("RUMORMILL_PAGE", settings::dist());
        Guard::start(line, command.current_dir(directory))
    };
    let service = "services: [{name: shop, check: {command: [test, '!', -e, down], interval_ms: 500, timeout_ms: 20000}}]";
    fs::write(directory.join("leaf.yaml"), service).unwrap();
    run("rumormill keygen && rumormill keygen --key-file fleet.key && mkdir source && touch source/conf");
    let mut processes = vec![start(&format!("run --name hub --listen {hub} --fleet-key-file fleet.key"))];
    until("the hub", LIMIT, async || TcpStream::connect(&hub).ok()).await;
    for name in ["till-1", "till-2", "spare"] {
        run(&format!(
            "rumormill leaf add {name} --prefix shop/ --service shop --hub http://{hub} > {name}.leaf"
        ));
    }
    for (name, listen) in [("till-1", &first), ("till-2", &second)] {
        processes.push(start(&format!("run --leaf {name}.leaf --listen {listen} --config leaf.yaml")));
        processes.push(start(&format!("sync shop/conf {name} --service shop --url http://{listen}")));
    }
    run(
        "rumormill deploy apply shop/conf source --service shop --revision v1 --create --soak 1s --no-canaries --wait 2 --yes",
    );

    let browser = Browser::start().await;
    browser.open(&run("rumormill dashboard")).await;
    wait_for_text(&browser, "stage-headline", &["No failures"]).await;
    run("touch down");
    wait_for_text(&browser, "live-open-incidents", &["shop is down on 2 of 2 online leaves", "critical"])
        .await;
    wait_for_text(&browser, "status-chip", &["shop is down on leaves"]).await;
    wait_for_text(&browser, "live-figure-instances", &["0 of 2"]).await;
    wait_for_count(&browser, ".live-tile[data-condition=failing]", 2).await;
    with_axe(&browser).await;
    check(&browser, "live-leaves-outage").await;
    assert_eq!(count(&browser, &by_testid("join-command")).await, 0, "a hub with leaves is not alone");

    open_tab(&browser, "services").await;
    wait_for_text(&browser, "live-leaf-services", &["shop"]).await;
    assert_eq!(count(&browser, &by_testid("live-services")).await, 0, "the members have no services to list");

    open_tab(&browser, "nodes").await;
    wait_for_text(&browser, "live-nodes", &["4 nodes", "failing", "never connected"]).await;
    check(&browser, "live-leaves-nodes").await;
    fill(&browser, "[data-testid=live-nodes] input", "till-2").await;
    wait_for_text(&browser, "live-nodes", &["1 node", "till-2", "shop/"]).await;

    run("rm down && rumormill leaf remove till-1");
    browser.open(&run(&format!("rumormill dashboard --url http://{first}"))).await;
    wait_for_text(&browser, "live-open-incidents", &["till-1 is not connected to a hub", "has been removed"])
        .await;
    with_axe(&browser).await;
    check(&browser, "live-leaves-removed").await;
    drop(processes);
}

#[tokio::test]
async fn stalled_deployment_is_shown_with_its_remedy() {
    let browser = Browser::start().await;
    let cluster = Cluster::demo(1, &[]).await;
    browser.open(&cluster.url(0)).await;
    register(&cluster, 0, "shop", "up").await;
    let bundle = json!({
        "bundle": 1, "revision": "v2", "service": "shop", "created_us": 1, "soak_ms": 0, "warm_up_ms": 0, "spread_ms": 0,
        "unchecked": false, "force": false, "digest": "", "archive": "", "max_failures": 1, "admission_spread_ms": 0,
    });
    put(&cluster, 0, "shop/conf", bundle).await;
    let deployment = cluster.get(0, "deployments/shop/conf").await.unwrap();
    let place = json!({ "version": deployment["version"], "stage": "started" });
    for (path, state, place) in [("/silent", "no-consumer", place), ("/waiting", "current", json!(null))] {
        let report = json!({
            "service": "shop", "path": path, "keys": [{"key": "shop/conf"}], "state": state, "place": place,
            "has_fallback": true, "needs_ack": false, "knows_admission": true,
        });
        let (status, body) =
            cluster.send(0, reqwest::Method::PUT, "inventory", &json!({ "report": report })).await;
        assert_eq!(status, 200, "{body}");
    }
    let parts = ["shop/conf has stalled", "1 machine waits", "rumormill deploy resume --stalled shop/conf"];
    wait_for_text(&browser, "live-open-incidents", &parts).await;
    with_axe(&browser).await;
    check(&browser, "live-stalled").await;
}

#[tokio::test]
async fn tile_shows_the_warnings_of_its_machine() {
    let browser = Browser::start().await;
    let cluster = Cluster::demo(1, &[]).await;
    browser.open(&cluster.url(0)).await;
    let mut machine = mock_machine(1);
    machine["is_leaf"] = json!(true);
    machine["warnings"] = json!(["another program has added files"]);
    let deployment =
        json!({ "key": "shop/conf", "is_bundle": true, "revision": "v2", "machines": [machine] });
    browser.script(MOCK_INVENTORY, vec![json!(200), json!({ "deployments": [deployment] })]).await;
    put(&cluster, 0, "shop/conf", json!(1)).await;
    wait_for_element(&browser, &by_testid("live-tile-site-1")).await;
    select(&browser, "site-1", &["warning: another program has added files"]).await;
}

async fn select(browser: &Browser, node: &str, causes: &[&str]) {
    choose(browser, &format!("[data-testid=live-tile-{node}] input")).await;
    wait_for_text(browser, "live-tile-details", causes).await;
}

/// Returns the command of the selected tile.
async fn remedy(browser: &Browser) -> String {
    let css = format!("{} {}", by_testid("live-tile-details"), by_testid("live-remedy"));
    wait_for_element(browser, &css).await;
    texts(browser, &css).await.remove(0)
}
