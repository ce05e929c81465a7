use super::fixture::Fixture;
use super::until;
use rustix::process::Signal;
use serde_json::{Value, json};

/// A script that prints its key and value, blocks while the file `hold` exists, and fails for the value
/// `bad`.
const ACT: &str = r#"echo "$RUMORMILL_KEY=${RUMORMILL_VALUE-$RUMORMILL_EVENT}"
while [ -e hold ]; do sleep 0.02; done
[ "$RUMORMILL_VALUE" != bad ]"#;

fn fixture(name: &str) -> Fixture {
    let fixture = Fixture::new(name, "");
    fixture.write("act", ACT);
    fixture
}

#[test]
fn command_receives_arguments_environment_and_entry() {
    let fixture = Fixture::new("exec-input", "");
    fixture.write("act", r#"rumormill run --print-config >/dev/null && cat >entry && echo "$* $RUMORMILL_EVENT $RUMORMILL_KIND ${RUMORMILL_VALUE-unset}""#);
    let entry = || serde_json::from_str::<Value>(&fixture.read("entry")).expect("JSON");
    fixture.run("rumormill set other 1; rumormill incr a/n 5");
    let _watcher = fixture.spawn("rumormill watch a/ --exec sh act --json -- '$HOME' --help");
    fixture.holds("out", "--json -- $HOME --help change counter 5\n");
    assert_eq!(entry(), fixture.node.request(&["get", "a/n"]));
    fixture.run("rumormill del a/n");
    fixture.wait_for_text("out", "gone counter unset");
    assert_eq!(entry(), json!({ "key": "a/n", "kind": "counter", "gone": true }));
    fixture.run(r#"rumormill set a/n '"\u0000"' --value-json"#);
    fixture.wait_for_text("out", "change register unset");
    assert_eq!(entry()["value"], "\0");
}

#[test]
fn failed_command_is_retried_until_value_changes() {
    let fixture = fixture("exec-retry");
    let _watcher = fixture.spawn("rumormill set a good >/dev/null; rumormill watch --exec sh act");
    fixture.holds("out", "a=good\n");
    fixture.run("rumormill set a bad; rumormill set b 1");
    fixture.wait_for_text("out", "b=1");
    fixture.wait_for_text("log", "retrying in 250ms");
    fixture.wait_for_text("log", "retrying in 500ms");
    fixture.run("rumormill set a good");
    until("the failed run to be undone", || fixture.read("out").ends_with("a=good\n").then_some(()));
}

#[test]
fn sigterm_lets_running_command_finish() {
    let fixture = fixture("exec-signal");
    let watch = "exec rumormill watch --state state --exec sh act";
    fixture.run("touch hold; rumormill set a 1; rumormill set b 1");
    let mut watcher = fixture.spawn(watch);
    fixture.holds("out", "a=1\n");
    super::terminate(&watcher.0.0);
    fixture.wait_for_text("log", "waiting for 'sh' to exit before stopping");
    fixture.run("rumormill set b 2; rm hold");
    assert!(until("the process to exit", || watcher.0.0.try_wait().expect("poll child")).success());
    let _watcher = fixture.spawn(watch);
    fixture.holds("out", "a=1\nb=2\n");
}

#[test]
fn watcher_resumes_from_state_file() {
    let fixture = fixture("exec-state");
    let watch = "exec rumormill watch --only-new --state state --exec sh act";
    fixture.run("for key in a b c; do rumormill set $key 1; done");
    let watcher = fixture.spawn(watch);
    fixture.wait_for_text("log", "watching");
    fixture.fails(watch, 1, "state is locked by another rumormill process");
    fixture.run("rumormill set b 1; rumormill set a 2");
    fixture.holds("out", "a=2\n");
    watcher.stop();
    fixture.fails("rumormill watch x/ --state state --exec true", 2, "belongs to the prefix ''");
    fixture.fails("rumormill watch --state act --exec true", 2, "not a watch state file");
    fixture.run("rumormill set a 2; rumormill del b; rumormill set d 1; rumormill set d 2");
    let _watcher = fixture.spawn(watch);
    fixture.holds("out", "a=2\nb=gone\nd=2\n");
}

#[test]
fn orphaned_command_is_awaited_and_not_recorded_as_done() {
    let fixture = fixture("exec-kill");
    let watch = "exec rumormill watch --state state --exec sh act";
    fixture.run("touch hold; rumormill set a 1");
    let mut killed = fixture.spawn(watch);
    fixture.holds("out", "a=1\n");
    killed.kill();
    fixture.run("rumormill del a");
    let _watcher = fixture.spawn(watch);
    fixture.wait_for_text("log", "waiting for a command started before the restart");
    assert_eq!(fixture.read("out"), "a=1\n");
    fixture.run("rm hold");
    fixture.holds("out", "a=1\na=gone\n");
}

#[test]
fn restart_with_empty_store_is_not_reported_as_deletion() {
    let other = Fixture::new("exec-other", "");
    let mut fixture = other.peer("exec-empty", "");
    fixture.write("act", ACT);
    other.run("rumormill set a 1");
    let _watcher = fixture.spawn("rumormill watch --exec sh act");
    fixture.holds("out", "a=1\n");
    super::signal(Signal::STOP, other.node.running.0.id());
    fixture.restart_node();
    fixture.wait_for_text("log", "has never synchronised");
    super::signal(Signal::CONT, other.node.running.0.id());
    other.run("rumormill set b 1");
    fixture.holds("out", "a=1\nb=1\n");
}

#[test]
fn revocations_and_purges_reach_no_command_or_template() {
    let fixture = Fixture::new("exec-reserved", "");
    let write_reserved_keys =
        r#"rumormill revoke "$(rumormill token)"; rumormill history color --purge --yes"#;
    fixture.run(&format!("rumormill set color blue; {write_reserved_keys}"));
    // The state file of an earlier release can contain such keys.
    let header = r#"{"rumormill_watch":1,"prefix":""}"#;
    let record = r#"["rumormill:revoked:AAAAAAAAAAA",{"kind":"register","done":"0"}]"#;
    fixture.write("state", &format!("{header}\n{record}\n"));
    let _watcher =
        fixture.spawn(r#"exec rumormill watch --state state --exec sh -c 'echo "$RUMORMILL_KEY" >> runs'"#);
    fixture.holds("runs", "color\n");
    fixture.run(&format!("{write_reserved_keys}; rumormill set z 1"));
    fixture.holds("runs", "color\nz\n");

    fixture.write("all.j2", "{{ keys('') | length }} {{ keys('rumormill:revoked:') | length }}");
    fixture.run("rumormill render all.j2 all --once");
    assert_eq!(fixture.read("all"), "2 2");
}
