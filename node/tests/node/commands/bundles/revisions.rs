use super::{APPLY, SERVICE, SYNC, machine, wait_for};
use crate::commands::fixture::Fixture;
use crate::commands::until;
use rumormill_agent::fleet::Bundle;
use rumormill_testkit::http;
use serde_json::{Value, json};

const HISTORY: &str = "rumormill deploy history shop/conf";
const ROLLBACK: &str = "rumormill deploy rollback shop/conf --yes";
const PLAIN: &str = "rumormill rollback shop/conf";
const ROUTE: &str = "/api/v1/rollback/bundles/shop/conf";

/// Deploys, without a trial, a file that contains `text`.
#[track_caller]
fn force(fixture: &Fixture, revision: &str, text: &str) {
    fixture.run(&format!("mkdir -p .git src; echo {text} > src/conf; {APPLY} --force --revision {revision}"));
}

#[track_caller]
fn force_all(fixture: &Fixture, revisions: &[&str]) {
    for revision in revisions {
        force(fixture, revision, revision);
    }
}

#[track_caller]
fn json_of(fixture: &Fixture, command: &str) -> Value {
    serde_json::from_str(&fixture.run(&format!("{command} --json"))).expect("JSON")
}

#[track_caller]
fn stored(fixture: &Fixture) -> Bundle {
    Bundle::parse(&fixture.run("rumormill get shop/conf")).expect("a bundle")
}

#[track_caller]
fn assert_restores(fixture: &Fixture, command: &str, revision: &str) {
    fixture.run(command);
    assert_eq!(stored(fixture).fields.revision, revision, "{command}");
}

#[track_caller]
fn wait_for_revision(fixture: &Fixture, revision: &str) {
    until(&format!("the revision {revision}"), || {
        let status = fixture.run("rumormill deploy status shop/conf || true");
        status.contains(&format!("revision {revision};")).then_some(())
    });
}

/// Returns the history as `REVISION STATE`, newest first.
#[track_caller]
fn history(fixture: &Fixture) -> Vec<String> {
    let list = json_of(fixture, HISTORY);
    let describe = |write: &Value| {
        format!("{} {}", write["revision"].as_str().unwrap_or("-"), write["state"].as_str().expect("a state"))
    };
    list["revisions"].as_array().expect("a list").iter().map(describe).collect()
}

#[track_caller]
fn token(fixture: &Fixture, flags: &str) -> String {
    fixture.run(&format!("rumormill token {flags}")).trim().to_owned()
}

#[track_caller]
pub(super) fn send(fixture: &Fixture, method: &str, path: &str, body: &Value) -> http::Response {
    let token = token(fixture, "--role admin");
    http::send(fixture.node.listen(), method, path, Some(&token), &body.to_string()).expect("a response")
}

#[test]
fn each_rollback_goes_one_step_further_back() {
    for (name, command) in [("steps", ROLLBACK), ("plain-steps", PLAIN)] {
        let fixture = machine(name);
        force(&fixture, "v1", "one");
        let first = stored(&fixture);
        force(&fixture, "v2", "two");
        force(&fixture, "faulty", "three");
        force(&fixture, "forced", "three");
        assert_restores(&fixture, command, "v2");
        force(&fixture, "v4", "four");
        assert_restores(&fixture, command, "v2");
        fixture.run(command);
        assert_eq!(stored(&fixture), first, "the version must be the original one");
        fixture.fails(command, 3, "no earlier revision whose files differ and were not withdrawn");
        let expected = [
            "v1 current",
            "v2 withdrawn",
            "v4 withdrawn",
            "v2 withdrawn",
            "forced withdrawn",
            "faulty withdrawn",
            "v2 withdrawn",
            "v1 replaced",
        ];
        assert_eq!(history(&fixture), expected);
        assert_eq!(fixture.run(&format!("{HISTORY} | grep -c ' rollback '")), "3\n");
    }
}

#[test]
fn preview_changes_nothing_and_rollback_needs_a_confirmation() {
    let fixture = machine("preview");
    fixture.fails(HISTORY, 3, "no bundle of 'shop/conf'");
    force_all(&fixture, &["v1", "v2"]);
    let preview = fixture.run(&format!("{ROLLBACK} --dry-run"));
    assert!(
        preview.starts_with("shop/conf, from revision v2 to revision v1\n  changed  conf\n"),
        "{preview}"
    );
    assert_eq!(json_of(&fixture, &format!("{ROLLBACK} --dry-run"))["applied"], false);
    fixture.fails(&ROLLBACK.replace("--yes", ""), 2, "pass --yes");
    assert_eq!(history(&fixture), ["v2 current", "v1 replaced"]);

    let outcome = json_of(&fixture, ROLLBACK);
    assert_eq!(outcome["applied"], true);
    assert_eq!(outcome["from"], "v2");
    assert_eq!(outcome["to"]["version"], stored(&fixture).version);
    assert_eq!(outcome["files"], json!(["conf"]));
    assert_eq!(outcome.get("archive"), None);
}

