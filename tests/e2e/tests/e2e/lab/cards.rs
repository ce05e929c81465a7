//! The six cards. The tests read what a card paints on its canvas, and compare it with the result that its engines report.

use super::page::{ENTER, LIMIT, by_testid, click, focused, press, tab_to};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, FileServer, Viewport, settings, temp_dir, until};
use serde_json::{Value, json};
use std::fs;

/// Records the latest picture of each canvas: its texts, and the colour and radius of each filled circle.
const RECORD: &str = "const context = CanvasRenderingContext2D.prototype;
    const record = (method, note) => {
        const original = context[method];
        context[method] = function (...values) { note(this, ...values); original.apply(this, values); };
    };
    record('clearRect', (it) => { it.canvas.painted = { texts: [], discs: [] }; });
    record('beginPath', (it) => { it.radii = []; });
    record('arc', (it, x, y, radius) => it.radii.push(radius));
    record('fill', (it) => it.canvas.painted.discs.push(...it.radii.map((radius) => [it.fillStyle, radius])));
    record('fillText', (it, text) => it.canvas.painted.texts.push(text));";

const WRITE: &str = "#0a6cff";
const TOKEN: &str = "#7c3aed";

/// A radius between those of the smallest node and of the points of a chart, in pixels.
const NODE_RADIUS_MIN: f64 = 6.0;

async fn open(hash: &str) -> (Browser, FileServer) {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({ "source": RECORD })).await;
    browser.open(&format!("{}{hash}", server.url())).await;
    (browser, server)
}

/// Presses a control, waits until the card is at rest, and returns its result.
async fn play(browser: &Browser, control: &str) -> String {
    click(browser, &format!("control-{control}")).await;
    browser.slow_text("[data-testid=card-result][aria-busy=false]", |_| true).await
}

async fn painted(browser: &Browser) -> Value {
    browser.script("return document.querySelector('.card-stage canvas').painted", vec![]).await
}

