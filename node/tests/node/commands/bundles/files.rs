use super::{APPLY, SYNC, deploy, machine, start_sync, wait_for};

#[test]
fn files_keep_their_bytes_and_executable_bits_and_ignored_ones_are_omitted() {
    let fixture = machine("files");
    fixture.write(".gitignore", "*.key\n");
    fixture.run("mkdir src/.git-like src/sub src/sub/.git; touch src/a.key src/sub/.git/HEAD src/.hidden");
    fixture.run(r"printf '\377\r\n' > src/sub/run; chmod 6755 src/sub/run; ln -s sub/run src/link");
    fixture.run("mkdir .git/info; echo local > .git/info/exclude; touch src/local");
    let _sync = start_sync(&fixture, "--mode 640");
    assert_eq!(
        fixture.run("ls -A live/ live/sub | LC_ALL=C sort | xargs"),
        ".hidden conf link live/: live/sub: run sub\n"
    );
    assert_eq!(
        fixture.run("ls -ld live/conf live/sub live/sub/run | cut -c-10 | xargs"),
        "-rw-r----- drwxr-x--- -rwxr-x---\n"
    );
    fixture.run("cmp src/sub/run live/link");
}

#[test]
fn sync_replaces_nothing_that_it_did_not_create() {
    let fixture = machine("foreign");
    for script in ["mkdir live", "touch live", "ln -s src live"] {
        fixture.fails(&format!("{script}; {SYNC}"), 2, "did not create");
        fixture.run("rm -r live");
    }
    let _sync = start_sync(&fixture, "");
    fixture.fails(SYNC, 1, "locked");
    fixture.run(&format!("rm live; echo mine > live; echo two > src/conf; {APPLY} --force"));
    wait_for(&fixture, "cause", "disk");
    assert_eq!(fixture.read("live"), "mine\n");
    fixture.run("rm live");
    fixture.holds("live/conf", "two\n");
}

#[test]
fn invalid_or_deleted_value_leaves_the_files_in_place() {
    let fixture = machine("values");
    let _sync = start_sync(&fixture, "");
    let bundle = fixture.node.request(&["get", "shop/conf"])["value"].clone();
    for (field, value) in [("bundle", 99.into()), ("archive", "AAAA".into())] {
        let mut changed = bundle.clone();
        changed[field] = value;
        fixture.node.request(&["set", "shop/conf", &changed.to_string()]);
        wait_for(&fixture, "cause", "invalid");
        fixture.run("rumormill del shop/conf");
        wait_for(&fixture, "cause", "deleted");
    }
    assert_eq!(fixture.read("live/conf"), "one\n");
}

#[test]
#[ignore = "second tier"]
fn templates_follow_their_data_within_their_limits() {
    let fixture = machine("templates");
    fixture.write("src/site.j2", "{{ env('SITE') }} {{ key('color') }}");
    let _sync = fixture.spawn(&format!("export SITE=oslo SECRET=hidden; {SYNC} --env SITE"));
    fixture.run(APPLY);
    wait_for(&fixture, "cause", "template");
    for color in ["red", "blue"] {
        fixture.run(&format!("rumormill set color {color}"));
        fixture.holds("live/site", &format!("oslo {color}"));
    }
    wait_for(&fixture, "is_confirmed", true);
    let cases = [
        ("{{ env('SECRET') }}", "--env SECRET"),
        ("{% for a in range(9) %}{{ 'x' * 1000000 }}{% endfor %}", "exceeds 8388608 bytes"),
        ("{% for a in range(9999) %}{% for b in range(9999) %}{% endfor %}{% endfor %}", "not committed"),
    ];
    for (template, cause) in cases {
        // `apply` cannot predict what follows the first read.
        fixture.write("src/site.j2", &format!("{{{{ key('color') }}}}{template}"));
        fixture.fails(APPLY, 1, cause);
    }
    assert_eq!(fixture.read("live/site"), "oslo blue");
}

#[test]
fn stopped_or_restarted_sync_restores_without_its_node() {
    let mut fixture = machine("restore");
    let command = "--exec cp live/conf loaded";
    let sync = start_sync(&fixture, command);
    let slow = format!("echo two > src/conf; {}", APPLY.replace("1ms", "10m"));
    let _apply = fixture.spawn(&slow);
    fixture.holds("loaded", "two\n");
    sync.stop();
    assert_eq!(fixture.read("loaded"), "one\n");

    let mut sync = fixture.spawn(&format!("{SYNC} {command}"));
    fixture.write("src/conf", "three\n");
    deploy(&fixture, "--force");
    let _apply = fixture.spawn(&slow);
    fixture.holds("loaded", "two\n");
    sync.kill();
    fixture.node.running.kill();
    let _sync = fixture.spawn(&format!("{SYNC} {command}"));
    fixture.holds("loaded", "three\n");
}
