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
