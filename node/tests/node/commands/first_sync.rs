//! Nodes that are still syncing, or that cannot finish: readiness, the gate, backup and restore.

use super::operations::code;
use super::{Process, fails, home, rumormill, succeeds, until};
#[cfg(unix)]
use super::{signal, terminate};
use crate::support::plain_node;
use crate::support::{self, Response, check_problem, metric, request};
use rumormill_api::Role;
use rumormill_core::{LimiterConfig, Tuning};
use rumormill_node::trust::{Claims, Keys, file};
use rumormill_node::{ChangeError, Condition, Faults, NodeBuilder, NodeHandle, SyncState};
use rumormill_testkit::cluster::{cluster_name, in_same_cluster};
use rumormill_testkit::testing::is_nightly;
#[cfg(unix)]
use rustix::process::Signal;
use serde_json::json;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::task::block_in_place;

/// Number of keys. Each value fills a batch, and the rate limiter paces the batches.
const KEYS: usize = 40;

const COUNTER_BACKUP: &str = r#"{"key":"z-counter","kind":"counter","value":100}"#;

fn large_value() -> String {
    "x".repeat(60_000)
}

fn keys() -> Keys {
    file::read(&home().join("rumormill").join("key")).expect("the key file exists")
}

fn token(role: Role) -> String {
    keys().token(cluster_name(), role, Duration::from_secs(3_600))
}

fn write_file(name: &str, content: &str) -> String {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("first-sync-{name}.jsonl"));
    std::fs::write(&path, content).expect("the file is writable");
    path.display().to_string()
}

async fn request_with(node: &NodeHandle, token: &str, method: &str, path: &str) -> Response {
    request(node, method, path, &[("authorization", &format!("Bearer {token}"))], "").await
}

async fn state(node: &NodeHandle) -> SyncState {
    node.status().await.expect("the node runs").sync.expect("a sync state").state
}

/// A source with data, and a node that was partitioned from it during its first sync.
struct StalledSync {
    source: NodeHandle,
    node: NodeHandle,
    faults: Faults,
    /// The source has revoked this token. The revocation has not reached the other node.
    revoked: String,
}

impl StalledSync {
    async fn start(configure: impl Fn(NodeBuilder) -> NodeBuilder) -> Self {
        let faults = Faults::new();
        let revoked = token(Role::Write);
        let limiter = LimiterConfig::Bucket { capacity: 8, refill_per_s: 20, reserve: 2 };
        let builder = |name| {
            let builder = plain_node().name(name).insecure().faults(faults.clone());
            configure(builder.tuning(Tuning { limiter, ..support::quick() }))
        };
        let source = builder("source").start().await.expect("the node starts");
        for number in 0..KEYS {
            source.set(&format!("k{number:02}"), large_value()).await.expect("the write succeeds");
        }
        source.increment("z-counter", 100).await.expect("the write succeeds");
        source.set_add("z-set", 1).await.expect("the write succeeds");
        source.revoke(&revoked.parse().expect("a token")).await.expect("the write succeeds");
        source.ready().await.expect("the node runs");
        let node = builder("node").join(source.url()).start().await.expect("the node starts");
        // A read of a missing key would wait for the whole sync.
        let has_keys = async || (node.status().await.expect("the node runs").store.keys > 0).then_some(());
        support::until("the first batch", has_keys).await;
        faults.cut(&[source.id().clone()], &[node.id().clone()]);
        Self { source, node, faults, revoked }
    }
}

