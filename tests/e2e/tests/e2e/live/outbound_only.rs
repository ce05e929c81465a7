//! Live shows outbound-only nodes.

use super::page::{QUICK, open_tab, wait_for_connected_node, wait_for_row};
use crate::lab::page::by_testid;
use rumormill_e2e::{Browser, Cluster, Server, free_address};

#[tokio::test]
async fn outbound_only_node_shows_its_hubs_and_its_failure_is_an_incident() {
    let cluster = Cluster::demo(2, &QUICK).await;
    let seed = cluster.url(0);
    let arguments = ["--insecure", "--name", "site", "--outbound-only", "--join", &seed];
    let site = Server::node(&free_address(), &[&arguments, &QUICK[1..]].concat()).await;
    let browser = Browser::start().await;
    browser.open(&seed).await;
    wait_for_connected_node(&browser, "n1").await;
    open_tab(&browser, "nodes").await;
    let row = wait_for_row(&browser, "tbody", &["site", "outbound-only via n1, n2"]).await;
    assert!(!row.contains("rumormill.outbound-only"), "{row}");
    browser.screenshot("live-outbound-only").await;

    drop(site);
    browser.text(&by_testid("status-chip"), |text| text.starts_with("site is down")).await;
}
