//! The Lab in a real browser: a cluster in the tab, with the shipped worker behind it. What a run does and what the page
//! says of it is tested beside the code of both; here they are one, with a picture, a mouse, fingers and keys.

/// Every view for everyone, and the keyboard.
mod everyone;
/// What someone does who comes for the first time.
mod first_visit;
pub(crate) mod page;
/// Recordings.
mod replay;
/// Links and files.
mod share;
mod story;
/// The Lab on a phone.
mod fingers;

use page::{LIMIT, by_testid, click, clock, lab, moment, number, rounds, set, status, text, view};
use rumormill_e2e::{Browser, BundleCopy, FileServer, until};
use std::fs;

#[tokio::test]
async fn a_cut_parts_the_nodes_a_heal_unites_them_and_who_crashes_is_missed() {
    let (browser, _server) = lab().await;
    set(&browser, "nodes", "0").await;
    browser.text("#nodes-error", |text| text.contains("1 to 1,000 nodes")).await;
    set(&browser, "nodes", "50").await;
    browser.text(&by_testid("source-facts"), |text| text.contains("50 nodes")).await;
    view(&browser, "table").await;
    click(&browser, "select-3").await;
    set(&browser, "write-key", "greeting").await;
    set(&browser, "write-value", "hello").await;
    click(&browser, "write").await;
    browser.text(&by_testid("store"), |text| text.contains("greeting") && text.contains("hello")).await;
    click(&browser, "node-close").await;
    click(&browser, "try-cut").await;
    rounds(&browser, 2).await;
    status(&browser, "Partitioned, 25 of 50 have it").await;
    click(&browser, "try-heal").await;
    rounds(&browser, 2).await;
    status(&browser, "Converged, 50 of 50").await;
    click(&browser, "select-8").await;
    browser.text(&by_testid("inspector"), |text| text.contains("Node n08")).await;
    browser.text(&by_testid("store"), |text| text.contains("hello")).await;

    click(&browser, "node-crash-7").await;
    browser.text(&by_testid("row-7"), |text| text.contains("down")).await;
    set(&browser, "speed", "1").await;
    click(&browser, "play").await;
    browser.text(&by_testid("believed"), |text| text == "49 alive, 1 down").await;
    click(&browser, "node-restart-7").await;
    browser.text(&by_testid("believed"), |text| text == "50 alive").await;
    status(&browser, "Converged, 50 of 50").await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn any_moment_is_a_move_of_the_slider_away_and_acting_there_forks() {
    let (browser, _server) = lab().await;
    view(&browser, "table").await;
    rounds(&browser, 4).await;
    moment(&browser, 0.7).await;
    let then = text(&browser, "covered").await;
    assert!(then.ends_with("of 50") && then != "50 of 50", "on its way: {then}");
    moment(&browser, 0.2).await;
    status(&browser, "No write yet").await;
    moment(&browser, 0.7).await;
    until("the same again", LIMIT, async || (text(&browser, "covered").await == then).then_some(())).await;

    moment(&browser, 3.0).await;
    click(&browser, "node-crash-12").await;
    browser.text(&by_testid("branch-1"), |text| text == "crash n12 at 3.000 s").await;
    browser.text(&by_testid("row-12"), |text| text.contains("down")).await;
    rounds(&browser, 1).await;
    click(&browser, "branch-0").await;
    browser.text(&by_testid("row-12"), |text| text.contains("alive")).await;
    assert_eq!(clock(&browser).await, 4.0, "the same time on the other branch");
    click(&browser, "branch-1").await;
    browser.text(&by_testid("row-12"), |text| text.contains("down")).await;
    assert_eq!(number(&browser, "return document.querySelectorAll('.mark-fork').length").await, 1.0);
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn other_seeds_give_a_band_and_the_unluckiest_opens() {
    let (browser, _server) = lab().await;
    set(&browser, "preset", "tree-against-random").await;
    // What was chosen plays at once, and other seeds wait for that.
    click(&browser, "play").await;
    click(&browser, "open-figures").await;
    click(&browser, "sweep-toggle").await;
    let words = browser.text(&by_testid("sweep-words"), |text| text.starts_with("100 seeds")).await;
    assert!(words.contains("90 % within"), "{words}");
    click(&browser, "sweep-unluckiest").await;
    browser.text(&by_testid("source-facts"), |text| !text.contains("seed 42")).await;
    let words = text(&browser, "sweep-words").await;
    assert!(words.starts_with("100 seeds"), "the band is of the setup, not of the seed: {words}");
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn a_worker_that_cannot_be_loaded_is_said_and_tried_again() {
    let copy = BundleCopy::new();
    let script = copy.file("worker-", ".js");
    let away = copy.folder().join("away");
    fs::rename(&script, &away).expect("it can be moved");
    let server = FileServer::start(copy.folder(), "/");
    let browser = Browser::start().await;
    browser.open(&format!("{}#/lab?view=ring", server.url())).await;
    browser
        .text(&by_testid("failed"), |text| {
            text.contains("The simulation stopped") && text.contains("worker-")
        })
        .await;
    fs::rename(&away, &script).expect("it can be moved back");
    click(&browser, "failed-again").await;
    status(&browser, "No write yet").await;
    rounds(&browser, 2).await;
    status(&browser, "Converged, 50 of 50").await;
}
