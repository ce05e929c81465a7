use super::fixture::Fixture;

const CORRECTION: &str = "did you mean 'app/'?";

#[test]
fn impossible_prefix_is_an_error_for_backup_del_and_token() {
    let fixture = Fixture::new("prefix-errors", "");
    fixture.run("rumormill set app/.env 1");
    for command in ["backup /app/", "del --prefix /app/ --yes", "token --prefix app//"] {
        fixture.fails(&format!("rumormill {command}"), 2, CORRECTION);
    }
    // This prefix is not a valid key, but it matches one.
    assert_eq!(fixture.run("rumormill backup app/.").lines().count(), 1);
    assert_eq!(fixture.run("rumormill del --prefix app/. --yes"), "1 key deleted\n");
}

#[test]
fn keys_and_watch_warn_about_an_impossible_prefix() {
    let fixture = Fixture::new("prefix-warnings", "");
    fixture.run("rumormill set app/a 1");
    let empty = fixture.run("rumormill keys other/ --json 2>log");
    assert_eq!(fixture.read("log"), "");
    assert_eq!(fixture.run("rumormill keys /app/ --json 2>log"), empty);
    assert!(fixture.read("log").contains(CORRECTION));
    for command in ["exec rumormill watch /app/", "exec rumormill watch /app/ --exec true"] {
        let _watch = fixture.spawn(command);
        fixture.wait_for_text("log", CORRECTION);
    }
}

#[test]
fn template_warns_once_about_each_impossible_prefix_and_key() {
    let fixture = Fixture::new("prefix-templates", "");
    fixture.write("t", "{{ keys('/app/') | length }} {{ key('/a') | default(1) }} {{ keys('') | length }}");
    assert_eq!(fixture.run("rumormill render t - 2>log"), "0 1 0");
    let log = fixture.read("log");
    assert_eq!(log.matches(CORRECTION).count(), 1, "{log}");
    assert_eq!(log.matches("the key '/a' cannot exist").count(), 1, "{log}");
    assert_eq!(log.matches("no key can start").count(), 1, "{log}");
}

#[test]
fn wildcard_that_matches_nothing_gets_one_hint_everywhere() {
    const HINT: &str = "not a wildcard; the prefix 'app/' selects";
    let fixture = Fixture::new("prefix-wildcards", "");
    fixture.run("rumormill set app/a 1; rumormill backup --output all.jsonl");
    fixture.write("t", "{{ keys('app/*') | length }}");
    let hint_count =
        |command: &str| fixture.run(&format!("rumormill {command} 2>&1 || true")).matches(HINT).count();
    for command in [
        "keys 'app/*'",
        "backup 'app/*'",
        "token --prefix 'app/*'",
        "del --prefix 'app/*' --yes",
        "history --prefix 'app/*'",
        "rollback --prefix 'app/*' --to 1ms --yes",
        "restore all.jsonl --prune 'app/*'",
        "leaf set till --prefix 'app/*'",
        "render t -",
    ] {
        assert_eq!(hint_count(command), 1, "{command}");
    }
    let watch = fixture.spawn("exec rumormill watch 'app/*'");
    fixture.wait_for_text("log", HINT);
    drop(watch);
    for key in ["app/*", "app/"] {
        assert!(fixture.run(&format!("rumormill del '{key}' 2>&1")).contains("use --prefix"), "{key}");
    }

    fixture.run("rumormill set 'app/*' 1");
    assert_eq!(hint_count("keys 'app/*'"), 0);
    assert_eq!(hint_count("render t -"), 0);
}
