use super::fixture::Fixture;
use super::{fails, terminate, until};

#[test]
fn prefix_rollback_shows_its_changes_and_needs_confirmation() {
    let node = Fixture::new("prefix-rollback", "");
    node.run("rumormill set app/kept 1; rumormill set app/gone 1; rumormill incr app/hits");
    let listed = node.run("rumormill history --prefix app/");
    let time = listed.lines().last().and_then(|line| line.split(' ').next()).expect("a timestamp");
    node.run("rumormill set app/kept 2; rumormill del app/gone; rumormill set app/new 1");
    let rollback = format!("rumormill rollback --prefix app/ --to {time}");
    let plan = "\
KEY       ACTION                    VALUE  REPLACES
app/gone  restore                   \"1\"
app/hits  cannot restore (counter)
app/kept  overwrite                 \"1\"    \"2\"
app/new   delete                           \"1\"
";
    assert_eq!(
        node.run(&format!("{rollback} --dry-run")),
        format!("{plan}would roll back 3 keys; cannot restore 1 key\n")
    );
    node.fails(&format!("{rollback} < /dev/null"), 2, "(skipping 1 key) without confirmation");
    node.fails(&format!("{rollback} < /dev/null"), 2, "--yes");
    node.fails(
        "rumormill rollback --prefix app/ --to 1h --yes",
        1,
        "first start, an upgrade, a power failure",
    );
    node.fails("rumormill rollback --prefix app/ --to yesterday", 2, "such as 90s");
    assert_eq!(node.run("rumormill get app/kept"), "2\n");
    node.fails(&format!("{rollback} --yes > report"), 1, "the rollback is partial");
    assert_eq!(node.read("report"), format!("{plan}rolled back 3 keys; cannot restore 1 key\n"));
    assert_eq!(node.run("rumormill get app/kept; rumormill get app/gone"), "1\n1\n");
    node.fails("rumormill get app/new", 3, "does not exist");
}

#[test]
fn history_needs_the_admin_role_and_can_be_purged() {
    let node = Fixture::new("history-purge", "");
    node.run("rumormill set password hunter2; rumormill del password");
    let with = |role: &str, command: &str| {
        format!("rumormill {command} --token \"$(rumormill token --role {role} --name ann)\"")
    };
    for command in ["history password", "rollback password", "history password --purge --yes"] {
        node.fails(&with("write", command), 1, "admin");
    }
    node.run(&with("admin", "rollback password"));
    let listed = node.run(&with("admin", "history password"));
    let newest: Vec<&str> = listed.lines().last().expect("a row").split_whitespace().skip(3).collect();
    assert_eq!(newest, ["history-purge", "ann", "current", "\"hunter2\""], "{listed}");
    node.run("rumormill del password");
    node.fails("rumormill history password --purge < /dev/null", 2, "--yes");
    assert!(node.run("rumormill history password --purge --yes").starts_with("purged 4 versions"));
    node.fails("rumormill history password", 3, "no versions of 'password'; its history was purged");
}

#[test]
fn refused_prefix_rollback_names_a_usable_time() {
    let node = Fixture::new("rollback-earliest", "");
    node.run("rumormill set app/new 1");
    let refusal = node.run("! rumormill rollback --prefix app/ --to 1h 2>&1");
    assert!(refusal.contains("history --prefix app/"), "{refusal}");
    assert!(refusal.contains("rollback KEY"), "{refusal}");
    let time = refusal.split("--to ").nth(1).and_then(|rest| rest.split(';').next()).expect("a timestamp");
    let done = node.run(&format!("rumormill rollback --prefix app/ --to {time} --yes"));
    assert!(done.ends_with("rolled back 1 key\n"), "{done}");
}

#[test]
fn prefix_rollback_warns_if_members_are_unreachable() {
    let node = Fixture::new("rollback-isolated", "");
    let mut peer = node.peer("rollback-peer", "");
    let warning = || node.run("rumormill rollback --prefix app/ --to 0s 2>&1 >/dev/null");
    assert_eq!(warning(), "");
    peer.node.running.kill();
    node.node.holds("rollback-peer", "down");
    assert!(warning().starts_with("warning: this node cannot reach 1 member,"));
}

#[test]
fn prefix_rollback_warns_if_the_node_has_restarted_and_is_alone() {
    let mut node = Fixture::new("rollback-restarted", "data_dir: data");
    node.run("rumormill set app/a 1");
    let listed = node.run("rumormill history --prefix app/");
    let time = listed.lines().last().and_then(|line| line.split(' ').next()).expect("a timestamp");
    let rollback = format!("rumormill rollback --prefix app/ --to {time} --dry-run 2>&1 >/dev/null");
    assert_eq!(node.run(&rollback), "");
    // A crash before the next commit would make the node refuse the rollback.
    terminate(&node.node.running.0);
    until("the node to exit", || node.node.running.0.try_wait().expect("poll child"));
    node.restart_node();
    let warning = node.run(&rollback);
    assert!(warning.starts_with("warning: this node has restarted since that time"), "{warning}");
}

