use super::{
    Process, client, data_directory, fails, output, probe, rumormill, runtime, succeeds, text, until,
};
use hyper::Method;
use rumormill_testkit::Running;
use rumormill_testkit::without_marks;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

/// A node that was rebuilt from a backup, and the directory of a node that was switched off before that backup.
struct Rebuild {
    rebuilt: Process,
    directory: PathBuf,
}

impl Rebuild {
    fn new(name: &str) -> Self {
        let directory = data_directory(name);
        let lost = Process::start("a", "127.0.0.1:0", &[]);
        let old = Process::start_with_data("c", "127.0.0.1:0", &directory.join("c"), &["--join", &lost.url]);
        run(&lost, "incr orders 100");
        run(&lost, "set retired x");
        run(&lost, "set color blue");
        wait_for_value(&old, "color", "blue");
        wait_for_value(&old, "orders", "100");
        flush(&old);
        drop(old);
        run(&lost, "del retired");
        fs::write(directory.join("all.jsonl"), run(&lost, "backup")).expect("write the backup");
        drop(lost);

        let rebuilt = Process::start_with_data("a", "127.0.0.1:0", &directory.join("a"), &[]);
        run(&rebuilt, "set early yes");
        restore(&rebuilt, &directory.join("all.jsonl"));
        Self { rebuilt, directory }
    }

    /// Starts the old node, and waits until the rebuilt one lists it.
    fn return_old_node(&self) -> Process {
        let flags = ["--adopt-data", "--join", &self.rebuilt.url];
        let old = Process::start_with_data("c", "127.0.0.1:0", &self.directory.join("c"), &flags);
        wait_for_held_nodes(&self.rebuilt, &["c"]);
        old
    }
}

#[track_caller]
fn run(node: &Process, command: &str) -> String {
    let arguments: Vec<&str> = command.split(' ').chain(["--url", &node.url]).collect();
    succeeds(&arguments)
}

/// Waits until the node has saved its store.
fn flush(node: &Process) {
    let client = client(&node.url);
    let delete = client.send::<Value>(Method::DELETE, "keys/absent?durable=true", None::<&()>);
    runtime().block_on(delete).expect("a durable request");
}

fn restore(node: &Process, file: &Path) {
    succeeds(&["restore", &file.display().to_string(), "--url", &node.url]);
}

fn get(node: &Process, key: &str) -> Option<String> {
    let output = output(&["get", key, "--url", &node.url]);
    output.status.success().then(|| text(&output.stdout).trim().to_owned())
}

fn wait_for_value(node: &Process, key: &str, value: &str) {
    until(&format!("{key} to be {value}"), || get(node, key).filter(|found| found == value));
}

fn wait_for_held_nodes(node: &Process, expected: &[&str]) {
    until(&format!("`held` to list {expected:?}"), || {
        let view = node.request(&["held"]);
        let names: Vec<&Value> = view["nodes"].as_array()?.iter().map(|held| &held["node"]).collect();
        (names == expected).then_some(())
    });
}

fn wait_for_status(node: &Process, part: &str) {
    until(part, || run(node, "status").contains(part).then_some(()));
}

#[test]
fn old_node_is_held_back_and_serves_its_own_data() {
    let mut rebuild = Rebuild::new("held");
    // The rebuilt cluster remembers its restore.
    run(&rebuild.rebuilt, "set later yes");
    flush(&rebuild.rebuilt);
    drop(rebuild.rebuilt);
    rebuild.rebuilt = Process::start_with_data("a", "127.0.0.1:0", &rebuild.directory.join("a"), &[]);
    let old = rebuild.return_old_node();
    let rebuilt = &rebuild.rebuilt;
    for node in [rebuilt, &old] {
        wait_for_status(node, "c is held back");
    }
    run(&old, "incr orders 5");
    assert_eq!(get(&old, "orders").as_deref(), Some("105"));
    assert_eq!(get(&old, "later"), None);

    // Neither a join nor a decision on the held node lets it in.
    fails(&["held", "merge", "--yes", "--url", &old.url], 1, &["itself held back", "such as a"]);
    fails(&["held", "merge", "--url", &rebuilt.url], 2, &["ADDED", "--yes"]);
    fails(&["join", &rebuilt.url, "--url", &old.url], 1, &["held back"]);
    assert_eq!(get(rebuilt, "orders").as_deref(), Some("100"));
    assert_eq!(get(rebuilt, "retired"), None);
    assert_eq!(rebuilt.member("c"), None);
}

