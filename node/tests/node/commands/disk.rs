use super::{Process, fails, free_ports, home, kill, output, succeeds, text, until};
use axum::http::Method;
use rumormill_node::Node;
use rumormill_node::builder::DEFAULT_CLUSTER;
use rumormill_node::client::Client;
use rumormill_node::trust::file;
use serde_json::{Value, json};
use std::io::Read;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;

/// Returns a path for a data directory, removing any data from an earlier run.
fn place(name: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("disk").join(name);
    let _ = std::fs::remove_dir_all(&path);
    path
}

fn start(name: &str, listen: &str, data: &Path, further: &[&str]) -> Process {
    let data = data.display().to_string();
    Process::start(name, listen, &[&["--data-dir", &data][..], further].concat())
}

pub(super) fn client(url: &str) -> Client {
    let keys = file::read_or_create(&home().join("rumormill").join("key")).expect("the key file exists");
    Client::new(url).expect("a node's URL").with_keys(&keys, DEFAULT_CLUSTER)
}

/// restatedev/restate #5303: the host name or the port has changed since the last start.
#[tokio::test]
async fn unnamed_node_takes_the_name_stored_in_its_data() {
    let path = place("unnamed");
    let builder = || Node::builder().listen("127.0.0.1:0").data_dir(&path);
    let node = builder().name("first").start().await.expect("an empty directory");
    node.set("k", 1).await.expect("a register");
    node.shutdown().await;
    let node = builder().start().await.expect("its own data");
    assert_eq!((node.id().as_str(), node.get("k").await), ("first", Ok(Some(1.into()))));
    node.shutdown().await;
    builder().name("second").start().await.expect_err("the data belongs to another node");
}

/// The writes that were acknowledged as durable.
#[derive(Debug, Default)]
struct Acknowledged {
    keys: Vec<String>,
    /// Lower and upper bound of the counter.
    added: (i64, i64),
}

/// Makes durable writes until the node stops responding.
fn write_until_node_exits(url: &str, round: u32, acknowledged: &Mutex<Acknowledged>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let client = client(url);
    let send = |method, path: &str, body: Value| {
        runtime.block_on(client.send::<Value>(method, &format!("{path}?durable=true"), Some(&body))).is_ok()
    };
    for number in 0.. {
        let key = format!("{round}/{}/{number}", url.rsplit(':').next().expect("a port"));
        if !send(Method::PUT, &format!("keys/{key}"), json!({ "value": number })) {
            return;
        }
        acknowledged.lock().expect("no writer panics").keys.push(key);
        acknowledged.lock().expect("no writer panics").added.1 += 1;
        if !send(Method::POST, "counters/visits", json!({ "by": 1 })) {
            return;
        }
        acknowledged.lock().expect("no writer panics").added.0 += 1;
    }
}

