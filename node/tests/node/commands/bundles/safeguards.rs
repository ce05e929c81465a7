use super::partial_data::hub_and_leaf;
use super::refusals::{REPAIRABLE, set_maintenance};
use super::{APPLY, DRIFT_LIMIT, SERVICE, SYNC, machine, start_sync, wait_for};
use crate::commands::fixture::Fixture;
use crate::commands::{free_ports, until_within};
use rumormill_testkit::cluster::in_same_cluster;
use std::time::Duration;

#[test]
#[ignore = "second tier"]
fn halt_holds_a_returning_machine_until_it_is_lifted() {
    let failing = machine("resume");
    let passing = failing.peer("bundle-resume-b", SERVICE);
    let returning = failing.peer("bundle-resume-c", SERVICE);
    let sync_with_check = format!("{SYNC} --check 'grep -qv two {{}}/conf'");
    let failing_sync = failing.spawn(&sync_with_check);
    let _passing_sync = passing.spawn(SYNC);
    let returning_sync = returning.spawn(SYNC);
    failing.run(&format!("{APPLY} --wait 3"));
    failing_sync.stop();
    returning_sync.stop();
    failing.fails("rumormill deploy resume shop/conf", 1, "is not halted");

    let apply = format!("{APPLY} --no-canaries --max-failures 1 --spread 1ms");
    let advice = "rumormill deploy apply --retry ORIGINAL_OPTIONS shop/conf SOURCE_DIR`; to give it";
    let _failing_sync = std::thread::scope(|scope| {
        scope.spawn(in_same_cluster(|| {
            failing.fails(&format!("echo two > src/conf; {apply} --wait 2"), 5, advice)
        }));
        // A pass before the failure adds free places, so that only the halt can hold the returning machine.
        passing.holds("live/conf", "two\n");
        failing.run(&format!("{apply} --wait 1"));
        failing.spawn(&sync_with_check)
    });
    until_within(DRIFT_LIMIT, "the halt to arrive", || {
        returning.run("rumormill deploy status").contains("halted").then_some(())
    });
    failing.fails("rumormill deploy resume --stalled shop/conf", 1, "is halted, not stalled");
    let _returning_sync = returning.spawn(SYNC);
    until_within(DRIFT_LIMIT, "the machine to wait", || {
        returning.run("rumormill deploy status").contains("the deployment is halted").then_some(())
    });
    // Without the halt, the trial would start within three reports.
    std::thread::sleep(Duration::from_secs(6));
    assert_eq!(returning.read("live/conf"), "one\n");

    let printed = failing.run("rumormill deploy resume shop/conf");
    assert!(printed.contains("removed the limit"), "{printed}");
    returning.holds("live/conf", "two\n");
}

#[test]
#[ignore = "second tier"]
fn machine_that_stops_during_its_trial_stalls_the_deployment_until_it_is_resumed() {
    let silent = machine("stall");
    let waiting = silent.peer("bundle-stall-b", SERVICE);
    let silent_sync = silent.spawn(SYNC);
    let waiting_sync = waiting.spawn(SYNC);
    silent.run(&format!("{APPLY} --wait 2"));
    waiting_sync.stop();
    let apply = format!("echo two > src/conf; {APPLY} --no-canaries --max-failures 1");
    silent.run(&apply);
    until_within(DRIFT_LIMIT, "the trial", || (silent.read("live/conf") == "two\n").then_some(()));
    silent_sync.stop();

    let _waiting_sync = waiting.spawn(SYNC);
    until_within(DRIFT_LIMIT, "the stall", || {
        waiting.run("rumormill status").contains("shop/conf has stalled").then_some(())
    });
    let cause = "bundle-stall has not finished its trial";
    assert!(waiting.run("rumormill deploy status").contains(cause));
    silent.fails(&format!("{apply} --wait 1 --timeout 6s"), 6, cause);
    assert_eq!(waiting.read("live/conf"), "one\n");

    let resume = "rumormill deploy resume --stalled shop/conf";
    assert!(waiting.run("rumormill deploy status").contains(resume));
    assert!(!waiting.run(resume).contains("removed the limit"));
    waiting.holds("live/conf", "two\n");
}

