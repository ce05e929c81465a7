//! Audience mode (`demo --room`), in which phones join the cluster with a restricted token.

use super::page::{count, texts, wait_for_count, wait_for_element, wait_for_text};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use reqwest::{Client, Method};
use rumormill_e2e::{Browser, Cluster, Viewport, shell};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const PHONE_COUNT: usize = 12;

async fn start_room() -> Cluster {
    Cluster::with_key(3, &["--room", "127.0.0.1:0"]).await
}

async fn wait_for_title(screen: &Browser, parts: &[&str]) {
    screen.slow_text(".stage-title", |text| parts.iter().all(|part| text.contains(part))).await;
}

#[tokio::test]
async fn projected_page_shows_twelve_phones_receive_a_rumor_also_after_sleeping() {
    let cluster = start_room().await;
    let screen = Browser::start().await;
    // Without motion, the page leaves the cores to the phones.
    screen.viewport(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    screen.open(&cluster.printed("Dashboard: ").await).await;
    wait_for_element(&screen, &by_testid("room-code")).await;
    let link = screen.script("return document.querySelector('[data-testid=room-code]').href", vec![]).await;
    assert_eq!(link, cluster.printed("Room: ").await);
    let link = link.as_str().expect("a link");

    let phones = Browser::start().await;
    let mut tabs = Vec::new();
    let mut names = Vec::new();
    phones.open(link.split_once('#').expect("a token").0).await;
    phones
        .slow_text("body", |text| text.contains("Not a dashboard") && text.contains("scan its QR code"))
        .await;
    for _ in 0..PHONE_COUNT {
        tabs.push(phones.open_in_new_tab(link).await);
        names.push(phones.slow_text(&by_testid("room-name"), |name| !name.is_empty()).await);
    }
    assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), PHONE_COUNT);
    wait_for_title(&screen, &["3 nodes and 12 phones"]).await;

    let starter = &names[PHONE_COUNT - 1];
    click(&phones, "room-rumor-0").await;
    wait_for_text(&phones, "room", &["The exam is cancelled", "You started it"]).await;
    wait_for_title(
        &screen,
        &["12 of 12 phones have heard it", &format!("“The exam is cancelled”, from {starter}")],
    )
    .await;
    wait_for_count(
        &screen,
        "[data-testid=stage-node][data-look=filled][data-from]",
        3 + PHONE_COUNT as u64 - 1,
    )
    .await;
    assert_eq!(count(&screen, &format!("[data-member={starter}][data-from]")).await, 0);
    with_axe(&screen).await;
    check(&screen, "room-screen").await;

    phones.switch_to(&tabs[0]).await;
    wait_for_text(&phones, "room", &["The exam is cancelled", &format!("{starter} started it")]).await;
    with_axe(&phones).await;
    check(&phones, "room").await;
    phones.devtools("Page.setWebLifecycleState", json!({ "state": "frozen" })).await;
    phones.switch_to(&tabs[1]).await;
    click(&phones, "room-rumor-1").await;
    wait_for_title(&screen, &["11 of 11 phones have heard it", "cake"]).await;
    assert!(!texts(&screen, &by_testid("stage-node")).await.concat().contains(&names[0]));

    phones.switch_to(&tabs[0]).await;
    phones.devtools("Page.setWebLifecycleState", json!({ "state": "active" })).await;
    wait_for_title(&screen, &["12 of 12 phones have heard it", "cake"]).await;
    wait_for_text(&phones, "room", &["cake", &format!("{} started it", names[1])]).await;
}

