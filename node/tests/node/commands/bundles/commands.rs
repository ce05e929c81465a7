use super::{APPLY, SERVICE, SYNC, deploy, machine, start_sync, wait_for};
use crate::commands::{rumormill, text, until};

const DIFF: &str = "rumormill deploy diff shop/conf src";

#[test]
fn diff_has_distinct_exit_codes_and_unchanged_files_cause_no_write() {
    let fixture = machine("diff");
    fixture.fails(DIFF, 4, "");
    fixture.fails(&APPLY.replace("--create", ""), 1, "--create");
    fixture.run(APPLY);
    assert_eq!(fixture.run(DIFF), "");
    let before = fixture.node.request(&["get", "shop/conf"]);
    fixture.run(&format!(
        "touch src/conf; chmod 600 src/conf; {APPLY} --public conf --revision other; chmod 644 src/conf"
    ));
    assert_eq!(fixture.node.request(&["get", "shop/conf"]), before);

    fixture.write("src/conf", "two\n");
    fixture.fails(&format!("{DIFF} >&2"), 4, "--- a/conf\n+++ b/conf\n@@ -1 +1 @@\n-one\n+two\n");
    fixture.fails(APPLY, 1, "can be a canary");
    fixture.fails(&format!("{APPLY} --force --wait 1 --timeout 1s"), 5, "was committed");
    fixture.fails(&format!("{APPLY} --wait 1 --timeout 1s"), 6, "already had these files");
    fixture.run("rumormill set shop/conf text");
    fixture.fails(DIFF, 1, "not a valid bundle");
    fixture.fails(APPLY, 1, "not a bundle");
}

#[test]
fn closed_pipe_does_not_change_the_exit_status() {
    let fixture = machine("closed-pipe");
    let unconfirmed = format!("{APPLY} --force --wait 1 --timeout 1s");
    for (line, status) in [(DIFF, 4), (unconfirmed.as_str(), 5)] {
        for format in [None, Some("--json")] {
            let (reader, writer) = std::io::pipe().expect("a pipe");
            drop(reader);
            let mut command = rumormill(&[]);
            command.args(line.split(' ').skip(1)).args(format).args(["--url", &fixture.node.url]);
            let output = command.current_dir(&fixture.folder).stdout(writer).output().expect("run rumormill");
            assert_eq!(output.status.code(), Some(status), "{line} {format:?}: {}", text(&output.stderr));
        }
    }
}

#[test]
fn invalid_directory_is_refused_with_its_cause() {
    let fixture = machine("invalid");
    let cases = [
        ("truncate -s 17000000 src/bad", r#"the limit is 16777216; the largest are "bad" (17000000 bytes)"#),
        ("ln -s ../node.yaml src/bad", "stay within the bundle"),
        ("mkfifo src/bad", "neither a regular file"),
        ("echo '{% if' > src/bad.j2", "bad.j2:"),
        ("touch src/.j2", "needs a name"),
        ("echo '*' > src/.gitignore", "no files"),
    ];
    for (script, cause) in cases {
        fixture.fails(&format!("rm -f src/bad* src/.j2; {script}; {APPLY}"), 2, cause);
    }
    fixture.fails("rumormill get shop/conf", 3, "");
}

#[test]
fn deployment_without_canaries_refuses_a_service_that_no_machine_reports() {
    let fixture = machine("misspelt");
    let misspelt = APPLY.replace("--service shop", "--service shpo");
    let _sync = fixture.spawn(SYNC);
    wait_for(&fixture, "state", "pending");
    fixture.fails(&misspelt, 1, "for 'shop'");
    deploy(&fixture, "");
    fixture.fails(&format!("{misspelt} --force"), 1, "for 'shop'");
}

#[test]
fn machine_installs_a_bundle_once_its_check_has_been_corrected() {
    let fixture = machine("wrong-check");
    fixture.run(APPLY);
    let _sync = fixture.spawn(&format!("{SYNC} --check ./check"));
    wait_for(&fixture, "state", "failing");
    fixture.run("echo '#!/bin/sh' > draft; chmod +x draft; mv draft check");
    fixture.holds("live/conf", "one\n");
}

#[test]
fn largest_bundle_fits_in_a_rollout() {
    let fixture = machine("largest");
    let _sync = start_sync(&fixture, "");
    fixture.run("head -c 43500 /dev/urandom > src/large");
    deploy(&fixture, "");
    assert_eq!(fixture.run("diff -r src live/"), "");
}

#[test]
#[ignore = "second tier"]
fn machine_waits_for_its_turn_but_returns_to_a_passed_bundle_immediately() {
    let canary = machine("spread-a");
    let other = canary.peer("bundle-spread-b", SERVICE);
    let _other_sync = other.spawn(SYNC);
    wait_for(&other, "state", "pending");
    let _canary_sync = start_sync(&canary, "");
    deploy(&canary, "--retry --spread 24h --canaries 2");
    canary.run("rumormill backup > saved");

    // With a limit on failures, the first machine in the version's order has no delay.
    canary.run(&format!("echo two > src/conf; {APPLY} --spread 24h --max-failures none --wait 1"));
    wait_for(&other, "state", "pending");
    assert_eq!(other.read("live/conf"), "one\n");
    canary.run("rumormill rollback shop/conf");
    canary.holds("live/conf", "one\n");

    deploy(&canary, "--force");
    other.holds("live/conf", "two\n");
    canary.run("rumormill restore saved --overwrite");
    other.holds("live/conf", "one\n");
    until("the replaced files to be removed", || {
        other.run("cat .live.sync/*/files/conf || true").eq("one\n").then_some(())
    });
}

#[test]
fn tokens_are_limited_to_their_role_and_scope() {
    let fixture = machine("tokens");
    let token = |flags: &str| format!("--token {}", fixture.run(&format!("rumormill token {flags}")).trim());
    let reader = token("--role read --prefix shop/ --staged shop");
    let outsider = token("--role write --prefix web/");
    let _sync = start_sync(&fixture, &reader);
    fixture.run(&format!("{DIFF} {reader}"));
    fixture.fails(&format!("{APPLY} {reader}"), 1, "role");
    fixture.fails(&format!("{} {outsider}", SYNC.replace("live", "other")), 1, "web/");
    assert_eq!(fixture.run(&format!("rumormill deploy status {outsider}")), "");

    let writer = token("--role write --prefix shop/");
    let _apply = fixture.spawn(&format!("echo two > src/conf; {} {writer}", APPLY.replace("1ms", "10m")));
    fixture.holds("live/conf", "two\n");
    fixture.run(&writer.replace("--token", "rumormill revoke --"));
    fixture.holds("live/conf", "one\n");

    fixture.write("src/secret.j2", "{{ key('web/secret') }}");
    fixture.fails(APPLY, 1, "shop/");
}
