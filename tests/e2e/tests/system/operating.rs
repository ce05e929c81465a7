//! Sets up the three machines of `docs/operate/cluster.md`, and follows the other pages of the guide on them, in one shell.

use crate::examples::{blocks, read, scripts, spawn, write};
use crate::fixture::Group;
use crate::machines::{add_machine, in_namespace, run, run_on_machine};
use crate::output::Example;
use crate::terminal::Terminal;
use crate::until;

const GUIDE: &str = include_str!("../../../../docs/operate/cluster.md");
const TROUBLESHOOTING: &str = include_str!("../../../../docs/operate/troubleshooting.md");
const UPGRADING: &str = include_str!("../../../../docs/operate/upgrading.md");
const BACKUPS: &str = include_str!("../../../../docs/operate/backups.md");
const UNDO: &str = include_str!("../../../../docs/configure/undo.md");
const TEMPLATES: &str = include_str!("../../../../docs/configure/templates.md");
const SERVICES: &str = include_str!("../../../../docs/discover/services.md");
const SECURITY: &str = include_str!("../../../../docs/operate/security.md");

pub(crate) fn guide_leads_from_the_setup_through_a_rebuild() {
    in_namespace("operating::guide_leads_from_the_setup_through_a_rebuild", || {
        // The new key differs from the default one, so the commands work only if they read the node's file.
        run(&localize(script("rumormill keygen"), "laptop"));
        for (name, address) in [("a", "10.0.0.1"), ("b", "10.0.0.2"), ("c", "10.0.0.3")] {
            set_up_machine(name, address);
        }
        let nodes = ["a", "b", "c"].map(start_node);
        let terminal = Terminal::open("a");
        terminal.run(&localize(script("export RUMORMILL_NODE_CONFIG"), "a"));
        inspect_cluster(&terminal);
        back_up_and_import(&terminal);
        drop(nodes);
        let _nodes = rebuild(&terminal);
        use_services_and_tokens(&terminal);
        render_and_watch(&terminal);
        undo_writes(&terminal);
    });
}

fn inspect_cluster(terminal: &Terminal) {
    let run = |script: &str| terminal.run(script);
    Example::find(GUIDE, "rumormill members").check_eventually(run);
    Example::find(TROUBLESHOOTING, "rumormill status").check_eventually(run);
    Example::find(GUIDE, "/metrics").check_eventually(run);
    Example::find(UPGRADING, "rumormill status").check(run);

    add_machine("laptop", "internet", "10.0.0.9");
    Example::find(GUIDE, "rumormill dashboard")
        .check(|script| run_on_machine("laptop", &format!("cd laptop; {script}")));
}

fn back_up_and_import(terminal: &Terminal) {
    let [backup, test_node, test_restore, recover, boot, ..] = scripts::<9>(BACKUPS);
    let check = |script: &str| Example::find(BACKUPS, script).check(|script| terminal.run(script));
    check(backup);
    assert!(test_node.contains("--in-memory"), "the test of a backup would leave its data behind");
    let process_id = terminal.start(&localize(test_node, "a"), "test-node.log");
    terminal.wait_for_output("cat test-node.log", "started", 1);
    check(test_restore);
    terminal.run(&format!("kill {process_id}"));
    check(recover);
    assert_eq!(terminal.run("rumormill get color"), "blue\n");
    check(boot);
    until("the keys on the disk of c", || {
        (run("cat c/data/state.* | grep -c light || true") != "0\n").then_some(())
    });
}

/// Loses the data of `a` and `b`, restores the backup, and lets `c` return with its old data. Returns the nodes that run elsewhere.
fn rebuild(terminal: &Terminal) -> [Group; 2] {
    let [.., start, restore, list_held, discard] = scripts::<9>(BACKUPS);
    run("rm -r a/data b/data");
    terminal.start(&localize(start, "a"), "a.log");
    let second = start_node("b");
    terminal.wait_for_output("rumormill members", " alive ", 2);
    Example::find(BACKUPS, restore).check(|script| terminal.run(script));

    let old = start_node("c");
    let on_old = |command: &str| format!("rumormill {command} --url http://10.0.0.3:7700");
    Example::find(BACKUPS, list_held).check_eventually(|script| terminal.run(script));
    terminal.wait_for_output(&on_old("status"), "[critical]", 1);
    assert_eq!(terminal.run(&on_old("get mode")), "light\n");

    let printed = terminal.run(discard);
    assert_eq!(printed.matches("replaces its data with the cluster's").count(), 1, "{printed}");
    terminal.wait_for_output("rumormill members", " alive ", 3);
    terminal.wait_for_output(&on_old("get orders"), "100", 1);
    assert_eq!(terminal.run("rumormill get orders"), "100\n");
    for keys in ["rumormill keys", &on_old("keys")] {
        assert!(!terminal.run(keys).contains("light"), "{keys}");
    }
    terminal.wait_for_output("cat c/data/discarded-*.jsonl", "light", 1);
    [second, old]
}

