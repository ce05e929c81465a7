//! The conventions of a Unix program: signals, colours, resource limits and the order of tables.

use super::fixture::Fixture;
use super::{Process, rumormill, signal, succeeds, text, until};
use rustix::process::{Pid, Resource, Rlimit, Signal};

#[test]
fn user_signals_do_not_stop_a_node_or_a_watch() {
    let fixture = Fixture::new("user-signals", "");
    let watch = fixture.spawn("exec rumormill watch");
    until("the watch to start", || {
        fixture.run("rumormill incr before");
        fixture.read("out").contains("before").then_some(())
    });
    for process in [fixture.node.running.0.id(), watch.0.0.id()] {
        signal(Signal::USR1, process);
        signal(Signal::USR2, process);
    }
    fixture.run("rumormill set after 2");
    fixture.wait_for_text("out", "after");
}

#[test]
#[cfg(target_os = "linux")]
fn file_size_limit_is_reported_as_a_disk_error() {
    let fixture = Fixture::new("file-size-limit", "data_dir: data");
    let limit = Rlimit { current: Some(1), maximum: Some(1) };
    rustix::process::prlimit(Some(Pid::from_child(&fixture.node.running.0)), Resource::Fsize, limit)
        .expect("set the limit");
    fixture.fails("rumormill set a 1", 1, "File too large");
    until("the disk error", || fixture.node.logged("failed to write to disk"));
    fixture.fails("rumormill set b 1", 1, "nothing was written");
    fixture.fails("rumormill get b", 3, "does not exist");
    fixture.fails("rumormill del a", 1, "is not on disk yet");
}

/// `script` provides the terminal.
#[test]
#[cfg(target_os = "linux")]
fn log_on_a_terminal_is_coloured_unless_the_user_opts_out() {
    let fixture = Fixture::new("log-colours", "");
    for (variables, is_coloured) in
        [("TERM=xterm", true), ("TERM=xterm NO_COLOR=1", false), ("TERM=dumb", false)]
    {
        let run = format!(
            "env -u NO_COLOR -u CI -u CLICOLOR -u CLICOLOR_FORCE {variables} rumormill run --listen 127.0.0.1:0 --until-stdin-ends </dev/null"
        );
        let log = fixture.run(&format!("script -qec '{run}' /dev/null </dev/null"));
        assert!(log.contains("started"), "{variables}: {log}");
        assert_eq!(log.contains('\x1b'), is_coloured, "{variables}: {log:?}");
    }
}

/// An impossible stack size makes thread creation fail. Unlike a process limit, it also applies to root.
#[test]
fn failure_to_start_a_thread_is_an_error() {
    for command in [&["status"][..], &["run"], &["demo"], &["sim", "swarm", "--minutes", "1"], &["maelstrom"]]
    {
        let output = rumormill(command)
            .env("RUST_MIN_STACK", (1_u64 << 60).to_string())
            .output()
            .expect("run rumormill");
        let stderr = text(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{command:?}: {stderr}");
        assert!(stderr.starts_with("error: failed to start"), "{stderr}");
        assert!(stderr.contains("ulimit -u"), "{stderr}");
    }
}

#[test]
fn tables_sort_numbers_by_value_and_json_keeps_its_order() {
    let ten = Process::start("n10", "127.0.0.1:0", &[]);
    let two = Process::start("n2", "127.0.0.1:0", &["--join", &ten.url]);
    for (node, key) in [(&ten, "k10"), (&two, "k2")] {
        node.request(&["set", key, "1"]);
        node.request(&["service", "add", "shop"]);
    }
    let column = |command: &[&str], index: usize| {
        let table = succeeds(&[command, &["--url", &two.url]].concat());
        let cells = table.lines().skip(1).filter_map(|line| line.split_whitespace().nth(index));
        cells.collect::<Vec<_>>().join(" ")
    };
    for (command, index, expected) in
        [(&["members"][..], 0, "n2 n10"), (&["keys"], 0, "k2 k10"), (&["service", "list"], 1, "n2 n10")]
    {
        let cells =
            until("both rows", || Some(column(command, index)).filter(|cells| cells.len() == expected.len()));
        assert_eq!(cells, expected, "{command:?}");
    }
    assert_eq!(two.request(&["members"])["members"][0]["id"], "n10");
    assert_eq!(two.request(&["keys"])["keys"][0]["key"], "k10");
}

#[test]
fn results_are_printed_as_json() {
    let fixture = Fixture::new("json-results", "");
    let field = |command: &str, name: &str| {
        let output = fixture.run(&format!("rumormill {command} --json"));
        let result: serde_json::Value = serde_json::from_str(&output).expect(command);
        result[name].as_str().expect(name).to_owned()
    };
    assert_eq!(field("keygen --key-file new", "file"), "new");
    assert_eq!(field("keygen --print", "key").len(), fixture.run("rumormill keygen --print").trim().len());
    assert!(field("dashboard", "url").starts_with(&format!("{}/#code=", fixture.node.url)));
    let token = field("token --role write", "token");
    assert_eq!(field(&format!("set a b --ttl 1h --token {token}"), "value"), "b");
}
