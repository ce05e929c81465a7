//! Links to steps of the story, dragging a node, and embedding a run in another origin's page.

use super::page::{LIMIT, by_testid, click, clock, drag, lab, ring, rounds, status, view};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{FileServer, temp_dir, until};
use serde_json::json;
use std::fs;

#[tokio::test]
async fn link_opens_a_story_step_and_url_follows_the_story() {
    let (browser, server) = lab().await;
    browser.open(&format!("{}#/lab?story=3", server.url())).await;
    browser.text(&by_testid("story-text"), |text| text.starts_with("n20 has crashed")).await;
    click(&browser, "story-next").await;
    browser.text(&by_testid("story-text"), |text| text.contains("9 nodes are still waiting")).await;
    assert_eq!(browser.script("return location.hash", vec![]).await, json!("#/lab?story=4"));
    with_axe(&browser).await;
    check(&browser, "story").await;
    browser.open(&format!("{}#/lab?story=8", server.url())).await;
    browser.slow_text("[data-testid=story-curves][data-done=true]", |text| text.contains("worst ")).await;
    check(&browser, "story-end").await;

    // Leaving the last step through another section starts a new run.
    browser.click(".story a[href='#/live']").await;
    browser.open(&format!("{}#/lab", server.url())).await;
    let lab_status = "[data-testid=lab] [data-testid=status-chip]";
    browser.text(lab_status, |text| text == "No writes yet").await;
    click(&browser, "try-write").await;
    browser.text(lab_status, |text| text == "Converged, 50 of 50").await;
    browser.assert_quiet_console().await;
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

    let folder = temp_dir("host");
    let page = format!(
        r#"<!doctype html><link rel="icon" href="data:,"><script src="{}rumormill-lab.js"></script><rumormill-lab run={link}></rumormill-lab>"#,
        server.url()
    );
    fs::write(folder.join("index.html"), page).expect("failed to write the page");
    let host = FileServer::start(&folder, "/");
    browser.open(&host.url()).await;
    let loaded = "return performance.getEntriesByType('resource').length";
    assert_eq!(browser.script(loaded, vec![]).await, json!(1), "only the script loads before the click");
    browser.click("rumormill-lab").await;
    // WebDriver cannot find a frame inside a shadow root, so the frame is moved out.
    let lift =
        "document.body.append(document.querySelector('rumormill-lab').shadowRoot.querySelector('iframe'));
        document.querySelector('iframe').style.cssText = 'width: 900px; height: 600px'";
    browser.script(lift, vec![]).await;
    browser.client().enter_frame(0).await.expect("failed to enter the frame");
    browser.text(".covered", |text| text.contains("50")).await;
    until("the shared time", LIMIT, async || (clock(&browser).await >= 1.0).then_some(())).await;
    browser.text("[data-playing=false]", |_| true).await;
    // The status chip is hidden, so its text is empty.
    status(&browser, "").await;
    browser.client().enter_parent_frame().await.expect("failed to leave the frame");
    fs::remove_dir_all(folder).expect("failed to remove the directory");
}