/// `examples` runs the rest of these two pages, which needs nodes with other settings.
fn use_services_and_tokens(terminal: &Terminal) {
    let [register, list, _resolve] = scripts(SERVICES);
    terminal.run(register);
    Example::find(SERVICES, list).check(|script| terminal.run(script).replace("10.0.0.1", "127.0.0.1"));
    Example::find(SECURITY, "BOT=").check(|script| terminal.run(script));
    Example::find(SECURITY, "set web/a").check(|script| terminal.run(&format!("{} || true", script.trim())));
}

fn render_and_watch(terminal: &Terminal) {
    let [preview, follow, change, result, watch] = scripts(TEMPLATES);
    write("app.j2", blocks(TEMPLATES, "jinja")[0]);
    Example::find(TEMPLATES, preview).check(|script| terminal.run(script));
    terminal.start(follow, "render.log");
    terminal.run(change);
    Example::find(TEMPLATES, result).check_eventually(|script| terminal.run(script));
    until("the command of render", || read("render.log").contains("reloading").then_some(()));
    terminal.start(watch, "watch.log");
    terminal.wait_for_output("cat watch.log", "app/port is 81", 1);
}

fn undo_writes(terminal: &Terminal) {
    let [history, list, rollback, rollbacks, purge, purge_prefix] = scripts(UNDO);
    let run = |script: &str| terminal.run(script);
    Example::find(UNDO, history).check(run);
    Example::find(UNDO, rollback).check(run);
    assert_eq!(run("rumormill get app/pool"), "good\n");

    // The node is too young for the page's times.
    let good_time = run("sleep 0.1; date -u +%FT%T.%6NZ");
    let good_time = good_time.trim();
    let versions: serde_json::Value =
        serde_json::from_str(&run("rumormill history app/pool --json")).expect("JSON");
    let good_version = versions["versions"][0]["id"].as_str().expect("the version has an ID");
    assert_eq!(run(&list.replace("5m", good_time)).matches("\"good\"").count(), 2);
    for rollback in rollbacks.lines() {
        run("rumormill set app/pool bad");
        let confirmed = rollback.replace("rumormill rollback", "rumormill rollback --yes");
        let command = confirmed.replace("10m", good_time).replace("bb00a3c0a108c6ea", good_version);
        // The store also has a counter, which no rollback can restore.
        let expected_status = u8::from(rollback.contains("--all"));
        let output = run(&format!("{command} && echo status 0 || echo status $?"));
        assert!(output.ends_with(&format!("status {expected_status}\n")), "{output}");
        assert_eq!(run("rumormill get app/pool"), "good\n", "{rollback}");
    }

    run("rumormill set secret/a leaked; rumormill set secret/a new");
    let run_confirmed = |script: &str| run(&script.replace("--purge", "--purge --yes"));
    Example::find(UNDO, purge).check(run_confirmed);
    assert_eq!(run("rumormill history --prefix ''").matches("leaked").count(), 1);
    run_confirmed(purge_prefix);
    assert!(!run("rumormill history --prefix ''").contains("leaked"));
}

fn set_up_machine(name: &str, address: &str) {
    add_machine(name, "internet", address);
    run(&format!("mkdir {name}; cp -p laptop/key {name}"));
    let configuration = localize(blocks(GUIDE, "yaml")[0], name)
        .replace("name: a", &format!("name: {name}"))
        .replace("advertise: http://10.0.0.1", &format!("advertise: http://{address}"));
    write(&format!("{name}/node.yaml"), &configuration);
}

fn start_node(name: &str) -> Group {
    spawn(&format!("exec ip netns exec {name} {}", localize(script("rumormill run"), name)))
}

fn script(start: &str) -> &'static str {
    blocks(GUIDE, "sh")
        .into_iter()
        .find(|block| block.starts_with(start))
        .expect("the guide has that command")
}

/// Replaces the system's directories with the directory of a machine.
fn localize(text: &str, machine: &str) -> String {
    text.replace("/etc/rumormill", machine).replace("/var/lib/rumormill", &format!("{machine}/data"))
}
