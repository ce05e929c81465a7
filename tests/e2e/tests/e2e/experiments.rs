//! The page Experiments: its chart, its grid, and the link, file and command that reproduce them.

use crate::lab::page::{Downloads, by_testid, click, lab, set};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, settings, until};
use serde_json::json;
use std::{fs, time::Duration};

const LIMIT: Duration = Duration::from_secs(90);

async fn wait_for_runs(browser: &Browser, count: u32) {
    let is_done = "const { done, all } = document.querySelector('[data-testid=experiments]')?.dataset ?? {};
        return +all === arguments[0] && done === all";
    until("all runs to finish", LIMIT, async || {
        (browser.script(is_done, vec![json!(count)]).await == json!(true)).then_some(())
    })
    .await;
}

fn visible(name: &str) -> String {
    format!("main > :not([hidden]) {}", by_testid(name))
}

#[tokio::test]
async fn page_file_command_and_simulator_agree() {
    let (browser, server) = lab().await;
    let downloads = Downloads::of(&browser).await;
    browser
        .open(&format!("{}#/experiments?question=rumor&interest=1,2&nodes=5000&runs=4", server.url()))
        .await;
    browser
        .text(&by_testid("experiment-refused"), |text| {
            text.contains("rumormill sim spread --interest 1,2 --nodes 5000")
        })
        .await;
    click(&browser, "experiment-cluster").await;
    set(&browser, "experiment-nodes", "40").await;
    wait_for_runs(&browser, 8).await;
    browser
        .text(&by_testid("experiment-headline"), |text| {
            text.starts_with("From k = 1 to 2, the residue falls from")
        })
        .await;
    with_axe(&browser).await;
    check(&browser, "experiments").await;

    // The address has followed the form.
    browser.client().refresh().await.expect("failed to reload");
    wait_for_runs(&browser, 8).await;
    click(&browser, "experiment-csv").await;
    let csv = fs::read_to_string(downloads.file(".csv").await).expect("failed to read the file");
    let command = browser.text(&by_testid("experiment-command"), |text| !text.is_empty()).await;
    let output = settings::node_binary()
        .args(command.split_whitespace().skip(1))
        .arg("--csv")
        .output()
        .expect("failed to run the binary");
    assert_eq!(String::from_utf8_lossy(&output.stdout), csv, "{}", String::from_utf8_lossy(&output.stderr));

    let rows: Vec<Vec<&str>> = csv.lines().map(|row| row.split(',').collect()).collect();
    let column = rows[0].iter().position(|name| *name == "informed").expect("the file has the column");
    let informed: Vec<f64> = rows[1..=4].iter().map(|row| row[column].parse().expect("a number")).collect();
    let mean = informed.iter().sum::<f64>() / 4.0;
    click(&browser, "experiment-table-toggle").await;
    let shown = browser.text(&by_testid("mean-0"), |text| text.ends_with('%')).await;
    let residue: f64 = shown.trim_end_matches('%').parse().expect("a percentage");
    assert!((residue - (40.0 - mean) * 2.5).abs() < 0.051, "{shown} for {informed:?}");
    with_axe(&browser).await;
    check(&browser, "experiments-table").await;

    click(&browser, "experiment-table-toggle").await;
    click(&browser, "plot-dot-0").await;
    let status = browser.slow_text(&visible("status-chip"), |text| text.starts_with("Died out")).await;
    let distance = |count: &f64| (count - mean).abs();
    let nearest = informed.iter().map(distance).fold(f64::MAX, f64::min);
    assert!(
        informed
            .iter()
            .any(|count| distance(count) == nearest && status == format!("Died out, {count} of 40")),
        "{status}: {informed:?}"
    );
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn grid_compares_the_strategies_and_opens_a_result() {
    let (browser, _server) = lab().await;
    set(&browser, "nodes", "12").await;
    click(&browser, "to-compare").await;
    wait_for_runs(&browser, 160).await;
    browser.text(&by_testid("experiment-headline"), |text| text.starts_with("The time is lowest with")).await;
    browser
        .text(&by_testid("experiment-notes"), |text| {
            text.contains("extra exchange") && text.contains("headers")
        })
        .await;
    let hover = "const chart = document.querySelector('[data-testid=open-point-0] .chart');
        chart.dispatchEvent(new PointerEvent(arguments[0], { clientX: chart.getBoundingClientRect().right, bubbles: true }))";
    browser.script(hover, vec![json!("pointermove")]).await;
    browser.text(&by_testid("hover-text"), |text| text.contains("Median: 100%")).await;
    browser.script(hover, vec![json!("pointerleave")]).await;
    with_axe(&browser).await;
    check(&browser, "experiments-grid").await;
    // Plumtree with crashes.
    click(&browser, "open-point-14").await;
    browser.text(&visible("source-facts"), |text| text.contains("plumtree · 12 nodes")).await;
    browser.text(&visible("status-chip"), |text| text == "Converged, 10 of 10").await;
    click(&browser, "place-experiments").await;
    browser.text(&by_testid("experiment-command"), |text| text.contains("--nodes 12")).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn texts_of_an_experiment_describe_its_own_measure() {
    let (browser, server) = lab().await;
    let open = async |query: &str, runs| {
        browser.open(&format!("{}#/experiments?{query}", server.url())).await;
        wait_for_runs(&browser, runs).await;
    };
    // The link ends a sentence.
    open("latency=0.5ms,10ms&nodes=8&runs=1.", 2).await;
    let command = browser.text(&by_testid("experiment-command"), |text| text.contains("--latency")).await;
    let output = settings::node_binary()
        .args(command.split_whitespace().skip(1))
        .output()
        .expect("failed to run the binary");
    assert!(output.status.success(), "{command}: {output:?}");

    open("measure=messages&limiter=unlimited,bucket:4:2&nodes=12&latency=200ms&fault=crashes&runs=2", 4)
        .await;
    let answer = browser.text(".experiments-answer", |text| !text.is_empty()).await;
    assert!(!answer.contains("never reached all nodes"), "{answer}");

    open("measure=rounds&nodes=8,16&strategy=random&mode=push&runs=3", 6).await;
    browser.text(&by_testid("experiment-notes"), |text| text.contains("The engine can do so sooner")).await;

    open("measure=detection&nodes=6,8&failed=20%25&runs=1", 2).await;
    click(&browser, "plot-dot-0").await;
    browser.slow_text(&visible("lab-result"), |text| text.contains("its detection time was")).await;
}

#[tokio::test]
async fn question_can_be_reopened_and_each_of_its_points_can_be_hovered() {
    let (browser, server) = lab().await;
    browser.open(&format!("{}#/experiments?question=tree", server.url())).await;
    browser.text(&by_testid("experiment-command"), |text| !text.is_empty()).await;
    set(&browser, "experiment-runs", "").await;
    browser.text(&by_testid("experiment-refused"), |text| text.contains("Invalid question")).await;
    click(&browser, "question-tree").await;
    browser.text(&by_testid("experiment-command"), |text| text.contains("--warm-up")).await;

    set(&browser, "experiment-runs", "1").await;
    wait_for_runs(&browser, 15).await;
    let covered = "return [...document.querySelectorAll('.plot-dot')].filter((dot) => {
        const box = dot.getBoundingClientRect();
        return [0.2, 0.5, 0.8].every((part) => document.elementFromPoint(box.x + box.width * part, box.y + box.height / 2) !== dot);
    }).map((dot) => dot.dataset.testid)";
    assert_eq!(browser.script(covered, vec![]).await, json!([]));
}