/// The phones use a host name, so their origin is not secure, as in a real room.
#[tokio::test]
async fn phones_that_join_or_reload_during_a_split_stay_on_their_side() {
    let cluster = start_room().await;
    let screen = Browser::start().await;
    screen.viewport(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    screen.open(&cluster.printed("Dashboard: ").await).await;
    screen.click("[data-testid=gossip-split]:not([aria-disabled])").await;
    wait_for_element(&screen, &by_testid("gossip-heal")).await;

    let link = cluster.printed("Room: ").await.replace("127.0.0.1", "room.example");
    let phones = Browser::start().await;
    let mut tabs = Vec::new();
    for name in ["Fig", "Otter", "Nova"] {
        tabs.push(phones.open_in_new_tab(&link).await);
        phones.slow_text(&by_testid("room-name"), |shown| shown == name).await;
    }
    assert_eq!(phones.script("return isSecureContext", vec![]).await, false);
    wait_for_title(&screen, &["3 nodes and 3 phones"]).await;
    click(&phones, "room-rumor-0").await;
    wait_for_title(&screen, &["1 of 3 phones has heard it", "from Nova"]).await;
    for _ in 0..2 {
        phones.reload().await;
        wait_for_text(&phones, "room", &["You are Nova, connected to n3", "The exam is cancelled"]).await;
    }

    phones.switch_to(&tabs[1]).await;
    click(&phones, "room-rumor-1").await;
    phones.switch_to(&tabs[0]).await;
    wait_for_text(&phones, "room", &["cake"]).await;
    phones.reload().await;
    wait_for_text(&phones, "room", &["You are Fig", "cake"]).await;
    wait_for_title(&screen, &["2 of 3 phones have heard it", "cake"]).await;
    wait_for_count(
        &screen,
        ":is([data-member=Nova], [data-member=n3])[data-look=hollow]:not([data-from])",
        2,
    )
    .await;
    screen.screenshot("room-split").await;

    click(&screen, "gossip-heal").await;
    wait_for_title(&screen, &["3 of 3 phones have heard it"]).await;
    screen.click(".gossip-foot .live-more").await;
    screen.click("[data-testid=gossip-write]:not([aria-disabled])").await;
    wait_for_title(&screen, &["All 3 nodes"]).await;
    wait_for_text(&screen, "status-chip", &["3 real nodes"]).await;
}

#[tokio::test]
async fn phone_moves_to_a_running_node_once_both_of_its_own_have_crashed() {
    let cluster = start_room().await;
    let phone = Browser::start().await;
    phone.open(&cluster.printed("Room: ").await).await;
    phone.slow_text(&by_testid("room-name"), |name| name == "Fig").await;
    for node in ["n1", "n2"] {
        let (status, body) =
            cluster.send(2, Method::POST, &format!("demo/stop?node={node}"), &json!({})).await;
        assert!(status < 300, "{body}");
    }
    phone.slow_text(&by_testid("room"), |text| text.contains("You are Fig, connected to n3")).await;
}

#[tokio::test]
async fn token_of_a_room_grants_nothing_else_and_a_report_needs_a_badge() {
    let cluster = start_room().await;
    let link = cluster.printed("Room: ").await;
    let (room, token) = link.split_once("#room=").expect("a token");
    let send = async |method: Method, url: String, bearer: &str| {
        let request = Client::new().request(method.clone(), url).bearer_auth(bearer);
        let request = if method == Method::POST { request.json(&json!({ "host": "n1" })) } else { request };
        request.send().await.expect("the request failed")
    };
    for path in [
        "api/v1/keys",
        "api/v1/demo/room",
        "metrics",
        "observe",
        "gossip",
        "room/guessed/seat",
        "room/guessed/0/gossip",
        &format!("room/{token}/0/observe"),
        &format!("room/{token}/3/gossip"),
    ] {
        assert_eq!(send(Method::GET, format!("{room}{path}"), token).await.status(), 404, "{path}");
    }
    assert_eq!(send(Method::GET, format!("{}api/v1/keys", cluster.url(0)), token).await.status(), 401);
    let reader = shell("rumormill token --role read");
    assert_eq!(send(Method::GET, format!("{}api/v1/demo/room", cluster.url(0)), &reader).await.status(), 403);

    let seat: Value =
        send(Method::GET, format!("{room}room/{token}/seat"), "").await.json().await.expect("a seat");
    let badge = seat["badge"].as_str().expect("a badge");
    let (name, _) = badge.split_once('.').expect("a proof");
    for (bearer, status) in [(token, 401), (name, 401), (badge, 200)] {
        assert_eq!(send(Method::POST, format!("{room}room/{token}/report"), bearer).await.status(), status);
    }
}
