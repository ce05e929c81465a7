//! Rewrites every picture in `docs/screenshots`. Run it with `cargo xtask screenshots`.

mod animation;
mod gossip;
mod lab;
mod live;

use rumormill_e2e::{Browser, Viewport, until};
use serde_json::json;
use std::{fs, path::Path, time::Duration};

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/screenshots");

const LIMIT: Duration = Duration::from_secs(120);

async fn open(url: &str, viewport: Viewport) -> Browser {
    let browser = Browser::start().await;
    browser.viewport(viewport).await;
    browser.devtools("Emulation.setScrollbarsHidden", json!({ "hidden": true })).await;
    browser.open(url).await;
    browser
}

async fn exists(browser: &Browser, css: &str) -> bool {
    browser.script("return !!document.querySelector(arguments[0])", vec![json!(css)]).await == true
}

async fn wait_for(browser: &Browser, css: &str) {
    until(css, LIMIT, async || exists(browser, css).await.then_some(())).await;
}

/// Waits until all transitions have ended, and saves the page as `NAME.png`.
async fn save_page(browser: &Browser, name: &str) {
    let is_at_rest = "return document.getAnimations().every((it) => it.playState !== 'running')";
    until("the transitions to end", LIMIT, async || {
        (browser.script(is_at_rest, vec![]).await == true).then_some(())
    })
    .await;
    save(name, &browser.client().screenshot().await.expect("failed to take a screenshot"));
}

fn save(name: &str, png: &[u8]) {
    fs::write(Path::new(DIRECTORY).join(format!("{name}.png")), png).expect("failed to write the picture");
}
