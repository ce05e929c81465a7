use super::signal;
use crate::commands::fails;
use crate::commands::fixture::Fixture;
#[cfg(unix)]
use rumormill_testkit::without_marks;
#[cfg(unix)]
use rustix::process::Signal;
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::net::{TcpListener, TcpStream};

/// Returns a backup with `count` keys under `app/`.
#[cfg(unix)]
fn backup(count: usize) -> String {
    (0..count).map(|n| format!("{{\"key\":\"app/{n}\",\"kind\":\"register\",\"value\":{n}}}\n")).collect()
}

#[cfg(unix)]
fn key_count(fixture: &Fixture, prefix: &str) -> usize {
    fixture.node.request(&["keys", prefix])["keys"].as_array().expect("a list").len()
}

#[test]
#[cfg(unix)]
fn prefix_delete_removes_all_kinds_and_nothing_else() {
    let fixture = Fixture::new("delete-prefix", "");
    fixture.write("backup", &backup(100));
    fixture.run("rumormill restore backup; rumormill incr 'app/a b?%'; for k in app apple rule; do rumormill set $k 1; done");
    fixture.run("rumormill revoke AAAAAAAAAAA");
    fixture.fails(
        "echo y | rumormill del --prefix app/",
        2,
        "refusing to delete 101 keys with the prefix 'app/'",
    );
    fixture.fails(
        "rumormill del --prefix app/ --yes --token $(rumormill token --role read)",
        1,
        "stopped after deleting 0 of 101 keys",
    );
    assert_eq!(key_count(&fixture, "app/"), 101);
    assert_eq!(fixture.run("rumormill del --prefix app/ --yes"), "101 keys deleted\n");
    assert_eq!(fixture.run("rumormill del --prefix app/"), "0 keys deleted\n");
    assert_eq!(fixture.node.request(&["del", "--prefix", "r", "-y"])["deleted"], 1);
    assert_eq!([key_count(&fixture, "app"), key_count(&fixture, "rumormill:")], [2, 1]);
}

#[test]
#[cfg(unix)]
fn restore_and_prefix_delete_reuse_connections() {
    let fixture = Fixture::new("reused-connections", "");
    fixture.write("backup", &backup(200));
    // Wait for the first sync, so that the commands do not poll the status.
    fixture.run("rumormill backup");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let proxy = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a free port");
    let url = proxy.local_addr().expect("an address");
    let node = fixture.node.listen().to_owned();
    let connections = Arc::new(AtomicUsize::new(0));
    let accepted = connections.clone();
    runtime.spawn(async move {
        while let Ok((mut client, _)) = proxy.accept().await {
            accepted.fetch_add(1, Ordering::Relaxed);
            let mut node = TcpStream::connect(&node).await.expect("the node is running");
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut node).await });
        }
    });
    for (command, keys) in [("restore backup", 200), ("del --prefix app/ --yes", 0)] {
        fixture.run(&format!("rumormill {command} --url {url}"));
        assert_eq!(key_count(&fixture, "app/"), keys);
        // The commands make 32 requests concurrently, after a few for the status and the listing.
        let count = connections.swap(0, Ordering::Relaxed);
        assert!((1..=40).contains(&count), "{command} opened {count} connections");
    }

    // Only four large values are in progress at a time. With 100 keys, one listing replaces the concurrent reads.
    let value = "x".repeat(60_000);
    let line =
        |number| serde_json::json!({ "key": format!("large/{number}"), "kind": "register", "value": value });
    let lines: String = (0..100).map(|number| format!("{}\n", line(number))).collect();
    fixture.write("large", &lines);
    let summary = fixture.run(&format!("rumormill restore large --url {url}"));
    assert!(summary.starts_with("100 keys written"), "{summary}");
    let count = connections.load(Ordering::Relaxed);
    assert!(count <= 12, "large values used {count} connections");
}