#[test]
fn change_after_the_preview_is_refused() {
    let fixture = machine("outdated-plan");
    force_all(&fixture, &["v1", "v2", "v3"]);
    let plan = || json!({ "plan": json_of(&fixture, &format!("{ROLLBACK} --dry-run"))["plan"] });
    let outdated = plan();
    force(&fixture, "v4", "v3");
    let current = plan();
    let refusal = send(&fixture, "POST", ROUTE, &outdated);
    assert!(refusal.body.contains("/problems/plan-changed"), "{}", refusal.body);
    assert_eq!(send(&fixture, "POST", ROUTE, &current).status, 200);
    assert_eq!(send(&fixture, "POST", ROUTE, &current).status, 409, "a repeated request must not step again");
    assert_eq!(stored(&fixture).fields.revision, "v2");
}

#[test]
fn named_revision_must_be_unambiguous_and_may_be_withdrawn() {
    let fixture = machine("named");
    force(&fixture, "main", "one");
    let first = stored(&fixture).version;
    force(&fixture, "main", "two");
    force_all(&fixture, &["v3", "v3"]);
    let retried = stored(&fixture);
    fixture.fails(&format!("{ROLLBACK} --to v9"), 3, "no revision 'v9'");
    fixture.fails(&format!("{ROLLBACK} --to main"), 1, "names bundles with different files");
    fixture.fails(&format!("{ROLLBACK} --to main"), 1, &first);
    assert_eq!(fixture.run(&format!("{ROLLBACK} --to v3")), "nothing to roll back\n");
    fixture.run(&format!("{ROLLBACK} --to {first}"));
    assert_eq!(stored(&fixture).version, first);

    assert!(fixture.run(&format!("{ROLLBACK} --to v3 2>&1")).contains("has withdrawn these files"));
    assert_eq!(stored(&fixture), retried);
    fixture.run(ROLLBACK);
    assert_eq!(stored(&fixture).version, first);
}

#[test]
fn deleted_or_overwritten_key_returns_to_its_last_bundle() {
    let fixture = machine("deleted");
    force_all(&fixture, &["v1", "v2"]);
    for change in ["del shop/conf", "set shop/conf s3cret", "set shop/conf lease --ttl-ms 3600000"] {
        fixture.run(&format!("rumormill {change}"));
        assert_restores(&fixture, ROLLBACK, "v2");
    }
    assert!(!fixture.run(&format!("{HISTORY}; {HISTORY} --json")).contains("s3cret"));
    assert_restores(&fixture, PLAIN, "v1");

    fixture.run("rumormill set other one; rumormill set other two");
    fixture.fails("rumormill deploy rollback other --yes", 3, "no bundle of 'other'");
    fixture.run("rumormill rollback other; rumormill rollback other");
    assert_eq!(fixture.run("rumormill get other"), "two\n", "other values still alternate");
}

#[test]
fn rollback_on_another_node_or_before_a_restart_counts() {
    let first = machine("elsewhere-a");
    let mut second = first.peer("bundle-elsewhere-b", "data_dir: data");
    for revision in ["v1", "v2", "v3", "v4"] {
        force_all(&first, &[revision]);
        wait_for_revision(&second, revision);
    }
    assert_restores(&first, PLAIN, "v3");
    wait_for_revision(&second, "v3");
    assert_restores(&second, ROLLBACK, "v2");
    wait_for_revision(&first, "v2");
    // A purge responds once the store and the history are on disk.
    second.run("rumormill history unused --purge --yes");
    second.restart_node();
    second.node.holds("bundle-elsewhere-a", "alive");
    assert_restores(&second, ROLLBACK, "v1");
}

#[test]
fn node_with_an_incomplete_history_refuses() {
    let first = machine("incomplete-a");
    force_all(&first, &["v1", "v2", "faulty"]);
    let late = first.peer("bundle-incomplete-b", "");
    wait_for_revision(&late, "faulty");
    late.fails(ROLLBACK, 1, "earlier writes were missed");
    first.run(ROLLBACK);
    wait_for_revision(&late, "v2");
    for command in [ROLLBACK, PLAIN] {
        late.fails(command, 1, "earlier writes were missed");
    }
    force_all(&first, &["v4"]);
    wait_for_revision(&late, "v4");
    assert_restores(&late, ROLLBACK, "v2");
    wait_for_revision(&first, "v2");

    let disabled = first.peer("bundle-incomplete-c", "history_bytes_max: 0");
    for command in [HISTORY, ROLLBACK, PLAIN] {
        disabled.fails(command, 1, "records no history");
    }

    first.run(&format!("{ROLLBACK} --dry-run; rumormill history shop/conf --purge --yes"));
    first.fails(ROLLBACK, 1, "purged");
    first.fails(&format!("{ROLLBACK} --to v1"), 3, "no revision 'v1'");
    force_all(&first, &["v5", "v6"]);
    assert_restores(&first, ROLLBACK, "v5");
    first.fails(ROLLBACK, 1, "purged");
}

