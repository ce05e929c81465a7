use super::{Fixture, Group, RENDER, machine, spawn_consumer, stage, until, when_ready, with_each_consumer};
use std::fs::File;

const ABORT: &str = "rumormill rollout abort app/mode";

/// Opens the file that the running command of either consumer has locked.
fn open_command_lock(fixture: &Fixture) -> File {
    let file = File::open(fixture.folder.join(".file.running"));
    file.or_else(|_| File::open(fixture.folder.join(".state.running"))).expect("a command is running")
}

#[test]
#[cfg(target_os = "linux")]
fn daemon_of_a_killed_command_blocks_neither_the_restore_nor_a_later_write() {
    with_each_consumer("daemon", |fixture, _consumer, _| {
        // The daemon leaves the process group, and exits with the consumer.
        fixture.write("daemon", "echo up > started; while kill -0 $1; do sleep 0.2; done");
        fixture.run("sed -i 's/hang) /hang) setsid sh daemon $PPID \\& /' apply");
        stage(&fixture, "hang");
        fixture.holds("started", "up\n");
        let lock = open_command_lock(&fixture);
        fixture.run(ABORT);
        fixture.holds("runs", "old\nhang\nold\n");
        fixture.run("rumormill set app/mode fix");
        fixture.holds("runs", "old\nhang\nold\nfix\n");
        assert!(lock.try_lock().is_err(), "the daemon keeps running");
    });
}

#[test]
#[cfg(target_os = "linux")]
fn restore_kills_the_command_of_a_crashed_consumer() {
    with_each_consumer("leftover", |fixture, mut consumer, command| {
        // In the foreground of a terminal, a kill reaches only the command itself.
        fixture.run("sed -i 's/sleep 100/exec sleep 100/' apply");
        stage(&fixture, "hang");
        let lock = open_command_lock(&fixture);
        consumer.kill();
        let _restore = spawn_consumer(&fixture, &format!("{command} --restore"));
        fixture.holds("runs", "old\nhang\nold\n");
        until("the earlier command to exit", || lock.try_lock().ok());
    });
}

#[test]
fn restore_spares_a_process_that_has_reused_the_id_of_the_command() {
    let fixture = machine("reused-id");
    let mut unrelated = fixture.spawn("exec sleep 100");
    fixture.write(".file.stable", "old\n");
    fixture.write(".file.running", &unrelated.0.id().to_string());
    let lock = open_command_lock(&fixture);
    lock.lock().expect("the lock is free");
    let _restore = spawn_consumer(&fixture, &format!("{RENDER} --restore"));
    fixture.holds("runs", "old\n");
    assert_eq!(unrelated.0.0.try_wait().expect("a child process"), None);
}

#[test]
fn stop_does_not_wait_for_a_command_that_hangs_with_the_staged_value() {
    with_each_consumer("stop-hanging", |fixture, consumer, _| {
        stage(&fixture, "hang");
        consumer.stop();
        assert_eq!(fixture.read("runs"), "old\nhang\nold\n");
    });
}

#[test]
fn failing_restore_yields_to_a_write_and_to_the_next_rollout() {
    with_each_consumer("failing", |fixture, _consumer, _| {
        for is_rollout in [false, true] {
            fixture.run(": > runs; rumormill set app/mode invalid");
            fixture.wait_for_text("runs", "invalid");
            stage(&fixture, "new");
            fixture.run(ABORT);
            fixture.wait_for_text("runs", "new\ninvalid\ninvalid\n");
            if is_rollout {
                fixture.run(&when_ready(&fixture, "fix --soak 1ms"));
            } else {
                fixture.run("rumormill set app/mode fix");
            }
            fixture.wait_for_text("runs", "invalid\nfix\n");
        }
    });
}

/// Starts `render` with a template that also reads `backend`, and stages `value`.
fn stage_with_backend(name: &str, template: &str, value: &str) -> (Fixture, Group) {
    let fixture = machine(&format!("backend-{name}"));
    fixture.write("template", template);
    fixture.run("rumormill set backend a");
    let consumer = spawn_consumer(&fixture, &format!("{RENDER} --check 'grep -qv -e typo -e old-c'"));
    fixture.holds("runs", "old-a\n");
    stage(&fixture, value);
    (fixture, consumer)
}

const BOTH_KEYS: &str = "{{ key('app/mode') }}-{{ key('backend') }}\n";

#[test]
fn restore_keeps_the_latest_values_of_other_keys() {
    for ending in ["abort", "delete", "invalid-write", "stop", "node-crash", "machine-crash"] {
        let (mut fixture, mut consumer) = stage_with_backend(ending, BOTH_KEYS, "new");
        fixture.run("rumormill set backend b");
        fixture.wait_for_text("runs", "new-b");
        match ending {
            "abort" => drop(fixture.run(ABORT)),
            "delete" => drop(fixture.run("rumormill del app/mode")),
            "invalid-write" => drop(fixture.run("rumormill set app/mode typo")),
            "stop" => consumer.stop(),
            "node-crash" => fixture.node.running.kill(),
            _ => {
                consumer.kill();
                fixture.node.running.kill();
                fixture.run(&format!("{RENDER} --restore --exec sh apply"));
            }
        }
        fixture.holds("runs", "old-a\nnew-a\nnew-b\nold-b\n");
    }
}

#[test]
fn emergency_write_does_not_bring_back_a_retired_backend() {
    let (fixture, _consumer) = stage_with_backend("write", BOTH_KEYS, "new");
    fixture.run("rumormill set backend b");
    fixture.wait_for_text("runs", "new-b");
    fixture.run("rumormill set app/mode fix");
    fixture.wait_for_text("runs", "fix-b");
    assert_eq!(fixture.read("runs").matches("-a").count(), 2);
}

#[test]
fn restore_uses_a_key_that_changed_during_the_command_and_that_only_the_stable_output_reads() {
    let template = "{{ key('app/mode') }}{% if key('app/mode') == 'old' %}-{{ key('backend') }}{% endif %}\n";
    let (fixture, _consumer) = stage_with_backend("conditional", template, "hang");
    fixture.run("rumormill set backend b; rumormill del app/mode");
    fixture.holds("runs", "old-a\nhang\nold-b\n");
}

#[test]
fn restore_uses_the_saved_output_if_the_latest_values_fail_the_template_or_the_check() {
    let (fixture, _consumer) = stage_with_backend("missing", BOTH_KEYS, "new");
    fixture.run("rumormill del backend");
    fixture.holds("runs", "old-a\nnew-a\nold-a\n");

    let (fixture, _consumer) = stage_with_backend("rejected", BOTH_KEYS, "new");
    fixture.run("rumormill set backend c");
    fixture.wait_for_text("runs", "new-c");
    fixture.run(ABORT);
    fixture.holds("runs", "old-a\nnew-a\nnew-c\nold-a\n");
}

#[test]
fn write_interrupts_a_restore_of_the_value_that_a_repair_replaced() {
    with_each_consumer("repair-then-set", |fixture, _consumer, _| {
        fixture.run("rumormill set app/mode hang");
        fixture.holds("runs", "old\nhang\n");
        fixture.run(&when_ready(&fixture, "fix --repair --soak 10m --detach"));
        fixture.holds("runs", "old\nhang\nfix\n");
        fixture.run(ABORT);
        fixture.holds("runs", "old\nhang\nfix\nhang\n");
        fixture.run("rumormill set app/mode good");
        fixture.holds("runs", "old\nhang\nfix\nhang\ngood\n");
    });
}
