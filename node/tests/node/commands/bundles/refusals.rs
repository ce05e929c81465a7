use super::{APPLY, SERVICE, SYNC, deploy, machine, start_sync, wait_for};
use crate::commands::fixture::Fixture;
use crate::commands::{text, until};
use hyper::Method;
use rumormill_testkit::testing::free_ports;
use serde_json::Value;
use std::io::{Read, Write};
use std::net::TcpStream;

/// A service that is down while the file `outage` exists, unless the bundle has the file `fix`.
pub(super) const REPAIRABLE: &str = "services: [{name: shop, check: {command: [sh, -c, \
    'test ! -e live/sick && { test ! -e outage || test -e live/fix; }'], interval_ms: 200, timeout_ms: 20000}}]";

/// Asserts that `apply` exits with `code`, and prints the parts in this order. Returns its output.
#[track_caller]
fn check_failure(fixture: &Fixture, flags: &str, code: i32, parts: &[&str]) -> String {
    let output = fixture.run(&format!("{APPLY} {flags} 2>&1 || echo \"exit $?\""));
    assert!(output.ends_with(&format!("exit {code}\n")), "{output}");
    let mut rest = output.as_str();
    for part in parts {
        rest = rest
            .split_once(part)
            .unwrap_or_else(|| panic!("{part:?} is missing or out of order: {output}"))
            .1;
    }
    output
}

pub(super) fn set_maintenance(fixture: &Fixture, consul: &str, is_enabled: bool) {
    let token = fixture.run("rumormill token --role admin");
    let headers = format!("host: {consul}\r\nx-consul-token: {}", token.trim());
    let request = format!("PUT /v1/agent/maintenance?enable={is_enabled} HTTP/1.1\r\n{headers}\r\n\r\n");
    let mut stream = TcpStream::connect(consul).expect("the node listens");
    stream.write_all(request.as_bytes()).expect("the request is sent");
    let mut status = [0; 12];
    stream.read_exact(&mut status).expect("a status line");
    assert_eq!(text(&status), "HTTP/1.1 200");
}

fn stored_bundle(fixture: &Fixture) -> Value {
    fixture.node.request(&["get", "shop/conf"])["value"].clone()
}

#[test]
fn repair_accepts_an_unhealthy_canary() {
    let consul = free_ports(1);
    let fixture = Fixture::new("bundle-repair", &format!("{REPAIRABLE}\nconsul: '{consul}'"));
    fixture.run("mkdir .git src; echo one > src/conf");
    let _sync = start_sync(&fixture, "");
    fixture.run("touch outage src/fix");
    wait_for(&fixture, "is_confirmed", false);
    check_failure(&fixture, "", 1, &["the service is unhealthy", "--repair", "--no-canaries", "--force"]);
    check_failure(&fixture, "--retry", 1, &["the service is unhealthy", "--repair"]);

    set_maintenance(&fixture, &consul, true);
    let output = check_failure(&fixture, "--repair", 1, &["in maintenance", "--no-canaries", "--force"]);
    assert!(!output.contains("--repair"), "{output}");
    set_maintenance(&fixture, &consul, false);

    let outcome: Value = serde_json::from_str(&deploy(&fixture, "--repair --json")).expect("JSON");
    assert_eq!(outcome["action"], "rollout");
    assert_eq!(stored_bundle(&fixture)["force"], false);
}

#[test]
fn machine_tests_a_bundle_that_had_no_canaries() {
    let fixture = machine("no-canaries");
    fixture.fails(&APPLY.replace("--create", "--no-canaries"), 1, "pass --create");
    let _sync = start_sync(&fixture, "");
    fixture.run("touch src/sick");
    check_failure(&fixture, "--without bundle-no-canaries", 1, &["excludes all", "--no-canaries", "--force"]);
    let parts = [
        "each machine tests the bundle itself",
        "the bundle was committed, but 1 of 1 machines rejected it",
        "missing bundle-no-canaries (rejected)",
        "`rumormill deploy rollback shop/conf`",
    ];
    check_failure(&fixture, "--no-canaries --max-failures none --wait 1 --timeout 2m", 5, &parts);
    fixture.run("test ! -e live/sick");
}