#[test]
fn prefix_delete_rejects_dangerous_arguments() {
    fails(&["del", "--prefix", "", "--yes"], 2, &["--prefix", "every key"]);
    fails(&["del", "--prefix", "rumormill:revoked:", "--yes"], 2, &["--prefix", "reserved"]);
    fails(&["del", "key", "--prefix", "app/"], 2, &["cannot be used with"]);
    fails(&["del"], 2, &["<KEY>"]);
}

/// `script` provides the terminal.
#[test]
#[cfg(target_os = "linux")]
fn prefix_delete_asks_for_confirmation_on_a_terminal() {
    let fixture = Fixture::new("delete-prompt", "");
    fixture.write("backup", &backup(12));
    fixture.run("rumormill restore backup");
    for (reply, outcome, left) in
        [("", "cancelled", 12), ("no", "cancelled", 12), ("y", "12 keys deleted", 0)]
    {
        let screen =
            fixture.run(&format!("echo {reply} | script -qc 'rumormill del --prefix app/' /dev/null"));
        for part in ["  app/0", "and 2 more", "delete 12 keys with the prefix 'app/'? [y/N]", outcome] {
            assert!(screen.contains(part), "{part} in {screen}");
        }
        assert_eq!(key_count(&fixture, "app/"), left);
    }
}

/// Pausing the node makes each operation last until its progress has appeared.
#[test]
#[cfg(target_os = "linux")]
fn slow_operations_show_progress_on_a_terminal() {
    let fixture = Fixture::new("progress", "");
    let node = fixture.node.running.0.id();
    let resume_after = |progress: &str| {
        fixture.wait_for_text("out", &format!("{progress}\r"));
        signal(Signal::CONT, node);
        fixture.wait_for_text("out", "finished");
        let erased = format!("\r{}", " ".repeat(progress.len()));
        assert!(fixture.read("out").contains(&erased), "{:?}", fixture.read("out"));
        fixture.write("out", "");
    };
    fixture.write("backup", &backup(3));
    for (command, progress) in
        [("restore backup", "restoring: 0 of 3 keys (0%)"), ("backup > copy", "backing up: 0 keys")]
    {
        signal(Signal::STOP, node);
        let _running = fixture
            .spawn(&format!("script -qfec 'rumormill {command} && echo finished' /dev/null </dev/null"));
        resume_after(progress);
    }
    assert_eq!(without_marks(&fixture.read("copy")), backup(3));

    let restored_at = fixture.run("rumormill history | tail -n 1 | cut -d ' ' -f 1");
    let rollback = format!("rollback --prefix app/ --to {}", restored_at.trim());
    for (command, progress) in
        [("del --prefix app/", "deleting: 0 of 3 keys (0%)"), (&rollback, "rolling back: 1 s")]
    {
        let _running = fixture.spawn(&format!(
            "(until rm confirmed 2>/dev/null; do sleep 0.05; done; echo y) | \
             script -qfec 'rumormill {command} && echo finished' /dev/null"
        ));
        fixture.wait_for_text("out", "[y/N]");
        signal(Signal::STOP, node);
        fixture.write("confirmed", "");
        resume_after(progress);
    }

    let paused = format!("kill -STOP {node}; (sleep 2; kill -CONT {node}) & rumormill restore backup 2>&1");
    assert!(!fixture.run(&paused).contains("restoring"), "a pipe receives no progress");
}

#[test]
#[cfg(unix)]
fn binary_values_round_trip_exactly() {
    let fixture = Fixture::new("binary-values", "");
    let largest: Vec<u8> = (0..=255).cycle().take(64 * 1_024).collect();
    for value in [&b""[..], b"text\r\n", b"\xff\xfe\0a\0\n", &largest] {
        fs::write(fixture.folder.join("in"), value).expect("write the input");
        let printed = fixture.run("rumormill set blob - --bytes < in; rumormill get blob --raw > copy");
        assert_eq!(printed, format!("blob = {} bytes\n", value.len()));
        assert_eq!(fs::read(fixture.folder.join("copy")).expect("read the output"), value);
    }
    assert!(fixture.run("rumormill get blob 2>&1 >/dev/null").contains("--raw"));
    assert!(fixture.run("rumormill keys").contains("(binary, 65536 bytes)"));
    fixture.fails("rumormill set blob - --bytes < /dev/zero", 2, "at most 65536 bytes");
    fixture.fails("rumormill set blob - < in", 2, "--bytes");
    assert_eq!(fixture.run("rumormill set t text >/dev/null; rumormill get t --raw"), "text");
    assert_eq!(
        fixture.run("rumormill set j '[0,1]' --value-json >/dev/null; rumormill get j --raw"),
        "[0,1]"
    );
}

