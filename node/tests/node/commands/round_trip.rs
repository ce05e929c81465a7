use super::fixture::Fixture;
use super::{client, runtime, until_within};
use futures_util::{StreamExt, stream};
use hyper::Method;
use rumormill_core::store::VALUE_BYTES_MAX;
use rumormill_testkit::without_marks;
use serde_json::{Value, json};
use std::time::Duration;

fn line(key: &str, kind: &str, value: impl Into<Value>) -> String {
    format!("{}\n", json!({ "key": key, "kind": kind, "value": value.into() }))
}

fn has_epoch(fixture: &Fixture) -> bool {
    !fixture.node.request(&["held"])["restored_us"].is_null()
}

fn send_all(fixture: &Fixture, method: &Method, path: &str, bodies: impl IntoIterator<Item = Value>) {
    let client = &client(&fixture.node.url).reusing_connections();
    runtime().block_on(stream::iter(bodies).for_each_concurrent(8, |body| async move {
        client.send::<Value>(method.clone(), path, Some(&body)).await.expect("a valid write");
    }));
}

/// Joins two nodes, and restores their backup twice into a third. Returns that node, and the messages of the first restore.
fn merge_and_restore(left: &Fixture, right: &Fixture, name: &str) -> (Fixture, String) {
    right.run(&format!("rumormill join {} --merge", left.node.url));
    let hash_of = |fixture: &Fixture| fixture.node.request(&["status"])["store"]["hash"].take();
    until_within(Duration::from_secs(120), "the merge", || (hash_of(left) == hash_of(right)).then_some(()));
    left.run("rumormill backup --output all.jsonl");
    let target = Fixture::new(name, "");
    target.write("all.jsonl", &left.read("all.jsonl"));
    let messages = target.run("rumormill restore all.jsonl 2>&1");
    let repeated = target.run("rumormill restore all.jsonl --overwrite");
    assert!(repeated.starts_with("0 keys written; 0 replaced"), "{repeated}");
    let restored = without_marks(&target.run("rumormill backup"));
    assert!(restored == without_marks(&target.read("all.jsonl")), "the backups differ");
    (target, messages)
}

#[test]
#[ignore = "second tier"]
fn store_beyond_its_limits_restores_exactly() {
    let sides = ["left", "right"].map(|side| Fixture::new(&format!("largest-{side}"), ""));
    let addition = |number: usize| json!({ "add": format!("{number:036}") });
    let longest = |number: usize| number.to_string().repeat(VALUE_BYTES_MAX - 2);
    for (side, fixture) in sides.iter().enumerate() {
        send_all(fixture, &Method::POST, "sets/beyond", (0..5_100).map(|number| addition(2 * number + side)));
        let values: Vec<String> = (0..7).map(longest).collect();
        send_all(fixture, &Method::PUT, "keys/siblings", [json!({ "kind": "conflict", "value": values })]);
        fixture.run(&format!("rumormill incr overflow {}", i64::MAX));
    }
    let [left, right] = &sides;
    send_all(left, &Method::POST, "sets/full", (0..10_000).map(addition));
    send_all(left, &Method::POST, "sets/wide", (0..10).map(|number| json!({ "add": longest(number) })));
    let binary = json!({ "value": vec![255; VALUE_BYTES_MAX], "binary": true });
    send_all(left, &Method::PUT, &format!("keys/{}", "k".repeat(256)), [binary]);

    let (target, _) = merge_and_restore(left, right, "largest-target");
    for (key, count) in [("beyond", 10_200), ("full", 10_000), ("siblings", 14)] {
        assert_eq!(
            target.node.request(&["get", key])["value"].as_array().map(Vec::len),
            Some(count),
            "{key}"
        );
    }
    // A full set must lose an element before it gains one.
    target.write(
        "shifted",
        &line("full", "set", Value::from_iter((1..=10_000).map(|number| format!("{number:036}")))),
    );
    assert!(target.run("rumormill restore shifted --overwrite").contains("1 replaced"));
}

#[test]
fn key_with_two_kinds_and_a_long_set_restore() {
    let left = Fixture::new("kinds-left", "");
    let right = Fixture::new("kinds-right", "");
    left.run("rumormill set visits 0");
    right.run("rumormill incr visits 7");
    send_all(&left, &Method::POST, "sets/long", ["a", "b"].map(|text| json!({ "add": text.repeat(40_000) })));
    let (target, messages) = merge_and_restore(&left, &right, "kinds-target");
    assert!(messages.contains("'visits' has several kinds"), "{messages}");
    assert_eq!(target.run("rumormill get visits"), "0\n");
    assert_eq!(target.run("rumormill incr visits"), "visits = 8\n");
}

