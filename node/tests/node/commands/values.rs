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
fn set_refuses_a_misspelt_option_and_the_name_of_a_file_unless_they_follow_two_hyphens() {
    let fixture = Fixture::new("set-mistakes", "");
    fixture.write("new.json", "{}");
    for (value, advice) in [("--fiel=new.json", "put --"), ("-Xmx1g", "put --"), ("@new.json", "--file")] {
        for flag in ["", "--bytes"] {
            fixture.run("rumormill set cfg kept");
            fixture.fails(&format!("rumormill set cfg {value} {flag}"), 2, advice);
            assert_eq!(fixture.run("rumormill get cfg"), "kept\n");
            fixture.run(&format!("rumormill set cfg {flag} -- {value}"));
            assert_eq!(fixture.run("rumormill get cfg --raw"), value);
        }
    }
    for value in ["-5", "-.5", "-----BEGIN KEY-----", "--- a", "@alice", "@.", "new.json"] {
        assert_eq!(fixture.run(&format!("rumormill set cfg '{value}' 2>&1")), format!("cfg = {value}\n"));
    }
}

#[test]
fn hyphen_after_two_hyphens_is_text() {
    let fixture = Fixture::new("set-hyphen", "");
    assert_eq!(fixture.run("echo secret | rumormill set a -- -"), "a = -\n");
    assert_eq!(fixture.run("printf piped | rumormill set a - > /dev/null; rumormill get a"), "piped\n");
}

#[test]
fn token_cannot_have_a_name_that_revoke_would_take_for_an_id() {
    let fixture = Fixture::new("token-name", "");
    fixture.fails("rumormill token --name backup-jobs", 2, "add or remove a character");
    fixture.run("rumormill token --name backup-job");
    assert!(!fixture.run("rumormill revoke AAAAAAAAAAA 2>&1").contains("warning"));
}

#[test]
fn scoped_status_omits_the_size_of_the_store() {
    let fixture = Fixture::new("scoped-status", "");
    let status = fixture.run("rumormill status --json --token $(rumormill token --prefix app/)");
    let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
    assert!(status["store"]["hash"].is_string(), "{status}");
    assert_eq!(status["store"].get("keys"), None);
    assert_eq!(status["store"].get("bytes"), None);
}

#[test]
fn set_prints_only_the_size_of_a_file() {
    let fixture = Fixture::new("set-secret", "");
    fixture.write("secret", "1234567\n");
    for source in ["--file secret", "- < secret", "--file secret --value-json"] {
        assert_eq!(fixture.run(&format!("rumormill set pin {source} 2>&1")), "pin = 7 bytes\n");
        let printed = fixture.run(&format!("rumormill set pin {source} --json"));
        let entry: serde_json::Value = serde_json::from_str(&printed).expect("JSON");
        assert_eq!(entry["size_bytes"], 7);
        assert_eq!(entry.get("value"), None);
    }
}

#[test]
fn new_files_with_secrets_are_for_their_owner() {
    let fixture = Fixture::new("private-output", "");
    fixture.write("t", "{{ 1 }}");
    for command in ["backup >", "token >", "token --json >", "keygen --print >", "render --once t"] {
        let mode =
            fixture.run(&format!("umask 022; rm -f file; rumormill {command} file; ls -l file | cut -c -10"));
        assert_eq!(mode, "-rw-------\n", "{command}");
    }
}
