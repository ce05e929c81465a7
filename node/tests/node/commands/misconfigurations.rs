use super::fixture::Fixture;
use super::{Process, succeeds, until};

/// Waits until the log and the status of a node contain `part`.
#[track_caller]
fn wait_for_warning(node: &Process, part: &str) {
    until(part, || node.logged(part));
    assert_status_warns(node, part);
}

#[track_caller]
fn assert_status_warns(node: &Process, part: &str) {
    let status = succeeds(&["status", "--insecure", "--url", &node.url]);
    assert!(status.lines().any(|line| line.starts_with("WARNING") && line.contains(part)), "{status}");
}

fn start(name: &str, flags: &[&str]) -> Process {
    Process::start(name, "127.0.0.1:0", &[&["--insecure"], flags].concat())
}

#[test]
fn wrong_own_address_is_noticed_at_the_start() {
    for (name, address, part) in [
        ("any", "http://0.0.0.0:1", "any advertises the unspecified address"),
        ("hidden", "http://node.invalid:1", "but listens only on 127.0.0.1"),
    ] {
        assert_status_warns(&start(name, &["--advertise", address]), part);
        // `Process` does not keep the lines that precede the start.
        let fixture = Fixture::new(&format!("advertise-{name}"), "");
        let _node = fixture.spawn(&format!(
            "exec rumormill run --insecure --name {name} --listen 127.0.0.1:0 --advertise {address}"
        ));
        fixture.wait_for_text("log", part);
    }
}

#[test]
fn shared_address_is_noticed_by_both_nodes() {
    let original = start("original", &[]);
    let _peer = start("peer", &["--join", &original.url]);
    until("the join", || original.logged("peer"));
    assert!(!succeeds(&["status", "--insecure", "--url", &original.url]).contains("WARNING"));
    let copy = start("copy", &["--advertise", &original.url, "--join", &original.url]);
    for node in [&original, &copy] {
        wait_for_warning(node, "advertise the same address");
    }
}

#[test]
fn insecure_node_rejects_tokens_and_its_commands_warn() {
    let fixture = Fixture::new("insecure-tokens", "insecure: true");
    fixture.run("rumormill token --role read > token");
    fixture.fails("rumormill set a 1 --token $(cat token)", 1, "cannot enforce a token");
    fixture.fails("rumormill get a", 3, "");

    let printed = fixture.run("rumormill revoke $(cat token) 2>&1");
    assert!(printed.contains("warning: the node runs without a cluster key"), "{printed}");
    assert!(!printed.contains("is revoked"), "{printed}");
    assert!(fixture.run("rumormill dashboard --role read --no-open 2>&1").contains("ignores --role"));
}
