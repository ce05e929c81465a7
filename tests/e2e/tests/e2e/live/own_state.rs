//! The dashboard of replicas, which have an application's own state and no store.

use super::page::{connect_to, count, wait_for_connected_node, wait_for_state, wait_for_text};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, FileServer, settings};
use rumormill_replica::trust::Key;
use rumormill_replica::{Replica, Text};

async fn start_replicas() -> Vec<Replica<Text>> {
    let key = Key::random();
    let mut replicas: Vec<Replica<Text>> = Vec::new();
    for name in ["a", "b", "c"] {
        let mut builder = Replica::builder("text-v1", |writer| Text::new(writer.node, writer.generation))
            .name(name)
            .listen("127.0.0.1:0")
            .keys(key.clone())
            .describe(|text| text.value().to_owned());
        if let Some(first) = replicas.first() {
            builder = builder.join(first.url());
        }
        replicas.push(builder.start().await.expect("the replica starts"));
    }
    replicas
}

async fn wait_for_page_text(browser: &Browser, wanted: &str) {
    wait_for_text(browser, "live", &[wanted]).await;
}

#[tokio::test]
async fn page_shows_a_change_and_a_failure_without_the_tabs_of_a_store() {
    let replicas = start_replicas().await;
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live?tab=keys", server.url())).await;
    connect_to(&browser, &replicas[0].local_addr().to_string()).await;
    wait_for_state(&browser, "sign-in").await;
    wait_for_text(&browser, "live-hint-application", &["Replica::dashboard_url"]).await;
    connect_to(&browser, &replicas[0].dashboard_url()).await;
    wait_for_connected_node(&browser, "a").await;
    wait_for_page_text(&browser, "All 3 nodes have the same state").await;
    wait_for_text(&browser, "state-kind", &["text-v1"]).await;
    assert_eq!(count(&browser, ".live-tab-link").await, 1);
    assert_eq!(count(&browser, "[data-testid=live-share], [data-testid=live-write-send]").await, 0);

    let set = |text: &mut Text, now| text.set("<b>bold</b>", now).expect("a short text");
    replicas[2].write(set).await.expect("the replica is running");
    browser.text("[data-testid=state-list]", |text| text.matches("<b>bold</b>").count() == 3).await;
    with_axe(&browser).await;
    check(&browser, "live-own-state").await;

    replicas[1].shutdown_now().await;
    wait_for_page_text(&browser, "2 of 3 nodes report this state").await;
    wait_for_page_text(&browser, "b is down").await;
}

#[tokio::test]
async fn link_of_a_replica_opens_its_own_page_which_survives_a_reload() {
    let replicas = start_replicas().await;
    let browser = Browser::start().await;
    browser.open(&replicas[1].dashboard_url()).await;
    wait_for_page_text(&browser, "All 3 nodes have the same state").await;
    browser.reload().await;
    wait_for_connected_node(&browser, "b").await;
    wait_for_page_text(&browser, "All 3 nodes have the same state").await;
    browser.assert_quiet_console().await;
}
