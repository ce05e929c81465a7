//! The preset that compares a plain write with a rollout.

use super::page::{by_testid, click, lab_as, moment, rounds, set};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, Viewport};

async fn wait_for_text(browser: &Browser, testid: &str, part: &str) {
    browser.text(&by_testid(testid), |text| text.replace('\n', " ").contains(part)).await;
}

#[tokio::test]
async fn bad_rollout_breaks_one_machine_and_partition_stalls_a_good_one() {
    // With reduced motion, the preset does not start to play.
    let (browser, _server) = lab_as(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    set(&browser, "preset", "rollout").await;
    wait_for_text(&browser, "source-facts", "12 nodes").await;
    rounds(&browser, 4).await;
    wait_for_text(&browser, "hint", "12 of 12 machines broken").await;
    rounds(&browser, 10).await;
    wait_for_text(&browser, "service-changes", "Write of “bad 2” broke 12").await;
    wait_for_text(&browser, "service-changes", "Rollout of “bad 4” broke 1 ").await;

    click(&browser, "try-cut").await;
    wait_for_text(&browser, "status-chip", "Partitioned").await;
    click(&browser, "play").await;
    rounds(&browser, 21).await;
    wait_for_text(&browser, "hint", "0 of 12 machines broken. The rollout missed its deadline.").await;
    moment(&browser, 30.0).await;
    wait_for_text(&browser, "hint", "Wave 3 of 3 is waiting for n06.").await;
    with_axe(&browser).await;
    check(&browser, "lab-rollout").await;
    click(&browser, "write-bad").await;
    wait_for_text(&browser, "hint", "6 of 12 machines broken").await;
    browser.assert_quiet_console().await;
}
