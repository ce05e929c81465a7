//! The start page and the article. The claim of each section has a unit test with 50 seeds, next to its text.

use crate::lab::page::{DOWN, ENTER, HOME, RIGHT, by_testid, click, focused, press, tab_to};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, FileServer, Viewport, settings, until};
use serde_json::{Value, json};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

/// Each section, with the headline of its figure's result.
const RESULTS: [(&str, &str); 8] = [
    ("random", "8 of 8"),
    ("rumor", "10 of 15"),
    ("tree", "8 of 14"),
    ("both", "35 of 35"),
    ("bucket", "9 writes in 4 messages"),
    ("counter", "All nodes count 5"),
    ("configuration", "All nodes have “coffee”"),
    ("health", "5 of 5 peers say “down”"),
];

async fn open(hash: &str, viewport: Viewport) -> (Browser, FileServer) {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.viewport(viewport).await;
    browser.open(&format!("{}{hash}", server.url())).await;
    (browser, server)
}

fn in_figure(section: &str, css: &str) -> String {
    format!("[data-testid=figure-{section}] {css}")
}

/// Waits until the figure of a section is at rest with this headline.
pub(crate) async fn wait_for_result(browser: &Browser, section: &str, headline: &str) {
    let css = in_figure(section, "[data-playing=false] [data-testid=stage-headline]");
    browser.slow_text(&css, |text| text == headline).await;
}

/// Waits until the heading of a section is near the top of the window.
pub(crate) async fn wait_until_at_top(browser: &Browser, section: &str) {
    let script =
        "const top = document.getElementById(arguments[0] + '-heading')?.getBoundingClientRect().top;
        return top >= 0 && top < innerHeight / 3";
    until(&format!("the section {section} to be at the top"), LIMIT, async || {
        (browser.script(script, vec![json!(section)]).await == true).then_some(())
    })
    .await;
}

async fn picture(browser: &Browser, canvas: &str) -> Value {
    browser.script("return document.querySelector(arguments[0]).toDataURL()", vec![json!(canvas)]).await
}

async fn wait_for_motion(browser: &Browser, canvas: &str) {
    let first = picture(browser, canvas).await;
    until("the picture to change", LIMIT, async || (picture(browser, canvas).await != first).then_some(()))
        .await;
}

