//! The Replay view, with traces from the simulator and from real nodes, and with invalid files.

use super::page::{
    LIMIT, RIGHT, STATUS, by_testid, click, drag, focus, lab, moment, number, press, ring, set, step, text,
    until_clock, view,
};
use crate::page_checks::{check, check_layout, with_axe};
use fantoccini::Locator;
use reqwest::Method;
use rumormill_e2e::{Browser, Cluster, FileServer, settings, until};
use serde_json::json;
use std::{fs, process::Command};
use tempfile::{NamedTempFile, TempPath};

/// A temporary file that is deleted on drop.
struct Trace(TempPath);

impl Trace {
    fn new(name: &str, bytes: &[u8]) -> Self {
        let path =
            NamedTempFile::with_suffix(format!("-{name}")).expect("failed to create a file").into_temp_path();
        fs::write(&path, bytes).expect("failed to write a temporary file");
        Self(path)
    }

    /// Runs `rumormill sim run` on a scenario with writes, a crash and a partition that heals, and returns
    /// its trace.
    fn by_the_program(name: &str) -> Self {
        let scenario = Self::new(
            &format!("{name}.yaml"),
            b"name: eventful\nnodes: 12\nseed: 5\nuntil_us: 12000000\nacts:\n\
              - {at_us: 500000, act: {set: {node: 0, key: color, value: red}}}\n\
              - {at_us: 2000000, act: {crash: {node: 7}}}\n\
              - {at_us: 3000000, act: {partition: {groups: [[0, 1, 2, 3, 4, 5], [6, 7, 8, 9, 10, 11]]}}}\n\
              - {at_us: 4000000, act: {set: {node: 1, key: color, value: blue}}}\n\
              - {at_us: 8000000, act: heal}\n",
        );
        let trace = Self::new(name, b"");
        let status = settings::node_binary()
            .args(["sim", "run", "--trace"])
            .args([&trace.0, &scenario.0])
            .output()
            .expect("failed to run the binary")
            .status;
        assert!(status.success());
        trace
    }
}

async fn replay() -> (Browser, FileServer) {
    let server = FileServer::start(&settings::dist(), "/");
    let browser = Browser::start().await;
    browser.open(&format!("{}#/replay", server.url())).await;
    browser.text(&by_testid("replay-empty"), |text| text.contains("Replay a recording")).await;
    (browser, server)
}

/// Opens a file through the file input.
async fn open(browser: &Browser, trace: &Trace) {
    let input =
        browser.client().find(Locator::Css(&by_testid("trace-file"))).await.expect("missing file input");
    input.send_keys(&trace.0.display().to_string()).await.expect("failed to select the file");
    browser.text(&by_testid("recording-facts"), |text| text.contains("Events")).await;
}

/// Drops a file with the given text on the page.
async fn drop_file(browser: &Browser, name: &str, text: &str) {
    let script = "const [name, text] = arguments;
        const data = new DataTransfer();
        data.items.add(new File([text], name));
        for (const kind of ['dragover', 'drop'])
            document.body.dispatchEvent(new DragEvent(kind, { dataTransfer: data, bubbles: true, cancelable: true }));";
    browser.script(script, vec![json!(name), json!(text)]).await;
}

/// Returns a selector for an element of Replay. The Lab has elements with the same test IDs.
fn in_replay(name: &str) -> String {
    format!("{} {}", by_testid("replay"), by_testid(name))
}