#[test]
fn retry_needs_no_canary_until_a_machine_has_a_good_bundle() {
    let fixture = Fixture::new("bundle-faulty-first", "services: [{name: shop}]");
    fixture.run("mkdir .git src; echo one > src/conf");
    let _sync = fixture.spawn(SYNC);
    fixture.run(APPLY);
    wait_for(&fixture, "cause", "unchecked");
    let output = fixture.run(&format!("{APPLY} --unchecked 2>&1"));
    assert!(output.contains("keeps --unchecked (off, not on); pass --retry"), "{output}");
    let output = fixture.run(&format!("{APPLY} --retry --json"));
    assert!(output.contains(r#""action":"write""#), "{output}");

    fixture.write("src/conf", "two\n");
    check_failure(&fixture, "--unchecked", 1, &["none has passed a bundle", "wait", "--retry", "--force"]);
    deploy(&fixture, "--unchecked --retry");
    assert_eq!(fixture.read("live/conf"), "two\n");
    assert_eq!(stored_bundle(&fixture)["force"], false);

    let output = fixture.run(&format!("{APPLY} --unchecked --retry --dry-run --json"));
    assert!(output.contains(r#""action":"rollout""#), "{output}");
    check_failure(&fixture, "--retry", 1, &["has no health check", "--unchecked", "--no-canaries"]);
}

#[test]
fn value_that_is_no_bundle_can_be_replaced_without_force() {
    let fixture = machine("no-bundle");
    fixture.run("rumormill set shop/conf text");
    for flags in ["", "--no-canaries", "--retry"] {
        check_failure(&fixture, flags, 1, &["not a bundle", "delete this one and pass --create", "--force"]);
    }
    fixture.run(&format!("rumormill del shop/conf; {APPLY}"));
}

#[test]
fn options_are_stored_and_named_if_they_differ() {
    let fixture = machine("options");
    check_failure(&fixture, "--max-failures 0", 2, &["--max-failures"]);
    let apply = |flags: &str| fixture.run(&format!("{APPLY} {flags} 2>&1"));
    apply("--max-failures none");
    let plain = stored_bundle(&fixture);
    assert_eq!(plain["spread_ms"], 1);
    assert_eq!(plain.get("try_keys").or(plain.get("max_failures")), None);
    assert!(!apply("--max-failures none --revision other --canaries 2").contains("warning"));

    let options = "--try-keys --max-failures 2 --warm-up 5s";
    let output = apply(options);
    let expected =
        "keeps --warm-up (0s, not 5s), --try-keys (off, not on), --max-failures (off, not 2); pass";
    assert!(output.contains(expected), "{output}");
    assert_eq!(stored_bundle(&fixture), plain);

    apply(&format!("{options} --retry"));
    let bundle = stored_bundle(&fixture);
    assert_eq!(bundle["bundle"], 1);
    assert_eq!(bundle["try_keys"], true);
    assert_eq!(bundle["max_failures"], 2);
    assert_eq!(bundle["spread_ms"], 75_003);
    assert!(!apply(options).contains("warning"));

    for (flags, spread_ms) in [("--warm-up 9h", 86_400_000), ("--spread 3s", 3_000)] {
        apply(&format!("--retry {flags}"));
        assert_eq!(stored_bundle(&fixture)["spread_ms"], spread_ms);
    }
    assert!(apply("").contains("keeps --spread (3s, not 60003ms);"));
    apply("--force");
    assert!(apply("").contains("--max-failures (off, not 1), --force (on, not off);"));
}

#[test]
fn failed_wait_names_a_departed_machine_and_advises_no_rollback() {
    let fixture = machine("departed");
    // Without another peer, the node would be cut off, and refuse the deployment.
    let _peer = fixture.peer("bundle-remaining", "");
    let mut retired = fixture.peer("bundle-retired", SERVICE);
    let _sync = retired.spawn(SYNC);
    wait_for(&retired, "state", "pending");
    until("the report", || fixture.run("rumormill deploy status").contains("bundle-retired").then_some(()));
    retired.node.running.kill();
    until("the node to be down", || fixture.run("rumormill deploy status").contains("offline").then_some(()));
    fixture.run(APPLY);
    let parts = ["was committed", "bundle-retired (offline)", "`rumormill deploy forget shop/conf NODE`"];
    let output = check_failure(&fixture, "--retry --wait 100% --timeout 1s", 5, &parts);
    assert!(!output.contains("rollback"), "{output}");
}

#[test]
fn node_whose_peers_are_all_offline_deploys_without_canaries() {
    let fixture = machine("sites-off");
    let mut site = fixture.peer("bundle-site-off", SERVICE);
    fixture.run(APPLY);
    site.node.running.kill();
    fixture.node.holds("bundle-site-off", "down");
    fixture.write("src/conf", "two\n");
    check_failure(&fixture, "", 1, &["cut off from its cluster", "--no-canaries"]);
    fixture.run(&format!("{APPLY} --no-canaries --revision two"));
    assert_eq!(fixture.node.request(&["get", "shop/conf"])["value"]["revision"], "two");
}

#[tokio::test]
async fn failure_limit_is_one_unless_the_request_says_otherwise() {
    let fixture = machine("default-limit");
    let stored_limit = || {
        let bundle: Value = serde_json::from_str(&fixture.run("rumormill get shop/conf")).expect("JSON");
        bundle["max_failures"].as_u64()
    };
    for (flag, limit) in [("", Some(1)), ("--max-failures 3", Some(3)), ("--max-failures none", None)] {
        fixture.run(&format!("{APPLY} --retry {flag}"));
        assert_eq!(stored_limit(), limit, "{flag}");
    }
    let archive = fixture.run("COPYFILE_DISABLE=1 tar -C src -czf - conf | base64");
    let body = serde_json::json!({ "archive": archive, "service": "shop", "retry": true });
    let client = crate::commands::client(&fixture.node.url);
    let sent = client.send::<Value>(Method::POST, "deployments/shop/conf", Some(&body)).await;
    sent.expect("a valid request");
    assert_eq!(stored_limit(), Some(1));
}
