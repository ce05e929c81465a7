use super::fixture::Fixture;
use rustix::process::Signal;
use std::fs;
use std::io::read_to_string;
use std::os::unix::fs::{MetadataExt, chown};

#[test]
fn template_reads_cluster_state_and_errors_quote_the_line() {
    let fixture = Fixture::new("render-once", "tags: [rack=7]");
    fixture.run(
        r#"rumormill set at a/x; rumormill set a/x '<b>'; rumormill set a/y '[true,null]' --value-json"#,
    );
    for (template, text) in [
        ("{{ key(key('at')) }} {{ key('a/y')[0] }} {{ key('no') | default(1) }}\n", "<b> true 1\n"),
        ("{{ keys('a/') }}", r#"{"x":"<b>","y":[true,null]}"#),
        ("{% for n in range(40) %}{{ key('a/' ~ n) or '' }}{% endfor %}{{ key('a/x') }}", "<b>"),
        ("{{ members()[0].host }} {{ node().tags.rack }} {{ services() }}", "127.0.0.1 7 []"),
    ] {
        fixture.write("t.html", template);
        assert_eq!(fixture.run("rumormill render t.html -"), text);
    }
    fixture.write("file", "old");
    for mistake in ["{% if %}", "{{ key('no') }}", "{{ kye('at') }}", "{% include 'file' %}"] {
        fixture.write("t", &format!("fine\n{mistake}\n"));
        fixture.fails("rumormill render t file --once --exec rm file", 2, &format!("t:2): {mistake}"));
        assert_eq!(fixture.read("file"), "old");
    }
    fixture.fails("rumormill render t ./t", 2, "overwrite the template");
    fixture.fails("rumormill render t .", 1, "not a regular file");
}

#[test]
fn requests_of_a_template_do_not_grow_with_its_keys() {
    let fixture = Fixture::new("render-many", "");
    let hosts =
        (0..600).map(|n| format!(r#"{{"key":"hosts/{n:03}/web","kind":"register","value":{{"port":{n}}}}}"#));
    fixture.write("backup", &hosts.collect::<Vec<_>>().join("\n"));
    fixture.run("rumormill restore backup --import");
    assert!(request_count(&fixture, "PUT") <= 2, "a restore writes in batches");

    let expected: String = (0..600).map(|n| format!("{},", n + 1)).collect();
    for read in ["key('hosts/%03d/web' | format(n))", "keys('hosts/%03d/' | format(n)).web"] {
        fixture.write("t", &format!("{{% for n in range(600) %}}{{{{ {read}.port + 1 }}}},{{% endfor %}}"));
        let before = request_count(&fixture, "GET");
        assert_eq!(fixture.run("rumormill render t -"), expected);
        let requests = request_count(&fixture, "GET") - before;
        assert!(requests < 40, "{read}: {requests} requests");
    }
}

fn request_count(fixture: &Fixture, method: &str) -> u64 {
    let metrics = fixture.run(&format!(
        r#"curl -s -H "authorization: Bearer $(rumormill token --role read)" {}/metrics"#,
        fixture.node.url
    ));
    let series = format!(r#"rumormill_http_request_seconds_count{{code="200",method="{method}"}} "#);
    let count = metrics.lines().find_map(|line| line.strip_prefix(&series));
    count.expect("the node has served such requests").parse().expect("a number")
}

#[test]
fn template_may_name_a_forbidden_key_in_a_branch_that_it_does_not_take() {
    let fixture = Fixture::new("render-guess", "");
    fixture.run("rumormill set app/debug false --value-json");
    fixture.write("t", "{% if key('app/debug') %}{{ key('secret') }}{% else %}quiet{% endif %}");
    assert_eq!(fixture.run("rumormill render t - --token $(rumormill token --prefix app/)"), "quiet");
}

#[test]
fn file_follows_each_of_many_folders() {
    let fixture = Fixture::new("render-folders", "");
    fixture.write("t", "{% for n in range(40) %}{{ key(n ~ '/host') | default('') }}{% endfor %}");
    let render = fixture.spawn("exec rumormill render t file");
    for (folder, expected) in [(0, "0"), (39, "039"), (17, "01739")] {
        fixture.run(&format!("rumormill set {folder}/host {folder}"));
        fixture.holds("file", expected);
    }
    render.stop();
}

#[test]
fn file_is_replaced_only_by_changed_and_valid_output() {
    let fixture = Fixture::new("render-check", "");
    fixture.write("t", "{{ key('a') | lower }}\n");
    fixture.run("echo old >real; chmod 640 real; ln -s real file; rumormill set a one");
    let real = fixture.folder.join("real");
    // Only root can change a file's owner. For other users, the test checks that their own ownership is kept.
    chown(&real, rustix::process::geteuid().is_root().then_some(4_321), None).expect("allowed");
    let access = || {
        fs::metadata(&real)
            .map(|metadata| (metadata.uid(), metadata.gid(), metadata.mode()))
            .expect("file exists")
    };
    let before = access();
    let reader = fs::File::open(&real).expect("file exists");
    let render = fixture.spawn("exec rumormill render t file --check 'grep -qv bad' --exec cat real");
    fixture.holds("out", "one\n");
    assert_eq!(read_to_string(reader).expect("valid UTF-8"), "old\n", "the old file is never written to");
    fixture.run("rumormill set a bad");
    fixture.wait_for_text("log", "the check failed");
    assert_eq!(fixture.read("file"), "one\n");
    fixture.run("rumormill set a two");
    fixture.holds("out", "one\ntwo\n");
    assert_eq!(access(), before);
    render.stop();
    fixture.run("rumormill set a TWO; rumormill render t file --once --exec false");
}

#[test]
fn pending_command_runs_after_restart() {
    let fixture = Fixture::new("render-pending", "");
    fixture.write("t", "text");
    let mut render = fixture.spawn("exec rumormill render t file --exec false");
    fixture.wait_for_text("log", "retrying in 500ms");
    render.kill();
    assert_eq!(
        fixture.run("echo bad | rumormill render - file --once --check false --exec cat file || :"),
        "text"
    );
    assert_eq!(fixture.run("rumormill render t file --once --exec cat file"), "");
}

#[test]
fn checked_file_has_extension_of_output() {
    let fixture = Fixture::new("render-extension", "");
    for (out, tried) in [("app.js", ".app.js.new.js\n"), ("app", ".app.new\n")] {
        assert_eq!(fixture.run(&format!("echo 1 | rumormill render - {out} --once --check basename")), tried);
    }
}

#[test]
fn missing_values_and_functions_are_not_printed() {
    let fixture = Fixture::new("render-json", "");
    for (mistake, part) in [
        ("key('no') | tojson", "undefined"),
        ("{'a': [key('no')]} | tojson", "undefined"),
        ("[key('no')]", "undefined"),
        ("[true, key('no'), none] | join(',')", "undefined"),
        ("services", "parentheses"),
    ] {
        fixture.write("t", &format!("{{{{ {mistake} }}}}"));
        fixture.fails("rumormill render t -", 2, part);
    }
    for (template, text) in [
        ("{{ [none] | tojson(indent=1) }}{{ 1 if false }}", "[\n null\n]"),
        ("{{ [true, none] | reverse }}", "[null,true]"),
        ("{{ 'x' ~ true }} {{ [true, none] | join(',') }}", "xTrue True,None"),
        ("{{ 'x' ~ true | tojson }} {{ [true, none] | map('tojson') | join(',') }}", "xtrue true,null"),
    ] {
        fixture.write("t", template);
        assert_eq!(fixture.run("rumormill render t -"), text);
    }
}

#[test]
fn line_endings_are_preserved() {
    let fixture = Fixture::new("render-crlf", "");
    fixture.write("t", "a\r\n{{ 1 }}\nb\r\n");
    assert_eq!(fixture.run("rumormill render t -"), "a\r\n1\nb\r\n");
}

#[test]
fn tilde_is_expanded_in_check_commands() {
    let fixture = Fixture::new("check-home", "");
    let stderr_text =
        fixture.run("echo 1 | HOME=/h rumormill render - file --once --check 'echo ~/a/ ~b a~/'");
    assert!(stderr_text.starts_with("/h/a/ ~b a~/ "), "{stderr_text}");
    fixture.write(
        "home.yaml",
        "services: [{name: a, check: {command: [cp, home.yaml, ~/copy], interval_ms: 100}}]",
    );
    let _node = fixture.spawn("HOME=$PWD exec rumormill run --listen 127.0.0.1:0 --config home.yaml");
    fixture.wait_for_text("copy", "services");
}

#[test]
fn outage_is_logged_once_and_recovery_is_logged() {
    let mut fixture = Fixture::new("render-outage", "");
    let _watch = fixture.spawn("unset RUST_LOG; exec rumormill watch 2>watch-log");
    super::until("the watch to begin", || {
        fixture.run("rumormill incr n; cat out").matches("(counter)").next().map(drop)
    });
    fixture.node.running.kill();
    fixture.write("t", "{{ keys('a') }}{{ keys('b') }}");
    let _render = fixture.spawn("unset RUST_LOG; exec rumormill render t file");
    fixture.wait_for_text("log", "waiting for the node");
    let warning = fixture.read("log");
    fixture.restart_node();
    fixture.holds("file", "{}{}");
    assert_eq!(fixture.read("log").matches("refused").count(), 1, "{warning}");
    fixture.wait_for_text("log", "reconnected to the node");
    fixture.wait_for_text("watch-log", "reconnected to the node");
}

#[test]
fn sighup_reloads_the_template_unless_it_is_invalid() {
    let fixture = Fixture::new("render-reload", "");
    fixture.write("t", "v={{ key('v') }}");
    fixture.run("rumormill set v 1");
    let render = fixture.spawn("exec rumormill render t file");
    fixture.holds("file", "v=1");
    let reload = |template| {
        fixture.write("t", template);
        super::signal(Signal::HUP, render.0.0.id());
    };
    reload("value={{ key('v') }}");
    fixture.holds("file", "value=1");
    reload("{% if %}");
    fixture.wait_for_text("log", "keeping the previous template");
    fixture.run("rumormill set v 2");
    fixture.holds("file", "value=2");
    render.stop();
}

/// The check blocks while the file `hold` exists, so the restarted node is ready before its first result.
#[test]
fn graceful_restart_of_the_node_does_not_change_the_file() {
    let other = Fixture::new("render-restart-1", "services: [{name: shop, port: 81}]");
    let check = "{command: [sh, -c, 'while [ -e hold ]; do sleep 0.02; done'], timeout_ms: 60000}";
    let mut fixture = other.peer(
        "render-restart-2",
        &format!("drain_ms: 0\nservices: [{{name: shop, port: 82, check: {check}}}]"),
    );
    let template = "{{ service('shop') | map(attribute='port') | list }} {{ service('mark') | length }}\n";
    fixture.write("t", template);
    super::until("both instances", || (fixture.run("rumormill render t -") == "[81,82] 0\n").then_some(()));
    let _render = fixture.spawn("exec rumormill render t file --exec cat file");
    fixture.holds("out", "[81,82] 0\n");
    fixture.run("touch hold");
    super::terminate(&fixture.node.running.0);
    fixture.node.running.0.wait().expect("wait for the node");
    fixture.restart_node();
    other.run("rumormill service add mark");
    fixture.wait_for_text("out", " 1\n");
    assert_eq!(fixture.read("out"), "[81,82] 0\n[81,82] 1\n");
    fixture.run("rm hold");
}

#[test]
#[cfg(target_os = "linux")]
fn redirected_standard_streams_are_not_replaced() {
    let fixture = Fixture::new("render-streams", "");
    fixture.write("t", "text\n");
    for out in ["/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"] {
        fixture.run(&format!("(echo before; rumormill render t {out} --once; echo after) >file"));
        assert_eq!(fixture.read("file"), "before\ntext\nafter\n", "{out}");
    }
    fixture.fails("rumormill render t /dev/fd/3 --once 3>>file", 1, "an open file descriptor");
    assert_eq!(fixture.read("file"), "before\ntext\nafter\n");
}

#[test]
#[cfg(target_os = "linux")]
fn access_control_list_is_preserved_and_hard_links_cause_a_warning() {
    use rustix::fs::{XattrFlags, getxattr, setxattr};
    const ACL: &str = "system.posix_acl_access";
    let fixture = Fixture::new("render-acl", "");
    fixture.run("echo old >file; ln file link");
    // The owner may read and write, and one named user may read. The group and others have no access.
    let user = rustix::process::geteuid().as_raw();
    let entries = [(1, 6, u32::MAX), (2, 4, user), (4, 0, u32::MAX), (16, 4, u32::MAX), (32, 0, u32::MAX)];
    let mut acl = vec![2, 0, 0, 0];
    for (tag, permissions, id) in entries {
        acl.extend([[tag, 0, permissions, 0], id.to_le_bytes()].concat());
    }
    let file = fixture.folder.join("file");
    setxattr(&file, ACL, &acl, XattrFlags::empty()).expect("the file system supports ACLs");
    let log = fixture.run("echo new | rumormill render - file --once 2>&1");
    let mut kept = [0; 64];
    let length = getxattr(&file, ACL, &mut kept[..]).expect("the new file has an ACL");
    assert_eq!((&kept[..length], fixture.read("file").as_str()), (&acl[..], "new\n"));
    assert!(log.contains("hard links"), "{log}");
}
