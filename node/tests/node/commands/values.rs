use super::fixture::Fixture;
use super::until;

#[test]
fn token_id_may_start_with_a_dash() {
    let fixture = Fixture::new("dashed-id", "");
    for id in ["-AAAAAAAAAA", "-hAAAAAAAAA", "--AAAAAAAAA"] {
        let expected = format!("{{\"token\":\"{id}\"}}\n");
        assert_eq!(fixture.run(&format!("rumormill revoke {id} --json")), expected);
        assert_eq!(fixture.run(&format!("rumormill revoke --json {id}")), expected);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn set_notes_on_a_terminal_that_it_stored_json_as_a_string() {
    let fixture = Fixture::new("string-note", "");
    for (arguments, has_note) in
        [("false", true), ("42", true), ("blue", false), ("false --value-json", false)]
    {
        let shown = fixture.run(&format!("script -qec 'rumormill set flag {arguments}' /dev/null"));
        assert_eq!(shown.contains("stored as a string; use --value-json"), has_note, "{arguments}: {shown}");
    }
    assert_eq!(fixture.run("rumormill set flag false 2>&1"), "flag = false\n");
}

#[test]
fn watch_shows_that_a_value_is_binary() {
    let fixture = Fixture::new("binary-watch", "");
    for (command, expected) in
        [("rumormill watch", "(binary, 3 bytes)"), ("rumormill watch --json", r#""binary":true"#)]
    {
        let _watch = fixture.spawn(command);
        until(expected, || {
            fixture.run("rumormill set logo abc --bytes");
            fixture.read("out").contains(expected).then_some(())
        });
    }
}
