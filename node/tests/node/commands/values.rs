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

#[test]
fn set_reads_a_file() {
    let fixture = Fixture::new("set-file", "");
    fixture.write("new.json", "{\"max\": 5}\n");
    for (flag, stored) in
        [("", "{\"max\": 5}"), ("--value-json", "{\"max\":5}"), ("--bytes", "{\"max\": 5}\n")]
    {
        fixture.run(&format!("rumormill set cfg --file new.json {flag}"));
        assert_eq!(fixture.run("rumormill get cfg --raw"), stored, "{flag}");
    }
    fixture.run("echo kept | rumormill set cfg --file -");
    fixture.fails("rumormill set cfg --file missing", 2, "failed to read missing");
    fixture.fails("rumormill set cfg --file .", 2, "failed to read .");
    fixture.fails("rumormill set cfg value --file new.json", 2, "cannot be used with");
    fixture.fails("rumormill set cfg", 2, "<VALUE>");
    assert_eq!(fixture.run("rumormill get cfg"), "kept\n");
}

#[test]
fn set_stores_an_at_sign_as_text_and_warns_if_the_file_exists() {
    let fixture = Fixture::new("set-at", "");
    fixture.write("new.json", "{}");
    for (value, has_warning) in [("@new.json", true), ("@alice", false), ("@.", false), ("new.json", false)] {
        for flag in ["", "--bytes"] {
            let stderr = fixture.run(&format!("rumormill set cfg {value} {flag} 2>&1 >/dev/null"));
            assert_eq!(stderr.contains("--file"), has_warning, "{value} {flag}: {stderr}");
            assert_eq!(fixture.run("rumormill get cfg --raw"), value);
        }
    }
}
