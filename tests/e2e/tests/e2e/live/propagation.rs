//! The measured propagation of a write.

use super::page::{cluster_page, set_in_page, wait_for_member_count, wait_for_row, wait_for_text};
use crate::lab::page::click;

#[tokio::test]
async fn selected_key_shows_how_its_write_reached_each_node() {
    let (cluster, _server, browser) = cluster_page(5).await;
    wait_for_member_count(&cluster, "alive", 5).await;
    let replica = |member: &str| format!("[data-testid=live-replica][data-member={member}]");
    for key in ["config/color", "other"] {
        set_in_page(&browser, key, "teal").await;
        wait_for_text(&browser, "live-replication-summary", &["5 of 5", "this version"]).await;
        wait_for_row(&browser, &replica("n1"), &["written here"]).await;
        for member in ["n2", "n3", "n4", "n5"] {
            let row = wait_for_row(&browser, &replica(member), &["same version", "from n"]).await;
            assert!(row.contains('±') || row.contains("within"), "the delay states its error: {row}");
        }
        wait_for_text(&browser, "live-replica-table", &["from n1"]).await;
    }
    click(&browser, "live-key-graph").await;
    wait_for_text(&browser, "live-caption", &["latest write to other", "from n1"]).await;
    browser.screenshot("live-propagation").await;
    browser.assert_quiet_console().await;
}
