//! The pictures of the Gossip tab, on native nodes.

use crate::{open, save_page, wait_for};
use rumormill_e2e::{Browser, Cluster, Viewport};
use rumormill_testkit::cluster::use_default_cluster;

const VIEWPORT: Viewport = Viewport { height: 700, ..Viewport::DESKTOP };

async fn open_topic(topic: &str, nodes: u16, arguments: &[&str]) -> (Cluster, Browser) {
    let cluster = Cluster::demo(nodes, arguments).await;
    let browser = open(&format!("{}#/live?topic={topic}", cluster.url(0)), VIEWPORT).await;
    wait_for(&browser, &format!("[data-member=n{nodes}]:not([data-look=unknown])")).await;
    (cluster, browser)
}

async fn press(browser: &Browser, name: &str) {
    let css = format!("[data-testid=gossip-{name}]:not([aria-disabled])");
    wait_for(browser, &css).await;
    // A real click would leave the pointer on the button.
    browser.script("document.querySelector(arguments[0]).click()", vec![css.into()]).await;
}

async fn wait_for_title(browser: &Browser, part: &str) {
    browser.slow_text(".stage-title", |text| text.contains(part)).await;
}

#[tokio::test]
async fn race() {
    use_default_cluster();
    let (_cluster, browser) = open_topic("spread", 15, &[]).await;
    wait_for_title(&browser, "All 15 nodes").await;
    press(&browser, "race").await;
    wait_for_title(&browser, "Random gossip took").await;
    save_page(&browser, "gossip-race").await;
}

#[tokio::test]
async fn bucket() {
    use_default_cluster();
    let (_cluster, browser) = open_topic("bucket", 15, &[]).await;
    press(&browser, "burst").await;
    wait_for(&browser, "[data-member=n02]:is([data-label='1'], [data-label='2'])").await;
    wait_for_title(&browser, "out of tokens").await;
    save_page(&browser, "gossip-bucket").await;
}

#[tokio::test]
async fn health() {
    use_default_cluster();
    let (_cluster, browser) = open_topic("health", 5, &[]).await;
    press(&browser, "crash-one").await;
    wait_for_title(&browser, "All 4 peers know").await;
    save_page(&browser, "gossip-health").await;
}

#[tokio::test]
async fn room() {
    use_default_cluster();
    let cluster = Cluster::with_key(5, &["--room", "127.0.0.1:0"]).await;
    let link = cluster.printed("Room: ").await;
    let phones = open(&cluster.url(0), Viewport::PHONE).await;
    for _ in 0..15 {
        phones.open_in_new_tab(&link).await;
        wait_for(&phones, "[data-testid=room-name]").await;
    }
    let screen = open(&cluster.printed("Dashboard: ").await, Viewport::DESKTOP).await;
    wait_for_title(&screen, "15 phones").await;
    phones.click("[data-testid=room-rumor-0]").await;
    wait_for_title(&screen, "15 of 15").await;
    wait_for(&screen, "[data-playing=false]").await;
    save_page(&screen, "room").await;
}

#[tokio::test]
async fn partition() {
    use_default_cluster();
    let (_cluster, browser) = open_topic("counter", 5, &[]).await;
    press(&browser, "split").await;
    wait_for(&browser, "[data-testid=gossip-heal]").await;
    press(&browser, "count").await;
    wait_for_title(&browser, "3 nodes have 3 and 2 have 2").await;
    save_page(&browser, "gossip-partition").await;
}