#[tokio::test]
async fn simulator_trace_plays_in_every_view() {
    let (browser, _server) = replay().await;
    with_axe(&browser).await;
    check(&browser, "replay-empty").await;
    let trace = Trace::by_the_program("views.jsonl");
    open(&browser, &trace).await;
    browser.text(&by_testid("recording-facts"), |text| text.contains("“eventful”, 12 nodes, seed 5")).await;
    assert_eq!(text(&browser, "recording-gaps").await, "", "the recording has no gaps");
    moment(&browser, 0.0).await;
    click(&browser, "play").await;
    until_clock(&browser, 0.7).await;
    click(&browser, "play").await;
    // A busy machine may have played past the crash.
    moment(&browser, 1.0).await;
    browser.text(STATUS, |text| text == "12 of 12 have the write").await;
    moment(&browser, 7.0).await;
    browser.text(STATUS, |text| text == "Partitioned, 6 of 11 have the write, 1 not running").await;
    click(&browser, "open-events").await;
    browser.text(&by_testid("event-list"), |text| text.contains("n07 crashed")).await;
    moment(&browser, 1.0).await;
    browser.text(&by_testid("event-list"), |text| !text.contains("n07 crashed")).await;
    moment(&browser, 11.0).await;
    browser.text(STATUS, |text| text == "11 of 11 have the write, 1 not running").await;
    focus(&browser, "ring").await;
    press(&browser, RIGHT).await;
    browser.text(&by_testid("changed-keys"), |text| text.contains("color")).await;
    press(&browser, "k").await;
    browser.text(&by_testid("refused"), |text| text.contains("Recordings are read-only")).await;
    click(&browser, "refused-close").await;
    for name in ["ring", "way", "grid", "matrix", "space-time", "table"] {
        view(&browser, name).await;
        match name {
            "ring" | "table" => check(&browser, &format!("replay-{name}")).await,
            // The other views add only elements that the Lab's test covers.
            _ => check_layout(&browser, &format!("replay-{name}")).await,
        }
    }
    browser.text(&by_testid("row-7"), |text| text.contains("down")).await;
    browser.assert_quiet_console().await;
}

/// Turns the mouse wheel over the middle of the timeline. Returns `true` if the page prevented scrolling.
async fn wheel(browser: &Browser, right: i32, down: i32) -> bool {
    let script = "const [deltaX, deltaY] = arguments;
        const slider = document.querySelector('[data-testid=scrubber]');
        const { x, width } = slider.getBoundingClientRect();
        const options = { deltaX, deltaY, clientX: x + width / 2, bubbles: true, cancelable: true };
        return !slider.dispatchEvent(new WheelEvent('wheel', options));";
    browser.script(script, vec![json!(right), json!(down)]).await == json!(true)
}

#[tokio::test]
async fn recording_opens_at_latest_incident_and_its_timeline_zooms() {
    let (browser, _server) = replay().await;
    // The recording covers ten minutes from 12:00:00 UTC. Node c is suspected after 100 s and down after 105 s.
    let record = |seconds: u64, event| json!({ "at": (43_200 + 86_400 * 20_000 + seconds) * 1_000_000, "node": "a", "event": { "node": event } });
    let member =
        |status, was| json!({ "member": { "id": "c", "incarnation": 1, "status": status, "was": was } });
    let records = [
        record(0, member("alive", None)),
        record(100, member("suspect", Some("alive"))),
        record(105, member("down", Some("suspect"))),
        record(600, json!({ "round": { "number": 600 } })),
    ];
    drop_file(&browser, "incident.json", &json!(records).to_string()).await;
    let shows = async |name: &str, expected: &str| {
        drop(browser.text(&by_testid(name), |text| text.contains(expected)).await)
    };
    let marks = async || {
        number(&browser, "return document.querySelectorAll('.course-marks .mark-incident').length").await
            as u32
    };
    shows("clock", "12:01:45.000").await;
    shows("hint", "Latest incident: c down").await;
    assert_eq!(marks().await, 2);
    browser.click(".recorded-incidents li:last-child button").await;
    shows("clock", "12:01:40.000").await;
    press(&browser, "n").await;
    shows("clock", "12:01:45.000").await;

    click(&browser, "zoom-in").await;
    shows("zoom-reset", "2 min 30 s of 10 min").await;
    press(&browser, "w").await;
    shows("zoom-reset", "38 s of").await;
    assert_eq!(marks().await, 2, "zooming keeps the playback position visible");
    with_axe(&browser).await;
    check(&browser, "replay-zoomed").await;
    click(&browser, "pan-right").await;
    until("the incidents to leave the visible range", LIMIT, async || (marks().await == 0).then_some(()))
        .await;
    assert!(wheel(&browser, -400, 0).await);
    until("the incidents to return", LIMIT, async || (marks().await == 2).then_some(())).await;
    assert!(wheel(&browser, 0, -150).await);
    shows("zoom-reset", "19 s of").await;
    click(&browser, "zoom-reset").await;
    click(&browser, "scrubber").await;
    shows("hover-text", "12:0").await;
    browser.text(&by_testid("clock"), |text| text.contains("12:04:5") || text.contains("12:05:0")).await;
    browser.assert_quiet_console().await;
}

