use super::{RENDER, SERVICE, WATCH, machine, spawn_consumer, stage, until, when_ready, with_each_consumer};
use crate::commands::{home, signal};
use rustix::process::Signal;

const FOLLOW: &str = "rumormill rollout status app/mode --follow";

#[test]
fn committed_value_is_applied_once_and_becomes_the_stable_one() {
    with_each_consumer("commit", |fixture, consumer, _| {
        fixture.run(&when_ready(&fixture, "new --soak 1ms"));
        fixture.fails(&when_ready(&fixture, "sick"), 1, "out of stock");
        fixture.holds("runs", "old\nnew\nsick\nnew\n");
        consumer.stop();
        assert!(!fixture.run("ls -a").contains(".stable"));
    });
}

#[test]
fn failed_command_is_reported_with_the_end_of_its_output_and_not_retried() {
    with_each_consumer("invalid", |fixture, _consumer, _| {
        fixture.fails(&when_ready(&fixture, "invalid --soak 1ms"), 1, "syntax error");
        fixture.holds("runs", "old\ninvalid\nold\n");
        fixture.wait_for_text("out", "\n17\n");
    });
}

#[test]
fn hanging_command_never_confirms_and_is_killed_for_the_restore() {
    with_each_consumer("hang", |fixture, _consumer, _| {
        fixture.run(&when_ready(&fixture, "hang --soak 1ms --detach"));
        fixture.wait_for_text("runs", "hang");
        // A confirmed value would pass within five checks.
        fixture.run("echo 'printf x >> checks' > next; mv next check");
        fixture.wait_for_text("checks", "xxxxx");
        fixture.run("rumormill rollout abort app/mode");
        fixture.holds("runs", "old\nhang\nold\n");
    });
}

#[test]
fn plain_write_or_delete_removes_the_staged_value() {
    with_each_consumer("write", |fixture, _consumer, command| {
        stage(&fixture, "first");
        fixture.run("rumormill set app/mode fix");
        fixture.holds("file", "fix\n");
        stage(&fixture, "second");
        fixture.run("rumormill del app/mode");
        fixture.wait_for_text("runs", if command == WATCH { "second\nfix\ngone" } else { "second\nfix" });
    });
}

#[test]
fn graceful_exit_restores_and_fails_the_rollout() {
    with_each_consumer("exit", |fixture, consumer, _| {
        stage(&fixture, "new");
        consumer.stop();
        assert_eq!(fixture.read("runs"), "old\nnew\nold\n");
        fixture.fails(FOLLOW, 1, "stopped");
    });
}

#[test]
fn unresponsive_or_killed_node_causes_a_restore() {
    with_each_consumer("loss", |fixture, _consumer, _| {
        stage(&fixture, "first");
        signal(Signal::STOP, fixture.node.running.id());
        fixture.holds("runs", "old\nfirst\nold\n");
        signal(Signal::CONT, fixture.node.running.id());
        fixture.fails(FOLLOW, 1, "a consumer");
        stage(&fixture, "second");
        signal(Signal::KILL, fixture.node.running.id());
        fixture.holds("runs", "old\nfirst\nold\nsecond\nold\n");
    });
}

#[test]
fn restart_restores_without_a_node_and_retries_the_command() {
    with_each_consumer("crash", |mut fixture, mut consumer, command| {
        stage(&fixture, "new");
        consumer.kill();
        fixture.node.running.kill();
        fixture.write("broken", "");
        let _consumer = spawn_consumer(&fixture, command);
        fixture.wait_for_text("runs", "invalid");
        fixture.run("rm broken");
        fixture.wait_for_text("runs", "invalid\nold\n");
    });
}

#[test]
fn restore_flag_needs_no_node_or_template_and_acts_once() {
    with_each_consumer("boot", |mut fixture, mut consumer, command| {
        stage(&fixture, "new");
        consumer.kill();
        fixture.node.running.kill();
        fixture.run(&format!("rm template; for run in 1 2; do {command} --restore --exec sh apply; done"));
        assert_eq!(fixture.read("runs"), "old\nnew\nold\n");
    });
}

#[test]
fn value_is_rejected_if_the_stable_copy_cannot_be_saved() {
    with_each_consumer("unsaved", |fixture, _consumer, _| {
        fixture.run("mkdir .file.new .state.new");
        fixture.fails(&when_ready(&fixture, "new"), 1, ".stable");
        assert_eq!(fixture.read("runs"), "old\n");
    });
}

#[test]
fn render_validates_staged_output_and_follows_other_keys() {
    let fixture = machine("template");
    fixture.write("template", "{% for name, value in keys('app/') | items %}{{ value }}{% endfor %}\n");
    fixture.run("touch file; chmod 640 file");
    let _consumer = spawn_consumer(&fixture, &format!("{RENDER} --check 'grep -qv typo'"));
    fixture.fails(&when_ready(&fixture, "typo"), 1, "the check failed");
    stage(&fixture, "new");
    fixture.run("rumormill set app/suffix er");
    fixture.holds("runs", "old\nnew\nnewer\n");
    assert_eq!(fixture.run("rumormill render template -"), "older\n");
    fixture.run("rumormill rollout abort app/mode");
    fixture.holds("file", "older\n");
    assert!(fixture.run("ls -l file").starts_with("-rw-r-----"));
}

#[test]
fn read_token_needs_the_claim_for_the_service() {
    let fixture = machine("token");
    for command in [RENDER, WATCH] {
        let script = format!("{command} --token $(rumormill token --staged other) --exec true");
        fixture.fails(&script, 1, "failed to receive staged values");
    }
    let _consumer =
        spawn_consumer(&fixture, &format!("{RENDER} --token $(rumormill token --prefix app/ --staged shop)"));
    fixture.run(&when_ready(&fixture, "new --soak 1ms"));
}

#[test]
fn staged_value_survives_the_removal_of_the_old_cluster_key() {
    let mut fixture = machine("rotation");
    // The consumer's connection uses the old key, and the other commands use the new one.
    fixture.run("rumormill keygen --key-file consumer.key");
    let new_key = std::fs::read_to_string(home().join("rumormill/key")).expect("the key file exists");
    fixture.run("cp consumer.key node.key");
    fixture.write("node.key", &(fixture.read("consumer.key") + &new_key));
    fixture.write("node.yaml", &format!("{SERVICE}\nkey_file: node.key"));
    fixture.restart_node();
    fixture.run("rumormill set app/mode old");
    fixture
        .write("apply", "cat file >> runs; while grep -q new file && [ ! -e rotated ]; do sleep 0.1; done");
    let _consumer = spawn_consumer(&fixture, &format!("{RENDER} --key-file consumer.key"));
    fixture.run(&when_ready(&fixture, "new --soak 1s --detach"));
    fixture.holds("runs", "old\nnew\n");

    fixture.run("cp consumer.key old.key");
    fixture.write("consumer.key", &new_key);
    fixture.write("node.key", &new_key);
    signal(Signal::HUP, fixture.node.running.id());
    let request = "rumormill get app/mode --key-file old.key || true";
    until("the old key to be rejected", || fixture.run(request).is_empty().then_some(()));
    fixture.write("rotated", "");
    fixture.run(FOLLOW);
    assert_eq!(fixture.read("runs"), "old\nnew\n");
}