#[test]
fn node_that_is_cut_off_needs_a_named_revision() {
    let fixture = machine("cut-off-a");
    let mut peer = fixture.peer("bundle-cut-off-b", "");
    force_all(&fixture, &["v1", "v2"]);
    fixture.run(&format!("{ROLLBACK} --dry-run"));
    peer.node.running.kill();
    fixture.node.holds("bundle-cut-off-b", "down");
    fixture.fails(ROLLBACK, 1, "cut off from its cluster");
    assert_restores(&fixture, &format!("{ROLLBACK} --to v1"), "v1");
}

#[test]
fn every_kind_of_rollback_keeps_the_failure_limit_and_the_version() {
    let fixture = machine("unhalted");
    force_all(&fixture, &["v1"]);
    let mut limited = stored(&fixture);
    limited.options.try_keys = true;
    limited.options.max_failures = 1.try_into().ok();
    let value: Value = serde_json::from_str(&limited.to_json()).expect("JSON");
    let put = || send(&fixture, "PUT", "/api/v1/keys/shop/conf", &json!({ "value": value })).status;
    assert_eq!(put(), 200);
    let write = json_of(&fixture, "rumormill history shop/conf")["versions"][0].clone();
    let time = rumormill_node::history::format_time(write["local_us"].as_u64().expect("a time"));
    fixture.run(&format!("{ROLLBACK} --to v1"));
    assert_eq!(stored(&fixture), limited, "a rollback to the current version must not lift its halt");

    let by_version = format!("{PLAIN} --to {}", write["id"].as_str().expect("an ID"));
    let by_time = format!("rumormill rollback --prefix shop/ --to {time} --yes");
    for command in [ROLLBACK, PLAIN, &by_version, &by_time] {
        assert_eq!(put(), 200);
        force_all(&fixture, &["v2"]);
        fixture.run(command);
        assert_eq!(stored(&fixture), limited, "{command}");
    }
    assert_eq!(fixture.run(&by_time), "nothing to roll back\n");
}

#[test]
fn token_needs_the_claim_and_the_key_in_its_scope() {
    let fixture = machine("rollback-claim");
    force_all(&fixture, &["v1", "v2"]);
    let with = |command: &str, flags: &str| format!("{command} --token {}", token(&fixture, flags));
    for command in [HISTORY, ROLLBACK] {
        fixture.fails(&with(command, "--role write --prefix shop/"), 1, "--role write --rollback");
        fixture.fails(
            &with(command, "--role write --prefix web/ --rollback"),
            1,
            "outside the token's scope",
        );
    }
    fixture.fails("rumormill token --role read --rollback", 2, "requires --role write");
    let claimed = "--role write --prefix shop/ --name deploy-bot --rollback";
    for command in ["rumormill history shop/conf", PLAIN, "rumormill history shop/conf --purge --yes"] {
        fixture.fails(&with(command, claimed), 1, "requires the role 'admin'");
    }
    assert_restores(&fixture, &with(ROLLBACK, claimed), "v1");
    assert_eq!(json_of(&fixture, &with(HISTORY, claimed))["revisions"][0]["token"], "deploy-bot");
}

#[test]
fn abort_stops_the_canaries_and_otherwise_suggests_a_rollback() {
    let abort = "rumormill deploy abort shop/conf";
    let advice = "run `rumormill deploy rollback shop/conf`";
    let fixture = machine("deploy-abort");
    force(&fixture, "stable", "one");
    fixture.fails(abort, 3, advice);
    let _sync = fixture.spawn(SYNC);
    wait_for(&fixture, "is_confirmed", true);
    let _apply = fixture.spawn(&format!("echo two > src/conf; {}", APPLY.replace("1ms", "10m")));
    fixture.holds("live/conf", "two\n");
    assert!(fixture.run(abort).contains("aborted the rollout of shop/conf"));
    fixture.holds("live/conf", "one\n");
    fixture.fails(abort, 1, advice);
}

