use super::{Process, Running, rumormill, text};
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

#[test]
fn restore_warns_about_an_empty_file() {
    let node = Process::start("a", "127.0.0.1:0", &[]);
    let restored =
        rumormill(&["restore", "--url", &node.url]).stdin(Stdio::null()).output().expect("run the binary");
    assert!(restored.status.success(), "{restored:?}");
    assert!(text(&restored.stderr).contains("contains no keys"), "{restored:?}");
}
