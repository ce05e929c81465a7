//! Sharing and export from the Live view.

use super::page::{
    PATIENT, Stopped, click_in_menu, cluster_page, open_tab, pid, set_in_page, wait_for_count,
    wait_for_element, wait_for_members, wait_for_script, wait_for_text,
};
use crate::lab::page::{Downloads, click};
use crate::page_checks::{check, with_axe};
use rumormill_core::{TraceEvent, TraceRecord};
use rumormill_e2e::{Browser, Cluster};
use serde_json::{Value, json};
use std::fs;

#[tokio::test]
async fn link_picture_tables_and_recording_are_exported() {
    let (_cluster, server, browser) = cluster_page(3).await;
    with_axe(&browser).await;
    let downloads = Downloads::of(&browser).await;
    set_in_page(&browser, "color", "teal").await;
    open_tab(&browser, "nodes").await;
    wait_for_members(&browser, "alive", 3).await;
    click(&browser, "live-member-n2").await;
    wait_for_element(&browser, "[data-testid=live-node-heading]").await;
    click_in_menu(&browser, "live-share").await;
    wait_for_element(&browser, "[data-testid=save-picture]:disabled").await;
    let link = "return document.querySelector('[data-testid=share-link]').value";
    let link = browser.script(link, vec![]).await;
    let link = link.as_str().expect("the field's value is a string");
    assert!(link.starts_with(&format!("{}#/live?node=", server.url())), "{link}");
    assert!(link.ends_with("&tab=nodes&sel=n2"), "{link}");
    check(&browser, "live-export").await;

    click(&browser, "save-members").await;
    let table = fs::read_to_string(downloads.file(".members.csv").await).expect("text");
    for member in ["\nn1,alive,ws://", "\nn2,alive,ws://", "\nn3,alive,ws://"] {
        assert!(table.contains(member), "{table}");
    }
    click(&browser, "save-traffic").await;
    let table = fs::read_to_string(downloads.file(".traffic.csv").await).expect("text");
    assert!(table.starts_with("second,sent_messages,"), "{table}");
    assert!(table.lines().count() > 1, "{table}");
    click(&browser, "save-recording").await;
    let recording = fs::read_to_string(downloads.file(".jsonl").await).expect("text");
    let mut lines = recording.lines();
    let header: Value = serde_json::from_str(lines.next().expect("missing header")).expect("JSON");
    assert!(
        header["of"].as_str().is_some_and(|of| of.contains("3 members, collected through n1")),
        "{header}"
    );
    let records: Vec<TraceRecord> =
        lines.map(|line| serde_json::from_str(line).expect("invalid record")).collect();
    let is_write = |record: &TraceRecord| matches!(&record.event, TraceEvent::Wrote { key, .. } if key.as_str() == "color");
    assert!(records.iter().any(is_write), "the recording contains the write");
    click(&browser, "live-export-close").await;

    open_tab(&browser, "overview").await;
    wait_for_element(&browser, "[data-testid=stage-canvas]").await;
    click_in_menu(&browser, "live-share").await;
    click(&browser, "save-picture").await;
    let picture = fs::read(downloads.file(".png").await).expect("failed to read the image");
    assert!(picture.starts_with(b"\x89PNG"), "{} bytes", picture.len());
    assert!(picture.len() > 2_000, "{} bytes", picture.len());
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn incomplete_recording_names_the_missing_member_and_can_be_repeated() {
    let cluster = Cluster::demo(2, &[&["--processes"], &PATIENT[..]].concat()).await;
    let browser = Browser::start().await;
    browser.open(&cluster.url(0)).await;
    wait_for_count(&browser, "[data-testid=stage-node][data-look=hollow]", 2).await;
    let frozen = Stopped::new(&pid(&cluster, 1).await);
    let is_in_replay = "return location.hash.startsWith('#/replay')";
    click_in_menu(&browser, "live-share").await;
    click(&browser, "live-replay").await;
    wait_for_script(&browser, is_in_replay, json!(true)).await;
    drop(frozen);
    browser.client().back().await.expect("failed to navigate back");
    wait_for_text(&browser, "live-unrecorded", &["no trace from n2"]).await;
    click(&browser, "live-record-again").await;
    wait_for_script(&browser, is_in_replay, json!(true)).await;
}
