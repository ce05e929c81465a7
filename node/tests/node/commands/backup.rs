use super::{Process, Running, data_directory, rumormill, succeeds};
use crate::library::data_model::samples;
use crate::support::node;
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::process::Stdio;
use tokio::task::block_in_place;

#[tokio::test(flavor = "multi_thread")]
async fn backup_does_not_read_far_ahead_of_its_output() {
    let node = node("a").start().await.expect("the node starts");
    let keys: Vec<String> = (0..300).map(|number| format!("k{number:03}")).collect();
    for (number, key) in keys.iter().enumerate() {
        let bytes = if number < 80 { 60_000 } else { 1 };
        node.set(key, "x".repeat(bytes)).await.expect("set");
    }
    let mut command = rumormill(&["backup", "--insecure", "--url", &node.url()]);
    let mut backup = Running(command.stdout(Stdio::piped()).spawn().expect("run the binary"));
    let mut output = BufReader::new(backup.0.stdout.take().expect("piped"));
    block_in_place(|| output.fill_buf()).expect("the output starts");

    // The command now blocks on the pipe, 3 MB before this key.
    node.set(&keys[50], "late").await.expect("set");
    let text = block_in_place(|| std::io::read_to_string(output)).expect("UTF-8");
    assert!(backup.0.wait().expect("wait").success());
    let entries: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let listed: Vec<&str> = entries.iter().map(|entry| entry["key"].as_str().expect("a key")).collect();
    assert_eq!(listed, keys);
    assert!(entries[50]["value"] == "late", "the command had already read the key");
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_value_survives_a_backup() {
    let source = node("source").start().await.expect("the node starts");
    let target = node("target").start().await.expect("the node starts");
    let written = samples(0, 200);
    source.set_as("value", &written).await.expect("set");
    let directory = data_directory("backup-typed");
    std::fs::create_dir_all(&directory).expect("create the directory");
    let file = directory.join("all.jsonl").display().to_string();
    block_in_place(|| {
        succeeds(&["backup", "--output", &file, "--insecure", "--url", &source.url()]);
        succeeds(&["restore", &file, "--insecure", "--url", &target.url()]);
    });
    assert_eq!(target.get_as("value").await.expect("the same type"), Some(written));
}

#[test]
fn overwrite_restores_the_ttl_of_an_unchanged_value() {
    let node = Process::start("a", "127.0.0.1:0", &[]);
    let run = |arguments: &[&str]| succeeds(&[arguments, &["--url", &node.url]].concat());
    let directory = data_directory("backup-ttl");
    std::fs::create_dir_all(&directory).expect("create the directory");
    let file = directory.join("all.jsonl").display().to_string();
    run(&["set", "permanent", "1"]);
    run(&["set", "shortened", "1", "--ttl", "30d"]);
    run(&["set", "temporary", "1", "--ttl", "30d"]);
    run(&["backup", "--output", &file]);
    run(&["set", "permanent", "1", "--ttl", "1h"]);
    run(&["set", "shortened", "1", "--ttl", "1h"]);
    run(&["set", "temporary", "1"]);

    let changed = run(&["backup"]);
    run(&["restore", &file]);
    assert_eq!(run(&["backup"]), changed, "only --overwrite changes existing keys");

    let report = run(&["restore", &file, "--overwrite"]);
    assert!(report.contains("3 replaced"), "{report}");
    let restored = run(&["backup"]);
    let has_ttl: Vec<bool> = restored.lines().map(|line| line.contains("expires_us")).collect();
    assert_eq!(has_ttl, [false, true, true]);

    let report = run(&["restore", &file, "--overwrite"]);
    assert!(report.contains("3 unchanged"), "{report}");
}
