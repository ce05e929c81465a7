use super::{Fixture, RENDER, machine, spawn_consumer, stage, start_command, when_ready};
use serde_json::{Value, json};

#[test]
fn refusals_name_the_remedy_and_start_nothing() {
    let fixture = machine("refusals");
    for (arguments, code, part) in [
        ("new --yes", 1, "--without rollout-refusals"),
        ("new --waves 0", 2, "wave"),
        ("new --soak 30", 2, "such as 30s"),
        ("new --value-json", 2, "not JSON"),
        ("@absent", 2, "failed to read absent"),
    ] {
        fixture.fails(&start_command(arguments), code, part);
    }
    fixture.fails("rumormill rollout start absent 1 --service shop", 3, "rumormill set");
    fixture.fails("rumormill watch --staged shop --exec true", 2, "--state");
    fixture.fails("rumormill render template - --staged shop", 2, "output file");
    let _consumer = spawn_consumer(&fixture, RENDER);
    let preview = fixture.run(&when_ready(&fixture, "new --dry-run"));
    assert!(preview.starts_with("app/mode\n  - old\n  + new\n"), "{preview}");
    assert!(preview.ends_with("wave 1    rollout-refusals\n"), "{preview}");
    fixture.fails(&start_command("new"), 2, "--yes");
    fixture.fails("rumormill rollout status app/mode", 3, "no such rollout");

    fixture.write("check", "exit 2");
    let dry_run = start_command("new --dry-run 2>&1 || true");
    super::until("the refusal", || {
        fixture.run(&dry_run).contains("'shop' has been down since ").then_some(())
    });
}

#[test]
fn new_value_is_encoded_like_the_current_one() {
    let fixture = machine("encoding");
    let _consumer = spawn_consumer(&fixture, RENDER);
    fixture.write("value", "7\n");
    for (current, new, expected) in [
        ("", "@value", json!("7")),
        ("", "7 --value-json", json!(7)),
        ("--value-json", "- < value", json!(7)),
        ("--value-json", "7 --string", json!("7")),
        ("--bytes", "@value", json!(b"7\n")),
    ] {
        fixture.run(&format!("rumormill set app/mode 1 {current}"));
        let output = fixture.run(&when_ready(&fixture, &format!("{new} --dry-run --json")));
        let preview: Value = serde_json::from_str(&output).expect("one JSON value");
        assert_eq!(preview["rollout"]["value"], expected, "{new}");
    }
}

#[test]
fn abort_ends_a_following_command_and_only_a_failure_is_an_incident() {
    let fixture = machine("status");
    let _consumer = spawn_consumer(&fixture, RENDER);
    stage(&fixture, "new");
    assert_eq!(fixture.node.request(&["rollout", "status", "app/mode"])["value"], "new");
    assert!(fixture.run("rumormill rollout list").contains("app/mode  shop     running  0/1"));
    let _follow = fixture.spawn("rumormill rollout status app/mode --follow 2> progress || echo $? > code");
    fixture.wait_for_text("progress", "wave 1 of 1: rollout-status started");
    fixture.run("rumormill rollout abort app/mode");
    fixture.holds("code", "1\n");
    fixture.fails("rumormill rollout abort app/mode", 1, "already ended");
    assert!(fixture.run("rumormill status").starts_with("incident  none\n"));

    fixture.fails(&when_ready(&fixture, "invalid --json > outcome"), 1, "on rollout-status");
    let outcome: Value = serde_json::from_str(&fixture.read("outcome")).expect("one JSON value");
    assert_eq!(outcome["failure"]["cause"], "command");
    assert!(fixture.run("rumormill rollout status app/mode").contains("syntax error"));
    assert!(
        fixture.run("rumormill status").starts_with("incident  [warning] the rollout of app/mode failed")
    );
}

#[test]
fn stopped_rollout_shows_no_participant_as_started_or_waiting() {
    let first = Fixture::new("rollout-first", "");
    let second = first.peer("rollout-second", "");
    first.run("rumormill set app/mode old");
    let _consumers = [&first, &second].map(|fixture| {
        fixture.run("rumormill service add shop");
        fixture.spawn("exec rumormill watch app/ --state state --staged shop --exec true")
    });
    let dry_run = start_command("new --unchecked --dry-run && echo accepted || true");
    super::until("both participants", || {
        first.run(&dry_run).ends_with("rollout-second\naccepted\n").then_some(())
    });
    first.run(&start_command("new --unchecked --soak 5m --yes --detach"));
    let status = || first.run("rumormill rollout status app/mode");
    super::until("the first wave", || status().contains("rollout-first   started").then_some(()));
    assert!(status().contains("rollout-second  waiting"));

    first.run("rumormill rollout abort app/mode");
    let aborted = status();
    assert!(aborted.contains("rollout-first   interrupted"), "{aborted}");
    assert!(aborted.contains("rollout-second  no report"), "{aborted}");
}

#[test]
fn outbound_only_participant_without_a_check_needs_the_unchecked_flag() {
    let hub = Fixture::new("rollout-hub", "");
    let site = hub.peer("rollout-site", "outbound_only: true");
    assert!(site.run("rumormill service add shop 2>&1").contains("add it again with --address"));
    assert!(!site.run("rumormill service add shop --address 127.0.0.1 2>&1").contains("warning"));
    site.run("rumormill set app/mode old");
    let _consumer = site.spawn("exec rumormill watch app/ --state state --staged shop --exec true");
    let dry_run = start_command("new --dry-run 2>&1 || true");
    let refusal = super::until("the consumer", || {
        let output = hub.run(&dry_run);
        (output.contains("--unchecked") && !output.contains("no staged consumer")).then_some(output)
    });
    assert!(refusal.contains("rollout-site has no health check"), "{refusal}");
    assert_eq!(hub.run(&start_command("new --unchecked --soak 1ms --yes")), "committed app/mode\n");
}