fn texts(picture: &Value) -> Vec<&str> {
    picture["texts"].as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

fn discs(picture: &Value, color: &str) -> usize {
    let all = picture["discs"].as_array().into_iter().flatten();
    all.filter(|disc| disc[0] == color && disc[1].as_f64() > Some(NODE_RADIUS_MIN)).count()
}

/// Waits until the picture contains `text`, and returns that picture.
async fn wait_for_painted(browser: &Browser, text: &str) -> Value {
    until(&format!("“{text}” to be painted"), LIMIT, async || {
        Some(painted(browser).await).filter(|picture| texts(picture).contains(&text))
    })
    .await
}

#[tokio::test]
async fn lab_opens_on_six_accessible_cards_and_leads_on_to_the_simulator() {
    let (browser, _server) = open("#/live").await;
    click(&browser, "place-cards").await;
    browser.text(&by_testid("cards"), |text| text.contains("Node health")).await;
    let previews = "return [...document.querySelectorAll('.card-list canvas')].map((it) => it.painted?.discs.length > 0)";
    assert_eq!(browser.script(previews, vec![]).await, json!([true, true, true, true, true, true]));
    with_axe(&browser).await;
    check(&browser, "cards").await;

    tab_to(&browser, "card-random").await;
    press(&browser, ENTER).await;
    for name in ["random", "tree", "bucket", "counter", "configuration", "health"] {
        let link = json!(format!("#/cards?card={name}"));
        assert_eq!(browser.script("return location.hash", vec![]).await, link);
        browser.text(&by_testid("card-result"), |text| !text.is_empty()).await;
        browser.text(&by_testid("card-real"), |text| text.contains("rumormill demo --")).await;
        check(&browser, &format!("card-{name}")).await;
        assert_ne!(focused(&browser).await, "", "{name}: the focus was lost");
        click(&browser, "next-card").await;
    }
    browser.text(&by_testid("story-text"), |text| !text.is_empty()).await;
    click(&browser, "place-cards").await;
    click(&browser, "cards-simulator").await;
    browser.text(&by_testid("preset"), |text| text.contains("Rate limiting")).await;
    click(&browser, "place-live").await;
    click(&browser, "place-lab").await;
    browser.text(&by_testid("preset"), |text| text.contains("Rate limiting")).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn random_gossip_and_the_tree_fill_the_nodes_that_have_the_write() {
    let (browser, server) = open("#/cards?card=random").await;
    play(&browser, "12").await;
    for round in 1..=3 {
        let result = play(&browser, "round").await;
        let filled = discs(&painted(&browser).await, WRITE);
        assert!(filled > round, "{result}");
        assert!(result.starts_with(&format!("After {round} round")), "{result}");
        assert!(result.contains(&format!("on {filled} of 12 nodes")), "{filled}: {result}");
    }

    browser.open(&format!("{}#/cards?card=tree", server.url())).await;
    for (control, reached) in [("crash", 8), ("wrap", 14)] {
        let result = play(&browser, control).await;
        assert!(result.starts_with(&format!("Tree: {reached} of 14 nodes")), "{result}");
        assert!(result.contains("Random: 14 of 14 nodes"), "{result}");
        assert_eq!(discs(&painted(&browser).await, WRITE), reached + 14);
    }
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn bucket_drains_and_its_queue_leaves_in_one_message() {
    let (browser, _server) = open("#/cards?card=bucket").await;
    assert_eq!(discs(&wait_for_painted(&browser, "3 tokens").await, TOKEN), 9);
    click(&browser, "control-burst").await;
    let picture = wait_for_painted(&browser, "0 tokens").await;
    let counts =
        texts(&picture).into_iter().filter_map(|text| text.split_once(" token")?.0.parse::<usize>().ok());
    assert_eq!(discs(&picture, TOKEN), counts.sum::<usize>());
    wait_for_painted(&browser, "6").await;
    let result = browser.slow_text("[data-testid=card-result][aria-busy=false]", |_| true).await;
    assert!(result.contains("9 writes in 4 messages"), "{result}");
    assert_eq!(discs(&painted(&browser).await, TOKEN), 9);
}

#[tokio::test]
async fn counter_adds_up_and_the_later_configuration_wins() {
    let (browser, server) = open("#/cards?card=counter").await;
    for control in ["left", "left", "right"] {
        play(&browser, control).await;
    }
    assert_eq!(texts(&painted(&browser).await)[..6], ["2", "2", "2", "1", "1", "1"]);
    let result = play(&browser, "network").await;
    assert_eq!(texts(&painted(&browser).await)[..6], ["3"; 6], "{result}");

    browser.open(&format!("{}#/cards?card=configuration", server.url())).await;
    for (control, expected) in [("a-then-b", "B"), ("b-then-a", "A")] {
        let result = play(&browser, control).await;
        let picture = painted(&browser).await;
        assert_eq!(texts(&picture)[..12], [expected; 12], "{result}");
        assert_eq!(discs(&picture, WRITE), 12);
    }
}

#[tokio::test]
async fn stalled_node_refutes_or_is_marked_as_down_also_with_reduced_motion() {
    let (browser, _server) = open("#/cards?card=health").await;
    browser.viewport(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    for (control, view, outcome) in
        [("stall", "X is alive", "refuted"), ("stop", "X is down", "marked X as down")]
    {
        click(&browser, &format!("control-{control}")).await;
        wait_for_painted(&browser, "X is suspect").await;
        browser.slow_text(&by_testid("card-result"), |text| text.contains(outcome)).await;
        assert_eq!(texts(&painted(&browser).await).iter().filter(|text| **text == view).count(), 5);
    }
}

#[tokio::test]
async fn embedded_card_can_be_paused() {
    let (browser, server) = open("").await;
    let folder = temp_dir("card-host");
    let url = server.url();
    let page = format!(
        r#"<!doctype html><script src="{url}rumormill-lab.js"></script><rumormill-lab run="{url}#/cards?card=tree"></rumormill-lab>"#
    );
    fs::write(folder.join("index.html"), page).expect("failed to write the page");
    let host = FileServer::start(&folder, "/");
    browser.open(&host.url()).await;
    browser.click("rumormill-lab").await;
    let source = "return document.querySelector('rumormill-lab').shadowRoot.querySelector('iframe').src";
    let source = browser.script(source, vec![]).await;
    browser.open(source.as_str().expect("the frame has a source")).await;

    click(&browser, "control-write").await;
    browser.click("[data-testid=card-pause]:not([aria-disabled])").await;
    browser.text(&by_testid("card-pause"), |text| text == "Resume").await;
    let paused = browser.text("[data-testid=card-result][aria-busy=false]", |_| true).await;
    assert!(!paused.contains("Random: 15 of 15"), "{paused}");
    click(&browser, "card-pause").await;
    browser.slow_text(&by_testid("card-result"), |text| text.contains("Random: 15 of 15")).await;
    fs::remove_dir_all(folder).expect("failed to remove the directory");
}
