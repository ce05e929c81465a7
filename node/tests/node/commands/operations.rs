//! Regression tests for operational problems, such as a blocked log pipe, an unreachable seed, or a load
//! balancer that still routes to a stopping node.
//!
//! Most of them were reported against other systems. Those tests cite the original report.

/// Prefix deletes, binary values, aliases, progress and scoped tokens.
mod everyday;

use super::{Process, Running, begun, fails, free_ports, output, rumormill, succeeds, text, until};
#[cfg(unix)]
use super::{shell_command, signal, terminate, with_files};
#[cfg(target_os = "linux")]
use crate::keep_alive::Connection;
use rumormill_node::client::Client;
use rumormill_node::http::OBSERVERS_MAX;
use rumormill_testkit::cluster::{cluster_name, in_same_cluster, use_default_cluster};
use rumormill_testkit::testing::{LIMIT, until_within};
#[cfg(target_os = "linux")]
use rumormill_testkit::usage::memory_bytes;
#[cfg(unix)]
use rustix::process::Signal;
#[cfg(target_os = "linux")]
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use serde_json::{Value, json};
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// Sends a raw HTTP request and returns the status code and the complete response.
fn http(node: &str, method: &str, path: &str, body: &str) -> Option<(u16, String)> {
    let mut stream = TcpStream::connect(node.trim_start_matches("http://")).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(5))).expect("set read timeout");
    let length = body.len();
    let head = format!(
        "{method} {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
    );
    stream.write_all(head.as_bytes()).ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    let status = answer.split(' ').nth(1)?.parse().ok()?;
    Some((status, answer))
}

/// Sends a raw HTTP request and returns the status code, or `None` if there is no response.
pub(super) fn code(node: &str, method: &str, path: &str, body: &str) -> Option<u16> {
    http(node, method, path, body).map(|(code, _)| code)
}

/// Builds a raw WebSocket upgrade request.
#[cfg(unix)]
fn upgrade_request(path: &str, protocol: &str) -> String {
    format!(
        "GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
         sec-websocket-version: 13\r\nsec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
         sec-websocket-protocol: {protocol}\r\n\r\n"
    )
}

/// See moby/moby #31540 and containerd/containerd #12462.
#[test]
#[cfg(unix)]
#[ignore = "second tier"]
fn blocked_log_pipe_does_not_block_node() {
    let mut command = rumormill(&["run", "--insecure", "--name", "unread", "--listen", "127.0.0.1:0"]);
    let mut running = Running(command.stderr(Stdio::piped()).spawn().expect("run rumormill"));
    let mut log = BufReader::new(running.0.stderr.take().expect("piped"));
    let mut line = String::new();
    while !line.contains("started") {
        line.clear();
        log.read_line(&mut line).expect("valid UTF-8");
    }
    let url =
        line.split("url=\"").nth(1).and_then(|rest| rest.split('"').next()).expect("its URL").to_owned();
    // Overflow both the pipe (64 KiB) and the log buffer (2,048 lines). Each change logs at least 100 bytes.
    for turn in 0..3_200 {
        let health = if turn % 2 == 0 { "up" } else { "degraded" };
        let body = json!({ "name": "web", "health": health }).to_string();
        assert_eq!(code(&url, "POST", "/api/v1/services", &body), Some(200), "change {turn}");
    }
    let (_, metrics) = http(&url, "GET", "/metrics", "").expect("a response");
    let is_dropped = metrics.contains("\nrumormill_log_lines_dropped_total ")
        && !metrics.contains("\nrumormill_log_lines_dropped_total 0\n");
    assert!(is_dropped, "the log buffer should have overflowed");
    terminate(&running.0);
    let ended = until("the node to exit", || running.0.try_wait().expect("poll child"));
    assert_eq!(ended.code(), Some(0));
    drop(log);
}

