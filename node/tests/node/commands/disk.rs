use super::{Process, client, data_directory, fails, free_ports, kill, output, succeeds, text, until};
use crate::support::plain_node;
use axum::http::Method;
use rumormill_testkit::cluster::{cluster_name, in_same_cluster};
use rumormill_testkit::testing::is_nightly;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

/// restatedev/restate #5303: the host name or the port has changed since the last start.
#[tokio::test]
async fn unnamed_node_takes_the_name_stored_in_its_data() {
    let path = data_directory("unnamed");
    let builder = || plain_node().data_dir(&path);
    let node = builder().name("first").start().await.expect("an empty directory");
    node.set("k", 1).await.expect("a register");
    node.shutdown_now().await;
    let node = builder().start().await.expect("its own data");
    assert_eq!((node.id().as_str(), node.get("k").await), ("first", Ok(Some(1.into()))));
    node.shutdown_now().await;
    builder().name("second").start().await.expect_err("the data belongs to another node");
}

/// The writes that were acknowledged as durable.
#[derive(Debug, Default)]
struct Acknowledged {
    keys: Vec<String>,
    /// Lower and upper bound of the counter.
    counter_min: i64,
    counter_max: i64,
}

/// Makes durable writes until the node stops responding.
fn write_until_node_exits(url: &str, round: u32, acknowledged: &Mutex<Acknowledged>) {
    let runtime = super::runtime();
    let client = client(url).reusing_connections();
    let send = |method, path: &str, body: Value| {
        runtime.block_on(client.send::<Value>(method, path, Some(&body))).is_ok()
    };
    for number in 0.. {
        let key = format!("{round}/{}/{number}", url.rsplit(':').next().expect("a port"));
        if !send(Method::PUT, &format!("keys/{key}"), json!({ "value": number })) {
            return;
        }
        acknowledged.lock().expect("no writer panics").keys.push(key);
        acknowledged.lock().expect("no writer panics").counter_max += 1;
        if !send(Method::POST, "counters/visits", json!({ "by": 1 })) {
            return;
        }
        acknowledged.lock().expect("no writer panics").counter_min += 1;
    }
}

/// All nodes are repeatedly killed under load and restarted without join addresses.
#[test]
fn durable_writes_survive_killing_all_nodes() {
    let names = ["a", "b", "c"];
    let places = names.map(|name| data_directory(&format!("killed-{name}")));
    // The nodes restart on the same ports, so no other test may take those ports in between.
    let first: SocketAddr = free_ports(3).parse().expect("an address");
    let listen: Vec<String> =
        (0..3).map(|next| SocketAddr::new(first.ip(), first.port() + next).to_string()).collect();
    let mut nodes = vec![Process::start_with_data("a", &listen[0], &places[0], &[])];
    for ((name, place), at) in names.iter().zip(&places).zip(&listen).skip(1) {
        let first = nodes[0].url.clone();
        nodes.push(Process::start_with_data(name, at, place, &["--join", &first]));
    }
    let acknowledged = Arc::new(Mutex::new(Acknowledged::default()));
    let rounds = if is_nightly() { 4 } else { 2 };
    for round in 0..rounds {
        names.iter().for_each(|name| nodes[0].holds(name, "alive"));
        let writers: Vec<_> = nodes
            .iter()
            .map(|node| {
                let url = node.url.clone();
                let acknowledged = acknowledged.clone();
                thread::spawn(in_same_cluster(move || write_until_node_exits(&url, round, &acknowledged)))
            })
            .collect();
        let before = acknowledged.lock().expect("no writer panics").keys.len();
        until("some writes", || {
            (acknowledged.lock().expect("no writer panics").keys.len() > before + 50).then_some(())
        });
        nodes.iter().for_each(|node| kill(node.running.0.id()));
        writers.into_iter().for_each(|writer| writer.join().expect("a writer finishes"));
        nodes.clear();
        nodes.extend(
            names
                .iter()
                .zip(&places)
                .zip(&listen)
                .map(|((name, place), at)| Process::start_with_data(name, at, place, &[])),
        );

        let acknowledged = acknowledged.lock().expect("no writer panics");
        let counter_range = acknowledged.counter_min..=acknowledged.counter_max;
        until("all nodes to have everything", || {
            let has_all = |node: &Process| {
                let entries = node.request(&["keys"])["keys"].as_array().cloned().expect("a list");
                let has = |key: &str| entries.iter().any(|entry| entry["key"] == key);
                let sum = entries
                    .iter()
                    .find(|entry| entry["key"] == "visits")
                    .and_then(|entry| entry["value"].as_i64());
                acknowledged.keys.iter().all(|key| has(key))
                    && sum.is_some_and(|sum| counter_range.contains(&sum))
            };
            nodes.iter().all(has_all).then_some(())
        });
        let hash = |node: &Process| node.request(&["status"])["store"]["hash"].clone();
        until("all nodes to converge", || {
            nodes.iter().all(|node| hash(node) == hash(&nodes[0])).then_some(())
        });
    }
}

