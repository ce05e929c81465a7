use super::{APPLY, DRIFT_LIMIT, SERVICE, SYNC, deploy, machine, start_sync, wait_for};
use crate::commands::fixture::{Fixture, Group};
use crate::commands::until_within;

/// Creates the file `sick` while the file `sub/conf` is missing from its working directory, or contains `bad`.
const HOLDING_SERVICE: &str = r#"home=$PWD; cd live
while sleep 0.1; do
  if cat sub/conf > "$home/reading" 2>/dev/null && ! grep -q bad "$home/reading"; then
    mv "$home/reading" "$home/served"; rm -f "$home/sick"
  else
    touch "$home/sick"
  fi
done"#;

/// Returns a machine whose service has resolved the path of its directory once. Its health check fails while
/// `watched_file` exists.
fn holding_machine(name: &str, watched_file: &str, flags: &str) -> (Fixture, [Group; 2]) {
    let fixture = Fixture::new(&format!("bundle-{name}"), &SERVICE.replace("live/sick", watched_file));
    fixture.run("mkdir -p .git src/sub; echo one > src/sub/conf");
    let sync = start_sync(&fixture, flags);
    let service = fixture.spawn(HOLDING_SERVICE);
    fixture.holds("served", "one\n");
    fixture.write("src/sub/conf", "two\n");
    (fixture, [sync, service])
}

fn wait_until_gone(fixture: &Fixture, file: &str, is_gone: bool) {
    until_within(DRIFT_LIMIT, &format!("{file} to be gone: {is_gone}"), || {
        (fixture.folder.join(file).exists() != is_gone).then_some(())
    });
}

#[test]
fn canary_whose_service_holds_the_old_directory_fails_and_recovers() {
    let (fixture, _processes) = holding_machine("holds", "sick", "");
    fixture.fails(APPLY, 1, "--keep-directory");
    wait_until_gone(&fixture, "sick", true);
    wait_for(&fixture, "is_confirmed", true);
    assert_eq!(fixture.read("live/sub/conf"), "one\n");
}

#[test]
fn service_that_holds_the_old_directory_recovers_after_a_kill_of_sync() {
    // The health check ignores the service, so that no restore precedes the kill.
    let (fixture, [mut sync, _service]) = holding_machine("holds-kill", "unwatched", "");
    let _apply = fixture.spawn(APPLY);
    wait_until_gone(&fixture, ".live.sync/1/files/sub/conf", true);
    sync.kill();
    wait_until_gone(&fixture, "sick", false);
    let _sync = fixture.spawn(SYNC);
    wait_until_gone(&fixture, "sick", true);
    // The files return to the service before the link is switched.
    fixture.holds("live/sub/conf", "one\n");
}

#[test]
fn kept_directory_gives_the_new_files_to_a_service_that_holds_it() {
    let (fixture, _processes) = holding_machine("keeps", "sick", "--keep-directory");
    deploy(&fixture, "");
    fixture.holds("served", "two\n");
    fixture.write("src/sub/conf", "bad\n");
    fixture.fails(APPLY, 1, "the health check failed");
    wait_until_gone(&fixture, "sick", true);
    assert_eq!(fixture.read("live/sub/conf"), "two\n");
}

#[test]
#[ignore = "second tier"]
fn bad_bundle_does_not_fail_another_bundle_of_its_service() {
    let fixture = machine("turns");
    let pages_sync = "exec rumormill sync shop/pages pages --service shop";
    let apply_pages = APPLY.replace("shop/conf src", "shop/pages html");
    fixture.run("mkdir html; echo one > html/index");
    let consumers = [fixture.spawn(pages_sync), start_sync(&fixture, "")];
    fixture.run(&format!("{apply_pages} --wait 1"));
    for consumer in consumers {
        consumer.stop();
    }
    fixture.run(&format!(
        "touch src/sick; {APPLY} --no-canaries; echo two > html/index; {apply_pages} --no-canaries"
    ));

    let _consumers = [fixture.spawn(SYNC), fixture.spawn(pages_sync)];
    until_within(3 * DRIFT_LIMIT, "one rejection and one confirmation", || {
        let list = fixture.node.request(&["deploy", "status"]);
        let [conf, pages] = [0, 1].map(|index| list["deployments"][index]["machines"][0].clone());
        assert_ne!(pages["cause"], "health");
        (conf["state"] == "rejected" && pages["is_confirmed"] == true).then_some(())
    });
    assert_eq!(fixture.read("pages/index"), "two\n");
}

#[test]
fn changed_register_gets_a_trial_but_a_value_with_a_ttl_does_not() {
    let check = SERVICE.replace("[test, '!', -e, live/sick]", "[grep, -qv, broken, live/site]");
    let fixture = Fixture::new("bundle-try-keys", &check);
    fixture.run("mkdir .git src; rumormill set shop/word good");
    fixture.write("src/site.j2", "{{ key('shop/word') }} {{ key('shop/lease') | default('none') }}");
    let sync = fixture.spawn(SYNC);
    deploy(&fixture, "--try-keys");

    fixture.run("rumormill set shop/word broken");
    fixture.holds("live/site", "broken none");
    wait_for(&fixture, "cause", "data");
    fixture.holds("live/site", "good none");

    // The earlier value also survives a restart.
    sync.stop();
    let _sync = fixture.spawn(SYNC);
    fixture.run("rumormill set shop/lease held --ttl-ms 600000");
    fixture.holds("live/site", "good held");

    fixture.run("rumormill set shop/word better");
    wait_for(&fixture, "is_confirmed", true);
    assert_eq!(fixture.read("live/site"), "better held");
}
