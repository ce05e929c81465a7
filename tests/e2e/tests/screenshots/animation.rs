//! Films the Gossip tab on native nodes, in real time, as an animated PNG for the README.

use crate::{LIMIT, exists, open, save, wait_for};
use base64::{Engine as _, prelude::BASE64_STANDARD as BASE64};
use png::{BlendOp, ColorType, Compression, Decoder, Encoder, EncodingError, Filter, Transformations};
use rumormill_e2e::{Browser, Cluster, Viewport};
use rumormill_testkit::cluster::use_default_cluster;
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::Cursor;
use std::time::{Duration, Instant};
use tokio::time::sleep_until;

const BYTES_MAX: usize = 1_000_000;

/// Minimum number of distinct frames. With fewer, the writes jump instead of travelling.
const FRAMES_MIN: usize = 40;

const VIEWPORT: Viewport = Viewport { width: 1_000, height: 680, ..Viewport::DESKTOP };

/// Minimum time between two frames, which bounds the size of the file.
const FRAME_INTERVAL: Duration = Duration::from_millis(70);

/// How long the animation shows a result, and a button that is about to be clicked.
const RESULT_TIME: Duration = Duration::from_millis(1_500);
const CLICK_TIME: Duration = Duration::from_millis(300);

/// Matches the stage once it shows a complete route.
const RESULT: &str = "[data-testid=gossip-stage][data-playing=false]:has([data-member=n15][data-from])";

/// Minimum distance between two colours of the palette. Without it, the shades of a fade would displace rarer colours.
const COLOR_DISTANCE_MIN: u32 = 12;

type Pixel = [u8; 4];

struct Recorder {
    browser: Browser,
    /// The part of the page that is filmed.
    clip: Value,
    shots: Vec<Shot>,
}

struct Shot {
    png: Vec<u8>,
    duration: Duration,
}

#[derive(Clone, Copy)]
struct Area {
    left: usize,
    top: usize,
    width: usize,
    height: usize,
}

/// The part of a shot that differs from the previous one. Unchanged pixels are transparent, which compresses well.
struct Frame {
    area: Area,
    pixels: Vec<Pixel>,
    duration: Duration,
}

#[tokio::test]
async fn demo() {
    use_default_cluster();
    let cluster = Cluster::demo(15, &[]).await;
    let browser = open(&format!("{}#/live?tab=gossip", cluster.url(0)), VIEWPORT).await;
    wait_for(&browser, RESULT).await;
    let measure = "const { x, y, width, height } = document.querySelector('.gossip').getBoundingClientRect();
        return { x: Math.round(x), y: Math.round(y), width: Math.round(width), height: Math.round(height), scale: 1 }";
    let clip = browser.script(measure, vec![]).await;
    let mut recorder = Recorder { browser, clip, shots: Vec::new() };
    // The loop starts with the result of the first write, because some viewers show only the first frame.
    for strategy in ["gossip-strategy-tree", "gossip-strategy-random"] {
        recorder.film_for(RESULT_TIME).await;
        recorder.click(&format!("label:has([data-testid={strategy}])")).await;
        recorder.click("[data-testid=gossip-write]").await;
        recorder.film_until("[data-testid=gossip-stage][data-playing=true]").await;
        recorder.film_until(RESULT).await;
    }

    let frames = to_frames(&recorder.shots);
    let bytes = encode(&frames).expect("failed to encode the animation");
    println!("{} frames in {} bytes", frames.len(), bytes.len());
    assert!(frames.len() >= FRAMES_MIN, "the machine was too busy to film the motion");
    assert!(bytes.len() <= BYTES_MAX, "the animation is too large");
    save("demo", &bytes);
}

impl Recorder {
    /// Films a button with a highlight, and clicks it.
    async fn click(&mut self, css: &str) {
        let set_shadow = "document.querySelector(arguments[0]).style.boxShadow = arguments[1]";
        self.browser.script(set_shadow, vec![json!(css), json!("0 0 0 6px #f5b301")]).await;
        self.film_for(CLICK_TIME).await;
        self.browser.script(set_shadow, vec![json!(css), json!("")]).await;
        // A real click would leave the pointer on the button, and add a transition to each change of its state.
        self.browser.script("document.querySelector(arguments[0]).click()", vec![json!(css)]).await;
    }

    async fn film_for(&mut self, duration: Duration) {
        let end = Instant::now() + duration;
        while Instant::now() < end {
            self.shoot().await;
        }
    }

    async fn film_until(&mut self, css: &str) {
        let deadline = Instant::now() + LIMIT;
        while !exists(&self.browser, css).await {
            assert!(Instant::now() < deadline, "timed out waiting for `{css}`");
            self.shoot().await;
        }
    }

    async fn shoot(&mut self) {
        let start = Instant::now();
        let parameters = json!({ "clip": self.clip, "optimizeForSpeed": true });
        let response = self.browser.devtools("Page.captureScreenshot", parameters).await;
        let png = BASE64
            .decode(response["data"].as_str().expect("a screenshot has data"))
            .expect("the data is Base64");
        sleep_until((start + FRAME_INTERVAL).into()).await;
        self.shots.push(Shot { png, duration: start.elapsed() });
    }
}