/// Overwrites one key with ascending numbers until the node exits. Returns the last acknowledged number.
fn count_until_node_exits(url: &str, key: &str, mut number: u64, write_count: &AtomicU64) -> u64 {
    let runtime = super::runtime();
    let client = client(url).reusing_connections();
    loop {
        // The padding fills the write-ahead log, so that some kills interrupt a checkpoint.
        let body = json!({ "value": [number + 1, "x".repeat(number as usize % 16 * 1_000)] });
        if runtime.block_on(client.send::<Value>(Method::PUT, &format!("keys/{key}"), Some(&body))).is_err() {
            return number;
        }
        number += 1;
        write_count.fetch_add(1, Ordering::SeqCst);
    }
}

/// No peer can repair what the disk loses.
#[test]
fn single_node_keeps_acknowledged_writes_through_kills() {
    let data = data_directory("killed-alone");
    let keys = ["a", "b", "c", "d"];
    let mut acknowledged = [0; 4];
    for round in 0..if is_nightly() { 200 } else { 6 } {
        let node = Process::start_with_data("a", "127.0.0.1:0", &data, &[]);
        for (key, number) in keys.iter().zip(acknowledged).filter(|(_, number)| *number > 0) {
            let stored = node.request(&["get", key])["value"][0].as_u64().expect("a number");
            assert!(
                (number..=number + 1).contains(&stored),
                "round {round}: {key} is {stored}, not {number}"
            );
        }
        let write_count = Arc::new(AtomicU64::new(0));
        let writers: Vec<_> = (keys.into_iter().zip(acknowledged))
            .map(|(key, number)| {
                let url = node.url.clone();
                let write_count = write_count.clone();
                thread::spawn(in_same_cluster(move || {
                    count_until_node_exits(&url, key, number, &write_count)
                }))
            })
            .collect();
        until("some writes", || (write_count.load(Ordering::SeqCst) > 20 + round % 40).then_some(()));
        kill(node.running.0.id());
        for (number, writer) in acknowledged.iter_mut().zip(writers) {
            *number = writer.join().expect("a writer finishes");
        }
    }
}

#[test]
#[cfg(unix)]
fn restarted_cluster_rejoins_and_keeps_revocations() {
    let directories = ["rejoin-a", "rejoin-b"].map(data_directory);
    let first: SocketAddr = free_ports(2).parse().expect("an address");
    let listen = [first.to_string(), SocketAddr::new(first.ip(), first.port() + 1).to_string()];
    let a = Process::start_with_data("a", &listen[0], &directories[0], &[]);
    let b = Process::start_with_data("b", &listen[1], &directories[1], &["--join", &a.url]);
    a.holds("b", "alive");
    let token = succeeds(&["token", "--role", "write"]);
    a.request(&["revoke", token.trim()]);
    for mut node in [a, b] {
        super::terminate(&node.running.0);
        until("the node to exit", || node.running.0.try_wait().expect("waitable"));
    }
    let [a, b] = [("a", 0), ("b", 1)]
        .map(|(name, at)| Process::start_with_data(name, &listen[at], &directories[at], &[]));
    // Send the request immediately, before the node can have received the revocation from its peer.
    let url = a.url.as_str();
    let token = token.trim();
    fails(&["set", "evil", "1", "--url", url, "--token", token], 1, &["the token was revoked"]);
    a.holds("b", "alive");
    b.holds("a", "alive");
}

#[test]
#[cfg(unix)]
fn data_directory_is_restricted_to_one_process_and_one_node() {
    let data = data_directory("one");
    let node = Process::start_with_data("a", "127.0.0.1:0", &data, &[]);
    node.request(&["set", "colour", "blue"]);
    assert_eq!(node.request(&["status"])["disk"]["refused"], Value::Null);
    let text = data.display().to_string();
    let run = ["run", "--listen", "127.0.0.1:0", "--data-dir", &text, "--name"];
    fails(&[&run[..], &["a"]].concat(), 1, &["in use by another process; stop that process", &text]);
    let mut node = node;
    super::terminate(&node.running.0);
    until("the node to exit", || node.running.0.try_wait().expect("waitable"));
    let advice = format!("node 'a' of cluster '{}'; start with these names", cluster_name());
    fails(&[&run[..], &["b"]].concat(), 1, &[&advice]);
    let node = Process::start_with_data("a", "127.0.0.1:0", &data, &[]);
    assert_eq!(node.request(&["get", "colour"])["value"], "blue");
}