#[test]
fn errors_name_the_cause_and_the_next_step() {
    let node = Fixture::new("history-errors", "");
    node.run(
        "rumormill set m/s 1; rumormill set m/s 2 --ttl-ms 600000; rumormill set m/s 3; rumormill incr hits",
    );
    for (command, code, part) in [
        ("rollback m/s", 1, "had a TTL"),
        ("rollback m/s --to 10m", 2, "a time needs --prefix"),
        ("rollback m/s --to 0123456789abcdef", 3, "differs from the `version`"),
        ("rollback m/", 3, "use --prefix m/ --to TIME"),
        ("history m", 3, "use --prefix m"),
        ("history other", 3, "have no history"),
        ("rollback hits", 1, "a counter has no history"),
        ("rollback --prefix m/ --to 2999-01-01T00:00:00Z", 2, "in the future"),
    ] {
        node.fails(&format!("rumormill {command}"), code, part);
    }
    fails(&["rollback", "--prefix=", "--to", "1s"], 2, &["--prefix", "every key"]);
}

#[test]
fn surprising_results_have_a_note_on_stderr() {
    let node = Fixture::new("history-notes", "");
    node.run("rumormill set app/a 1; rumormill set app/a 2; rumormill set gone 1; rumormill del gone");
    node.run("rumormill set leased 1; rumormill set leased 2 --ttl-ms 600000");
    let stderr = |command: &str| node.run(&format!("rumormill {command} 2>&1 >/dev/null"));
    let note = stderr("history --prefix app/ --limit 1");
    let (_, before) = note.split_once("older changes exist; list them with ").expect("a note");
    assert!(node.run(&format!("rumormill history --prefix app/ {before}")).ends_with("\"1\"\n"));
    for (command, part) in [
        ("history app/a --limit 1", "a higher --limit"),
        ("history leased", "a value with a TTL has replaced"),
        ("history app/a --purge --yes", "keeps the current value"),
        ("history typo --purge --yes", "check the key's name"),
        ("token --prefix 'app/*'", "ordinary character"),
        ("token --prefix app/,web/", "ordinary character"),
    ] {
        assert!(stderr(command).contains(part), "{command}");
    }
    for command in ["history --prefix app/", "history gone --purge --yes"] {
        assert_eq!(stderr(command), "", "{command}");
    }
    assert_eq!(stderr("token --prefix app/").lines().count(), 1, "only the ID and the expiry");
}

#[test]
fn rollback_of_all_keys_restores_an_emptied_store() {
    let node = Fixture::new("rollback-all", "");
    node.run("rumormill set app/a 1; rumormill set top 2");
    let time = node.run("rumormill history | tail -n 1 | cut -d ' ' -f 1");
    node.run("rumormill del app/a; rumormill del top");
    node.run(&format!("rumormill rollback --all --yes --to {time}"));
    assert_eq!(node.run("rumormill get app/a; rumormill get top"), "1\n2\n");
}

#[test]
fn listed_time_of_a_remote_write_restores_that_write() {
    let node = Fixture::new("rollback-listed", "");
    // A rollback waits for the first sync, before which no time is usable.
    node.run("rumormill rollback --all --to 0s");
    let peer = node.peer("rollback-listed-peer", "");
    peer.run("rumormill set app/a good");
    until("the write to arrive", || node.run("rumormill keys").contains("app/a").then_some(()));
    let time = node.run("rumormill history app/a | tail -n 1 | cut -d ' ' -f 1");
    node.run(&format!("rumormill set app/a bad; rumormill rollback --prefix app/ --yes --to {time}"));
    assert_eq!(node.run("rumormill get app/a"), "good\n");
}

#[test]
fn prefix_purge_removes_the_versions_of_its_keys_only() {
    let node = Fixture::new("purge-prefix", "");
    node.run("for key in secret/a secret/b other; do rumormill set $key hunter2; rumormill del $key; done");
    node.fails("rumormill history secret/ --purge --yes", 2, "use --prefix secret/");
    node.fails("rumormill history --prefix secret/ --purge < /dev/null", 2, "--yes");
    assert!(node.run("rumormill history --prefix secret/ --purge --yes").starts_with("purged 4 versions"));
    node.fails("rumormill history secret/a", 3, "its history was purged");
    assert_eq!(node.run("rumormill history").matches("hunter2").count(), 1);
}

#[test]
fn impossible_prefix_fails_a_rollback_and_a_purge() {
    let node = Fixture::new("history-impossible", "");
    for (command, part) in [
        ("rollback --prefix /app/ --to 0s", "did you mean 'app/'"),
        ("rollback --prefix / --to 0s", "--all"),
        ("rollback --prefix rumormill: --to 0s", "reserved"),
        ("history --prefix /app/ --purge --yes", "did you mean 'app/'"),
        ("history --prefix '' --purge --yes", "every key"),
        ("history --purge --yes", "required"),
    ] {
        node.fails(&format!("rumormill {command}"), 2, part);
    }
    assert!(node.run("rumormill history --prefix /app/ 2>&1 >/dev/null").contains("did you mean 'app/'"));
}

#[test]
fn preview_of_a_rollback_shows_the_real_value_even_if_it_has_a_ttl() {
    let fixture = Fixture::new("rollback-preview", "");
    fixture.run("rumormill set limit 100; rumormill set limit 500 --ttl 1h");
    let preview = fixture.run("rumormill rollback limit --dry-run");
    assert!(preview.contains("REPLACES"), "{preview}");
    assert!(preview.contains(r#""500" (has a TTL"#), "{preview}");
    let replaced = &fixture.node.request(&["rollback", "limit", "--dry-run"])["changes"][0]["replaced"];
    assert_eq!(replaced["value"], "500");
    assert_eq!(replaced["has_ttl"], true);
}