/// All nodes are repeatedly killed under load and restarted without join addresses.
#[test]
fn durable_writes_survive_killing_all_nodes() {
    let names = ["a", "b", "c"];
    let places = names.map(|name| place(&format!("killed-{name}")));
    // The nodes restart on the same ports, so no other test may take those ports in between.
    let first: SocketAddr = free_ports(3).parse().expect("an address");
    let listen: Vec<String> =
        (0..3).map(|next| SocketAddr::new(first.ip(), first.port() + next).to_string()).collect();
    let mut nodes = vec![start("a", &listen[0], &places[0], &[])];
    for ((name, place), at) in names.iter().zip(&places).zip(&listen).skip(1) {
        let first = nodes[0].url.clone();
        nodes.push(start(name, at, place, &["--join", &first]));
    }
    let acknowledged = Arc::new(Mutex::new(Acknowledged::default()));
    for round in 0..4 {
        names.iter().for_each(|name| nodes[0].holds(name, "alive"));
        let writers: Vec<_> = nodes
            .iter()
            .map(|node| {
                let (url, acknowledged) = (node.url.clone(), acknowledged.clone());
                thread::spawn(move || write_until_node_exits(&url, round, &acknowledged))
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
            names.iter().zip(&places).zip(&listen).map(|((name, place), at)| start(name, at, place, &[])),
        );

        let acknowledged = acknowledged.lock().expect("no writer panics");
        let (least, most) = acknowledged.added;
        until("all nodes to have everything", || {
            let has_all = |node: &Process| {
                let entries = node.request(&["keys"])["keys"].as_array().cloned().expect("a list");
                let has = |key: &str| entries.iter().any(|entry| entry["key"] == key);
                let sum =
                    entries.iter().find(|entry| entry["key"] == "visits").and_then(|it| it["value"].as_i64());
                acknowledged.keys.iter().all(|key| has(key))
                    && sum.is_some_and(|sum| (least..=most).contains(&sum))
            };
            nodes.iter().all(has_all).then_some(())
        });
        let hash = |node: &Process| node.request(&["status"])["store"]["hash"].clone();
        until("all nodes to converge", || {
            nodes.iter().all(|node| hash(node) == hash(&nodes[0])).then_some(())
        });
    }
}

#[test]
fn restarted_cluster_rejoins_and_keeps_revocations() {
    let places = ["told-a", "told-b"].map(place);
    let first: SocketAddr = free_ports(2).parse().expect("an address");
    let listen = [first.to_string(), SocketAddr::new(first.ip(), first.port() + 1).to_string()];
    let a = start("a", &listen[0], &places[0], &[]);
    let b = start("b", &listen[1], &places[1], &["--join", &a.url]);
    a.holds("b", "alive");
    let token = succeeds(&["token", "--role", "write"]);
    a.request(&["revoke", token.trim()]);
    for mut node in [a, b] {
        super::terminate(&node.running.0);
        until("the node to exit", || node.running.0.try_wait().expect("waitable"));
    }
    let [a, b] = [("a", 0), ("b", 1)].map(|(name, at)| start(name, &listen[at], &places[at], &[]));
    // Send the request immediately, before the node can have received the revocation from its peer.
    let (url, token) = (a.url.as_str(), token.trim());
    fails(&["set", "evil", "1", "--url", url, "--token", token], 1, &["the token was revoked"]);
    a.holds("b", "alive");
    b.holds("a", "alive");
}

#[test]
fn data_directory_is_restricted_to_one_process_and_one_node() {
    let data = place("one");
    let node = start("a", "127.0.0.1:0", &data, &[]);
    node.request(&["set", "colour", "blue"]);
    assert_eq!(node.request(&["status"])["disk"]["refused"], Value::Null);
    let text = data.display().to_string();
    let run = ["run", "--listen", "127.0.0.1:0", "--data-dir", &text, "--name"];
    fails(&[&run[..], &["a"]].concat(), 1, &["in use by another process; stop that process", &text]);
    let mut node = node;
    super::terminate(&node.running.0);
    until("the node to exit", || node.running.0.try_wait().expect("waitable"));
    fails(&[&run[..], &["b"]].concat(), 1, &["node 'a' of cluster 'rumormill'; start with these names"]);
    let node = start("a", "127.0.0.1:0", &data, &[]);
    assert_eq!(node.request(&["get", "colour"])["value"], "blue");
}

/// The state file is removed while the node runs. Later durable writes must still reach the disk.
#[test]
fn removed_state_file_is_rewritten() {
    let data = place("removed");
    let node = start("a", "127.0.0.1:0", &data, &[]);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let write = |key: &str| {
        let (path, body) = (format!("keys/{key}?durable=true"), json!({ "value": 1 }));
        runtime.block_on(client(&node.url).send::<Value>(Method::PUT, &path, Some(&body))).is_ok()
    };
    assert!(write("before"));
    std::fs::remove_file(data.join("state.redb")).expect("the path exists");
    until("a durable write", || write("after").then_some(()));
    // hapostgres/pg_auto_failover #993: a cleanup job removes the whole directory.
    std::fs::remove_dir_all(&data).expect("the path exists");
    until("a durable write", || write("later").then_some(()));
    kill(node.running.0.id());
    drop(node);
    let node = start("a", "127.0.0.1:0", &data, &[]);
    for key in ["before", "after", "later"] {
        assert_eq!(node.request(&["get", key])["value"], 1, "{key}");
    }
    let file = data.join("state.redb").display().to_string();
    let run = ["run", "--listen", "127.0.0.1:0", "--data-dir", &file];
    fails(&run, 1, &["the path is not a directory"]);
}

#[test]
fn backup_of_every_kind_restores_into_another_cluster() {
    let old = Process::start("old", "127.0.0.1:0", &[]);
    old.request(&["set", "colour", "blue"]);
    old.request(&["incr", "visits", "42"]);
    let send = |method, path: &str, body: Value| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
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
    let file = place("backup.jsonl");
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
    assert_eq!(new.request(&[&forced[..], &["--dry-run"]].concat()), replaced);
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
    for part in ["'visits'", "is a counter", "1 keys could not be written"] {
        assert!(stderr_text.contains(part), "{stderr_text}");
    }
    assert_eq!(new.request(&["get", "late"])["value"], 1, "the rest is restored");
    std::fs::write(&file, "{}").expect("a writable directory");
    fails(&["restore", &file, "--url", &new.url], 2, &["line 1 is not a valid backup entry"]);
}

#[test]
fn node_with_a_full_disk_keeps_serving_and_reports_it() {
    let data = place("full");
    std::fs::create_dir_all(&data).expect("a writable directory");
    // Runs a command with a 2 MB file system that is almost filled by another file.
    let on_small_disk = || {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-c"]);
        let mount = "mount -t tmpfs -o size=2m none \"$1\" && head -c 1900000 /dev/zero > \"$1\"/filler && shift && exec \"$@\"";
        command.arg(mount).arg("sh").arg(&data);
        command
    };
    if !on_small_disk().arg("true").status().is_ok_and(|status| status.success()) {
        return eprintln!("skipped: this system does not allow mounting a tmpfs in a user namespace");
    }
    let mut command = on_small_disk();
    command.arg(env!("CARGO_BIN_EXE_rumormill")).env("XDG_CONFIG_HOME", home());
    let node =
        Process::start_by(command, "full", "127.0.0.1:0", &["--data-dir", &data.display().to_string()]);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let write = |number: u32| {
        let value = json!({ "value": "x".repeat(50_000) });
        let path = format!("keys/large/{number}?durable=true");
        runtime.block_on(client(&node.url).send::<Value>(Method::PUT, &path, Some(&value)))
    };
    let mut writes = 0;
    let refused = loop {
        writes += 1;
        if let Err(error) = write(writes) {
            break error;
        }
    };
    assert_eq!(refused.status().map(|status| status.as_u16()), Some(507), "{refused}");
    assert!(refused.to_string().contains("the write was applied and will be replicated"), "{refused}");
    let why = |node: &Process| node.request(&["status"])["disk"]["refused"].as_str().map(str::to_owned);
    assert!(why(&node).is_some_and(|why| why.contains("No space left")), "{:?}", why(&node));
    assert_eq!(
        node.request(&["keys"])["keys"].as_array().map(Vec::len),
        Some(writes as usize),
        "the node keeps serving"
    );
    node.logged("failed to write to disk").expect("the failure is logged");

    // The mount is visible only through the root directory of the node's process.
    let root = format!("/proc/{}/root{}", node.running.0.id(), data.display());
    std::fs::remove_file(format!("{root}/filler")).expect("the path exists");
    until("disk writes to succeed", || why(&node).is_none().then_some(()));
    write(writes + 1).expect("space was freed");
}

/// A small tmpfs in a private mount namespace. It exists until this value is dropped.
struct SmallDisk {
    _holder: super::Running,
    /// The mount point, as seen from outside the namespace.
    path: PathBuf,
}

impl SmallDisk {
    /// Mounts a file system of this size. Returns `None` if the system does not allow user namespaces.
    fn mount(name: &str, kibibytes: usize) -> Option<Self> {
        let mount_point = place(name);
        std::fs::create_dir_all(&mount_point).expect("create the mount point");
        let script = format!("mount -t tmpfs -o size={kibibytes}k none \"$1\" && echo && exec cat");
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-c", &script, "sh"]).arg(&mount_point);
        let holder = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().ok().map(super::Running);
        let mounted = holder.and_then(|mut holder| {
            holder.0.stdout.as_mut()?.read_exact(&mut [0]).ok()?;
            let path = format!("/proc/{}/root{}", holder.0.id(), mount_point.display()).into();
            Some(Self { _holder: holder, path })
        });
        if mounted.is_none() {
            eprintln!("skipped: this system does not allow mounting a tmpfs in a user namespace");
        }
        mounted
    }
}

/// Writes a value of this size and waits until it is on disk. Returns `false` if the node responds with 507.
fn write_durably(node: &Process, key: &str, bytes: usize) -> bool {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let (path, body) = (format!("keys/{key}?durable=true"), json!({ "value": "x".repeat(bytes) }));
    let result = runtime.block_on(client(&node.url).send::<Value>(Method::PUT, &path, Some(&body)));
    result.inspect_err(|error| assert_eq!(error.status().map(u16::from), Some(507), "{error}")).is_ok()
}

/// Writes the keys `0`, `1`, ... until the disk is full. Returns the number of keys.
fn fill(node: &Process, value_bytes: usize) -> usize {
    let failed = (0..10_000).find(|key| !write_durably(node, &key.to_string(), value_bytes));
    failed.expect("the disk fills up") + 1
}

fn exit_code_after_sigterm(node: &mut Process) -> Option<i32> {
    super::terminate(&node.running.0);
    until("the node to exit", || node.running.0.try_wait().expect("wait")).code()
}

#[test]
fn deleting_keys_frees_a_disk_that_the_state_file_filled() {
    let Some(disk) = SmallDisk::mount("filled", 4_096) else { return };
    let mut node = start("a", "127.0.0.1:0", &disk.path, &["--drain-ms", "0"]);
    // Deleting all keys, then only the oldest half. The second round needs the reserve to have been restored.
    for (value_bytes, divisor) in [(50_000, 1), (20_000, 2)] {
        let keys = fill(&node, value_bytes);
        for key in 0..keys / divisor {
            node.request(&["del", &key.to_string()]);
        }
        until("a durable write", || write_durably(&node, "after", 10).then_some(()));
        assert!((0..3).all(|key| write_durably(&node, &key.to_string(), value_bytes)));
    }
    let keys = |node: &Process| node.request(&["status"])["store"]["keys"].clone();
    let before = keys(&node);
    assert_eq!(exit_code_after_sigterm(&mut node), Some(0));
    assert_eq!(keys(&start("a", "127.0.0.1:0", &disk.path, &[])), before);
}

#[test]
fn failed_first_start_on_a_full_disk_leaves_no_damaged_file() {
    for free_kibibytes in [0, 4, 8, 12] {
        let Some(disk) = SmallDisk::mount("first", 256) else { return };
        let filler = disk.path.join("filler");
        std::fs::write(&filler, vec![0; (256 - free_kibibytes) * 1024]).expect("fill the disk");
        let data = disk.path.display().to_string();
        // Standard input is empty, so a node that starts stops immediately.
        let run =
            ["run", "--name", "a", "--listen", "127.0.0.1:0", "--data-dir", &data, "--until-stdin-ends"];
        let first = text(&output(&run).stderr);
        assert!(first.contains("No space left"), "{free_kibibytes} KiB free: {first}");
        std::fs::remove_file(filler).expect("remove the filler");
        let second = output(&run);
        let log = text(&second.stderr);
        assert!(second.status.success() && !log.contains("damaged"), "{free_kibibytes} KiB free: {log}");
    }
}

#[test]
fn sigterm_exits_with_1_only_if_changes_remain_unsaved() {
    for is_space_freed in [false, true] {
        let Some(disk) = SmallDisk::mount("unsaved", 1_024) else { return };
        let filler = disk.path.join("filler");
        std::fs::write(&filler, vec![0; 700 * 1024]).expect("fill the disk");
        let mut command = super::rumormill(&[]);
        command.env("RUMORMILL_DRAIN_MS", "0").env("RUMORMILL_DATA_DIR", &disk.path);
        let mut node = Process::start_by(command, "a", "127.0.0.1:0", &[]);
        fill(&node, 50_000);
        if is_space_freed {
            std::fs::remove_file(filler).expect("remove the filler");
        }
        assert_eq!(exit_code_after_sigterm(&mut node), Some(i32::from(!is_space_freed)));
    }
}
