use super::{Process, Running, begun, fails, free_ports, rumormill, succeeds, until};
#[cfg(unix)]
use super::{signal, terminate};
#[cfg(unix)]
use rustix::process::Signal;
use serde_json::json;
use std::io::Read;
use std::net::SocketAddr;
use std::process::Stdio;

#[test]
fn cli_drives_nodes_through_crash_restart_and_leave() {
    let first = Process::start("first", "127.0.0.1:0", &[]);
    let second = Process::start("second", &free_ports(1), &["--join", &first.url]);
    first.holds("second", "alive");

    let set = first.request(&["set", "colour", "blue"]);
    assert_eq!(
        (&set["key"], &set["value"], &set["author"]),
        (&json!("colour"), &json!("blue"), &json!("first"))
    );
    first.request(&["set", "list", "[1, 2]", "--value-json"]);
    assert_eq!(first.request(&["incr", "hits"])["value"], 1);
    assert_eq!(first.request(&["incr", "hits", "41"])["value"], 42);
    assert_eq!(first.request(&["incr", "hits", "-2"])["value"], 40);
    until("the counter to arrive", || {
        let keys = second.request(&["keys"])["keys"].as_array().cloned().expect("a list");
        (keys.len() == 3 && keys.iter().any(|entry| entry["value"] == 40)).then_some(())
    });
    assert_eq!(second.request(&["get", "list"])["value"], json!([1, 2]));
    assert_eq!(second.request(&["keys", "co"])["keys"].as_array().map(Vec::len), Some(1));
    let status = second.request(&["status"]);
    assert_eq!((&status["node"], &status["members"]["alive"]), (&json!("second"), &json!(2)));

    // Repeat the commands with human-readable output.
    let url = ["--url", second.url.as_str()];
    assert_eq!(succeeds(&[&["get", "colour"][..], &url].concat()), "blue\n");
    assert_eq!(succeeds(&[&["set", "colour", "red"][..], &url].concat()), "colour = red\n");
    assert_eq!(succeeds(&[&["incr", "hits", "2"][..], &url].concat()), "hits = 42\n");
    let table = succeeds(&[&["keys"][..], &url].concat());
    assert!(
        table.starts_with("KEY     KIND      VALUE  AUTHOR\ncolour  register  \"red\"  second\n"),
        "{table}"
    );
    assert!(succeeds(&[&["members"][..], &url].concat()).contains("queried node"));
    assert!(succeeds(&[&["status"][..], &url].concat()).contains("members   2 alive"));
    fails(&[&["get", "none"][..], &url].concat(), 3, &["'none' does not exist"]);
    fails(&[&["set", "hits", "1"][..], &url].concat(), 1, &["'hits' is a counter"]);
    fails(&[&["set", "k", "{", "--value-json"][..], &url].concat(), 2, &["not JSON", "--value-json"]);

    let listen = second.listen().to_owned();
    drop(second);
    first.holds("second", "down");
    let status = succeeds(&["status", "--url", &first.url]);
    assert!(status.contains("incident  [critical] second is down; since "), "{status}");
    let second = Process::start("second", &listen, &["--join", &first.url]);
    first.holds("second", "alive");
    until("the store to resynchronise", || {
        let keys = second.request(&["keys"])["keys"].as_array().map(Vec::len);
        (keys == Some(3)).then_some(())
    });

    let mut second = second;
    assert_eq!(second.request(&["leave"])["status"], "left");
    first.holds("second", "left");
    let ended = until("the node that left to exit", || second.running.0.try_wait().expect("poll child"));
    assert_eq!(ended.code(), Some(0));
}

#[test]
#[cfg(unix)]
fn sigterm_triggers_graceful_leave() {
    let first = Process::start("first", "127.0.0.1:0", &[]);
    let mut second = Process::start("second", "127.0.0.1:0", &[]);
    let joining = second.request(&["join", &first.url]);
    assert_eq!(joining["found"], "first");
    first.holds("second", "alive");
    terminate(&second.running.0);
    let ended = until("the node to exit", || second.running.0.try_wait().expect("poll child"));
    assert_eq!(ended.code(), Some(0));
    first.holds("second", "left");
}

