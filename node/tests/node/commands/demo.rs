#[cfg(unix)]
use super::terminate;
use super::{Running, free_ports, kill, output, rumormill, succeeds, text, until, value};
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{ChildStdout, Output, Stdio};

fn start_demo(arguments: &[&str]) -> (Running, BufReader<ChildStdout>, Vec<String>) {
    let mut command = rumormill(&[&["demo", "--no-open"], arguments].concat());
    let mut demo = Running(command.stdout(Stdio::piped()).spawn().expect("run rumormill"));
    let mut out = BufReader::new(demo.0.stdout.take().expect("piped"));
    let mut lines = Vec::new();
    while lines.last().is_none_or(|line: &String| !line.starts_with("Ctrl-C")) {
        let mut line = String::new();
        assert!(out.read_line(&mut line).expect("valid UTF-8") > 0, "the demo exited: {lines:?}");
        lines.push(line.trim_end().to_owned());
    }
    (demo, out, lines)
}

/// Parses the demo's table into `(node, URL, process ID)` rows.
fn rows(lines: &[String]) -> Vec<(String, String, u32)> {
    let cells = |line: &String| -> Vec<String> { line.split_whitespace().map(str::to_owned).collect() };
    let rows = lines.iter().skip(1).take_while(|line| !line.is_empty()).map(cells);
    rows.map(|row| (row[0].clone(), row[1].clone(), row[3].parse().expect("a process"))).collect()
}

fn alive_count(url: &str) -> u64 {
    value(&["status", "--json", "--url", url])["members"]["alive"].as_u64().unwrap_or_default()
}

/// Returns the demo's output up to and including the first line that starts with `start`.
fn read_to(out: &mut BufReader<ChildStdout>, start: &str) -> String {
    let mut text = String::new();
    loop {
        let mut line = String::new();
        assert!(out.read_line(&mut line).expect("valid UTF-8") > 0, "the demo exited: {text}");
        text.push_str(&line);
        if line.starts_with(start) {
            return text;
        }
    }
}

#[test]
fn counter_scenario_converges_to_exact_sum() {
    for processes in [&[][..], &["--processes"]] {
        let listen = free_ports(3);
        let arguments = [&["--nodes", "3", "--listen", &listen, "--scenario", "counter"], processes].concat();
        let (_demo, mut out, _) = start_demo(&arguments);
        let text = read_to(&mut out, "Try it yourself");
        assert!(text.contains("n3    300"), "{text}");
        assert!(text.contains("All nodes agree: 3 × 100 = 300."), "{text}");
        let read = value(&["get", "demo/hits", "--json", "--url", &format!("http://{listen}")]);
        assert_eq!(read["value"], 300);
    }
}

#[test]
fn demo_opens_the_gossip_tab_and_rejects_unsuitable_faults() {
    let listen = free_ports(3);
    let (_demo, _out, lines) = start_demo(&["--nodes", "3", "--listen", &listen, "--insecure"]);
    assert!(lines.contains(&format!("Dashboard: http://{listen}/#/live?topic=spread")), "{lines:?}");
    for (action, status, reason) in [
        ("stop?node=n1", 409, "n1 serves the dashboard"),
        ("crash-one?node=n1", 409, "n1 serves the dashboard"),
        ("stop?node=n9", 409, "n9 is not a node of this demo"),
        ("write?strategy=fastest", 400, "fastest"),
        ("stop?node=n3", 204, ""),
        ("write?node=n3", 409, "n3 is not running"),
        ("compete", 409, "one side of the split has no running node"),
        ("restart?node=n3", 204, ""),
        ("write?node=n3", 204, ""),
    ] {
        let path = format!("/api/v1/demo/{action}");
        let response = rumormill_testkit::http::send(&listen, "POST", &path, None, "").expect("a response");
        assert_eq!(response.status, status, "{action}: {}", response.body);
        assert!(response.body.contains(reason), "{action}: {}", response.body);
    }
}

#[test]
fn sample_scenario_adds_keys_and_services_to_a_cluster_of_any_size() {
    let listen = free_ports(1);
    let (_demo, mut out, _) = start_demo(&["--nodes", "1", "--listen", &listen, "--scenario", "sample"]);
    read_to(&mut out, "Added sample keys");
    let url = format!("http://{listen}");
    assert_eq!(value(&["get", "shop/db/pool_size", "--json", "--url", &url])["value"], 20);
    assert_eq!(
        value(&["service", "list", "--json", "--url", &url])["services"].as_array().map(Vec::len),
        Some(3)
    );
}

#[test]
fn config_scenario_notifies_all_watchers() {
    let listen = free_ports(3);
    let (_demo, mut out, _) = start_demo(&["--nodes", "3", "--listen", &listen, "--scenario", "config"]);
    let text = read_to(&mut out, "Try it yourself");
    assert_eq!(text.matches("received it after").count(), 4 * 3, "{text}");
    assert!(text.contains("n1 received it after"), "{text}");
    assert!(text.contains("from n1"), "{text}");
    succeeds(&["set", "demo/mode", "blue", "--url", &format!("http://{listen}")]);
    let text = read_to(&mut out, "  n3: demo/mode");
    assert!(text.contains("demo/mode = \"blue\""), "{text}");
}

