//! The measured propagation of a write, compared with the simulator's prediction.

use super::page::{LIMIT, cluster_page, count, open_panel, set_in_page, wait_for_element};
use rumormill_e2e::until;
use std::time::Duration;

/// Timeout for 100 simulated runs on a loaded machine.
const SIMULATED: Duration = Duration::from_secs(120);

#[tokio::test]
async fn measured_propagation_is_drawn_over_simulated_band() {
    let (cluster, _server, browser) = cluster_page(5).await;
    // Waits for a few rounds, so that round-trip times have been measured.
    until("some rounds", LIMIT, async || {
        let status = cluster.get(0, "status").await?;
        (status["totals"]["rounds"].as_u64()? > 8).then_some(())
    })
    .await;
    set_in_page(&browser, "config/color", "teal").await;
    wait_for_element(&browser, "[data-testid=live-spread-body][data-key='config/color'][data-informed='5']")
        .await;
    open_panel(&browser, "spread").await;
    until("a hundred simulated runs", SIMULATED, async || {
        (count(&browser, "[data-testid=live-spread-body][data-state=done]").await > 0).then_some(())
    })
    .await;
    let words = browser.text("[data-testid=live-spread-words]", |text| text.contains("all 5 had it")).await;
    assert!(words.contains("simulated, it takes"), "{words}");
    let how =
        browser.text("[data-testid=live-spread-how]", |text| text.contains("Predicted for 5 nodes")).await;
    for part in ["hybrid", "round trips", "clocks differ", "may be off by"] {
        assert!(how.contains(part), "{part}: {how}");
    }
    println!("{words}\n{how}");

    // The band must be an area, not a line at the right edge: the median run finishes before the end of the
    // chart.
    let spread = "const box = document.querySelector('.spread-band').getBBox();
        const median = document.querySelector('.spread-median').getAttribute('d').match(/[ML]([0-9.]+) ([0-9.]+)/g)
            .map(point => point.slice(1).split(' ').map(Number));
        return [box.width, box.height, median.find(([, y]) => y === 0)[0]]";
    let [width, height, full]: [f64; 3] =
        serde_json::from_value(browser.script(spread, vec![]).await).expect("three numbers");
    assert!(width > 900.0 && height > 700.0 && full < 950.0, "{width} x {height}, full at {full}");

    let way = browser.text("[data-testid=live-spread-way]", |text| text.contains("got it from n1")).await;
    assert!(way.starts_with("n1 wrote it; n") && way.ends_with('.'), "{way}");
    for member in ["n2", "n3", "n4", "n5"] {
        assert!(way.contains(member), "{member}: {way}");
    }
    println!("{way}");

    browser.script("document.querySelector('[data-testid=live-arrivals]').open = true", vec![]).await;
    for member in ["n2", "n3", "n4", "n5"] {
        wait_for_element(&browser, &format!("[data-testid=live-arrival][data-member={member}]")).await;
    }
    browser.text("[data-testid=live-arrivals]", |text| text.matches('±').count() == 4).await;
    browser.screenshot("live-spread").await;

    // A rejected write leaves the previous write on display. A successful one replaces it.
    set_in_page(&browser, &"k".repeat(300), "x").await;
    wait_for_element(&browser, "[data-testid=live-fate][data-fate=refused]").await;
    wait_for_element(&browser, "[data-testid=live-spread-body][data-key='config/color']").await;
    set_in_page(&browser, "other", "1").await;
    wait_for_element(&browser, "[data-testid=live-spread-body][data-key=other][data-informed='5']").await;
    browser.assert_quiet_console().await;
}
