//! The pictures of the Gossip tab, on the native nodes of the shop demo.

use crate::{open, save_page, wait_for};
use rumormill_e2e::{Browser, Cluster, Viewport};

const VIEWPORT: Viewport = Viewport { height: 620, ..Viewport::DESKTOP };

async fn open_topic(topic: &str) -> (Cluster, Browser) {
    let cluster = Cluster::demo(5, &["--scenario", "shop"]).await;
    let browser = open(&format!("{}#/live?topic={topic}", cluster.url(0)), VIEWPORT).await;
    wait_for(&browser, "[data-member=n5][data-condition=running]").await;
    (cluster, browser)
}

async fn press(browser: &Browser, name: &str) {
    browser.click(&format!("[data-testid=gossip-{name}]:not([aria-disabled])")).await;
}

#[tokio::test]
async fn bucket() {
    let (_cluster, browser) = open_topic("bucket").await;
    press(&browser, "bucket").await;
    wait_for(&browser, "[data-testid=gossip-bucket][aria-pressed=true]").await;
    press(&browser, "write").await;
    wait_for(&browser, "[data-condition=throttled]").await;
    save_page(&browser, "gossip-bucket").await;
}

#[tokio::test]
async fn health() {
    let (_cluster, browser) = open_topic("health").await;
    press(&browser, "crash-one").await;
    wait_for(&browser, "[data-condition=down]").await;
    browser.slow_text("[data-testid=gossip]", |text| text.matches("n2 is down").count() == 4).await;
    save_page(&browser, "gossip-health").await;
}

#[tokio::test]
async fn partition() {
    let (_cluster, browser) = open_topic("counter").await;
    press(&browser, "split").await;
    press(&browser, "count").await;
    for node in ["n4", "n5"] {
        wait_for(&browser, &format!("[data-member={node}][data-condition='cut off']")).await;
    }
    save_page(&browser, "gossip-partition").await;
}
