use super::{Fixture, Group, RENDER, machine, spawn_consumer, stage, when_ready};
use serde_json::Value;

/// Returns a machine whose key had the values `old` and `stable`, and that runs the staged value `unwanted`.
fn during_rollout(name: &str) -> (Fixture, Group) {
    let fixture = machine(name);
    fixture.run("rumormill set app/mode stable");
    let consumer = spawn_consumer(&fixture, RENDER);
    stage(&fixture, "unwanted");
    (fixture, consumer)
}

#[track_caller]
fn assert_prints(fixture: &Fixture, script: &str, part: &str) {
    let output = fixture.run(&format!("{script} 2>&1"));
    assert!(output.contains(part), "{script}: {output}");
}

fn state(fixture: &Fixture) -> Value {
    fixture.node.request(&["rollout", "status", "app/mode"])["state"].take()
}

#[test]
fn rollback_of_a_key_aborts_and_a_second_one_prints_the_command() {
    let (fixture, _consumer) = during_rollout("rollback-key");
    assert_prints(&fixture, "rumormill rollback app/mode --dry-run", "would abort the rollout of app/mode");
    assert_eq!(state(&fixture), "running");
    assert_prints(&fixture, "rumormill rollback app/mode", "keeps its stable value");
    assert_eq!(state(&fixture), "aborted");
    fixture.holds("file", "stable\n");

    let refusal = fixture.run("! rumormill rollback app/mode 2>&1");
    assert_eq!(fixture.run("rumormill get app/mode"), "stable\n");
    fixture.run(refusal.split('`').nth(1).expect("the refusal contains a command"));
    fixture.holds("file", "old\n");
}

#[test]
fn rollback_after_a_failure_is_refused_until_the_key_is_written() {
    let fixture = machine("rollback-failed");
    let _consumer = spawn_consumer(&fixture, RENDER);
    fixture.fails(&when_ready(&fixture, "invalid"), 1, "could not apply");
    fixture.fails("rumormill rollback app/mode", 1, "still has its stable value");
    fixture.run("rumormill set app/mode wrong; rumormill rollback app/mode");
    assert_eq!(fixture.run("rumormill get app/mode"), "old\n");
}

#[test]
fn prefix_rollback_aborts_although_it_writes_nothing() {
    let (fixture, _consumer) = during_rollout("rollback-prefix");
    assert_prints(&fixture, "rumormill rollback --prefix web/ --to 1ms --yes", "nothing to roll back");
    let rollback = "rumormill rollback --prefix app/ --to 1ms";
    assert_prints(&fixture, &format!("{rollback} --dry-run"), "would abort the rollout of app/mode");
    fixture.fails(rollback, 2, "--yes");
    assert_eq!(state(&fixture), "running");
    assert_prints(&fixture, &format!("{rollback} --yes"), "aborted the rollout of app/mode");
    fixture.holds("file", "stable\n");
}

#[test]
fn restore_aborts_only_the_rollouts_of_keys_that_it_may_overwrite() {
    let (fixture, _consumer) = during_rollout("restore");
    fixture.run("rumormill set web/mode 1; rumormill backup > all; rumormill backup web/ > web");
    fixture.run("rumormill restore all; rumormill restore web --overwrite");
    let restore = "rumormill restore all --overwrite";
    assert_prints(&fixture, &format!("{restore} --dry-run"), "would abort the rollout of app/mode");
    fixture.fails(&format!("{restore} --token $(rumormill token --role read)"), 1, "failed to abort");
    assert_eq!(state(&fixture), "running");

    let scoped = "--token $(rumormill token --role write --prefix app/ --prefix web/)";
    assert_prints(&fixture, &format!("{restore} {scoped}"), "aborted the rollout of app/mode");
    fixture.holds("file", "stable\n");
}

#[test]
fn commands_warn_if_no_other_node_confirms_the_abort() {
    for (name, command) in [("cut-rollback", "rollback app/mode"), ("cut-restore", "restore all --overwrite")]
    {
        let (fixture, _consumer) = during_rollout(name);
        fixture.run("rumormill backup > all");
        fixture.peer(&format!("{name}-peer"), "").node.running.kill();
        assert_prints(&fixture, &format!("rumormill {command}"), "no other node has confirmed");
    }
}

#[test]
fn purge_reports_the_staged_value() {
    let (fixture, _consumer) = during_rollout("purge");
    for subject in ["app/mode", "--prefix app/"] {
        assert_prints(
            &fixture,
            &format!("rumormill history {subject} --purge --yes"),
            "staged value of 'app/mode'",
        );
    }
    assert_eq!(state(&fixture), "running");
}

#[test]
fn revoke_and_rollback_end_with_the_stable_value() {
    let fixture = machine("revoke");
    fixture.run("rumormill set app/mode stable; rumormill token --role write --name bot > token");
    let _consumer = spawn_consumer(&fixture, RENDER);
    fixture.run(&when_ready(&fixture, "unwanted --soak 10m --detach --token $(cat token)"));
    fixture.holds("file", "unwanted\n");
    assert_prints(&fixture, "rumormill revoke $(cat token)", "aborted the rollout of app/mode");
    fixture.fails("rumormill rollback app/mode", 1, "still has its stable value");
    fixture.holds("file", "stable\n");
}

#[test]
fn prune_aborts_the_rollout_of_a_surplus_key() {
    let (fixture, _consumer) = during_rollout("prune");
    fixture.run("rumormill set app/other 1; rumormill backup app/other > other");
    assert_prints(&fixture, "rumormill restore other --prune app/ --yes", "aborted the rollout of app/mode");
}

#[test]
fn quiet_period_delays_neither_a_staged_value_nor_a_restore() {
    let fixture = machine("quiet-period");
    let _consumer = spawn_consumer(&fixture, &format!("{} --wait 1h", RENDER));
    stage(&fixture, "new");
    fixture.run("rumormill rollout abort app/mode");
    fixture.holds("file", "old\n");
}