/// Removes the directory of a running node, which could otherwise rewrite its first files before the last are gone.
fn remove_in_one_step(directory: &std::path::Path) {
    let moved = directory.with_extension("removed");
    let _ = std::fs::remove_dir_all(&moved);
    std::fs::rename(directory, &moved).expect("the directory exists");
}

/// The state file is removed while the node runs. Later durable writes must still reach the disk.
#[test]
fn removed_state_file_is_rewritten() {
    let data = data_directory("removed");
    let node = Process::start_with_data("a", "127.0.0.1:0", &data, &[]);
    let runtime = super::runtime();
    let write = |key: &str| {
        let path = format!("keys/{key}?durable=true");
        let body = json!({ "value": 1 });
        runtime.block_on(client(&node.url).send::<Value>(Method::PUT, &path, Some(&body))).is_ok()
    };
    assert!(write("before"));
    std::fs::remove_file(data.join("state.redb")).expect("the path exists");
    until("a durable write", || write("after").then_some(()));
    // hapostgres/pg_auto_failover #993: a cleanup job removes the whole directory.
    remove_in_one_step(&data);
    until("a durable write", || write("later").then_some(()));
    kill(node.running.0.id());
    drop(node);
    let node = Process::start_with_data("a", "127.0.0.1:0", &data, &[]);
    for key in ["before", "after", "later"] {
        assert_eq!(node.request(&["get", key])["value"], 1, "{key}");
    }
    let file = data.join("state.redb").display().to_string();
    let run = ["run", "--listen", "127.0.0.1:0", "--data-dir", &file];
    fails(&run, 1, &["the path is not a directory"]);
}

/// Without a history, an idle node has no other reason to touch its directory.
#[cfg(unix)]
#[tokio::test]
async fn idle_or_stopping_node_rewrites_a_removed_store() {
    for stops_at_once in [true, false] {
        let data = data_directory("removed-while-idle");
        let start = || plain_node().name("a").data_dir(&data).history_bytes_max(0).start();
        let node = start().await.expect("the node starts");
        node.set("k", 1).await.expect("set");
        remove_in_one_step(&data);
        if !stops_at_once {
            let has_store = async || data.join("state.redb").exists().then_some(());
            crate::support::until("a new state file", has_store).await;
        }
        node.shutdown_checked().await.expect("the store is saved");
        let node = start().await.expect("the node starts");
        assert_eq!(node.get("k").await, Ok(Some(1.into())));
        node.shutdown_now().await;
    }
}

#[cfg(unix)]
#[test]
fn removed_directory_is_rewritten_with_its_instances_history_and_loss() {
    let data = data_directory("removed-whole");
    std::fs::create_dir_all(&data).expect("create the directory");
    std::fs::write(data.join("lost-writes"), "").expect("write the file");
    let mut node = Process::start_with_data("a", "127.0.0.1:0", &data, &[]);
    node.request(&["service", "add", "db"]);
    node.request(&["set", "k", "first-value"]);
    node.request(&["set", "k", "second-value"]);
    remove_in_one_step(&data);
    node.request(&["set", "other", "1"]);
    assert!(node.running.stop().expect("the node stops").success());

    assert!(data.join("lost-writes").exists());
    for (file, text) in [("instances.json", "\"db\""), ("history.log", "first-value")] {
        let bytes = std::fs::read(data.join(file)).expect("the file exists");
        assert!(String::from_utf8_lossy(&bytes).contains(text), "{file}");
    }
}

