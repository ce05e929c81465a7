use super::scene::Fixture;
use std::fs;
use std::io::read_to_string;
use std::os::unix::fs::{MetadataExt, chown};

#[test]
fn template_reads_cluster_state_and_errors_quote_the_line() {
    let scene = Fixture::new("render-once", "tags: [rack=7]");
    scene.run(
        r#"rumormill set at a/x; rumormill set a/x '<b>'; rumormill set a/y '[true,null]' --value-json"#,
    );
    for (template, text) in [
        ("{{ key(key('at')) }} {{ key('a/y')[0] }} {{ key('no') | default(1) }}\n", "<b> true 1\n"),
        ("{{ keys('a/') }}", r#"{"x":"<b>","y":[true,null]}"#),
        ("{% for n in range(40) %}{{ key('a/' ~ n) or '' }}{% endfor %}{{ key('a/x') }}", "<b>"),
        ("{{ members()[0].host }} {{ node().tags.rack }} {{ services() }}", "127.0.0.1 7 []"),
    ] {
        scene.write("t.html", template);
        assert_eq!(scene.run("rumormill render t.html -"), text);
    }
    scene.write("file", "old");
    for mistake in ["{% if %}", "{{ key('no') }}", "{{ kye('at') }}", "{% include 'file' %}"] {
        scene.write("t", &format!("fine\n{mistake}\n"));
        scene.fails("rumormill render t file --once --exec rm file", 2, &format!("t:2): {mistake}"));
        assert_eq!(scene.read("file"), "old");
    }
    scene.fails("rumormill render t ./t", 2, "overwrite the template");
    scene.fails("rumormill render t .", 1, "not a regular file");
}

#[test]
fn file_is_replaced_only_by_changed_and_valid_output() {
    let scene = Fixture::new("render-check", "");
    scene.write("t", "{{ key('a') | lower }}\n");
    scene.run("echo old >real; chmod 640 real; ln -s real file; rumormill set a one");
    let real = scene.folder.join("real");
    // Only root can change a file's owner. For other users, the test checks that their own ownership is kept.
    chown(&real, rustix::process::geteuid().is_root().then_some(4_321), None).expect("allowed");
    let access = || fs::metadata(&real).map(|it| (it.uid(), it.gid(), it.mode())).expect("file exists");
    let (before, reader) = (access(), fs::File::open(&real).expect("file exists"));
    let render = scene.spawn("exec rumormill render t file --check 'grep -qv bad' --exec cat real");
    scene.holds("out", "one\n");
    assert_eq!(read_to_string(reader).expect("valid UTF-8"), "old\n", "the old file is never written to");
    scene.run("rumormill set a bad");
    scene.wait_for_text("log", "the check failed");
    assert_eq!(scene.read("file"), "one\n");
    scene.run("rumormill set a two");
    scene.holds("out", "one\ntwo\n");
    assert_eq!(access(), before);
    render.stop();
    scene.run("rumormill set a TWO; rumormill render t file --once --exec false");
}

#[test]
fn pending_command_runs_after_restart() {
    let scene = Fixture::new("render-pending", "");
    scene.write("t", "text");
    let mut render = scene.spawn("exec rumormill render t file --exec false");
    scene.wait_for_text("log", "retrying in 500ms");
    render.kill();
    assert_eq!(
        scene.run("echo bad | rumormill render - file --once --check false --exec cat file || :"),
        "text"
    );
    assert_eq!(scene.run("rumormill render t file --once --exec cat file"), "");
}

#[test]
fn checked_file_has_extension_of_output() {
    let scene = Fixture::new("render-extension", "");
    for (out, tried) in [("app.js", ".app.js.new.js\n"), ("app", ".app.new\n")] {
        assert_eq!(scene.run(&format!("echo 1 | rumormill render - {out} --once --check basename")), tried);
    }
}

#[test]
fn missing_values_and_functions_are_not_printed() {
    let scene = Fixture::new("render-json", "");
    for (mistake, part) in [
        ("key('no') | tojson", "undefined"),
        ("{'a': [key('no')]} | tojson", "undefined"),
        ("[key('no')]", "undefined"),
        ("services", "parentheses"),
    ] {
        scene.write("t", &format!("{{{{ {mistake} }}}}"));
        scene.fails("rumormill render t -", 2, part);
    }
    for (template, text) in [
        ("{{ [none] | tojson(indent=1) }}{{ 1 if false }}", "[\n null\n]"),
        ("{{ [true, none] | reverse }}", "[null,true]"),
        ("{{ 'x' ~ true }} {{ [true, key('no'), none] | join(',') }}", "xTrue True,,None"),
        ("{{ 'x' ~ true | tojson }} {{ [true, none] | map('tojson') | join(',') }}", "xtrue true,null"),
    ] {
        scene.write("t", template);
        assert_eq!(scene.run("rumormill render t -"), text);
    }
}

#[test]
fn line_endings_are_preserved() {
    let scene = Fixture::new("render-crlf", "");
    scene.write("t", "a\r\n{{ 1 }}\nb\r\n");
    assert_eq!(scene.run("rumormill render t -"), "a\r\n1\nb\r\n");
}

#[test]
fn tilde_is_expanded_in_check_commands() {
    let scene = Fixture::new("check-home", "");
    let said = scene.run("echo 1 | HOME=/h rumormill render - file --once --check 'echo ~/a/ ~b a~/'");
    assert!(said.starts_with("/h/a/ ~b a~/ "), "{said}");
    scene.write(
        "home.yaml",
        "services: [{name: a, check: {command: [cp, home.yaml, ~/copy], interval_ms: 100}}]",
    );
    let _node = scene.spawn("HOME=$PWD exec rumormill run --listen 127.0.0.1:0 --config home.yaml");
    scene.wait_for_text("copy", "services");
}

#[test]
fn outage_is_logged_once_and_recovery_is_logged() {
    let mut scene = Fixture::new("render-outage", "");
    let _watch = scene.spawn("unset RUST_LOG; exec rumormill watch 2>watch-log");
    super::until("the watch to begin", || {
        scene.run("rumormill incr n; cat out").matches("(counter)").next().map(drop)
    });
    scene.node.running.kill();
    scene.write("t", "{{ keys('a') }}{{ keys('b') }}");
    let _render = scene.spawn("unset RUST_LOG; exec rumormill render t file");
    scene.wait_for_text("log", "waiting for the node");
    let warning = scene.read("log");
    scene.restart_node();
    scene.holds("file", "{}{}");
    assert_eq!(scene.read("log").matches("refused").count(), 1, "{warning}");
    scene.wait_for_text("log", "reconnected to the node");
    scene.wait_for_text("watch-log", "reconnected to the node");
}
