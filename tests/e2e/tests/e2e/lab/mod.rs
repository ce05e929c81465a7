//! Tests of the Lab with its real worker, rendering and input. The simulation and the page's model have unit
//! tests next to their code.

/// Accessibility and keyboard use.
mod accessibility;
mod embedding;
/// A new user's first visit.
mod first_visit;
/// Clusters of more than a thousand nodes.
mod large;
pub(crate) mod page;
/// The Replay view.
mod replay;
/// Shared links and exported files.
mod share;
/// The preset that compares a plain write with a rollout.
mod rollout;
/// The Lab on a phone.
mod touch;

use page::{
    LIMIT, by_testid, click, clock, lab, lab_as, moment, number, rounds, set, status, text, until_clock, view,
};
use rumormill_e2e::{Browser, BundleCopy, FileServer, Viewport, until};
use std::fs;

#[tokio::test]
async fn partition_heal_and_crash_are_simulated() {
    let (browser, _server) = lab().await;
    set(&browser, "nodes", "0").await;
    browser.text("#nodes-error", |text| text.contains("1 to 10,000 nodes")).await;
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
    status(&browser, "Partitioned, 25 of 50 have the write").await;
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
async fn slider_seeks_and_acting_in_the_past_creates_a_branch() {
    let (browser, _server) = lab().await;
    view(&browser, "table").await;
    rounds(&browser, 4).await;
    moment(&browser, 0.7).await;
    let then = text(&browser, "covered").await;
    assert!(then.ends_with("of 50"), "the write should still be propagating: {then}");
    assert!(then != "50 of 50", "the write should still be propagating: {then}");
    moment(&browser, 0.2).await;
    status(&browser, "No writes yet").await;
    moment(&browser, 0.7).await;
    until("the same state after seeking", LIMIT, async || {
        (text(&browser, "covered").await == then).then_some(())
    })
    .await;

    moment(&browser, 3.0).await;
    click(&browser, "node-crash-12").await;
    browser.text(&by_testid("branch-1"), |text| text == "crash n12 at 3.000 s").await;
    browser.text(&by_testid("row-12"), |text| text.contains("down")).await;
    rounds(&browser, 1).await;
    click(&browser, "branch-0").await;
    browser.text(&by_testid("row-12"), |text| text.contains("alive")).await;
    // A slow worker needs several frames to reach that time in the other branch.
    until_clock(&browser, 4.0).await;
    assert_eq!(clock(&browser).await, 4.0, "switching branches keeps the time");
    click(&browser, "branch-1").await;
    browser.text(&by_testid("row-12"), |text| text.contains("down")).await;
    assert_eq!(number(&browser, "return document.querySelectorAll('.mark-fork').length").await, 1.0);
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn reload_keeps_the_preset_the_actions_and_the_time() {
    // With reduced motion, the preset does not start to play.
    let (browser, _server) = lab_as(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    set(&browser, "preset", "partition").await;
    browser.text(&by_testid("source-facts"), |text| text.contains("40 nodes")).await;
    view(&browser, "table").await;
    rounds(&browser, 2).await;
    click(&browser, "node-crash-12").await;
    browser.text(&by_testid("row-12"), |text| text.contains("down")).await;
    // A browser can discard a hidden tab without a further event.
    let is_saved = "Object.defineProperty(document, 'hidden', { value: arguments[0], configurable: true });
        document.dispatchEvent(new Event('visibilitychange', { bubbles: true }));
        delete document.hidden;
        return 'rumormill.run' in sessionStorage";
    for is_hidden in [true, false] {
        assert_eq!(browser.script(is_saved, vec![is_hidden.into()]).await, is_hidden);
    }
    browser.reload().await;
    browser.text(&by_testid("row-12"), |text| text.contains("down")).await;
    browser.text(&by_testid("preset-text"), |text| text.starts_with("The network splits")).await;
    assert_eq!(clock(&browser).await, 2.0);
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn seed_sweep_shows_a_band_and_opens_the_worst_seed() {
    let (browser, _server) = lab().await;
    set(&browser, "preset", "tree-against-random").await;
    // Selecting a preset starts playback. Pause it after the write, because the seed sweep waits while a run is playing.
    browser.text(&by_testid("status-chip"), |text| text.contains(" of ")).await;
    click(&browser, "play").await;
    click(&browser, "open-figures").await;
    click(&browser, "sweep-toggle").await;
    let words = browser.slow_text(&by_testid("sweep-words"), |text| text.starts_with("100 seeds")).await;
    assert!(words.contains("90% within"), "{words}");
    click(&browser, "sweep-unluckiest").await;
    browser.text(&by_testid("source-facts"), |text| !text.contains("seed 42")).await;
    let words = text(&browser, "sweep-words").await;
    assert!(words.starts_with("100 seeds"), "changing the seed keeps the band: {words}");

    let has_band = async || {
        let hover = "const chart = document.querySelector('[data-testid=chart]');
            chart.dispatchEvent(new PointerEvent('pointermove', { clientX: chart.getBoundingClientRect().right - 9, bubbles: true }))";
        browser.script(hover, vec![]).await;
        browser.text(&by_testid("hover-text"), |text| !text.is_empty()).await.contains("Other seeds")
    };
    until("the band", LIMIT, async || has_band().await.then_some(())).await;
    click(&browser, "place-learn").await;
    click(&browser, "place-lab").await;
    assert!(!has_band().await, "the band has outlived its words");
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn time_bar_statistics_and_sweep_measure_a_write_alike() {
    let (browser, _server) = lab_as(Viewport { reduced_motion: true, ..Viewport::DESKTOP }).await;
    // With a fixed latency, many messages arrive in the last instant.
    set(&browser, "preset", "tree").await;
    rounds(&browser, 2).await;
    click(&browser, "open-figures").await;
    browser.text(&by_testid("of-change"), |text| text.contains("(59 with payload)")).await;

    // The nodes have the write before they restart without data, and again four seconds later. The first time counts.
    set(&browser, "preset", "mass-restart").await;
    browser.text(&by_testid("source-facts"), |text| text.contains("40 nodes")).await;
    rounds(&browser, 7).await;
    browser.text(&by_testid("covered"), |text| text.starts_with("all, after 0.237 s")).await;
    click(&browser, "sweep-toggle").await;
    let words = browser.slow_text(&by_testid("sweep-words"), |text| text.contains("seeds, 90%")).await;
    assert!(words.contains(" ms, for “"), "{words}");
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn worker_load_failure_is_displayed_and_can_be_retried() {
    let copy = BundleCopy::new();
    let script = copy.file("lab-worker-", ".js");
    let away = copy.folder().join("away");
    fs::rename(&script, &away).expect("failed to move the worker script");
    let server = FileServer::start(copy.folder(), "/");
    let browser = Browser::start().await;
    browser.open(&format!("{}#/lab?view=ring", server.url())).await;
    browser
        .text(&by_testid("failed"), |text| text.contains("Simulation failed") && text.contains("worker-"))
        .await;
    fs::rename(&away, &script).expect("failed to restore the worker script");
    click(&browser, "failed-again").await;
    status(&browser, "No writes yet").await;
    rounds(&browser, 2).await;
    status(&browser, "Converged, 50 of 50").await;
}