#[test]
#[ignore = "second tier"]
fn unhealthy_machines_need_places_unless_the_bundle_is_a_repair() {
    let first = Fixture::new("bundle-unhealthy", REPAIRABLE);
    let second = first.peer("bundle-unhealthy-b", REPAIRABLE);
    first.run("mkdir .git src; echo one > src/conf");
    let _syncs = [first.spawn(SYNC), second.spawn(SYNC)];
    first.run(&format!("{APPLY} --wait 2"));
    for fixture in [&first, &second] {
        fixture.run("touch outage");
        wait_for(fixture, "health", "down");
    }

    first.run(&format!("echo two > src/conf; {APPLY} --no-canaries --max-failures 1"));
    let status = until_within(DRIFT_LIMIT, "the stall", || {
        let status = first.run("rumormill deploy status");
        status.contains("has stalled: 1 unhealthy machine waits").then_some(status)
    });
    assert!(status.contains("rumormill deploy apply --retry --repair ORIGINAL_OPTIONS"), "{status}");

    first.run(&format!(
        "touch src/fix; {APPLY} --no-canaries --repair --max-failures 1 --wait 2 --timeout 1m"
    ));
}

#[test]
fn success_warns_of_a_leaf_whose_sync_has_never_run() {
    let (mut hub, leaf) = hub_and_leaf("silent-leaf");
    hub.write("node.yaml", &format!("{}\n{SERVICE}", hub.read("node.yaml")));
    hub.restart_node();
    let warning = "warning: 1 connected leaf may use this key, but has never reported it: till";
    let _sync = hub.spawn(SYNC);
    until_within(DRIFT_LIMIT, "the leaf to connect", || {
        hub.run(&format!("{APPLY} --dry-run 2>&1")).contains(warning).then_some(())
    });
    let printed = hub.run(&format!("{APPLY} --wait 100% 2>&1"));
    assert_eq!(printed.matches(warning).count(), 1, "{printed}");
    assert!(hub.run("rumormill deploy status shop/conf").contains(warning));
    let other = hub.run(&format!("{} --dry-run 2>&1", APPLY.replace("shop/conf", "mail/conf")));
    assert!(!other.contains("connected leaf"), "{other}");

    let _leaf_sync =
        hub.spawn(&format!("exec rumormill sync shop/conf leaf-live --service shop --url {}", leaf.url));
    until_within(DRIFT_LIMIT, "the warning to end", || {
        (!hub.run("rumormill deploy status shop/conf").contains(warning)).then_some(())
    });
}

#[test]
fn wait_prints_the_first_error_before_it_ends() {
    let fixture = machine("early-error");
    let _sync = fixture.spawn(SYNC);
    fixture.write("src/data.j2", "{{ key('shop/late') }}");
    let _apply = fixture.spawn(&format!("exec {APPLY} --wait 1 --timeout 5m 2> printed"));
    fixture.wait_for_text("printed", "a template could not be rendered");
}

#[test]
#[ignore = "second tier"]
fn canary_that_enters_maintenance_is_not_told_to_keep_its_directory() {
    let consul = free_ports(1);
    let fixture = Fixture::new("bundle-late-maintenance", &format!("{SERVICE}\nconsul: '{consul}'"));
    fixture.run("mkdir .git src; echo one > src/conf");
    let _sync = start_sync(&fixture, "");
    let old_directory = fixture.folder.join("live").canonicalize().expect("the link exists");
    let _apply =
        fixture.spawn(&format!("echo two > src/conf; {APPLY} 2> printed || echo finished >> printed"));
    until_within(DRIFT_LIMIT, "the old files to go", || (!old_directory.join("conf").exists()).then_some(()));
    set_maintenance(&fixture, &consul, true);
    fixture.wait_for_text("printed", "finished");
    let printed = fixture.read("printed");
    assert!(printed.contains("maintenance"), "{printed}");
    assert!(!printed.contains("--keep-directory"), "{printed}");
}