fn to_frames(shots: &[Shot]) -> Vec<Frame> {
    let mut frames: Vec<Frame> = Vec::new();
    let mut previous = Vec::new();
    let mut previous_png: &[u8] = &[];
    for Shot { png, duration } in shots {
        let mut changes = None;
        if png != previous_png {
            let (pixels, width) = decode(png);
            previous.resize(pixels.len(), Pixel::default());
            changes = changed_area(&pixels, &previous, width).map(|area| Frame {
                area,
                pixels: changed_pixels(&pixels, &previous, width, area),
                duration: *duration,
            });
            previous = pixels;
            previous_png = png;
        }
        match changes {
            Some(frame) => frames.push(frame),
            None => frames.last_mut().expect("the first shot is a frame").duration += *duration,
        }
    }
    frames
}

/// Returns the pixels of a PNG, and its width.
fn decode(png: &[u8]) -> (Vec<Pixel>, usize) {
    let mut decoder = Decoder::new(Cursor::new(png));
    decoder.set_transformations(Transformations::ALPHA);
    let mut reader = decoder.read_info().expect("a screenshot is a PNG");
    let (width, height) = reader.info().size();
    let mut pixels = vec![Pixel::default(); (width * height) as usize];
    reader.next_frame(pixels.as_flattened_mut()).expect("a screenshot is complete");
    (pixels, width as usize)
}

fn changed_area(pixels: &[Pixel], previous: &[Pixel], width: usize) -> Option<Area> {
    let changed: Vec<usize> = (0..pixels.len()).filter(|at| pixels[*at] != previous[*at]).collect();
    let top = changed.first()? / width;
    let bottom = changed.last()? / width;
    let left = changed.iter().map(|at| at % width).min()?;
    let right = changed.iter().map(|at| at % width).max()?;
    Some(Area { left, top, width: right - left + 1, height: bottom - top + 1 })
}

fn changed_pixels(pixels: &[Pixel], previous: &[Pixel], width: usize, area: Area) -> Vec<Pixel> {
    let mut changes = Vec::new();
    for row in area.top..area.top + area.height {
        let start = row * width + area.left;
        for at in start..start + area.width {
            changes.push(if pixels[at] == previous[at] { Pixel::default() } else { pixels[at] });
        }
    }
    changes
}

fn encode(frames: &[Frame]) -> Result<Vec<u8>, EncodingError> {
    let mut bytes = Vec::new();
    let whole = frames[0].area;
    let mut encoder = Encoder::new(&mut bytes, whole.width as u32, whole.height as u32);
    let palette = choose_palette(frames);
    encoder.set_color(ColorType::Indexed);
    encoder.set_palette(palette.iter().flat_map(|color| &color[..3]).copied().collect::<Vec<u8>>());
    encoder.set_trns(palette.iter().map(|color| color[3]).collect::<Vec<u8>>());
    encoder.set_compression(Compression::High);
    encoder.set_filter(Filter::NoFilter);
    encoder.set_animated(frames.len() as u32, 0)?;
    encoder.set_blend_op(BlendOp::Over)?;
    let mut writer = encoder.write_header()?;
    let mut indexes = BTreeMap::new();
    for Frame { area, pixels, duration } in frames {
        let index = |pixel: &Pixel| *indexes.entry(*pixel).or_insert_with(|| nearest_index(&palette, *pixel));
        let data: Vec<u8> = pixels.iter().map(index).collect();
        // The encoder checks the new size against the current position.
        writer.reset_frame_position()?;
        writer.set_frame_dimension(area.width as u32, area.height as u32)?;
        writer.set_frame_position(area.left as u32, area.top as u32)?;
        writer.set_frame_delay(duration.as_millis() as u16, 1_000)?;
        writer.write_image_data(&data)?;
    }
    writer.finish()?;
    Ok(bytes)
}

/// Returns the transparent colour, and the 255 most frequent other ones.
fn choose_palette(frames: &[Frame]) -> Vec<Pixel> {
    let mut counts: BTreeMap<Pixel, usize> = BTreeMap::new();
    for run in frames.iter().flat_map(|frame| frame.pixels.chunk_by(Pixel::eq)) {
        *counts.entry(run[0]).or_default() += run.len();
    }
    let mut colors: Vec<Pixel> = counts.keys().copied().collect();
    colors.sort_by_key(|color| Reverse(counts[color]));
    let mut palette = vec![Pixel::default()];
    for color in colors {
        if palette.len() < 256 && palette.iter().all(|chosen| distance(*chosen, color) >= COLOR_DISTANCE_MIN)
        {
            palette.push(color);
        }
    }
    palette
}

fn nearest_index(palette: &[Pixel], color: Pixel) -> u8 {
    let nearest = (0..palette.len()).min_by_key(|index| distance(palette[*index], color));
    nearest.expect("the palette is not empty") as u8
}

fn distance(first: Pixel, second: Pixel) -> u32 {
    first.into_iter().zip(second).map(|(first, second)| u32::from(first.abs_diff(second))).sum()
}