#[tokio::test]
async fn start_page_spreads_writes_unasked_and_writes_at_the_chosen_node() {
    let (browser, _server) = open("", Viewport::DESKTOP).await;
    let filled_count =
        "return document.querySelectorAll('[data-testid=stage-node][data-look=filled]').length";
    for (event, is_complete) in [("one write to reach all nodes", true), ("the next write to start", false)] {
        until(event, LIMIT, async || {
            ((browser.script(filled_count, vec![]).await == 40) == is_complete).then_some(())
        })
        .await;
    }
    with_axe(&browser).await;
    check(&browser, "start").await;

    browser.viewport(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    tab_to(&browser, "stage-canvas").await;
    for key in [HOME, RIGHT, RIGHT, ENTER] {
        press(&browser, key).await;
    }
    let writers = "return [...document.querySelectorAll('[data-testid=stage-node]:not([data-from])')].map((it) => it.dataset.member)";
    until("the write of the third node to reach all others", LIMIT, async || {
        (browser.script(writers, vec![]).await == json!(["Node 3"])).then_some(())
    })
    .await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn figure_plays_only_in_view_and_can_be_paused() {
    let (browser, _server) = open("#/learn", Viewport::DESKTOP).await;
    wait_for_result(&browser, "random", "8 of 8").await;
    let unseen_headline = browser.text(&in_figure("counter", &by_testid("stage-headline")), |_| true).await;
    assert_eq!(unseen_headline, "All nodes count 0");

    click(&browser, "contents-counter").await;
    wait_until_at_top(&browser, "counter").await;
    let canvas = in_figure("counter", "canvas");
    wait_for_motion(&browser, &canvas).await;
    let pause = in_figure("counter", &by_testid("stage-pause"));
    browser.click(&pause).await;
    browser.text(&pause, |text| text == "Resume").await;
    let paused = picture(&browser, &canvas).await;
    with_axe(&browser).await;
    assert_eq!(picture(&browser, &canvas).await, paused);
    browser.click(&pause).await;
    wait_for_result(&browser, "counter", "All nodes count 5").await;
    check(&browser, "learn").await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn reduced_motion_shows_each_result_and_each_figure_fits_on_a_phone() {
    let (browser, _server) = open("#/learn", Viewport { reduced_motion: true, ..Viewport::PHONE }).await;
    for (section, headline) in RESULTS {
        wait_for_result(&browser, section, headline).await;
        let layout = "const figure = document.querySelector(arguments[0]);
            const room = innerHeight - document.querySelector('.topbar').offsetHeight;
            return [figure.offsetHeight <= room, getComputedStyle(figure.querySelector('canvas')).touchAction !== 'none']";
        assert_eq!(
            browser.script(layout, vec![json!(in_figure(section, ""))]).await,
            json!([true, true]),
            "{section}"
        );
        let way_to_real_nodes = format!("[data-testid=section-{section}] [data-testid=learn-real]");
        browser.text(&way_to_real_nodes, |text| text.contains("rumormill demo --")).await;
        let way_to_experiment = format!("[data-testid=section-{section}] a[href^='#/experiments?question=']");
        browser.text(&way_to_experiment, |text| text.starts_with("Experiment: ")).await;
    }
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn nodes_write_crash_and_heal_by_keyboard() {
    let (browser, _server) =
        open("#/learn?section=counter", Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    wait_for_result(&browser, "counter", "All nodes count 5").await;
    assert_eq!(focused(&browser).await, "counter-heading");
    let activate = async |control: &str, keys: &[&str]| {
        tab_to(&browser, control).await;
        for key in keys {
            press(&browser, key).await;
        }
    };
    activate("stage-canvas", &[HOME, ENTER, ENTER]).await;
    wait_for_result(&browser, "counter", "All nodes count 6").await;
    activate("stage-canvas", &[ENTER, DOWN, ENTER]).await;
    let first_node = "return document.getElementById('counter-node-0').textContent";
    until("the node to crash", LIMIT, async || {
        (browser.script(first_node, vec![]).await == "Node 1: crashed").then_some(())
    })
    .await;
    activate("experiment-1", &[ENTER]).await;
    wait_for_result(&browser, "counter", "Nodes count 3 and 2").await;
    activate("figure-split", &[ENTER]).await;
    wait_for_result(&browser, "counter", "All nodes count 5").await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn article_scrolls_by_keyboard_and_prints_whole() {
    const PAGE_DOWN: &str = "\u{E00F}";
    let (browser, _server) = open("#/learn", Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    wait_for_result(&browser, "random", "8 of 8").await;
    press(&browser, PAGE_DOWN).await;
    until("the article to scroll", LIMIT, async || {
        (browser.script("return document.querySelector('.learn').scrollTop > 300", vec![]).await == true)
            .then_some(())
    })
    .await;
    browser.devtools("Emulation.setEmulatedMedia", json!({ "media": "print" })).await;
    let is_whole =
        "return document.documentElement.scrollHeight >= document.querySelector('article').offsetHeight";
    assert_eq!(browser.script(is_whole, vec![]).await, true);
}

#[tokio::test]
async fn printed_figures_show_their_results_in_the_light_theme_without_having_played() {
    let (browser, _server) = open("#/learn", Viewport::DESKTOP.dark()).await;
    browser.text(&by_testid("figure-bucket"), |text| text.contains("0 writes")).await;
    // Yew postpones a rendering after 16 ms, which a loaded machine can need for any step.
    let record = "const now = Date.now();
        Date.now = () => now;
        addEventListener('beforeprint', () => queueMicrotask(() => {
            const canvas = document.querySelector('[data-testid=figure-health] canvas');
            const pixels = new Uint32Array(canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height).data.buffer);
            window.hasDarkText = pixels.includes(0xff1a1512);
        }));
        addEventListener('afterprint', () => window.printed = document.querySelector('[data-testid=figure-bucket]').textContent)";
    browser.script(record, vec![]).await;
    browser.devtools("Page.printToPDF", json!({})).await;
    let printed = browser.script("return window.printed", vec![]).await;
    assert!(printed.as_str().is_some_and(|text| text.contains("9 writes")), "{printed}");
    assert_eq!(browser.script("return window.hasDarkText", vec![]).await, true);
}

#[tokio::test]
async fn failure_is_first_suspected_by_a_running_peer() {
    let (browser, _server) =
        open("#/learn?section=health", Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    wait_for_result(&browser, "health", "5 of 5 peers say “down”").await;
    tab_to(&browser, "stage-canvas").await;
    // Crashes Node 2, brings back Node 1, and crashes it again.
    for key in [HOME, RIGHT, ENTER, ENTER, HOME, ENTER, ENTER, ENTER, ENTER] {
        press(&browser, key).await;
    }
    wait_for_result(&browser, "health", "4 of 4 peers say “down”").await;
    browser
        .text(&in_figure("health", &by_testid("stage-detail")), |text| {
            text.starts_with("Node 1 was first suspected after")
        })
        .await;
}

#[tokio::test]
async fn back_button_returns_to_the_section_that_was_in_view() {
    let (browser, _server) = open("#/learn", Viewport::DESKTOP).await;
    browser.text(&by_testid("figure-bucket"), |_| true).await;
    browser.script("document.getElementById('bucket-section').scrollIntoView()", vec![]).await;
    browser.text("[data-testid=learn] [aria-current]", |text| text == "A token bucket").await;
    click(&browser, "place-lab").await;
    browser.text(&by_testid("preset"), |text| !text.is_empty()).await;
    browser.client().back().await.expect("failed to go back");
    wait_until_at_top(&browser, "bucket").await;
}

#[tokio::test]
async fn released_links_scroll_to_the_nearest_section() {
    let (browser, server) = open("#/cards?card=health", Viewport::DESKTOP).await;
    wait_until_at_top(&browser, "health").await;
    for (link, section) in
        [("#/lab?story=3", "both"), ("#/lab?story=6", "configuration"), ("#/cards", "random")]
    {
        browser.open(&format!("{}{link}", server.url())).await;
        wait_until_at_top(&browser, section).await;
    }
    browser.assert_quiet_console().await;
}