#[tokio::test]
async fn syncing_node_rejects_operations_that_need_a_complete_store() {
    let StalledSync { source: _source, node, faults, .. } = StalledSync::start(|builder| builder).await;
    let probe = request(&node, "GET", "/readyz", &[], "").await;
    check_problem(&probe, 503, "not-ready", &format!("of {} entries", KEYS + 3));
    assert_eq!(probe.json()["sync"]["state"], "syncing");
    let requests: [(_, _, &[_], _); 12] = [
        ("GET", "/api/v1/keys/k39", &[], ""),
        ("GET", "/api/v1/counters/z-counter", &[], ""),
        ("GET", "/api/v1/sets/z-set", &[], ""),
        ("GET", "/api/v1/keys", &[], ""),
        ("GET", "/api/v1/services", &[], ""),
        ("DELETE", "/api/v1/keys/z-counter", &[], ""),
        ("PUT", "/api/v1/keys/k39", &[("if-none-match", "*")], r#"{"value":1}"#),
        ("POST", "/api/v1/counters/z-counter", &[("if-none-match", "*")], r#"{"by":100}"#),
        ("POST", "/api/v1/sets/z-set", &[], r#"{"remove":1}"#),
        ("GET", "/api/v1/watch", &[("last-event-id", "0")], ""),
        ("GET", "/api/v1/owners/k", &[], ""),
        ("GET", "/api/v1/watch/cluster", &[], ""),
    ];
    let answers = requests.map(|(method, path, headers, body)| request(&node, method, path, headers, body));
    let (answers, call) =
        tokio::join!(futures_util::future::join_all(answers), node.set_if("k39", 1, Condition::Absent));
    for answer in answers {
        check_problem(&answer, 503, "not-ready", "the node is syncing");
        assert_eq!(
            (answer.headers["retry-after"].as_str(), &answer.json()["sync"]["of"]),
            ("1", &json!(KEYS + 3))
        );
    }
    assert!(matches!(call, Err(ChangeError::NotReady(_))), "{call:?}");

    check_problem(
        &request(&node, "POST", "/api/v1/sync/accept-loss", &[], "").await,
        409,
        "syncing",
        "cannot accept a loss while the node is syncing",
    );

    for path in ["/healthz", "/api/v1/status", "/api/v1/keys/k00", "/api/v1/members"] {
        assert_eq!(request(&node, "GET", path, &[], "").await.status, 200, "{path}");
    }
    assert_eq!(request(&node, "PUT", "/api/v1/keys/new", &[], r#"{"value":1}"#).await.status, 200);
    assert_eq!(metric(&node, r#"rumormill_sync_state{state="syncing"}"#).await, 1);

    faults.heal();
    node.synced().await.expect("the node runs");
    assert_eq!(request(&node, "GET", "/readyz?complete", &[], "").await.status, 200);
    assert_eq!(node.delete("z-counter").await, Ok(true));
}

#[tokio::test]
async fn sync_progress_is_hidden_from_scoped_and_anonymous_clients() {
    let StalledSync { source: _source, node, .. } = StalledSync::start(|builder| builder.keys(keys())).await;
    let claims = Claims::new(Role::Read).scoped(["k0"]).expect("a valid scope");
    let scoped = keys().token_with(cluster_name(), &claims, Duration::from_secs(3_600));
    let unscoped = token(Role::Read);
    let mut redacted = vec![request(&node, "GET", "/readyz", &[], "").await];
    for path in ["/readyz", "/api/v1/status", "/api/v1/keys/k00"] {
        let (complete, limited) = tokio::join!(
            request_with(&node, &unscoped, "GET", path),
            request_with(&node, &scoped, "GET", path)
        );
        assert_eq!(complete.json()["sync"]["of"], KEYS + 3, "{path}");
        redacted.push(limited);
    }
    for response in redacted {
        let sync = &response.json()["sync"];
        assert_eq!(sync["state"], "syncing");
        assert_eq!(sync.get("keys"), None);
        assert_eq!(sync.get("of"), None);
        assert!(!response.body.contains(" entries"), "{}", response.body);
    }
}

#[tokio::test]
async fn revoked_token_is_never_accepted_during_the_first_sync() {
    let StalledSync { source: _source, node, faults, revoked } =
        StalledSync::start(|builder| builder.keys(keys())).await;
    check_problem(
        &request_with(&node, &revoked, "GET", "/api/v1/keys/k00").await,
        503,
        "not-ready",
        "syncing",
    );
    for path in ["/api/v1/status", "/metrics"] {
        assert_eq!(request_with(&node, &token(Role::Read), "GET", path).await.status, 200, "{path}");
    }
    faults.heal();
    let status = support::until("the gate to open", async || {
        Some(request_with(&node, &revoked, "GET", "/api/v1/keys/k00").await.status)
            .filter(|status| *status != 503)
    });
    assert_eq!(status.await, 401);
    assert_eq!(request_with(&node, &token(Role::Read), "GET", "/api/v1/keys/k00").await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_on_a_syncing_node_does_not_double_a_counter() {
    let StalledSync { source, node, faults, .. } = StalledSync::start(|builder| builder.keys(keys())).await;
    let backup = write_file("counter", COUNTER_BACKUP);
    let url = node.url();
    block_in_place(|| {
        fails(&["restore", &backup, "--url", &url], 1, &["cannot restore: the node is syncing"])
    });
    faults.heal();
    node.synced().await.expect("the node runs");
    block_in_place(|| succeeds(&["restore", &backup, "--url", &url]));
    support::all_equal(&[source.clone(), node]).await;
    assert_eq!(source.get("z-counter").await, Ok(Some(json!(100))));
}

#[tokio::test(flavor = "multi_thread")]
async fn incomplete_node_is_ready_but_refuses_backup_and_restore_unless_forced() {
    let configure = |builder: NodeBuilder| builder.keys(keys()).sync_timeout(Duration::from_secs(1));
    let StalledSync { source: _source, node, revoked, .. } = StalledSync::start(configure).await;
    support::until("the timeout", async || (state(&node).await == SyncState::Incomplete).then_some(())).await;
    assert_eq!(request(&node, "GET", "/readyz", &[], "").await.status, 200);
    check_problem(&request(&node, "GET", "/readyz?complete", &[], "").await, 503, "not-ready", "incomplete");
    let backup = write_file("forced", COUNTER_BACKUP);
    let url = node.url();
    let commands: [&[&str]; 4] =
        [&["get", "k39"], &["keys"], &["del", "k39"], &["get", "k00", "--token", &revoked]];
    block_in_place(|| {
        assert_eq!(succeeds(&["get", "k00", "--url", &url]).trim(), large_value());
        // Each command waits for five seconds.
        std::thread::scope(|scope| {
            for command in commands {
                let arguments = [command, &["--url", &url]].concat();
                scope.spawn(in_same_cluster(move || {
                    fails(&arguments, 1, &["the node is incomplete", "accept-loss"])
                }));
            }
        });
    });
    block_in_place(|| {
        assert!(succeeds(&["status", "--url", &url]).contains("condition incomplete (data is missing"));
        fails(&["backup", "--url", &url], 1, &["the node is incomplete", "--force"]);
        fails(&["restore", &backup, "--url", &url], 1, &["the node is incomplete", "--force"]);
        assert!((1..KEYS).contains(&succeeds(&["backup", "--force", "--url", &url]).lines().count()));
        assert!(
            succeeds(&["del", "--prefix", "k00", "--yes", "--force", "--url", &url]).starts_with("1 key")
        );
        succeeds(&["restore", &backup, "--force", "--dry-run", "--url", &url]);
        assert!(succeeds(&["status", "--url", &url]).contains("condition incomplete (data is missing"));
        assert!(succeeds(&["restore", &backup, "--force", "--url", &url]).starts_with("1 key written"));
    });
    assert_eq!(request(&node, "GET", "/readyz?complete", &[], "").await.status, 200);
}

#[test]
fn revocations_are_exported_and_restored_by_an_admin() {
    let old = Process::start("old", "127.0.0.1:0", &[]);
    let revoked = token(Role::Write);
    old.request(&["set", "k", "v"]);
    old.request(&["revoke", &revoked]);
    let backup = write_file("revocations", &succeeds(&["backup", "--url", &old.url]));

    let new = Process::start("new", "127.0.0.1:0", &[]);
    let keys = write_file("preview", COUNTER_BACKUP);
    let preview =
        super::output(&["restore", &keys, "--dry-run", "--url", &new.url, "--token", &token(Role::Read)]);
    assert!(super::text(&preview.stderr).contains("the role read cannot write"), "{preview:?}");
    fails(
        &["restore", &backup, "--url", &new.url, "--token", &token(Role::Write)],
        1,
        &["admin", "0 of 2 keys"],
    );
    assert_eq!(new.request(&["restore", &backup, "--token", &token(Role::Admin)])["written"], 2);
    assert_eq!(new.request(&["restore", &backup])["kept"], 2);
    fails(&["get", "k", "--url", &new.url, "--token", &revoked], 1, &["revoked"]);
}

/// Follows the manual's update procedure on three nodes without data directories. Both peers are frozen during
/// each sync; the first stall outlasts the ten seconds for which a starting node waits for a peer.
#[test]
#[cfg(unix)]
#[ignore = "second tier"]
fn rolling_update_with_stalled_syncs_loses_nothing() {
    let limiter = r#"{"bucket":{"capacity":8,"refill_per_s":30,"reserve":2}}"#;
    let start = |name: &str, peers: &[Process]| {
        let mut arguments = vec!["--limiter", limiter, "--drain-ms", "0"];
        arguments.extend(peers.iter().flat_map(|peer| ["--join", &peer.url]));
        Process::start_by(rumormill(&[]), name, "127.0.0.1:0", &arguments)
    };
    let is_synced = |node: &Process| code(&node.url, "GET", "/readyz?complete", "") == Some(200);
    let count =
        |node: &Process| node.request(&["status"])["store"]["keys"].as_u64().expect("a number") as usize;
    let line = |number| json!({ "key": format!("k{number}"), "kind": "register", "value": large_value() });
    let lines: String = (0..3 * KEYS).map(|number| format!("{}\n", line(number))).collect();
    let mut nodes = vec![start("a", &[])];
    nodes[0].request(&["restore", &write_file("rolling", &lines)]);
    for name in ["b", "c"] {
        nodes.push(start(name, &nodes));
    }
    until("the cluster to be synced", || nodes.iter().all(is_synced).then_some(()));

    let short_stall_s = if is_nightly() { 3 } else { 1 };
    for (name, stall_s) in [("a", 11), ("b", short_stall_s), ("c", short_stall_s)] {
        let mut old = nodes.remove(0);
        terminate(&old.running.0);
        old.running.0.wait().expect("the node exits");
        let new = start(name, &nodes);
        until("the transfer to begin", || (count(&new) > 0).then_some(()));
        nodes.iter().for_each(|peer| signal(Signal::STOP, peer.running.0.id()));
        let resume_at = Instant::now() + Duration::from_secs(stall_s);
        while Instant::now() < resume_at {
            assert!(!is_synced(&new) || count(&new) == 3 * KEYS, "{name} reports a partial store as synced");
            std::thread::sleep(Duration::from_millis(100));
        }
        nodes.iter().for_each(|peer| signal(Signal::CONT, peer.running.0.id()));
        until("the sync to end", || is_synced(&new).then_some(()));
        assert_eq!(count(&new), 3 * KEYS, "{name}");
        nodes.push(new);
    }
}

#[test]
fn empty_node_that_does_not_require_its_seed_is_ready_but_not_complete() {
    let seed_address = super::free_ports(1);
    let mut command = rumormill(&[]);
    command.env("RUMORMILL_REQUIRE_SEED", "false");
    let node = Process::start_by(command, "b", "127.0.0.1:0", &["--join", &seed_address]);
    let probe = |path| code(&node.url, "GET", path, "");
    until("readiness", || (probe("/readyz") == Some(200)).then_some(()));
    assert_eq!(probe("/readyz?complete"), Some(503));
    let status = succeeds(&["status", "--url", &node.url]);
    assert!(status.contains("has reached none of its seeds"), "{status}");
    fails(&["backup", "--url", &node.url], 1, &["none of its seeds", "--force"]);

    let _seed = Process::start("a", &seed_address, &[]);
    until("completeness", || (probe("/readyz?complete") == Some(200)).then_some(()));
}