/// A volume that is mounted late hides the node's files, and shows those of its previous run.
#[cfg(unix)]
#[test]
fn directory_that_appears_under_a_running_node_is_not_changed() {
    let contents = |directory: &std::path::Path| {
        let paths =
            std::fs::read_dir(directory).expect("the directory exists").flatten().map(|entry| entry.path());
        let files = paths
            .map(|path| (path.file_name().map(ToOwned::to_owned), std::fs::read(&path).expect("a file")));
        files.collect::<std::collections::BTreeMap<_, _>>()
    };
    let volume = data_directory("late-volume");
    let node = Process::start_with_data("a", "127.0.0.1:0", &volume, &[]);
    node.request(&["set", "precious", "1"]);
    node.request(&["service", "add", "db"]);
    kill(node.running.0.id());
    drop(node);
    let before = contents(&volume);

    // Renaming a link exchanges the directories in one step, as a mount does.
    let root = data_directory("late-mount");
    std::fs::create_dir_all(root.join("hidden")).expect("create the directory");
    std::os::unix::fs::symlink("hidden", root.join("data")).expect("create the link");
    std::os::unix::fs::symlink(&volume, root.join("mounted")).expect("create the link");
    let mut node = Process::start_with_data("a", "127.0.0.1:0", &root.join("data"), &[]);
    node.request(&["set", "early", "1"]);
    std::fs::rename(root.join("mounted"), root.join("data")).expect("rename the link");

    until("the idle node to notice", || node.logged("is not the file that this node has opened"));
    fails(&["set", "late", "1", "--url", &node.url], 1, &["restart the node"]);
    // A purge and an instance would rewrite the other files.
    output(&["history", "early", "--purge", "--yes", "--url", &node.url]);
    output(&["service", "add", "cache", "--url", &node.url]);
    assert_eq!(node.running.stop().expect("the node stops").code(), Some(1));
    assert!(contents(&volume) == before, "the volume has changed");
}

#[test]
fn node_that_has_lost_writes_is_incomplete_until_the_loss_is_accepted() {
    let data = data_directory("lost");
    let node = Process::start_with_data("a", "127.0.0.1:0", &data, &[]);
    for key in ["one", "two", "three"] {
        node.request(&["set", key, "1"]);
    }
    kill(node.running.0.id());
    drop(node);
    std::fs::remove_file(data.join("state.wal")).expect("the path exists");
    let restart_as = |expected: &str| {
        let node = Process::start_with_data("a", "127.0.0.1:0", &data, &[]);
        let state = until("the end of the first sync", || {
            Some(node.request(&["status"])["sync"]["state"].clone()).filter(|state| state != "starting")
        });
        assert_eq!(state, expected);
        node
    };
    drop(restart_as("incomplete"));
    let node = restart_as("incomplete");

    // A new node has only the damaged node's data.
    let copy = data_directory("lost-copy");
    let new = Process::start_with_data("b", "127.0.0.1:0", &copy, &["--join", &node.url]);
    until("the new node to record the loss", || copy.join("lost-writes").exists().then_some(()));
    assert_eq!(node.request(&["status"])["sync"]["state"], "incomplete");
    drop(new);

    node.request(&["accept-loss"]);
    assert_eq!(node.request(&["status"])["sync"]["state"], "synced");
    node.request(&["set", "four", "1"]);
    drop(node);
    restart_as("synced");
}

#[test]
fn binary_value_survives_backup_and_restore() {
    let old = Process::start("old", "127.0.0.1:0", &[]);
    let new = Process::start("new", "127.0.0.1:0", &[]);
    let runtime = super::runtime();
    let put = |node: &Process, key: &str, body: Value| {
        runtime.block_on(client(&node.url).send::<Value>(Method::PUT, &format!("keys/{key}"), Some(&body)))
    };
    // As a JSON list, the largest binary value would exceed the size limit.
    let largest: Vec<u8> = (0..=255).cycle().take(64 * 1024).collect();
    let values =
        [("empty", json!([]), true), ("largest", json!(largest), true), ("list", json!([1, 2]), false)];
    for (key, value, binary) in &values {
        let written = put(&old, key, json!({ "value": value, "binary": binary })).expect("a valid write");
        assert_eq!(written["binary"] == true, *binary, "{key}");
    }
    for (body, status) in [
        (json!({ "value": [256], "binary": true }), 422),
        (json!({ "value": "text", "binary": true }), 422),
        (json!({ "value": [1], "binary": true, "kind": "multi-value" }), 422),
        (json!({ "value": vec![0; 64 * 1024 + 1], "binary": true }), 413),
    ] {
        assert_eq!(put(&old, "bad", body).expect_err("invalid").status().map(u16::from), Some(status));
    }
    let file = data_directory("binary.jsonl");
    std::fs::create_dir_all(file.parent().expect("a parent directory")).expect("a writable directory");
    std::fs::write(&file, succeeds(&["backup", "--url", &old.url])).expect("a writable directory");
    put(&new, "empty", json!({ "value": [] })).expect("a valid write");
    let restored = new.request(&["restore", "--overwrite", &file.display().to_string()]);
    assert_eq!((&restored["written"], &restored["replaced"]), (&json!(2), &json!(1)), "{restored}");
    for (key, value, binary) in values {
        let read = new.request(&["get", key]);
        assert!(read["value"] == value, "{key}");
        assert!((read["binary"] == true) == binary, "{key}");
    }
}

