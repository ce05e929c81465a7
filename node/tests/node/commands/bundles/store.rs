use super::{APPLY, SYNC, deploy, machine, start_sync, wait_for};
use crate::commands::until;

const LAYOUTS: [&str; 2] = ["", "--keep-directory"];

const ADDED_FILES: &str = "another program has added files to the directory";

#[test]
fn files_that_the_check_writes_are_no_edit() {
    let fixture = machine("check-writes");
    fixture.write("check", r#"echo "$RUMORMILL_REVISION" > "$1/cache""#);
    let _sync = start_sync(&fixture, "--check 'sh check {}'");
    assert_eq!(fixture.read("live/cache"), "first\n");
    fixture.write("live/cache", "edited");
    wait_for(&fixture, "state", "modified");
}

#[test]
fn each_switch_is_logged_by_default_and_passes_the_revision() {
    let fixture = machine("log");
    let _sync = fixture
        .spawn(&format!("unset RUST_LOG; {SYNC} --exec sh -c 'echo \"$RUMORMILL_REVISION\" > loaded'"));
    deploy(&fixture, "--revision 'a $b'");
    assert_eq!(fixture.read("loaded"), "a $b\n");
    fixture.wait_for_text("log", "switched the directory");
}

#[test]
#[ignore = "second tier"]
fn removed_parts_are_recreated() {
    for layout in LAYOUTS {
        let fixture = machine(&format!("removed{layout}"));
        let sync = start_sync(&fixture, layout);
        for removed in ["live", ".live.sync", "live .live.sync"] {
            // `rm -r` would fail if `sync` wrote a file meanwhile.
            fixture.run(&format!("mv {removed} $(mktemp -d removed-XXXXXX)"));
            fixture.wait_for_text(".live.sync/1/bundle.json", "first");
            fixture.wait_for_text(".live.sync/journal.json", r#""good_release":1,"needs_reload":false"#);
            fixture.holds("live/conf", "one\n");
        }
        fixture.fails(&format!("{SYNC} {layout}"), 1, "locked");
        wait_for(&fixture, "is_confirmed", true);

        sync.stop();
        fixture.run("rm -r .live.sync");
        let _sync = fixture.spawn(&format!("{SYNC} {layout}"));
        fixture.wait_for_text(".live.sync/journal.json", r#""has_passed":true"#);
        assert_eq!(fixture.read("live/conf"), "one\n");
    }
}

#[test]
fn kept_directory_replaces_the_link_and_contains_only_the_active_files() {
    let fixture = machine("convert");
    start_sync(&fixture, "").stop();
    let _sync = fixture.spawn(&format!("{SYNC} --keep-directory"));
    fixture.holds("live/..data/conf", "one\n");
    let identity = fixture.run("ls -di live");

    fixture.run("rm live/conf; echo edited > live/conf");
    wait_for(&fixture, "state", "modified");
    fixture.run("mv src/conf src/other");
    deploy(&fixture, "--force");
    assert_eq!(fixture.run("LC_ALL=C ls -A live | xargs"), "..2 ..data other\n");
    assert_eq!(fixture.read("live/other"), "one\n");
    assert_eq!(fixture.run("ls -di live"), identity);
    fixture.fails(SYNC, 2, "was created with --keep-directory");

    fixture.run("touch src/..data");
    fixture.run(&format!("{APPLY} --force"));
    wait_for(&fixture, "cause", "invalid");
}

#[test]
fn kept_directory_must_be_empty_at_first() {
    let fixture = machine("keep-foreign");
    fixture.fails(&format!("mkdir live; touch live/mine; {SYNC} --keep-directory"), 2, "did not create");
    fixture.run("rm live/mine");
    let _sync = start_sync(&fixture, "--keep-directory");
    assert_eq!(fixture.read("live/conf"), "one\n");
}

#[test]
fn previous_files_stay_out_of_reach_until_a_purge() {
    let fixture = machine("previous");
    let _sync = start_sync(&fixture, "");
    fixture.write("src/conf", "two\n");
    deploy(&fixture, "--force");
    fixture.holds(".live.sync/1/retired/conf", "one\n");
    fixture.run("rumormill history shop/conf --purge --yes");
    until("the old release to go", || (!fixture.folder.join(".live.sync/1").exists()).then_some(()));
    assert_eq!(fixture.read("live/conf"), "two\n");
}

#[test]
fn once_installs_without_a_report_and_leaves_the_trial_to_the_machine() {
    let fixture = machine("once");
    let once = "rumormill sync shop/conf live --once";
    fixture.fails(once, 3, "shop/conf");
    fixture.run(APPLY);
    fixture.fails(&format!("{once} --check false"), 1, "the check failed");
    assert!(!fixture.folder.join("live").exists());
    fixture.run(once);
    assert_eq!(fixture.read("live/conf"), "one\n");
    assert_eq!(fixture.node.request(&["deploy", "status"])["deployments"], serde_json::json!([]));

    fixture.run("touch live/sick");
    let sync = fixture.spawn(SYNC);
    wait_for(&fixture, "warnings", [ADDED_FILES]);
    wait_for(&fixture, "is_confirmed", false);
    fixture.run("rm live/sick");
    wait_for(&fixture, "is_confirmed", true);
    sync.stop();
    fixture.fails(once, 1, "has files that passed a trial");
}

#[test]
fn token_that_expires_soon_is_logged() {
    let fixture = machine("token");
    let _sync =
        fixture.spawn(&format!("export RUMORMILL_TOKEN=$(rumormill token --staged shop --for 20s); {SYNC}"));
    fixture.wait_for_text("log", "the token expires in");
}

#[test]
fn checksum_follows_the_output_and_reaches_the_command() {
    let fixture = machine("checksum");
    fixture.run("rumormill set color red");
    fixture.write("src/color.j2", "{{ key('color') }}");
    fixture.write("src/checksum.j2", "{{ checksum() }}");
    let _sync = start_sync(&fixture, r#"--exec sh -c 'printf %s "$RUMORMILL_CHECKSUM" > loaded'"#);
    let red = fixture.read("live/checksum");
    assert_eq!(red.len(), 32);
    assert_eq!(fixture.read("loaded"), red);

    fixture.run("rumormill set color blue");
    fixture.holds("live/color", "blue");
    let blue = fixture.read("live/checksum");
    assert_ne!(blue, red);
    fixture.holds("loaded", &blue);
}

#[test]
fn restart_removes_the_dangling_links_of_a_switch_before_the_command_runs() {
    let fixture = machine("dangling");
    start_sync(&fixture, "--keep-directory").stop();
    let journal = fixture.read(".live.sync/journal.json");
    fixture.write(
        ".live.sync/journal.json",
        &journal.replace(r#""needs_reload":false"#, r#""needs_reload":true"#),
    );
    fixture.run("ln -s ..data/removed live/removed");
    let _sync = fixture.spawn(&format!("{SYNC} --keep-directory --exec sh -c 'ls live >> listed'"));
    fixture.holds("listed", "conf\n");
}

#[test]
#[ignore = "second tier"]
fn added_files_are_reported_and_hide_no_edit() {
    for layout in LAYOUTS {
        let fixture = machine(&format!("added{layout}"));
        let _sync =
            start_sync(&fixture, &format!("{layout} --exec sh -c 'mkdir -p live/cache; touch live/cache/a'"));
        wait_for(&fixture, "warnings", [ADDED_FILES]);
        fixture.write("src/conf", "two\n");
        assert!(deploy(&fixture, "2>&1").contains(ADDED_FILES));
        fixture.write("live/conf", "own\n");
        wait_for(&fixture, "state", "modified");
        fixture.run("rm -r live/cache");
        wait_for(&fixture, "warnings", ());
    }
}

#[test]
fn linked_release_stays_the_fallback_after_damage_to_the_journal() {
    let fixture = machine("damaged-journal");
    start_sync(&fixture, "").stop();
    for damage in ["", r"\377{"] {
        fixture.run(&format!("printf '{damage}' > .live.sync/journal.json"));
        let sync = fixture.spawn(SYNC);
        fixture.wait_for_text(".live.sync/journal.json", r#""good_release":1,"needs_reload":false"#);
        fixture.wait_for_text("log", "journal.json is damaged");
        sync.stop();
    }
    let sync = fixture.spawn(SYNC);
    fixture.run(&format!("echo two > src/conf; {} --no-canaries --spread 1ms", APPLY.replace("1ms", "10m")));
    fixture.holds("live/conf", "two\n");
    sync.stop();
    assert_eq!(fixture.read("live/conf"), "one\n");

    fixture.write(".live.sync/1/bundle.json", "");
    fixture.run(&format!("{APPLY} --force"));
    let _sync = fixture.spawn(SYNC);
    fixture.holds("live/conf", "two\n");
}

#[test]
fn missing_key_missing_service_and_each_state_are_logged_once() {
    let fixture = machine("first-day");
    let _sync = fixture.spawn("unset RUST_LOG; exec rumormill sync shop/conf live --service typo");
    fixture.wait_for_text("log", "the key does not exist");
    fixture.run(&APPLY.replace("--service shop", "--service typo"));
    fixture.wait_for_text("log", "trying");
    let log = fixture.read("log");
    for part in ["the key does not exist", "no instance of the service", "pending"] {
        assert_eq!(log.matches(part).count(), 1, "{log}");
    }
}
