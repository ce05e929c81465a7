//! Times the frames of the stage. `cargo xtask bench frames` records the printed table.

use super::page::{LIMIT, wait_for_member_count, wait_for_text};
use rumormill_e2e::{Browser, Cluster, until};
use serde_json::json;

const NODES: u16 = 24;

const FRAMES: usize = 600;

/// Records the time of each frame's callback and of the renders that it schedules, which run before the next microtask.
const TIME_FRAMES: &str = "window.frameTimes = [];
    const request = window.requestAnimationFrame;
    window.requestAnimationFrame = (callback) => request((now) => {
        const start = performance.now();
        callback(now);
        queueMicrotask(() => frameTimes.push(performance.now() - start));
    });";

#[tokio::test]
async fn stage_animates_a_write_on_24_nodes() {
    let cluster = Cluster::demo(NODES, &["--probe-ms", "30000"]).await;
    wait_for_member_count(&cluster, "alive", NODES).await;
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live?topic=spread", cluster.url(0))).await;
    browser.script(TIME_FRAMES, vec![]).await;
    wait_for_text(&browser, "stage-headline", &["All 24 nodes in"]).await;
    let mut times_ms: Vec<f64> = until("enough frames", LIMIT * 4, async || {
        let times =
            browser.script(&format!("return frameTimes.length < {FRAMES} ? null : frameTimes"), vec![]).await;
        serde_json::from_value(times).ok()
    })
    .await;
    browser.assert_quiet_console().await;

    times_ms.sort_by(f64::total_cmp);
    let percentile = |percent: usize| format!("{:.1} ms", times_ms[times_ms.len() * percent / 100]);
    let table =
        json!([["Frames", "Median", "p99"], [times_ms.len().to_string(), percentile(50), percentile(99)]]);
    println!("frame times: {table}");
}
