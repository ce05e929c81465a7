//! Shared links, which reproduce a run in another browser, and exported files, which the binary can read.

use super::page::{
    Downloads, LIMIT, RIGHT, STATUS, by_testid, click, clock, focus, lab, press, rounds, set, view,
};
use crate::page_checks::{check, with_axe};
use fantoccini::Locator;
use rumormill_e2e::{Browser, settings, until};
use serde_json::{Value, json};
use std::{fs, path::PathBuf};

/// Returns the value of an input field.
async fn field(browser: &Browser, name: &str) -> String {
    let script = "return document.querySelector(arguments[0])?.value ?? ''";
    let value = browser.script(script, vec![json!(by_testid(name))]).await;
    value.as_str().unwrap_or_default().to_owned()
}

/// Opens the share dialog and returns the link.
async fn link(browser: &Browser) -> String {
    click(browser, "share-open").await;
    until("a link", LIMIT, async || Some(field(browser, "share-link").await).filter(|link| !link.is_empty()))
        .await
}

async fn hash(browser: &Browser) -> String {
    let words = browser.text(&by_testid("share-hash"), |text| text.starts_with("Trace hash")).await;
    words.rsplit(' ').next().unwrap_or_default().to_owned()
}

/// Sets up a run with scripted and manual actions, and advances past all of them.
async fn run_with_acts(browser: &Browser) {
    set(browser, "preset", "partition").await;
    browser.text(&by_testid("source-facts"), |text| text.contains("40 nodes")).await;
    rounds(browser, 3).await;
    click(browser, "open-settings").await;
    set(browser, "fanout", "2").await;
    focus(browser, "ring").await;
    press(browser, RIGHT).await;
    press(browser, "k").await;
    browser.text(&by_testid("node-state"), |text| text == "DOWN").await;
    view(browser, "grid").await;
    rounds(browser, 1).await;
}

/// Waits until the shared run is at time `at`, and checks its trace hash.
async fn is_the_same(browser: &Browser, at: f64, trace_hash: &str) {
    browser.text(&by_testid("link-note"), |text| text.contains("Shared run")).await;
    until("the shared time", LIMIT, async || (clock(browser).await == at).then_some(())).await;
    browser.text(STATUS, |text| text.starts_with("Partitioned")).await;
    link(browser).await;
    assert_eq!(hash(browser).await, trace_hash, "the trace hashes differ");
    click(browser, "share-close").await;
}

#[tokio::test]
async fn shared_run_is_reproduced_from_link_file_and_command_line() {
    let (browser, server) = lab().await;
    let downloads = Downloads::of(&browser).await;
    run_with_acts(&browser).await;
    let link = link(&browser).await;
    let at = clock(&browser).await;
    let hash = hash(&browser).await;
    with_axe(&browser).await;
    check(&browser, "lab-share").await;
    let command = field(&browser, "share-command").await;
    for kept in ["scenario", "picture", "curve", "nodes", "trace"] {
        click(&browser, &format!("save-{kept}")).await;
    }
    let scenario = downloads.file(".yaml").await;
    let name = scenario.file_name().expect("the file has a name").to_string_lossy().into_owned();
    assert_eq!(command, format!("rumormill sim run {name}"));
    click(&browser, "save-config").await;
    let config = downloads.file("config.yaml").await;
    let output = settings::node_binary().args(["run", "--print-config", "--config"]).arg(&config).output();
    let output = output.expect("failed to run the binary");
    assert!(String::from_utf8_lossy(&output.stdout).contains("fanout: 2 "), "{output:?}");
    let traced = downloads.0.path().join("by-the-program.jsonl");
    let output = settings::node_binary()
        .args(["sim", "run", "--json", "--trace"])
        .args([&traced, &scenario])
        .output()
        .expect("failed to run the binary");
    let report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(&output.stderr)));
    assert_eq!(report["trace_hash"], json!(hash), "{report}");
    let lines =
        |path: PathBuf| fs::read_to_string(path).expect("text").lines().skip(1).map(str::to_owned).collect();
    let here: Vec<String> = lines(downloads.file("recording.jsonl").await);
    let there: Vec<String> = lines(traced);
    assert!(here.len() > 1_000, "{} and {} lines", here.len(), there.len());
    assert!(here == there, "{} and {} lines", here.len(), there.len());
    let picture = fs::read(downloads.file(".png").await).expect("failed to read the image");
    assert!(picture.starts_with(b"\x89PNG"));
    assert!(picture.len() > 5_000);
    let curve = fs::read_to_string(downloads.file("curve.csv").await).expect("text");
    assert!(curve.starts_with("time_s,informed,up,"));
    assert!(curve.lines().count() > 20);
    let nodes = fs::read_to_string(downloads.file("nodes.csv").await).expect("text");
    assert_eq!(nodes.lines().count(), 41);
    browser.assert_quiet_console().await;

    let other = browser.into_next().await;
    other.open(&link).await;
    is_the_same(&other, at, &hash).await;
    other.text(&by_testid("node-state"), |text| text == "DOWN").await;
    // In a new browser context, the scenario file opens the same run as the link.
    let other = other.into_next().await;
    other.open(&format!("{}#/replay", server.url())).await;
    let input = Locator::Css("[data-testid=trace-file]");
    let input = other.client().wait().at_most(LIMIT).for_element(input).await.expect("missing file input");
    input.send_keys(&scenario.display().to_string()).await.expect("failed to select the file");
    is_the_same(&other, at, &hash).await;
    other.assert_quiet_console().await;
}

/// Returns the actions in a scenario file that the Lab saved.
fn actions(scenario: &str) -> Vec<Value> {
    let lines =
        scenario.lines().filter_map(|line| line.strip_prefix("  - ").filter(|item| item.starts_with('{')));
    lines.map(|line| serde_json::from_str(line).expect("each action is a JSON object")).collect()
}

#[tokio::test]
async fn released_link_with_zones_and_a_moved_node_opens_the_same_run() {
    let released = include_str!("../../../../released/0.1.1/scenario.yaml");
    let (_, query) = released.split_once("#/lab?").expect("the header contains the link");
    let query = query.lines().next().expect("the link has a query");
    let (browser, server) = lab().await;
    let downloads = Downloads::of(&browser).await;
    browser.open(&format!("{}#/lab?{query}", server.url())).await;
    browser.text(&by_testid("link-note"), |text| text.contains("Shared run")).await;
    until("the shared time", LIMIT, async || (clock(&browser).await == 3.0).then_some(())).await;
    click(&browser, "share-open").await;
    click(&browser, "save-scenario").await;
    let saved = fs::read_to_string(downloads.file(".yaml").await).expect("the file is UTF-8");
    assert!(actions(released).len() >= 3, "the fixture has zones, a move and a write");
    assert_eq!(actions(&saved), actions(released));
    browser.assert_quiet_console().await;
}