#[test]
fn merge_adds_up_counters_and_reports_that_effect() {
    let rebuild = Rebuild::new("held-merge");
    let old = rebuild.return_old_node();
    let output = rumormill(&["held", "merge", "--yes", "--url", &rebuild.rebuilt.url])
        .output()
        .expect("the command runs");
    assert!(output.status.success(), "{output:?}");
    let report = String::from_utf8([output.stderr, output.stdout].concat()).expect("the output is text");
    assert_eq!(report.matches("counted twice").count(), 1, "{report}");
    for node in [&rebuild.rebuilt, &old] {
        wait_for_value(node, "orders", "200");
        wait_for_value(node, "retired", "x");
        wait_for_value(node, "early", "yes");
    }
    wait_for_held_nodes(&rebuild.rebuilt, &[]);
}

#[test]
fn discard_reaches_an_offline_node_and_keeps_its_copy_revocations_and_purges() {
    let rebuild = Rebuild::new("held-discard");
    let rebuilt = &rebuild.rebuilt;
    let old = rebuild.return_old_node();
    let token = succeeds(&["token", "--role", "read"]).trim().to_owned();
    run(&old, &format!("revoke {token}"));
    wait_for_status(&old, "synced");
    run(&old, "history color --purge --yes");
    run(&old, "set offline-write kept");
    flush(&old);
    drop(old);
    run(rebuilt, "held discard --yes");

    let start =
        |flags: &[&str]| Process::start_with_data("c", "127.0.0.1:0", &rebuild.directory.join("c"), flags);
    let old = start(&["--adopt-data", "--join", &rebuilt.url]);
    wait_for_held_nodes(rebuilt, &[]);
    // Each node derives the expiry time of a revocation from its own clock.
    let without_expiry = |node| -> Vec<String> {
        run(node, "backup")
            .lines()
            .filter_map(|line| line.split(",\"expires_us").next())
            .map(str::to_owned)
            .collect()
    };
    assert_eq!(without_expiry(&old), without_expiry(rebuilt));
    assert_eq!(get(rebuilt, "orders").as_deref(), Some("100"));
    assert_eq!(get(rebuilt, "retired"), None);
    until("the revocation", || {
        (!output(&["keys", "--token", &token, "--url", &rebuilt.url]).status.success()).then_some(())
    });
    until("the purge", || (rebuilt.request(&["history", "color"])["purged"] == json!(true)).then_some(()));

    run(&old, "incr orders");
    flush(&old);
    drop(old);
    let restarted = start(&[]);
    assert_eq!(get(&restarted, "orders").as_deref(), Some("101"));
    assert_eq!(get(&restarted, "retired"), None);

    let files =
        fs::read_dir(rebuild.directory.join("c")).expect("list").map(|file| file.expect("a file").path());
    let copies: Vec<PathBuf> =
        files.filter(|path| path.extension().is_some_and(|end| end == "jsonl")).collect();
    assert_eq!(copies.len(), 1, "{copies:?}");
    let inspection = Process::start("inspection", "127.0.0.1:0", &[]);
    restore(&inspection, &copies[0]);
    assert_eq!(get(&inspection, "offline-write").as_deref(), Some("kept"));
}