#[test]
fn backup_of_every_kind_restores_into_another_cluster() {
    let old = Process::start("old", "127.0.0.1:0", &[]);
    old.request(&["set", "colour", "blue"]);
    old.request(&["incr", "visits", "42"]);
    let send = |method, path: &str, body: Value| {
        let runtime = super::runtime();
        runtime
            .block_on(client(&old.url).send::<Value>(method, path, Some(&body)))
            .expect("the write succeeds")
    };
    send(Method::PUT, "keys/soon", json!({ "value": 1, "ttl_ms": 3_600_000 }));
    send(Method::PUT, "keys/over", json!({ "value": 1, "ttl_ms": 4_000 }));
    send(Method::PUT, "keys/torn", json!({ "value": ["a", "b"], "kind": "conflict" }));
    send(Method::POST, "sets/tags", json!({ "add": "x" }));
    send(Method::POST, "sets/tags", json!({ "add": [1] }));

    let backup = succeeds(&["backup", "--url", &old.url]);
    assert_eq!(backup.lines().count(), 6, "{backup}");
    let file = data_directory("backup.jsonl");
    std::fs::create_dir_all(file.parent().expect("a parent directory")).expect("a writable directory");
    std::fs::write(&file, &backup).expect("a writable directory");
    until("a value to expire", || (old.request(&["keys"])["keys"].as_array()?.len() == 5).then_some(()));

    let new = Process::start("new", "127.0.0.1:0", &[]);
    new.request(&["set", "colour", "red"]);
    let file = file.display().to_string();
    assert_eq!(
        new.request(&["restore", &file]),
        json!({ "written": 4, "kept": 1, "ended": 1, "refused": 0 })
    );
    let read = |node: &Process| {
        let entries = node.request(&["keys"])["keys"].as_array().cloned().expect("a list");
        let read = entries.into_iter().filter(|entry| entry["key"] != "colour");
        read.map(|entry| (entry["key"].clone(), entry["kind"].clone(), entry["value"].clone()))
            .collect::<Vec<_>>()
    };
    assert_eq!(read(&new), read(&old));
    assert_eq!(new.request(&["get", "colour"])["value"], "red", "an existing key is kept");
    assert!(new.request(&["get", "soon"])["expires_us"].is_u64());
    assert_eq!(
        new.request(&["restore", &file]),
        json!({ "written": 0, "kept": 5, "ended": 1, "refused": 0 }),
        "a second time"
    );
    let forced = ["restore", &file, "--overwrite"];
    let replaced = json!({ "written": 0, "replaced": 3, "kept": 2, "ended": 1, "refused": 0 });
    new.request(&["incr", "visits", "8"]);
    new.request(&["del", "tags"]);
    new.request(&["set", "tags", "another kind"]);
    let mut preview = new.request(&[&forced[..], &["--dry-run"]].concat());
    let keys = preview.as_object_mut().and_then(|fields| fields.remove("keys")).expect("the names");
    assert_eq!(replaced["replaced"], keys["replaced"].as_array().map_or(0, Vec::len));
    assert_eq!(preview, replaced);
    assert_eq!(new.request(&["get", "visits"])["value"], 50, "nothing was written");
    assert_eq!(new.request(&forced), replaced);
    assert_eq!((read(&new), new.request(&["get", "colour"])["value"].clone()), (read(&old), json!("blue")));
    assert_eq!(new.request(&["get", "visits"])["value"], 42);
    let mixed = r#"{"key":"visits","kind":"set","value":["a"]}"#.to_owned()
        + "\n"
        + r#"{"key":"late","kind":"register","value":1}"#;
    std::fs::write(&file, mixed).expect("a writable directory");
    let restored = output(&["restore", &file, "--url", &new.url]);
    let stderr_text = text(&restored.stderr);
    assert_eq!(restored.status.code(), Some(1), "{stderr_text}");
    for part in ["'visits'", "is a counter", "1 key could not be written"] {
        assert!(stderr_text.contains(part), "{stderr_text}");
    }
    assert_eq!(new.request(&["get", "late"])["value"], 1, "the rest is restored");
    std::fs::write(&file, "{}").expect("a writable directory");
    fails(&["restore", &file, "--url", &new.url], 2, &["line 1 is not a valid backup entry"]);
}
