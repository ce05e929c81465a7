use super::fixture::{Fixture, Group};
use super::{signal, terminate, until};
use rustix::process::Signal;

/// A script that ignores SIGTERM and starts a child, whose process ID it appends to the file `pids`.
const STUBBORN: &str = "trap '' TERM; sleep 60 & echo $! >>pids; wait";

/// Waits until the first process in the file `pids` has exited.
pub(super) fn wait_for_exit(fixture: &Fixture) {
    fixture.wait_for_text("pids", "\n");
    // A minimal Linux system has no `ps`, and other systems have no `/proc`.
    let state = match cfg!(target_os = "linux") {
        true => "process=/proc/$(head -n 1 pids); cut -d' ' -f3 $process/stat || [ ! -e $process ]",
        false => "ps -o stat= -p $(head -n 1 pids) || [ $? = 1 ]",
    };
    until("the command's child to exit", || {
        matches!(fixture.run(state).trim().chars().next(), None | Some('Z')).then_some(())
    });
}

/// Sends two signals to a process that is running a command, and returns its exit code.
fn force_stop(fixture: &Fixture, mut process: Group) -> Option<i32> {
    terminate(&process.0.0);
    fixture.wait_for_text("log", "send a second signal");
    terminate(&process.0.0);
    let status = until("the process to exit", || process.0.0.try_wait().expect("poll the process"));
    wait_for_exit(fixture);
    status.code()
}

#[test]
fn second_signal_kills_the_whole_command_and_is_a_failure() {
    let fixture = Fixture::new("children-kill", "");
    fixture.write("act", STUBBORN);
    fixture.run("rumormill set a 1; echo text >t");
    for command in
        ["watch --state state --exec sh act", "render t a --exec sh act", "render t b --check 'sh act'"]
    {
        fixture.write("pids", "");
        let process = fixture.spawn(&format!("exec rumormill {command}"));
        fixture.wait_for_text("pids", "\n");
        assert_eq!(force_stop(&fixture, process), Some(1), "{command}");
        let log = fixture.read("log");
        assert!(log.contains("'sh' was killed"), "{log}");
        assert!(!log.contains("retrying"), "{log}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn process_that_left_the_group_of_a_killed_command_delays_the_next_run() {
    let fixture = Fixture::new("children-escape", "");
    fixture.write(
        "act",
        "echo $$ >pids; setsid sh -c 'echo run; while [ -e hold ]; do sleep 0.02; done' & wait",
    );
    fixture.run("touch hold; rumormill set a 1");
    let watch = "exec rumormill watch --state state --exec sh act";
    let process = fixture.spawn(watch);
    fixture.holds("out", "run\n");
    force_stop(&fixture, process);
    let _watcher = fixture.spawn(watch);
    until("the restart", || {
        (fixture.read("log").contains("waiting for a command") || fixture.read("out") != "run\n")
            .then_some(())
    });
    let out = fixture.run("cat out; rm hold");
    assert_eq!(out, "run\n");
    fixture.holds("out", "run\nrun\n");
}

#[test]
fn command_is_killed_at_its_time_limit_and_retried() {
    let fixture = Fixture::new("children-timeout", "");
    fixture.write("act", "[ -s pids ] && echo done || { sleep 60 & echo $! >>pids; wait; }");
    fixture.run("rumormill set a 1; echo text >t");
    let _watcher = fixture.spawn("exec rumormill watch --command-timeout-ms 300 --exec sh act");
    fixture.wait_for_text("out", "done\n");
    wait_for_exit(&fixture);
    for flag in ["--check 'sh -c \"sleep 60\"'", "--exec sleep 60"] {
        let render = format!("rumormill render t file --once --command-timeout-ms 100 {flag}");
        fixture.fails(&render, 1, "did not finish within 100 ms");
    }
}

#[test]
fn daemon_outlives_the_successful_command_that_started_it() {
    let fixture = Fixture::new("children-daemon", "");
    fixture.write("act", "(while [ -e hold ]; do sleep 0.02; done; echo alive >daemon) >/dev/null 2>&1 &");
    fixture.run("touch hold; echo 1 | rumormill render - file --once --exec sh act; rm hold");
    fixture.holds("daemon", "alive\n");
}

/// `script` provides the terminal.
#[test]
#[cfg(target_os = "linux")]
fn command_in_the_foreground_can_prompt_on_the_terminal() {
    let fixture = Fixture::new("children-terminal", "");
    fixture.write("act", "read answer </dev/tty; echo $answer >answer");
    let _script = fixture.spawn(
        "echo 1 >t; (echo secret; sleep 60) | script -qec 'rumormill render t file --once --exec sh act' /dev/null",
    );
    fixture.holds("answer", "secret\n");
}

#[test]
fn commands_and_checks_inherit_the_original_file_limit() {
    let fixture = Fixture::new("children-limit", "");
    assert_eq!(
        fixture.run("ulimit -Sn 200; echo 1 | rumormill render - file --once --exec sh -c 'ulimit -Sn'"),
        "200\n"
    );
    let services = "[{name: a, check: {command: [sh, -c, 'ulimit -Sn >limit']}}, {name: b, check: {command: none-such}}]";
    fixture.write("limit.yaml", &format!("join: ['{}']\nservices: {services}", fixture.node.url));
    let _node = fixture.spawn("ulimit -Sn 200; exec rumormill run --listen 127.0.0.1:0 --config limit.yaml");
    fixture.wait_for_text("limit", "\n");
    assert_eq!(fixture.read("limit"), "200\n");
    until("the failure to start", || {
        fixture.run("rumormill service list").contains("cannot start 'none-such'").then_some(())
    });
}

#[test]
#[cfg(target_os = "linux")]
fn check_does_not_wait_for_a_daemon_that_keeps_its_output_open() {
    let check = "{command: [sh, -c, 'mkfifo started; setsid sh -c \"echo $$ >started; exec tail -f /dev/null --pid=$PPID\" & cat started'], timeout_ms: 60000}";
    let fixture = Fixture::new("children-pipes", &format!("services: [{{name: a, check: {check}}}]"));
    until("the check to pass", || {
        fixture.run("rumormill service list").contains("exit status: 0").then_some(())
    });
}

#[test]
fn long_running_clients_survive_sighup_and_exit_cleanly_on_sigterm() {
    let fixture = Fixture::new("children-signals", "");
    fixture.run("rumormill set a 1");
    for command in ["watch", "watch --exec echo run", "owners job --watch"] {
        fixture.write("out", "");
        let process = fixture.spawn(&format!("exec rumormill {command}"));
        until("the first line", || {
            fixture.run("rumormill incr n >/dev/null; cat out").contains('\n').then_some(())
        });
        signal(Signal::HUP, process.0.0.id());
        process.stop();
    }
}

/// Killing `script` closes the terminal that it provides.
#[test]
#[cfg(target_os = "linux")]
fn closing_the_terminal_stops_a_client() {
    let fixture = Fixture::new("children-hangup", "");
    fixture.write("t", "text");
    let mut script =
        fixture.spawn("exec script -qec 'echo $$ >pids; exec rumormill render t file' /dev/null </dev/null");
    fixture.holds("file", "text");
    script.kill();
    wait_for_exit(&fixture);
}