#[test]
#[cfg(unix)]
fn log_on_full_disk_does_not_block_node_and_resumes() {
    let log = Path::new(env!("CARGO_TARGET_TMPDIR")).join("full.log");
    let _ = std::fs::remove_file(&log);
    // A file size limit makes writes fail like a full disk does, and it also applies to root.
    let mut command = shell_command();
    command.args(["-c", "trap '' XFSZ; ulimit -f 16; log=$1; shift; exec \"$@\" 2>>\"$log\"", "sh"]);
    command.arg(&log).arg(env!("CARGO_BIN_EXE_rumormill"));
    let listen = free_ports(1);
    command.args(["run", "--insecure", "--in-memory", "--name", "logs", "--listen", &listen]);
    let running = Running(command.spawn().expect("run rumormill"));
    until("the node", || code(&listen, "GET", "/healthz", ""));
    let change = |health: &str| {
        let body = json!({ "name": "web", "health": health }).to_string();
        assert_eq!(code(&listen, "POST", "/api/v1/services", &body), Some(200));
    };
    until("a dropped log line", || {
        (0..50).for_each(|_| ["up", "degraded"].into_iter().for_each(change));
        let (_, metrics) = http(&listen, "GET", "/metrics", "")?;
        (!metrics.contains("\nrumormill_log_lines_dropped_total 0\n")).then_some(())
    });
    File::options().write(true).truncate(true).open(&log).expect("path exists");
    change("down");
    until("logging to resume", || {
        std::fs::read_to_string(&log).expect("valid UTF-8").contains("down").then_some(())
    });
    drop(running);
}

/// See hashicorp/serf #131 and hashicorp/consul #4237.
#[test]
fn join_fails_if_peer_is_unreachable() {
    let node = Process::start("joiner", "127.0.0.1:0", &[]);
    fails(&["join", "http://no-such-host.invalid:7700", "--url", &node.url], 1, &["'no-such-host.invalid'"]);
    fails(
        &["join", "http://127.0.0.1:9", "--url", &node.url],
        1,
        &["has not succeeded yet", "keeps retrying"],
    );
    let other = Process::start("other", "127.0.0.1:0", &[]);
    assert_eq!(node.request(&["join", &other.url])["found"], "other");
}

/// See SUSE/rmt PR 220 and prometheus/alertmanager #2775.
#[test]
#[cfg(unix)]
fn unreachable_seed_is_logged_once() {
    let first = Process::start("first", "127.0.0.1:0", &[]);
    let dead = "http://127.0.0.1:9";
    let flags = ["--join", &first.url, "--join", dead, "--log", "debug"];
    let second = Process::start("second", "127.0.0.1:0", &flags);
    first.holds("second", "alive");
    until("the first attempt", || (logged_join_failures(&second, "DEBUG") > 0).then_some(()));
    // The node warns after 10 s of real time. Suspending it meanwhile keeps its backoff short.
    signal(Signal::STOP, second.running.id());
    thread::sleep(Duration::from_secs(10));
    let before = logged_join_failures(&second, "DEBUG");
    signal(Signal::CONT, second.running.id());
    until("a warning", || (logged_join_failures(&second, "WARN") > 0).then_some(()));
    until_within(2 * LIMIT, "a further attempt", || {
        (logged_join_failures(&second, "DEBUG") > before).then_some(())
    });
    assert_eq!(logged_join_failures(&second, "WARN"), 1);
}

#[cfg(unix)]
fn logged_join_failures(node: &Process, level: &str) -> usize {
    let log = node.log();
    log.lines().filter(|line| line.contains(level) && line.contains("failed to join; retrying")).count()
}