#[test]
#[cfg(unix)]
fn aliases_run_their_commands() {
    let fixture = Fixture::new("aliases", "");
    assert_eq!(fixture.run("rumormill put a 1; rumormill put b 2"), "a = 1\nb = 2\n");
    for alias in ["ls", "list"] {
        assert_eq!(fixture.node.request(&[alias]), fixture.node.request(&["keys"]));
    }
    assert_eq!(fixture.run("rumormill rm a; rumormill delete b"), "a was deleted\nb was deleted\n");
}

#[test]
#[cfg(unix)]
fn commands_work_with_a_scoped_token() {
    let fixture = Fixture::new("scoped-commands", "");
    fixture.run(
        "rumormill set apple 1; rumormill token --role write --name bot --prefix app/ --prefix web/ > token",
    );
    let as_bot = |script: &str| format!("export RUMORMILL_TOKEN=$(cat token); {script}");
    fixture.run(&as_bot("rumormill set app/a 1; rumormill set web/a 2; rumormill backup > backup 2> log"));
    assert_eq!(fixture.read("backup").lines().count(), 2);
    assert!(fixture.read("log").contains("token's scope"));
    fixture.fails(&as_bot("rumormill get apple"), 1, "outside the token's scope");
    fixture.fails(&as_bot("rumormill backup --revocations"), 1, "outside the token's scope");
    assert!(fixture.run(&as_bot("rumormill status")).contains("limited to 'app/', 'web/'"));
    assert_eq!(fixture.run(&as_bot("rumormill del --prefix app --yes 2> log")), "1 key deleted\n");
    assert!(fixture.read("log").contains("outside the token's scope will not be deleted"));
    assert!(fixture.run(&as_bot("rumormill restore backup")).starts_with("1 key written"));
    fixture.write("template", "{# allow-partial-data #}{{ keys('') | length }}");
    assert_eq!(fixture.run(&as_bot("rumormill render template -")).trim(), "2");
    fixture.write("template", "{{ key('apple') }}");
    fixture.fails(&as_bot("rumormill render template -"), 1, "'apple'");
    assert_eq!(key_count(&fixture, ""), 3);
}

#[test]
fn token_command_rejects_invalid_names_and_scopes() {
    fails(&["token", "--name", "two words"], 2, &["--name", "ASCII letters"]);
    fails(&["token", "--role", "admin", "--prefix", "app/"], 2, &["--prefix", "read or write"]);
    fails(&["token", "--prefix", ""], 2, &["--prefix", "must not be empty"]);
    fails(&["token", "--prefix", "rumormill:"], 2, &["--prefix", "reserved"]);
}

#[cfg(unix)]
#[test]
fn token_is_revoked_by_the_printed_id_and_not_by_its_name() {
    let fixture = Fixture::new("revoke-name", "");
    fixture.run("rumormill token --name deploy-bot --for 90d > token 2> messages");
    let messages = fixture.read("messages");
    let (id, _) =
        messages.trim_start_matches("token ID ").split_once(", expires 20").expect("an ID and a date");
    fixture.fails("rumormill revoke deploy-bot", 1, "cannot be revoked by its name");
    fixture.run(&format!("rumormill keys --token $(cat token) && rumormill revoke -- {id}"));
    fixture.fails("rumormill keys --token $(cat token)", 1, "revoked");
}