#[test]
fn key_that_cannot_be_stored_fails_alone_and_prevents_pruning() {
    let fixture = Fixture::new("restore-unstorable", "");
    fixture.run("rumormill set app/surplus 1");
    let valid = line("app/valid", "register", 1);
    fixture.write("malformed", &format!("{valid}{}", line("app/set", "set", 1)));
    fixture.fails("rumormill restore malformed", 2, "nothing was written");
    fixture.fails("rumormill get app/valid", 3, "");
    assert!(!has_epoch(&fixture));

    fixture.write("file", &format!("{}{valid}", line("app/set", "set", ["a", &"x".repeat(VALUE_BYTES_MAX)])));
    fixture.fails("rumormill restore file --dry-run", 1, "'app/set': a value must be at most");
    fixture.fails("rumormill restore file --prune app/ --yes", 1, "so no key was deleted");
    fixture.fails("rumormill get app/set", 3, "");
    fixture.run("rumormill get app/valid && rumormill get app/surplus");
}

#[test]
fn output_is_private_and_replaces_only_with_a_complete_backup() {
    let mut fixture = Fixture::new("backup-output", "");
    fixture.run(
        "rumormill set color blue; mkdir out; rumormill backup > out/all; rumormill set color red; chmod 644 out/all; ln -s out/all link",
    );
    assert_eq!(fixture.run("rumormill backup --output link 2>&1"), "backed up 1 key\n");
    assert!(fixture.run("ls -l out/all").starts_with("-rw-------"));
    let backup = fixture.run("rumormill backup");
    assert_eq!(fixture.read("out/all"), backup);

    fixture.fails("rumormill backup --output out", 1, "not a regular file");
    fixture.run(r#"rumormill revoke "$(rumormill token)""#);
    fixture.fails(
        "rumormill backup typo/ --revocations --output out/all --force",
        1,
        "the previous file was kept",
    );
    fixture.node.running.kill();
    fixture.fails("rumormill backup --output out/all", 1, "failed to back up to out/all");
    assert_eq!(fixture.read("out/all"), backup);
    assert_eq!(fixture.run("ls -A out"), "all\n");
}

#[test]
fn dry_run_does_not_take_keys_outside_the_scope_for_missing() {
    let fixture = Fixture::new("restore-scope", "");
    let token = fixture.run("rumormill token --role write --prefix app/").trim().to_owned();
    // A large file is compared with a listing, and a small one with single reads.
    for count in [2, 200] {
        let lines: String = (0..count).map(|number| line(&format!("app/{number}"), "register", 1)).collect();
        fixture.write("file", &(lines + &line("other", "register", 1)));
        let messages = fixture.run(&format!("! rumormill restore file --dry-run --token {token} 2>&1"));
        assert!(messages.contains("failed to restore 'other'"), "{messages}");
    }
}

#[test]
fn only_a_plain_restore_without_a_scope_begins_an_epoch() {
    let fixture = Fixture::new("restore-epoch", "");
    fixture.write("export", r#"[{"key":"a","flags":0,"value":"MQ=="}]"#);
    fixture.write(
        "file",
        &[line("app/visits", "counter", 5_000), line("app/color", "register", "blue")].concat(),
    );
    let token = fixture.run("rumormill token --role write --prefix app/").trim().to_owned();
    assert!(fixture.run(&format!("rumormill restore file --token {token}")).starts_with("2 keys written"));
    fixture.run(
        "rumormill restore export && rumormill restore file --import && rumormill restore file --dry-run",
    );
    // The node ignores the announcement of a client with a scope.
    let scoped = rumormill_node::client::Client::new(&fixture.node.url)
        .expect("a URL")
        .with_token(&token)
        .expect("a token");
    runtime().block_on(scoped.send::<Value>(Method::POST, "restores", None::<&()>)).expect("no error");
    assert!(!has_epoch(&fixture));

    fixture.run("rumormill incr app/visits");
    assert_eq!(
        fixture.run("rumormill restore file 2> messages"),
        "0 keys written; 2 existing keys kept; 0 expired\n"
    );
    let messages = fixture.read("messages");
    assert!(messages.contains("begins an epoch"), "{messages}");
    assert!(messages.ends_with("replaces them:\n  app/visits\n"), "{messages}");
    assert!(has_epoch(&fixture));
    assert!(!fixture.run("rumormill restore file 2>&1").contains("epoch"));
}

#[test]
fn mistyped_join_does_not_block_a_backup() {
    let fixture = Fixture::new("backup-join", "");
    fixture.run("rumormill set color blue; mkdir .git src; echo one > src/conf");
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    fixture.fails(&format!("rumormill join {}", silent.local_addr().expect("an address")), 1, "");
    assert!(fixture.run("rumormill backup").contains("blue"));
    fixture.run("rumormill deploy apply conf src --service shop --create --yes");
}

#[test]
fn backup_keeps_the_file_behind_stdout() {
    let fixture = Fixture::new("backup-stdout", "");
    fixture.run("rumormill set color blue; echo earlier > out");
    fixture.fails("rumormill backup --output /dev/stdout >> out", 1, "omit --output");
    assert_eq!(fixture.read("out"), "earlier\n");
}

#[test]
fn restore_refuses_an_endless_file_and_accepts_any_split_of_a_character() {
    let fixture = Fixture::new("restore-endless", "");
    for input in ["cat /dev/zero", "yes", "yes ''", r#"yes '{"level":"info"}'"#, "(echo [; yes 1,)"] {
        fixture.fails(&format!("{input} | rumormill restore"), 2, "nothing was written");
    }
    let line = |number| {
        format!("{{\"key\":\"k{number}\",\"kind\":\"register\",\"value\":\"{}\"}}\n", "😀".repeat(15_000))
    };
    let lines: String = (0..5).map(line).collect();
    for padding in 0..4 {
        fixture.write("large.jsonl", &(" ".repeat(padding) + &lines));
        assert!(
            fixture.run("rumormill restore large.jsonl --dry-run").starts_with("5 keys would be written")
        );
    }
}

#[test]
fn backup_keeps_a_file_with_over_twice_as_many_permanent_keys() {
    let fixture = Fixture::new("backup-mass-loss", "");
    let backup = "rumormill backup --output all.jsonl";
    fixture.run(&format!(
        "for key in a b c d; do rumormill set $key 1; rumormill set ttl/$key 1 --ttl 1h; done; {backup}"
    ));
    fixture.run("cp all.jsonl four.jsonl; rumormill del a; rumormill del b; rumormill del c");
    fixture.fails(backup, 1, "it has 4 keys without a TTL, and the node has 1");
    assert_eq!(fixture.read("all.jsonl"), fixture.read("four.jsonl"));

    // Neither half of the keys nor those with a TTL are a mass loss.
    fixture.run(&format!("rumormill set a 1; rumormill del --prefix ttl/ --yes; {backup}"));
    assert_eq!(fixture.read("all.jsonl").lines().count(), 2);

    fixture.fails(&format!("{backup} a"), 1, "its key 'd' is outside the prefix");
    let scoped = format!("{backup} --token \"$(rumormill token --prefix d)\"");
    fixture.fails(&scoped, 1, "its key 'a' is outside the prefix or the token's scope");

    fixture.write("all.jsonl", "notes");
    fixture.fails(backup, 1, "not a readable backup");
    assert_eq!(fixture.read("all.jsonl"), "notes");
    fixture.run(&format!("{backup} --force"));
    assert_eq!(fixture.read("all.jsonl").lines().count(), 2);
}

#[test]
fn full_backup_has_the_revocations_or_says_why_not() {
    let fixture = Fixture::new("backup-revocations", "");
    fixture.run("rumormill set app/a 1; rumormill revoke $(rumormill token)");
    let has_revocation =
        |flags: &str| fixture.run(&format!("rumormill backup {flags} 2>log")).contains("rumormill:revoked:");
    assert!(has_revocation(""));
    assert!(has_revocation("--token $(rumormill token --role read)"));
    assert!(!has_revocation("app/"));
    assert!(has_revocation("app/ --revocations"));
    assert!(!has_revocation("--token $(rumormill token --prefix app/)"));
    assert!(fixture.read("log").contains("cannot read token revocations"));
}

#[test]
fn restore_writes_nothing_if_two_lines_contradict_each_other() {
    let fixture = Fixture::new("restore-contradiction", "");
    let line =
        |key: &str, kind: &str, value: &str| format!(r#"{{"key":"{key}","kind":"{kind}","value":{value}}}"#);
    let lines =
        [line("a", "register", r#"{"x":1}"#), line("s", "set", "[1]"), line("s", "set", "[2]")].join("\n");
    fixture.write("file", &format!("{lines}\n{}", line("a", "register", "2")));
    for flag in ["", "--overwrite"] {
        fixture.fails(
            &format!("rumormill restore file {flag}"),
            2,
            "line 1 and line 4 have different values of 'a'",
        );
    }
    assert_eq!(fixture.run("rumormill backup"), "");

    fixture.write("file", &format!("{lines}\n{}", line("a", "register", r#"{ "x": 1 }"#)));
    assert_eq!(fixture.run("rumormill restore file > /dev/null; rumormill get s"), "[1,2]\n");
}
