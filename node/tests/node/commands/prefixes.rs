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
fn template_fails_for_an_impossible_prefix_or_key() {
    let fixture = Fixture::new("prefix-templates", "");
    for (call, error) in [("keys('/app/')", CORRECTION), ("key('/a')", "the key '/a' cannot exist")] {
        fixture.write("t", &format!("{{{{ {call} | default(1) }}}}"));
        fixture.fails("rumormill render t -", 2, error);
    }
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
    fixture.write("out", "kept");
    fixture.fails("rumormill render t out --once", 2, HINT);
    assert_eq!(fixture.read("out"), "kept");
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
