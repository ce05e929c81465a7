use super::{APPLY, DRIFT_LIMIT, SERVICE, SYNC, machine, start_sync, wait_for};
use crate::commands::{until, until_within};

const RELOAD: &str = "if test -e broken; then echo s3cret; exit 1; fi";

/// Kills one consumer, breaks the command of another, and edits the file of a third.
fn check_drift(name: &str, consumer: &str, publish: &str, file: &str) {
    let edited = machine(name);
    let stopped = edited.peer(&format!("{name}-stopped"), SERVICE);
    let failing = edited.peer(&format!("{name}-failing"), SERVICE);
    edited.run(publish);
    let mut consumers = [&edited, &stopped, &failing].map(|fixture| {
        fixture.write("template", "{{ key('shop/conf') }}\n");
        fixture.write("reload", RELOAD);
        let process = fixture.spawn(&format!("{consumer} --exec sh reload"));
        wait_for(fixture, "is_confirmed", true);
        process
    });
    assert!(!edited.run("rumormill status").contains("drift"));

    consumers[1].kill();
    failing.write("broken", "");
    edited.run(&format!("echo two > src/conf; {publish}"));
    edited.holds(file, "two\n");
    edited.write(file, "own\n");
    let expected =
        format!("bundle-{name} (modified), {name}-failing (failing), {name}-stopped (no-consumer)");
    until_within(DRIFT_LIMIT, &expected, || edited.run("rumormill status").contains(&expected).then_some(()));
    assert!(!edited.run("rumormill deploy status --json").contains("s3cret"));

    edited.run(&format!("rumormill deploy forget shop/conf {name}-stopped"));
    failing.run("rm broken");
    edited.run(&format!("echo three > src/conf; {publish}"));
    until("the drift to end", || (!edited.run("rumormill status").contains("drift")).then_some(()));
}

#[test]
fn status_shows_each_fault_of_sync() {
    check_drift("sync", SYNC, &format!("{APPLY} --force"), "live/conf");
}

#[test]
fn status_shows_each_fault_of_render() {
    let consumer = "exec rumormill render template file --staged shop";
    check_drift("render", consumer, "rumormill set shop/conf $(cat src/conf)", "file");
}

#[test]
fn offline_machine_stays_listed_until_it_is_forgotten() {
    let first = machine("forget-a");
    let second = first.peer("bundle-forget-b", SERVICE);
    let _second_sync = second.spawn(SYNC);
    wait_for(&second, "state", "pending");
    let _first_sync = start_sync(&first, "");
    drop(second);
    first.node.holds("bundle-forget-b", "down");
    assert!(first.run("rumormill deploy status").contains("1 of 2 machines confirmed"));
    first.run("rumormill forget bundle-forget-b");
    assert!(first.run("rumormill deploy status").contains("1 of 1 machine confirmed"));
}