#[test]
fn health_scenario_shows_failure_and_recovery() {
    let listen = free_ports(3);
    let quick = ["--interval-ms", "100", "--probe-ms", "100"];
    let arguments = [&["--nodes", "3", "--listen", &listen, "--scenario", "health"][..], &quick].concat();
    let (_demo, mut out, _) = start_demo(&arguments);
    let text = read_to(&mut out, "Try it yourself");
    for part in ["n1 sees n3 degraded (the database is slow)", "n2 sees n3 down", "n1 sees n3 up"] {
        assert!(text.contains(part), "no {part} in {text}");
    }
    let (_, suggestion) = text.split_once("Try it yourself: rumormill ").expect("a suggested command");
    succeeds(&suggestion.split_whitespace().collect::<Vec<_>>());
}

#[test]
#[cfg(unix)]
fn demo_forms_cluster_and_stops_on_sigterm() {
    let listen = free_ports(5);
    let (mut demo, mut out, lines) = start_demo(&["--listen", &listen]);
    let rows = rows(&lines);
    assert_eq!(rows.iter().map(|row| row.0.as_str()).collect::<Vec<_>>(), ["n1", "n2", "n3", "n4", "n5"]);
    assert!(rows.iter().all(|row| row.2 == demo.0.id()), "{rows:?}");
    let link = format!("Dashboard: http://{listen}/#code=");
    assert!(lines.iter().any(|line| line.starts_with(&link)), "{lines:?}");
    for (_, url, _) in &rows {
        until("five nodes alive", || (alive_count(url) == 5).then_some(()));
    }
    terminate(&demo.0);
    assert_eq!(until("the demo to exit", || demo.0.try_wait().expect("poll child")).code(), Some(0));
    let mut rest = String::new();
    out.read_to_string(&mut rest).expect("valid UTF-8");
    assert_eq!(rest, "stopping\n");
}

#[test]
fn process_demo_survives_node_crash_and_children_exit_with_it() {
    let (mut demo, mut out, lines) =
        start_demo(&["--nodes", "3", "--processes", "--interval-ms", "100", "--listen", &free_ports(3)]);
    let rows = rows(&lines);
    for (_, url, _) in &rows {
        until("three nodes alive", || (alive_count(url) == 3).then_some(()));
    }
    let (name, _, victim) = &rows[2];
    assert!(rows.iter().all(|row| row.2 != demo.0.id()));
    kill(*victim);
    let mut line = String::new();
    out.read_line(&mut line).expect("valid UTF-8");
    let cause = if cfg!(windows) { "exit code" } else { "signal" };
    assert!(line.starts_with(&format!("{name} (process {victim}) exited: {cause}")), "{line}");
    until("the dead node to be down", || {
        let status = value(&["status", "--json", "--url", &rows[0].1]);
        (status["members"]["down"] == 1).then_some(())
    });
    demo.kill();
    for (_, url, _) in &rows[..2] {
        until("the nodes to end with the demo", || {
            (!output(&["status", "--url", url]).status.success()).then_some(())
        });
    }
}

#[test]
fn manual_demo_is_driven_by_stdin() {
    let mut command = rumormill(&["demo", "--nodes", "3", "--manual", "--listen", &free_ports(3)]);
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = child.expect("run rumormill");
    // The first node sets a value. The nodes then take enough turns for the value to reach all of them.
    let script = format!("hello\n{}q\n", "\n".repeat(60));
    child.stdin.take().expect("piped").write_all(script.as_bytes()).expect("write stdin");
    let Output { status, stdout, stderr } = child.wait_with_output().expect("wait for exit");
    let printed = text(&stdout);
    assert!(status.success(), "{}", text(&stderr));
    assert!(printed.contains("n1 sets its string to \"hello\""), "{printed}");
    assert!(printed.contains("n1 sends to "), "{printed}");
    assert_eq!(
        printed.matches("its string is now \"hello\"").count(),
        2,
        "each of the other two nodes receives the value once: {printed}"
    );
    assert!(printed.contains("now: n1 \"hello\"  n2 \"hello\"  n3 \"hello\""), "{printed}");
    assert!(!printed.contains("did not complete"), "{printed}");
}

#[test]
fn empty_demo_refuses_a_cluster_that_dials_its_port() {
    for processes in [&[][..], &["--processes"]] {
        let listen = free_ports(2);
        let (_demo, _out, lines) = start_demo(&[&["--nodes", "2", "--listen", &listen], processes].concat());
        let demo_url = &rows(&lines)[0].1;
        let real = super::Process::start("real", "127.0.0.1:0", &[]);
        real.request(&["set", "db/host", "production"]);
        super::fails(&["join", demo_url, "--url", &real.url], 1, &["another cluster"]);
        super::fails(&["get", "db/host", "--url", demo_url], 3, &["does not exist"]);
    }
}