#[test]
fn running_deployment_is_aborted_and_a_stopped_one_needs_a_revision() {
    let fixture = machine("running");
    force(&fixture, "oldest", "zero");
    let oldest = stored(&fixture).version;
    let _sync = fixture.spawn(SYNC);
    force(&fixture, "stable", "one");
    wait_for(&fixture, "revision", "stable");
    wait_for(&fixture, "is_confirmed", true);
    let _apply = fixture.spawn(&format!("echo two > src/conf; {}", APPLY.replace("1ms", "10m")));
    fixture.holds("live/conf", "two\n");
    assert!(fixture.run(ROLLBACK).contains("aborted the rollout of shop/conf"));
    fixture.holds("live/conf", "one\n");

    fixture.fails(ROLLBACK, 1, &format!("run `rumormill deploy rollback shop/conf --to {oldest}`"));
    fixture.fails(PLAIN, 1, "ended without a commit");
    fixture.run(&format!("{ROLLBACK} --to {oldest}"));
    fixture.holds("live/conf", "zero\n");
}

#[test]
#[ignore = "second tier"]
fn preview_names_hand_edits_and_rejections() {
    let fixture = machine("edits-a");
    let _sync = fixture.spawn(SYNC);
    let other = fixture.peer("bundle-edits-b", SERVICE);
    let other_sync = other.spawn(&format!("{SYNC} --check 'grep -qv two {{}}/conf'"));
    force(&fixture, "base", "base");
    other.holds("live/conf", "base\n");
    wait_for(&other, "is_confirmed", true);
    // A machine never rejects a forced bundle, and the creation of a key needs no canary.
    fixture.run(&format!(
        "rumormill del shop/conf; echo two > src/conf; {APPLY} --revision v2 --max-failures none --wait 1 --timeout 1m"
    ));
    wait_for(&other, "state", "rejected");
    until("the rejection to arrive", || {
        fixture.run("rumormill deploy status").contains("rejected").then_some(())
    });
    // A machine that is offline keeps its last report.
    drop(other);
    drop(other_sync);
    force(&fixture, "v3", "three");
    fixture.holds("live/conf", "three\n");
    let command = format!("{ROLLBACK} --to v2");
    let unedited = json_of(&fixture, &format!("{command} --dry-run"));
    assert_eq!(unedited["modified"], json!([]));

    fixture.run("echo edited > live/conf");
    wait_for(&fixture, "state", "modified");
    let refusal = send(&fixture, "POST", ROUTE, &json!({ "to": "v2", "plan": unedited["plan"] }));
    assert!(refusal.body.contains("hand edits have changed"), "{}", refusal.body);
    let preview = fixture.run(&format!("{command} 2>&1"));
    assert!(preview.contains("these hand edits are replaced:\n  bundle-edits-a  /"), "{preview}");
    assert!(preview.contains("keep their files:\n  bundle-edits-b  /"), "{preview}");
    fixture.holds("live/conf", "two\n");
}

#[test]
fn halted_bundle_is_restored_only_with_to() {
    let fixture = machine("halted-target");
    let _sync = fixture.spawn(&format!("{SYNC} --check 'grep -qv v2 {{}}/conf'"));
    force(&fixture, "v1", "v1");
    wait_for(&fixture, "is_confirmed", true);
    fixture.run(&format!("echo v2 > src/conf; {APPLY} --no-canaries --max-failures 1 --revision v2"));
    wait_for(&fixture, "state", "rejected");
    // A first installation is not halted.
    let passing = fixture.peer("bundle-halted-target-b", SERVICE);
    let _passing_sync = passing.spawn(SYNC);
    until("a pass", || {
        fixture.run("rumormill deploy status").contains("1 of 2 machines confirmed").then_some(())
    });
    force(&fixture, "v3", "v3");
    wait_for(&fixture, "is_confirmed", true);

    for command in [ROLLBACK, PLAIN] {
        fixture.fails(command, 1, "the preceding deployment was halted");
    }
    let preview = json_of(&fixture, &format!("{ROLLBACK} --to v2 --dry-run"));
    assert_eq!(preview["rejected"][0]["node"], "bundle-halted-target");
    assert_restores(&fixture, &format!("{ROLLBACK} --to v1"), "v1");
}

#[test]
fn rollback_skips_rejected_bundles_and_apply_warns_before_it_undoes_precautions() {
    let fixture = machine("rejected-target");
    let _sync = fixture.spawn(&format!("{SYNC} --check 'grep -qv bad {{}}/conf'"));
    force(&fixture, "v1", "v1");
    wait_for(&fixture, "is_confirmed", true);
    // Only the second one is halted.
    for (revision, limit) in [("bad1", 2), ("bad2", 1)] {
        fixture.run(&format!(
            "echo {revision} > src/conf; {APPLY} --no-canaries --max-failures {limit} --revision {revision}"
        ));
        wait_for(&fixture, "state", "rejected");
    }
    let preview = |flags: &str| {
        fixture.run(&format!("echo v2 > src/conf; {APPLY} --no-canaries --dry-run {flags} 2>&1"))
    };
    assert!(!preview("").contains("has withdrawn these files"));

    force(&fixture, "v2", "v2");
    assert_restores(&fixture, ROLLBACK, "v1");
    assert!(preview("").contains("has withdrawn these files"));
}
