//! Records the demo in the tab as an animated PNG for the README. Run it with `cargo xtask animation`.

use png::{BlendOp, ColorType, Compression, Decoder, Encoder, EncodingError, Filter, Transformations};
use rumormill_e2e::{Browser, FileServer, Viewport, settings};
use serde_json::json;
use std::{fs, io::Cursor};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/screenshots/demo.png");
const BYTES_MAX: usize = 1_000_000;
const VIEWPORT: Viewport = Viewport { width: 1_240, height: 600, ..Viewport::DESKTOP };

/// How long the animation shows a result, and a button that is about to be clicked, in milliseconds.
const RESULT_MS: u16 = 2_800;
const CLICK_MS: u16 = 900;

struct Frame {
    pixels: Vec<[u8; 4]>,
    duration_ms: u16,
}

struct Recorder {
    browser: Browser,
    frames: Vec<Frame>,
}

#[tokio::test]
async fn animation_fits_its_size_limit() {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.viewport(VIEWPORT).await;
    browser.devtools("Emulation.setScrollbarsHidden", json!({ "hidden": true })).await;
    browser.open(&server.url()).await;
    browser.click("[data-testid=start-demo]").await;
    let mut recorder = Recorder { browser, frames: Vec::new() };
    recorder.show(&["5 nodes in sync", "Push a bad value", "Key changes"]).await;
    recorder.click("demo-push").await;
    recorder.show(&["shop is down", "5 instances failed after the change", "Roll back"]).await;
    recorder.click("live-undo").await;
    recorder.click("live-confirm-yes").await;
    recorder.show(&["No failures", "Healthy"]).await;
    recorder.click("demo-roll-out").await;
    recorder.show(&["shop is failing"]).await;
    recorder.show(&["Stopped on n1, where shop is now healthy", "5 of 5 passing"]).await;

    let bytes = encode(&recorder.frames).expect("failed to encode the animation");
    assert!(bytes.len() <= BYTES_MAX, "the animation has {} bytes", bytes.len());
    fs::write(FILE, bytes).expect("failed to write the animation");
}

impl Recorder {
    /// Waits until the page contains all `parts`, and records it.
    async fn show(&mut self, parts: &[&str]) {
        self.browser.slow_text("body", |text| parts.iter().all(|part| text.contains(part))).await;
        self.capture(RESULT_MS).await;
    }

    /// Records a button with a highlight, and clicks it.
    async fn click(&mut self, testid: &str) {
        let css = format!("[data-testid={testid}]:enabled");
        self.browser.text(&css, |_| true).await;
        let set_shadow = "document.querySelector(arguments[0]).style.boxShadow = arguments[1]";
        self.browser.script(set_shadow, vec![json!(css), json!("0 0 0 6px #f5b301")]).await;
        self.capture(CLICK_MS).await;
        self.browser.script(set_shadow, vec![json!(css), json!("")]).await;
        self.browser.click(&css).await;
    }

    async fn capture(&mut self, duration_ms: u16) {
        let screenshot = self.browser.client().screenshot().await.expect("failed to take a screenshot");
        let mut decoder = Decoder::new(Cursor::new(screenshot));
        decoder.set_transformations(Transformations::ALPHA);
        let mut pixels = vec![[0; 4]; (VIEWPORT.width * VIEWPORT.height) as usize];
        let mut reader = decoder.read_info().expect("a screenshot is a PNG");
        reader.next_frame(pixels.as_flattened_mut()).expect("a screenshot has the size of the viewport");
        self.frames.push(Frame { pixels, duration_ms });
    }
}

fn encode(frames: &[Frame]) -> Result<Vec<u8>, EncodingError> {
    let mut bytes = Vec::new();
    let mut encoder = Encoder::new(&mut bytes, VIEWPORT.width, VIEWPORT.height);
    encoder.set_color(ColorType::Rgba);
    encoder.set_compression(Compression::High);
    encoder.set_filter(Filter::NoFilter);
    encoder.set_animated(frames.len() as u32, 0)?;
    encoder.set_blend_op(BlendOp::Over)?;
    let mut writer = encoder.write_header()?;
    let mut previous: &[[u8; 4]] = &[];
    for frame in frames {
        // Unchanged pixels become transparent, which compresses well.
        let mut changes = frame.pixels.clone();
        for (pixel, _) in changes.iter_mut().zip(previous).filter(|(pixel, before)| pixel == before) {
            *pixel = [0; 4];
        }
        writer.set_frame_delay(frame.duration_ms, 1_000)?;
        writer.write_image_data(changes.as_flattened())?;
        previous = &frame.pixels;
    }
    writer.finish()?;
    Ok(bytes)
}