/// See fabric8io/elasticsearch-cloud-kubernetes #90.
#[test]
fn node_with_unreachable_seeds_becomes_ready_on_request() {
    let node = Process::start("first", "127.0.0.1:0", &["--insecure", "--join", "http://127.0.0.1:9"]);
    let (status, answer) = http(&node.url, "GET", "/readyz", "").expect("a response");
    assert_eq!(status, 503, "{answer}");
    assert!(answer.contains("is waiting (it has never synchronised, and needs ws://127.0.0.1:9"), "{answer}");
    assert_eq!(code(&node.url, "POST", "/api/v1/sync/accept-loss", ""), Some(200));
    assert_eq!(code(&node.url, "GET", "/readyz?complete", ""), Some(200));
}

/// See data-fair/data-fair PR 473 and hashicorp/nomad #2441.
#[test]
#[cfg(unix)]
fn stopping_node_fails_readiness_before_rejecting_requests() {
    let first = Process::start("first", "127.0.0.1:0", &["--insecure"]);
    let mut second = Process::start("second", "127.0.0.1:0", &["--insecure", "--join", &first.url]);
    until("the node to be ready", || (code(&second.url, "GET", "/readyz", "") == Some(200)).then_some(()));
    terminate(&second.running.0);
    until("readiness to fail", || (code(&second.url, "GET", "/readyz", "") == Some(503)).then_some(()));
    assert_eq!(
        code(&second.url, "PUT", "/api/v1/keys/k", r#"{"value": 1}"#),
        Some(200),
        "a draining node still accepts writes"
    );
    let mut refusals = 0;
    while second.running.0.try_wait().expect("poll child").is_none() {
        match http(&second.url, "PUT", "/api/v1/keys/k", r#"{"value": 1}"#) {
            Some((200, _)) | None => {}
            Some((503, answer)) => {
                assert!(answer.contains("retry-after: 1"), "{answer}");
                refusals += 1;
            }
            Some((_, answer)) => panic!("{answer}"),
        }
    }
    assert!(refusals > 0, "writes are rejected during the graceful leave");
}

/// See PurpleI2P/i2pd #1822.
#[test]
#[cfg(unix)]
fn watchers_cannot_exhaust_file_descriptors() {
    let node = Process::start_by(with_files(64), "short", "127.0.0.1:0", &["--insecure"]);
    let watch = "GET /api/v1/watch HTTP/1.1\r\nhost: localhost\r\n\r\n";
    let mut watchers = Vec::new();
    let answers: Vec<String> = (0..80)
        .map(|_| {
            let mut stream = TcpStream::connect(node.listen()).expect("connect");
            stream.write_all(watch.as_bytes()).expect("write input");
            let mut answer = [0; 12];
            stream.read_exact(&mut answer).expect("read status line");
            watchers.push(stream);
            String::from_utf8_lossy(&answer).into_owned()
        })
        .collect();
    let count = |answer: &str| answers.iter().filter(|other| *other == answer).count();
    let watching = count("HTTP/1.1 200");
    let refused = count("HTTP/1.1 503");
    assert!(watching > 0, "{watching} watches accepted, {refused} rejected");
    assert!(refused > 0, "{watching} watches accepted, {refused} rejected");
    assert_eq!(watching + refused, 80, "{watching} watches accepted, {refused} rejected");
    assert_eq!(code(&node.url, "GET", "/healthz", ""), Some(200));
    assert_eq!(code(&node.url, "PUT", "/api/v1/keys/k", r#"{"value": 1}"#), Some(200));
    let late = Process::start("late", "127.0.0.1:0", &["--insecure", "--join", &node.url]);
    until("the key to reach the new node", || {
        (code(&late.url, "GET", "/api/v1/keys/k", "") == Some(200)).then_some(())
    });
    assert_eq!(node.times_logged("failed to accept"), 0);
    drop(watchers);
}

/// An idle gossip connection occupies a file descriptor until its handshake times out.
#[test]
#[cfg(target_os = "linux")]
fn descriptor_exhaustion_limits_warnings_and_recovers() {
    let node = Process::start("none", "127.0.0.1:0", &["--insecure", "--log", "debug"]);
    let pid = node.running.0.id();
    let open = std::fs::read_dir(format!("/proc/{pid}/fd")).expect("process is running").count() as u64;
    // Lower the limit after startup. Otherwise the node would size its connection limits to stay below it.
    let limit = Rlimit { current: Some(open + 10), maximum: Some(open + 10) };
    prlimit(Pid::from_raw(pid.cast_signed()), Resource::Nofile, limit).expect("set the child's file limit");
    let silent: Vec<TcpStream> = (0..40)
        .map(|_| {
            let mut stream = TcpStream::connect(node.listen()).expect("connect");
            stream.write_all(upgrade_request("/gossip", "rumormill.v1").as_bytes()).expect("send request");
            stream
        })
        .collect();
    until("repeated accept failures", || (node.times_logged("failed to accept") > 5).then_some(()));
    until("a response", || (code(&node.url, "GET", "/healthz", "") == Some(200)).then_some(()));
    let warnings = node.times_logged("\"level\":\"WARN\"");
    assert!((1..5).contains(&warnings), "{warnings} warnings");
    drop(silent);
}

/// See hashicorp/serf PR 574 and prometheus/alertmanager #1820.
#[test]
fn forget_removes_only_down_members() {
    let first = Process::start("first", "127.0.0.1:0", &[]);
    let second = Process::start("second", "127.0.0.1:0", &["--join", &first.url]);
    let gone = Process::start("gone", "127.0.0.1:0", &["--join", &first.url]);
    second.holds("gone", "alive");
    fails(&["forget", "gone", "--url", &first.url], 1, &["it is alive", "leave"]);
    fails(&["forget", "nobody", "--url", &first.url], 3, &["no such member"]);
    drop(gone);
    first.holds("gone", "down");
    succeeds(&["forget", "gone", "--url", &first.url]);
    second.holds("gone", "left");
}

/// See hashicorp/consul-template #103.
#[test]
fn watch_resumes_after_node_restart() {
    let node = Process::start("watched", &free_ports(1), &[]);
    let mut command = rumormill(&["watch", "app/", "--json", "--url", &node.url]);
    let mut watching = Running(command.stdout(Stdio::piped()).spawn().expect("run rumormill"));
    let mut lines = BufReader::new(watching.0.stdout.take().expect("piped")).lines();
    let mut next = || -> Value {
        let line = lines.next().expect("a change").expect("valid UTF-8");
        serde_json::from_str(&line).expect("JSON lines")
    };
    // The watch starts at an unknown time, so keep writing until the node stops.
    let written = thread::spawn(in_same_cluster({
        let url = node.url.clone();
        move || {
            (0..).find(|count| !output(&["set", "app/n", &count.to_string(), "--url", &url]).status.success())
        }
    }));
    for _ in 0..3 {
        assert_eq!(next()["entry"]["key"], "app/n");
    }
    let listen = node.listen().to_owned();
    drop(node);
    written.join().expect("join writer thread");
    let again = Process::start("watched", &listen, &[]);
    again.request(&["set", "app/n", "after"]);
    while next()["entry"]["value"] != "after" {}
}

/// See silas/node-consul #51 and decred/dcrd #146. The server and client timeouts are tested together, so
/// that the test waits for the keep-alive timeout only once.
#[test]
#[cfg(unix)]
#[ignore = "second tier"]
fn unresponsive_observers_and_watched_nodes_time_out() {
    let node = Process::start("awake", "127.0.0.1:0", &["--insecure"]);
    let observe = || begun(&node, &upgrade_request("/observe", "rumormill.observe.v1"));
    // These observers never respond to pings.
    let asleep: Vec<_> = (0..OBSERVERS_MAX).map(|_| observe()).collect();
    let accepted = asleep.iter().filter(|(status, _)| status.ends_with("101")).count();
    assert_eq!(accepted, OBSERVERS_MAX, "{}", asleep[0].0);
    assert!(observe().0.ends_with("503"), "the observer limit is reached");

    let silent = Process::start("silent", "127.0.0.1:0", &[]);
    let mut command = rumormill(&["watch", "--json", "--url", &silent.url]);
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut watching = Running(command.spawn().expect("run rumormill"));
    let mut changes = BufReader::new(watching.0.stdout.take().expect("piped")).lines();
    let mut complaints = BufReader::new(watching.0.stderr.take().expect("piped")).lines();
    // The watch starts at an unknown time, so keep writing until it reports a change.
    let is_seen = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(in_same_cluster(|| {
            while !is_seen.load(Ordering::Relaxed) {
                silent.request(&["set", "k", "before"]);
            }
        }));
        changes.next().expect("a change").expect("valid UTF-8");
        is_seen.store(true, Ordering::Relaxed);
    });
    signal(Signal::STOP, silent.running.0.id());
    let complaint = complaints.next().expect("a warning").expect("valid UTF-8");
    assert!(complaint.contains("no data or keep-alive"), "{complaint}");
    signal(Signal::CONT, silent.running.0.id());
    silent.request(&["set", "k", "after"]);
    while !changes.next().expect("a change").expect("valid UTF-8").contains("after") {}

    until("a free observer slot", || observe().0.ends_with("101").then_some(()));
}

/// See etcd-io/etcd #2020 and #4740, and hashicorp/consul PR 2476.
#[test]
fn values_may_start_with_hyphen_and_exit_codes_identify_errors() {
    let node = Process::start("scripted", "127.0.0.1:0", &[]);
    let url = ["--url", node.url.as_str()];
    for arguments in [&["-5"][..], &["--", "-x y"], &["--", "--dark"]] {
        let value = arguments[arguments.len() - 1];
        let printed = succeeds(&[&["set"][..], &url, &["temperature"], arguments].concat());
        assert_eq!(printed, format!("temperature = {value}\n"));
    }
    fails(&[&["get", "missing"][..], &url].concat(), 3, &["'missing' does not exist"]);
    fails(&["get", "missing", "--url", "http://127.0.0.1:9"], 1, &["refused"]);
    for key in ["a/../b", "/c", "a//b"] {
        fails(&[&["set", key, "1"][..], &url].concat(), 2, &["URLs normalise them"]);
    }
}

/// See cloudfoundry/multiapps-cli-plugin PR 111 and kurrent-io/KurrentDB #5353.
#[test]
fn empty_and_unrelated_environment_variables_are_ignored() {
    use_default_cluster();
    let node = Process::start("asked", "127.0.0.1:0", &[]);
    for name in ["TOKEN", "URL", "CONFIG", "KEY_FILE", "INSECURE", "CLUSTER"] {
        let mut command = rumormill(&["status", "--json"]);
        command.env(format!("RUMORMILL_{name}"), "");
        if name != "URL" {
            command.args(["--url", &node.url]);
        }
        let stderr_text = text(&command.output().expect("run rumormill").stderr);
        assert!(
            if name == "URL" {
                stderr_text.contains("127.0.0.1:7700") || stderr_text.is_empty()
            } else {
                stderr_text.is_empty()
            },
            "{name}: {stderr_text}"
        );
    }
    let print_config = || {
        let mut command = rumormill(&["run", "--print-config"]);
        command.env_remove("RUMORMILL_IN_MEMORY");
        command
    };
    let plain = text(&print_config().output().expect("run rumormill").stdout);
    assert!(plain.contains("\nlisten: "), "{plain}");
    let variables =
        plain.lines().filter_map(|line| line.split(':').next()).filter(|name| !name.contains([' ', '#']));
    for name in variables.chain(["config"]) {
        let output = print_config()
            .env(format!("RUMORMILL_{}", name.to_uppercase()), "")
            .output()
            .expect("run rumormill");
        assert_eq!((text(&output.stdout), text(&output.stderr)), (plain.clone(), String::new()), "{name}");
    }
    for neighbour in ["STATSD_PORT_8125_UDP_PROTO", "STATSD_PORT_8125_SCTP_PORT", "WEB_PORT_80_TCP_ADDR"] {
        let mut command = rumormill(&["run", "--print-config"]);
        let output = command.env(format!("RUMORMILL_{neighbour}"), "udp").output().expect("run rumormill");
        assert!(output.status.success(), "{neighbour}: {}", text(&output.stderr));
    }
}

/// See hazelcast/hazelcast #2859. Messages that arrive while a process is suspended wait in its socket
/// buffers.
#[test]
#[cfg(unix)]
fn key_that_expired_during_suspension_is_not_served() {
    let first = Process::start("first", "127.0.0.1:0", &["--insecure"]);
    let second = Process::start("second", "127.0.0.1:0", &["--insecure", "--join", &first.url]);
    until("the node to be ready", || (code(&second.url, "GET", "/readyz", "") == Some(200)).then_some(()));
    signal(Signal::STOP, second.running.0.id());
    let body = r#"{"value": "first", "ttl_ms": 2500}"#;
    assert_eq!(code(&first.url, "PUT", "/api/v1/keys/lock", body), Some(200));
    thread::sleep(Duration::from_secs(4));
    signal(Signal::CONT, second.running.0.id());
    let woken = Instant::now();
    while woken.elapsed() < Duration::from_secs(2) {
        assert_eq!(code(&second.url, "GET", "/api/v1/keys/lock", ""), Some(404));
    }
    // A node that never received the write would also pass the checks above.
    let count_writes = |node: &Process| {
        let output = rumormill(&["status", "--json", "--url", &node.url]).output().expect("run status");
        let status: rumormill_api::StatusView = serde_json::from_slice(&output.stdout).expect("a status");
        status.store.version
    };
    until("the write to arrive", || (count_writes(&second) == count_writes(&first)).then_some(()));
    assert_eq!(code(&second.url, "GET", "/api/v1/keys/lock", ""), Some(404));
}

/// The client fetches all result pages of a listing, here over plain HTTP.
#[tokio::test]
async fn client_joins_paginated_key_listing() {
    let node = crate::support::node("long").start().await.expect("start node");
    for count in 0..777 {
        node.set(&format!("k/{count:04}"), count).await.expect("set");
    }
    let client = Client::new(&node.url()).expect("a node's URL");
    for (path, expected) in
        [("keys", 777), ("keys?prefix=k/00", 100), ("keys?prefix=k/0&limit=600", 600), ("keys?prefix=x", 0)]
    {
        let list: rumormill_api::KeyList = client.get(path).await.expect("a list");
        assert_eq!(list.keys.len(), expected, "{path}");
        assert!(list.keys.is_sorted_by(|a, b| a.key < b.key), "{path}");
        assert_eq!(list.next.is_some(), path.contains("limit"), "{path}");
    }
    let mut all = node.watch_all("k/").await.expect("node is running");
    for count in 0..777 {
        assert_eq!(all.next().await.expect("node is running").key, format!("k/{count:04}"));
    }
}

/// The report is meant to be attached to a support request, so it must not contain secrets.
#[test]
fn report_covers_all_nodes_and_omits_secrets() {
    let first = Process::start("first", "127.0.0.1:0", &[]);
    let second = Process::start("second", "127.0.0.1:0", &["--join", &first.url]);
    first.holds("second", "alive");
    second.request(&["set", "password", "s3cret"]);
    let report = succeeds(&["report", "--url", &first.url]);
    assert!(!report.contains("s3cret"), "{report}");
    assert!(!report.contains("rmk1"), "{report}");
    let report: Value = serde_json::from_str(&report).expect("JSON");
    for (at, name) in ["first", "second"].iter().enumerate() {
        let node = &report["nodes"][at];
        assert_eq!((&node["node"], &node["said"]["status"]["node"]), (&json!(name), &json!(name)), "{node}");
        assert!(node["said"]["trace"].as_array().is_some_and(|trace| !trace.is_empty()), "{node}");
    }
}

/// systemd waits for these notifications in a unit with `Type=notify`.
#[test]
#[cfg(target_os = "linux")]
fn node_notifies_systemd_of_readiness_and_shutdown() {
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::net::SocketAddr;

    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("notify").display().to_string();
    check_notifications(&path, &SocketAddr::from_pathname(&path).expect("a short path"));
    check_notifications(&format!("@{path}"), &SocketAddr::from_abstract_name(&path).expect("a short name"));
}

#[cfg(target_os = "linux")]
fn check_notifications(variable: &str, address: &std::os::unix::net::SocketAddr) {
    let socket = std::os::unix::net::UnixDatagram::bind_addr(address).expect("create test fixture");
    socket.set_read_timeout(Some(Duration::from_secs(30))).expect("set read timeout");
    let mut command = rumormill(&[]);
    command.env("NOTIFY_SOCKET", variable);
    let node = Process::start_by(command, "service", "127.0.0.1:0", &[]);
    let notification = || {
        let mut text = [0; 64];
        let length = socket.recv(&mut text).expect("receive notification");
        String::from_utf8_lossy(&text[..length]).into_owned()
    };
    assert!(notification().contains("READY=1"));
    terminate(&node.running.0);
    assert!(notification().contains("STOPPING=1"));
}

/// See lukaszlach/docker-tc PR 4. A script waits for the first change with `| head -1`.
#[test]
#[cfg(target_os = "linux")]
fn watch_exits_when_stdout_is_closed() {
    let node = Process::start("watched", "127.0.0.1:0", &[]);
    let watch = rumormill(&["watch", "--url", &node.url]).stdout(Stdio::piped()).spawn();
    let mut watch = Running(watch.expect("run rumormill"));
    let mut changes = BufReader::new(watch.0.stdout.take().expect("piped"));
    let (tell, told) = mpsc::channel();
    thread::spawn(move || tell.send(changes.read_line(&mut String::new()).is_ok()));
    // The watch starts at an unknown time, so keep writing until it reports a change.
    let has_read = until("the watch to see a change", || {
        succeeds(&["incr", "k", "1", "--url", &node.url]);
        told.try_recv().ok()
    });
    assert!(has_read);
    let ended = until("the watch to exit", || watch.0.try_wait().expect("poll child"));
    assert!(ended.success());
}

/// See brndnmtthws/conky #436. Closing a terminal sends SIGHUP, which is also the signal for a configuration
/// reload.
#[test]
#[cfg(target_os = "linux")]
fn node_exits_when_its_terminal_closes() {
    let listen = free_ports(1);
    let run = format!(
        "exec '{}' run --insecure --in-memory --name seen --listen {listen} --cluster {}",
        env!("CARGO_BIN_EXE_rumormill"),
        cluster_name()
    );
    let mut terminal = Command::new("script");
    rumormill_testkit::remove_inherited_settings(&mut terminal);
    let terminal =
        terminal.args(["-qfec", &run, "/dev/null"]).stdin(Stdio::null()).stdout(Stdio::null()).spawn();
    let terminal = Running(terminal.expect("spawn `script`"));
    until("the node", || code(&listen, "GET", "/healthz", ""));
    drop(terminal);
    until("the node to exit", || code(&listen, "GET", "/healthz", "").is_none().then_some(()));
}

/// Generating a cluster key must not lock the CLI out of a node that was started without one.
#[test]
fn cli_reaches_node_started_before_keygen() {
    let home = Path::new(env!("CARGO_TARGET_TMPDIR")).join("keyless");
    let _ = std::fs::remove_dir_all(&home);
    let at_home = |arguments: &[&str]| {
        let mut command = rumormill(arguments);
        command.env(super::CONFIG_HOME, &home);
        command
    };
    let all_output = |mut command: Command| {
        let output = command.output().expect("run rumormill");
        text(&output.stdout) + &text(&output.stderr)
    };
    let old = Process::start_by(at_home(&[]), "old", "127.0.0.1:0", &["--insecure"]);
    all_output(at_home(&["keygen"]));
    assert_eq!(all_output(at_home(&["set", "color", "blue", "--url", &old.url])), "color = blue\n");
    assert_eq!(code(&old.url, "GET", "/api/v1/keys/color", ""), Some(200), "the node still needs no key");
    // `output` uses the key shared by the other tests, which is a different key.
    let refused = output(&["get", "color", "--url", &old.url]);
    assert!(text(&refused.stderr).contains("--insecure"), "{refused:?}");
    let new = Process::start_by(at_home(&[]), "new", "127.0.0.1:0", &["--join", &old.url]);
    until("the join failure to be logged", || new.logged("was started without a key; restart it"));
    assert_eq!(code(&old.url, "GET", "/api/v1/members/new", "").filter(|code| *code == 200), None);
}

/// See Backblaze/B2_Command_Line_Tool #1071. `| head` closes the pipe before the command has finished
/// writing.
#[test]
fn commands_succeed_on_broken_pipe() {
    let node = Process::start("headed", "127.0.0.1:0", &[]);
    succeeds(&["set", "color", "blue", "--url", &node.url]);
    for asked in ["status", "members", "keys", "backup", "report"] {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        let ended = rumormill(&[asked, "--url", &node.url]).stdout(writer).output().expect("run rumormill");
        assert!(ended.status.success(), "{asked}: {}", text(&ended.stderr));
    }
}

/// See redis/redis #3928. Memory freed by deleting keys must be returned to the operating system, except
/// for the deleted values that the history keeps.
#[test]
#[cfg(target_os = "linux")]
#[ignore = "second tier"]
fn deleting_keys_releases_memory() {
    check_released_memory(&["--insecure"], 16 * 1_024);
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "second tier"]
fn deleting_keys_releases_memory_without_a_history() {
    check_released_memory(&["--insecure", "--history-bytes-max", "0"], 0);
}

#[cfg(target_os = "linux")]
fn check_released_memory(arguments: &[&str], history_kb: u64) {
    let node = Process::start("forgetful", "127.0.0.1:0", arguments);
    let held = || memory_bytes(node.running.id(), "RssAnon:").expect("the node is running") / 1_024;
    let paths: Vec<String> = (0..4_000).map(|key| format!("keys/{key}")).collect();
    let mut connection = Connection::open(&node);
    let mut each = |method: &str, body: &str| {
        for batch in paths.chunks(8) {
            for (code, response) in connection.send_all(method, batch, body) {
                assert_eq!(code, 200, "{response}");
            }
            // The allocator returns memory after a delay, and only while the node is active.
            thread::sleep(Duration::from_millis(8));
        }
    };
    each("PUT", &json!({ "value": "x".repeat(8_000) }).to_string());
    let full = held();
    each("DELETE", "");
    let empty = held();
    assert!(full > 32_000, "{full} kB, then {empty} kB");
    assert!(empty < full / 2 + history_kb, "{full} kB, then {empty} kB");
}

/// A node that listens on `localhost` must be reachable at 127.0.0.1, even if the name resolves to `::1`
/// first.
#[test]
fn listening_on_localhost_binds_ipv4_loopback() {
    let node = Process::start("local", "localhost:0", &[]);
    assert!(
        node.url.starts_with("http://127.0.0.1:") || node.url.starts_with("http://localhost:"),
        "{}",
        node.url
    );
    let port = node.url.rsplit(':').next().expect("URL has a port");
    succeeds(&["status", "--url", &format!("http://127.0.0.1:{port}")]);
}
