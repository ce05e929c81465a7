//! Embedding a run, a figure or the article in another origin's page.

use super::page::{LIMIT, by_testid, click, clock, drag, lab, ring, rounds, status, view};
use crate::learn::{wait_for_result, wait_until_at_top};
use rumormill_e2e::{Browser, FileServer, settings, temp_dir, until};
use serde_json::json;
use std::fs;

/// Opens a page of another origin with a `<rumormill-lab>` whose attribute `run` has this value, clicks it, and enters its frame.
async fn enter_embedded(browser: &Browser, dashboard: &FileServer, run: &str) {
    let temporary = temp_dir();
    let folder = temporary.path();
    let page = format!(
        r#"<!doctype html><link rel="icon" href="data:,"><script src="{}rumormill-lab.js"></script><rumormill-lab run="{run}"></rumormill-lab>"#,
        dashboard.url()
    );
    fs::write(folder.join("index.html"), page).expect("failed to write the page");
    let host = FileServer::start(folder, "/");
    browser.open(&host.url()).await;
    let loaded = "return performance.getEntriesByType('resource').length";
    assert_eq!(browser.script(loaded, vec![]).await, json!(1), "only the script loads before the click");
    browser.click("rumormill-lab").await;
    // WebDriver cannot find a frame inside a shadow root, so the frame is moved out.
    let lift =
        "document.body.append(document.querySelector('rumormill-lab').shadowRoot.querySelector('iframe'));
        document.querySelector('rumormill-lab').remove();
        document.querySelector('iframe').style.cssText = 'width: 900px; height: 640px'";
    browser.script(lift, vec![]).await;
    browser.client().enter_frame(0).await.expect("failed to enter the frame");
}

#[tokio::test]
async fn embedded_card_is_only_a_figure_and_an_embedded_step_opens_its_section() {
    let server = FileServer::start_with_clean_urls(&settings::dist(), "/course/rumormill/");
    let browser = Browser::start().await;
    for run in ["card=tree".to_owned(), format!("{}#/cards?card=tree", server.url())] {
        enter_embedded(&browser, &server, &run).await;
        wait_for_result(&browser, "tree", "8 of 14").await;
        let is_whole_figure =
            "const { top, bottom } = document.querySelector('figure').getBoundingClientRect();
            return !document.querySelector('article') && top >= 0 && bottom <= innerHeight";
        assert_eq!(browser.script(is_whole_figure, vec![]).await, json!(true), "{run}");
    }
    enter_embedded(&browser, &server, "story=5").await;
    wait_until_at_top(&browser, "configuration").await;
}

#[tokio::test]
async fn run_with_a_dragged_node_can_be_embedded_cross_origin() {
    let (browser, server) = lab().await;
    view(&browser, "zones").await;
    rounds(&browser, 1).await;
    // The first of the 50 nodes is just to the right of the centre.
    let [x, y, width, height] = ring(&browser).await;
    let middle = (x + width / 2.0 + height * 0.03, y + height / 2.0);
    drag(&browser, middle, (x + width - 60.0, middle.1)).await;
    click(&browser, "share-open").await;
    browser.text(&by_testid("share"), |text| text.contains("2 actions")).await;
    let link = browser.script("return document.getElementById('share-link').value", vec![]).await;

    enter_embedded(&browser, &server, link.as_str().expect("the link is a string")).await;
    browser.text(".covered", |text| text.contains("50")).await;
    until("the run to play beyond the shared time", LIMIT, async || {
        (clock(&browser).await > 1.2).then_some(())
    })
    .await;
    // The status chip is hidden, so its text is empty.
    status(&browser, "").await;
}