/// Records the text that is drawn on the canvas and its position, because it is not in the DOM.
const NOTE_WORDS: &str = "window.drawn = [];
    const draw = CanvasRenderingContext2D.prototype.fillText;
    CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
        if (this.canvas.classList.contains('lab-canvas')) window.drawn.push([text, x, y]);
        return draw.apply(this, arguments);
    };";

#[tokio::test]
async fn dot_label_matches_the_node_that_it_selects() {
    let (browser, _server) = replay().await;
    browser.script(NOTE_WORDS, vec![]).await;
    let names = ["n1", "n2", "n3", "n4", "n5"];
    let started =
        names.map(|name| format!(r#"{{"at":9,"node":"{name}","event":{{"started":{{"generation":1}}}}}}"#));
    drop_file(&browser, "five.jsonl", &started.join("\n")).await;
    browser.text(&by_testid("source-facts"), |text| text.contains("5 nodes")).await;
    let drawn = async || -> Vec<(String, f64, f64)> {
        serde_json::from_value(browser.script("return window.drawn", vec![]).await)
            .expect("invalid list of labels")
    };
    for name in names {
        let (_, x, y) = until(&format!("{name} on the ring"), LIMIT, async || {
            drawn().await.into_iter().find(|(text, ..)| text == name)
        })
        .await;
        // The dot is where the line from the label to the centre crosses the ring.
        let [left, top, width, height] = ring(&browser).await;
        let right = x - width / 2.0;
        let down = y - height / 2.0;
        let part = (width.min(height) / 2.0 - 49.0) / right.hypot(down);
        let dot = (left + width / 2.0 + right * part, top + height / 2.0 + down * part);
        drag(&browser, dot, dot).await;
        browser.text(&by_testid("inspector"), |text| text.contains(&format!("Node {name}"))).await;
        if name == "n4" {
            browser.screenshot("replay-names").await;
        }
    }
    for name in ["way", "grid", "matrix", "space-time"] {
        browser.script("window.drawn = []", vec![]).await;
        view(&browser, name).await;
        until(&format!("names in {name}"), LIMIT, async || {
            drawn().await.iter().any(|(text, ..)| text == "n1").then_some(())
        })
        .await;
        let numbers = drawn().await.into_iter().filter(|(text, ..)| text.parse::<u32>().is_ok());
        assert_eq!(numbers.count(), 0, "{name} shows indices instead of names");
    }
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn invalid_file_is_rejected_and_current_recording_is_kept() {
    let (browser, _server) = lab().await;
    set(&browser, "nodes", "17").await;
    browser.text(&by_testid("source-facts"), |text| text.contains("17 nodes")).await;
    drop_file(&browser, "holiday.png", "\u{89}PNG").await;
    let refusal = browser.text(&in_replay("not-opened"), |text| text.contains("holiday.png")).await;
    assert!(refusal.contains("not a recording"), "{refusal}");
    assert!(refusal.contains("/api/v1/trace"), "{refusal}");
    let trace = Trace::by_the_program("refused.jsonl");
    let whole = fs::read_to_string(&trace.0).expect("text");
    let damaged: Vec<&str> = (0..)
        .zip(whole.lines())
        .map(|(at, line)| if at % 50 == 9 { &line[..line.len() / 2] } else { line })
        .collect();
    drop_file(&browser, "damaged.jsonl", &damaged.join("\n")).await;
    browser.text(&in_replay("source-facts"), |text| text.contains("damaged.jsonl")).await;
    click(&browser, "show-gaps").await;
    let gaps = browser.text(&in_replay("recording-gaps"), |text| text.contains("could not be parsed")).await;
    assert!(gaps.contains("First: line 10: "), "{gaps}");
    for (name, text, part) in [
        ("empty.jsonl", "", "The file is empty"),
        ("scenario.json", "{\"nodes\": 3}", "line 1"),
        ("later.jsonl", "{\"rumormill_trace\":9,\"of\":\"later\"}", "version 9"),
    ] {
        drop_file(&browser, name, text).await;
        let error = browser.text(&in_replay("not-opened"), |error| error.contains(name)).await;
        assert!(error.contains(part), "{name}: {error}");
        browser.text(&in_replay("source-facts"), |text| text.contains("damaged.jsonl")).await;
    }
    click(&browser, "place-lab").await;
    browser.text(&by_testid("lab"), |text| text.contains("17 nodes")).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn live_node_trace_opens_and_reports_its_gaps() {
    let cluster = Cluster::demo(3, &["--processes"]).await;
    until("all members to appear in the trace", LIMIT, async || {
        (cluster.get(0, "status").await?["members"]["alive"] == 3).then_some(())
    })
    .await;
    let (status, answer) = cluster.send(0, Method::PUT, "keys/color", &json!({ "value": "red" })).await;
    assert!((200..300).contains(&status), "{status}: {answer}");
    let recorded = until("the write in the trace", LIMIT, async || {
        let trace = cluster.get(0, "trace").await?;
        trace.to_string().contains("color").then_some(trace)
    })
    .await;
    let (browser, _server) = replay().await;
    drop_file(&browser, "node.json", &recorded.to_string()).await;
    browser.text(&by_testid("source-facts"), |text| text.contains("node.json")).await;
    browser.text(&by_testid("recording-facts"), |text| text.contains("Start") && text.contains("UTC")).await;
    assert!(!text(&browser, "recording-gaps").await.contains("recorded"), "the caveats are collapsed");
    click(&browser, "show-gaps").await;
    browser.text(&by_testid("recording-gaps"), |text| text.contains("1 of 3 nodes were recorded")).await;
    step(&browser, "to-end").await;
    browser.text(STATUS, |text| text == "1 of 3 known to have the write").await;
    click(&browser, "open-events").await;
    browser.text(&by_testid("event-list"), |text| text.contains("color")).await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn released_recording_opens_without_gaps() {
    let packed = concat!(env!("CARGO_MANIFEST_DIR"), "/../released/0.1.1/recording.jsonl.gz");
    let unpacked = Command::new("gzip").args(["-dc", packed]).output().expect("failed to run gzip");
    assert!(unpacked.status.success(), "{unpacked:?}");
    let (browser, _server) = replay().await;
    let trace = Trace::new("released.jsonl", &unpacked.stdout);
    open(&browser, &trace).await;
    browser.text(&by_testid("recording-facts"), |text| text.contains("6 nodes")).await;
    assert_eq!(text(&browser, "recording-gaps").await, "");
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn incomplete_recording_names_its_missing_members() {
    let (browser, _server) = replay().await;
    let header = json!({ "rumormill_trace": 1, "of": "shop", "known": false, "live": true, "missing": ["db-1", "web-2"] });
    let record = json!({ "at": 1_000_000, "node": "web-1", "event": "paused" });
    let trace = Trace::new("missing.jsonl", format!("{header}\n{record}\n").as_bytes());
    open(&browser, &trace).await;
    browser.text(&by_testid("recording-missing"), |text| text.contains("db-1 and web-2")).await;
    with_axe(&browser).await;
    check(&browser, "replay-missing").await;
    browser.assert_quiet_console().await;
}