#[test]
fn newer_node_exits_with_1_on_name_conflict() {
    let first = Process::start("twin", "127.0.0.1:0", &[]);
    // A node's generation is its wall-clock start time, so this node is the newer one.
    let second = rumormill(&["run", "--name", "twin", "--listen", "127.0.0.1:0", "--join", &first.url])
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn();
    let mut second = Running(second.expect("run rumormill"));
    let ended = until("the newer node to exit", || second.0.try_wait().expect("poll child"));
    let mut stderr_text = String::new();
    second.0.stderr.take().expect("piped").read_to_string(&mut stderr_text).expect("valid UTF-8");
    assert_eq!(ended.code(), Some(1), "{stderr_text}");
    assert!(stderr_text.contains("error: the cluster has another node"), "{stderr_text}");
    assert!(stderr_text.contains("--name"), "{stderr_text}");
    assert_eq!(first.request(&["status"])["status"], "alive", "the older node keeps running");
}

/// See hashicorp/consul #4879.
#[test]
#[cfg(unix)]
fn replaced_node_exits_when_it_resumes() {
    let first = Process::start("first", "127.0.0.1:0", &[]);
    let join = ["--join", &first.url];
    let mut old = Process::start("twin", "127.0.0.1:0", &join);
    first.holds("twin", "alive");
    signal(Signal::STOP, old.running.0.id());
    first.holds("twin", "down");
    let new = Process::start("twin", "127.0.0.1:0", &join);
    first.holds("twin", "alive");
    signal(Signal::CONT, old.running.0.id());
    let ended = until("the replaced node to exit", || old.running.0.try_wait().expect("poll child"));
    assert_eq!(ended.code(), Some(1));
    // This write reaches the new node after everything that the old one caused its peer to send.
    first.request(&["set", "after-exit", "1"]);
    until("the write to arrive", || (new.request(&["status"])["store"]["keys"] == 1).then_some(()));
    assert_eq!(new.request(&["status"])["status"], "alive");
    first.holds("twin", "alive");
}

#[test]
fn del_removes_key_and_is_idempotent() {
    let node = Process::start("deleting", "127.0.0.1:0", &[]);
    node.request(&["set", "a key", "1"]);
    assert_eq!(node.request(&["del", "a key"]), json!({ "key": "a key", "deleted": true }));
    assert_eq!(node.request(&["del", "a key"])["deleted"], false, "deleting a missing key is not an error");
    fails(&["get", "a key", "--url", &node.url], 3, &["a key"]);
}

/// Waits until `/readyz` returns 200.
#[cfg(unix)]
fn wait_until_ready(node: &Process) {
    let answers = || begun(node, "GET /readyz HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n").0.ends_with("200");
    until("the node to be ready", || answers().then_some(()));
}

/// No node has a data directory, and the first node has no seeds, so it restarts without any known peers.
#[test]
#[cfg(unix)]
fn rolling_restart_loses_no_data() {
    let first: SocketAddr = free_ports(3).parse().expect("an address");
    let listen = |at: u16| SocketAddr::new(first.ip(), first.port() + at).to_string();
    let url = format!("http://{first}");
    let start = |at: u16| {
        let further = if at == 0 { vec!["--drain-ms", "0"] } else { vec!["--join", &url, "--drain-ms", "0"] };
        let node = Process::start(&format!("n{at}"), &listen(at), &further);
        wait_until_ready(&node);
        node
    };
    let mut nodes: Vec<Process> = (0..3).map(start).collect();
    for (at, node) in (0..).zip(&nodes) {
        node.request(&["set", &format!("from-{at}"), "words"]);
    }
    for (at, node) in (0..).zip(&mut nodes) {
        terminate(&node.running.0);
        until("the node to exit", || node.running.0.try_wait().expect("poll child"));
        *node = start(at);
    }
    for node in &nodes {
        until("all keys", || (node.request(&["keys"])["keys"].as_array()?.len() == 3).then_some(()));
    }
    // The last node to stop has no handoff target and logs the number of unreplicated keys.
    for node in &mut nodes {
        terminate(&node.running.0);
        until("the node to exit", || node.running.0.try_wait().expect("poll child"));
    }
    until("the last node to log its unreplicated keys", || {
        nodes[2].logged("no other node is known to have them")
    });
    assert_eq!(nodes[0].times_logged("some keys may be lost"), 0);
}

#[test]
fn dashboard_rejects_a_name_that_it_cannot_record() {
    let node = Process::start("a", "127.0.0.1:0", &["--insecure"]);
    let command = |name| ["dashboard", "--insecure", "--url", node.url.as_str(), "--name", name];
    fails(&command("two words"), 2, &["--name", "ASCII letters"]);
    fails(&command("alice"), 1, &["no cluster key"]);
}