#[test]
fn watcher_of_a_node_without_a_disk_sees_only_the_differences_of_a_discard() {
    let directory = data_directory("held-watcher");
    fs::create_dir_all(&directory).expect("create the directory");
    let old = Process::start("a", "127.0.0.1:0", &[]);
    run(&old, "set color blue");
    let backup = directory.join("all.jsonl");
    fs::write(&backup, run(&old, "backup")).expect("write the backup");
    let events = directory.join("events");
    let mut watch = rumormill(&["watch", "--json", "--url", &old.url]);
    watch.stdout(fs::File::create(&events).expect("create the file"));
    let _watcher = Running(watch.spawn().expect("the watcher starts"));
    let has_seen = |key: &str| fs::read_to_string(&events).expect("read").contains(key).then_some(());
    until("the watcher", || {
        run(&old, "set retired x");
        has_seen("retired")
    });

    let rebuilt = Process::start("b", "127.0.0.1:0", &[]);
    restore(&rebuilt, &backup);
    run(&rebuilt, "held discard --yes");
    // A node that joins both sides connects them without a deliberate join.
    let _bridge = Process::start("bridge", "127.0.0.1:0", &["--join", &rebuilt.url, "--join", &old.url]);
    rebuilt.holds("a", "alive");
    run(&rebuilt, "set last yes");
    until("the last change", || has_seen("last"));

    let events = fs::read_to_string(&events).expect("read");
    let events = events.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let gone: Vec<Value> =
        events.filter(|event| event["entry"].is_null()).map(|event| event["key"].clone()).collect();
    assert_eq!(gone, ["retired"]);
    assert_eq!(get(&rebuilt, "retired"), None);
    until("the resolved incident", || {
        let incidents =
            runtime().block_on(client(&old.url).get::<Value>("incidents")).expect("the incidents");
        incidents.to_string().contains(r#""then":"released""#).then_some(())
    });
    assert!(run(&old, "held copy").contains("retired"));
}

#[test]
fn merge_unites_an_older_cluster_with_other_names() {
    let other = Process::start("x", "127.0.0.1:0", &[]);
    let member = Process::start("y", "127.0.0.1:0", &["--join", &other.url]);
    run(&other, "set unrelated yes");
    wait_for_value(&member, "unrelated", "yes");
    let rebuild = Rebuild::new("held-join");
    run(&other, &format!("join {} --merge", rebuild.rebuilt.url));
    wait_for_value(&rebuild.rebuilt, "unrelated", "yes");
    wait_for_value(&member, "orders", "100");

    let _old = rebuild.return_old_node();
    assert_eq!(get(&rebuild.rebuilt, "orders").as_deref(), Some("100"));
}

#[test]
fn cluster_without_a_restore_has_nothing_to_decide() {
    let node = Process::start("a", "127.0.0.1:0", &[]);
    assert!(run(&node, "held").contains("has not been restored"));
    fails(&["held", "discard", "--url", &node.url], 1, &["has not been restored"]);
    fails(&["held", "copy", "--url", &node.url], 3, &["no discarded data"]);
}

#[test]
fn join_does_not_merge_an_old_node_whose_cluster_has_new_names() {
    let directory = data_directory("held-renamed");
    fs::create_dir_all(&directory).expect("create the directory");
    let old = Process::start("old", "127.0.0.1:0", &[]);
    run(&old, "incr orders 100");
    fs::write(directory.join("all.jsonl"), run(&old, "backup")).expect("write the backup");
    let rebuilt = Process::start("new", "127.0.0.1:0", &[]);
    restore(&rebuilt, &directory.join("all.jsonl"));
    fails(&["join", &rebuilt.url, "--merge", "--url", &old.url], 1, &["held back"]);
    assert_eq!(get(&rebuilt, "orders").as_deref(), Some("100"));
    assert!(text(&output(&["backup", "--url", &old.url]).stderr).contains("held back"));
}

#[test]
fn old_node_with_the_name_of_a_member_is_reported_on_both_sides() {
    let rebuild = Rebuild::new("held-name");
    let flags = ["--adopt-data", "--join", &rebuild.rebuilt.url];
    let old = Process::start_with_data("a", "127.0.0.1:0", &rebuild.directory.join("c"), &flags);
    wait_for_held_nodes(&rebuild.rebuilt, &["a"]);
    wait_for_status(&old, "condition held back (its data is older than a restore in the cluster of a)");
    wait_for_status(&old, "a is held back");
    wait_for_status(&rebuild.rebuilt, old.url.trim_start_matches("http://"));
}

#[test]
fn merge_saves_a_copy_and_names_the_replaced_values() {
    let directory = data_directory("held-replaced");
    let old = Process::start_with_data("old", "127.0.0.1:0", &directory, &[]);
    run(&old, "set password first");
    run(&old, "set color blue");
    fs::write(directory.join("backup"), run(&old, "backup")).expect("write the backup");
    run(&old, "set password second");
    let before = run(&old, "backup --revocations");
    let rebuilt = Process::start("new", "127.0.0.1:0", &[]);
    restore(&rebuilt, &directory.join("backup"));
    fails(&["join", &rebuilt.url, "--url", &old.url], 1, &["held back"]);

    let messages = text(&output(&["held", "merge", "--yes", "--url", &rebuilt.url]).stderr);
    assert!(messages.starts_with("The restored side: new"), "{messages}");
    assert!(messages.contains("\nold "), "{messages}");
    let replaced = || text(&output(&["held", "--url", &rebuilt.url]).stderr);
    until("the replaced value", || replaced().contains("  password (written ").then_some(()));
    assert!(!replaced().contains("color"));
    flush(&old);
    let mut files = fs::read_dir(&directory).expect("list").map(|file| file.expect("a file"));
    let copy =
        files.find(|file| file.file_name().to_string_lossy().starts_with("merged-")).expect("a copy").path();
    assert_eq!(without_marks(&fs::read_to_string(&copy).expect("read")), without_marks(&before));

    succeeds(&["restore", &copy.display().to_string(), "--import", "--overwrite", "--url", &rebuilt.url]);
    wait_for_value(&old, "password", "second");
    assert_eq!(replaced(), "");
}

#[test]
fn empty_node_is_not_complete_while_a_held_node_has_no_disk() {
    let directory = data_directory("held-diskless");
    fs::create_dir_all(&directory).expect("create the directory");
    let old = Process::start("old", "127.0.0.1:0", &[]);
    run(&old, "set color blue");
    fs::write(directory.join("backup"), run(&old, "backup")).expect("write the backup");
    let rebuilt = Process::start("new", "127.0.0.1:0", &[]);
    restore(&rebuilt, &directory.join("backup"));
    fails(&["join", &rebuilt.url, "--url", &old.url], 1, &["held back"]);

    let empty = Process::start("empty", "127.0.0.1:0", &["--join", &rebuilt.url]);
    until("the reason", || probe(&empty, "/readyz?complete").contains("which holds back old").then_some(()));
    assert!(probe(&empty, "/readyz").ends_with("ready\n"));
    for running in [&old, &rebuilt] {
        assert!(probe(running, "/readyz?complete").ends_with("ready\n"));
    }
    run(&rebuilt, "held discard --yes");
    until("the decision", || probe(&empty, "/readyz?complete").ends_with("ready\n").then_some(()));
}

#[test]
fn old_experiment_is_refused_until_join_merges_it() {
    let directory = data_directory("refused-experiment");
    let experiment = Process::start_with_data("test", "127.0.0.1:0", &directory, &[]);
    let production = Process::start("production", "127.0.0.1:0", &[]);
    run(&production, "set db production");
    run(&experiment, "set db test");
    flush(&experiment);
    drop(experiment);

    let experiment =
        Process::start_with_data("test", "127.0.0.1:0", &directory, &["--join", &production.url]);
    wait_for_status(&production, "production refused another cluster");
    wait_for_status(&experiment, "--merge");
    fails(&["join", &production.url, "--url", &experiment.url], 1, &["another cluster", "--merge"]);
    assert_eq!(get(&production, "db").as_deref(), Some("production"));

    run(&experiment, &format!("join {} --merge", production.url));
    wait_for_value(&production, "db", "test");
}
