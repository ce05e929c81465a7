//! Helpers that run the binary, start nodes and send signals. The tests in `e2e/tests/system` include this file.

use super::{LIMIT, program};
use rumormill_node::builder::DEFAULT_CLUSTER;
use rumormill_node::client::Client;
use rumormill_node::trust::file;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::thread;
use std::time::{Duration, Instant};

pub(crate) fn rumormill(arguments: &[&str]) -> Command {
    let mut command = Command::new(program());
    command.args(arguments).env_remove("RUST_LOG").stdin(Stdio::null());
    command.env("XDG_CONFIG_HOME", home());
    command
}

/// Returns a configuration directory that contains a cluster key, as after `rumormill keygen`. Most tests
/// therefore run nodes with authentication enabled.
pub(crate) fn home() -> &'static Path {
    static HOME: LazyLock<PathBuf> = LazyLock::new(|| {
        let home = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("home");
        file::read_or_create(&home.join("rumormill").join("key")).expect("create cluster key");
        home
    });
    &HOME
}

/// Returns a command that runs the binary with a limit of `most` open files.
pub(crate) fn with_files(most: u32) -> Command {
    let mut command = Command::new("sh");
    let limited = format!("ulimit -n {most} && exec \"$@\"");
    command.args(["-c", &limited, "sh"]).arg(program());
    command
}

/// Sends a raw HTTP request. Returns the start of the status line, such as `HTTP/1.1 200`, and the open
/// connection.
pub(crate) fn begun(node: &Process, request: &str) -> (String, TcpStream) {
    let mut stream = TcpStream::connect(node.listen()).expect("connect");
    stream.write_all(request.as_bytes()).expect("write input");
    let mut status = [0; 12];
    stream.read_exact(&mut status).expect("read status line");
    (text(&status), stream)
}

/// Runs the binary to completion.
pub(crate) fn output(arguments: &[&str]) -> Output {
    rumormill(arguments).output().expect("run rumormill")
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).expect("UTF-8")
}

/// Asserts that the command succeeds and returns its stdout.
#[track_caller]
pub(crate) fn succeeds(arguments: &[&str]) -> String {
    let Output { status, stdout, stderr } = output(arguments);
    assert!(status.success(), "{arguments:?}: {}", text(&stderr));
    text(&stdout)
}

/// Asserts that the command succeeds and prints exactly one line of JSON, and returns the parsed value.
#[track_caller]
pub(crate) fn value(arguments: &[&str]) -> Value {
    let printed = succeeds(arguments);
    assert_eq!(printed.lines().count(), 1, "{printed}");
    serde_json::from_str(&printed).unwrap_or_else(|error| panic!("{error}: {printed}"))
}

/// Asserts that the command exits with `code`, prints all of `parts` to stderr and prints nothing to stdout.
#[track_caller]
pub(crate) fn fails(arguments: &[&str], code: i32, parts: &[&str]) {
    let Output { status, stdout, stderr } = output(arguments);
    let stderr_text = text(&stderr);
    assert_eq!(status.code(), Some(code), "{arguments:?}: {stderr_text}");
    assert_eq!(text(&stdout), "", "{arguments:?}");
    for part in parts {
        assert!(stderr_text.contains(part), "{arguments:?} stderr does not contain {part}: {stderr_text}");
    }
}

#[track_caller]
pub(crate) fn until<T>(what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + LIMIT;
    loop {
        if let Some(result) = condition() {
            return result;
        }
        assert!(Instant::now() < end, "timed out waiting for {what}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// A child process that is killed when dropped.
pub(crate) struct Running(pub(crate) Child);

impl Running {
    /// Kills the process, but not its children, and waits for it to exit.
    pub(crate) fn kill(&mut self) {
        self.0.kill().expect("kill process");
        self.0.wait().expect("wait for exit");
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A `rumormill run` child process.
pub(crate) struct Process {
    pub(crate) running: Running,
    pub(crate) url: String,
    log: Arc<Mutex<String>>,
}

impl Process {
    pub(crate) fn start(name: &str, listen: &str, further: &[&str]) -> Self {
        Self::start_by(rumormill(&[]), name, listen, further)
    }

    /// Starts a node with the data directory `data`.
    pub(crate) fn start_with_data(name: &str, listen: &str, data: &Path, further: &[&str]) -> Self {
        let data = data.display().to_string();
        Self::start(name, listen, &[&["--data-dir", &data][..], further].concat())
    }

    /// Starts a node with `command`, which must accept the binary's arguments.
    pub(crate) fn start_by(mut command: Command, name: &str, listen: &str, further: &[&str]) -> Self {
        let mut arguments = vec!["run", "--name", name, "--listen", listen, "--log-format", "json"];
        arguments.extend(["--interval-ms", "100", "--probe-ms", "300"]);
        arguments.extend(further);
        command.args(arguments).stderr(Stdio::piped());
        let mut child = command.spawn().expect("run rumormill");
        let mut log = BufReader::new(child.stderr.take().expect("piped")).lines();
        let started = log.find_map(|line| {
            let line: Value = serde_json::from_str(&line.expect("the log is text")).expect("the log is JSON");
            (line["message"] == "started").then(|| line["url"].as_str().map(str::to_owned)).flatten()
        });
        // Keep draining stderr so that the pipe does not fill up.
        let kept = Arc::new(Mutex::new(String::new()));
        let rest = kept.clone();
        thread::spawn(move || {
            for line in log.map_while(Result::ok) {
                rest.lock().expect("log mutex is not poisoned").push_str(&line);
            }
        });
        Self { running: Running(child), url: started.expect("the node starts"), log: kept }
    }

    /// Returns `Some` if the node has logged `part` since startup.
    pub(crate) fn logged(&self, part: &str) -> Option<()> {
        (self.times_logged(part) > 0).then_some(())
    }

    /// Returns the number of times that the node has logged `part` since startup.
    pub(crate) fn times_logged(&self, part: &str) -> usize {
        self.log.lock().expect("log mutex is not poisoned").matches(part).count()
    }

    pub(crate) fn listen(&self) -> &str {
        self.url.trim_start_matches("http://")
    }

    pub(crate) fn request(&self, arguments: &[&str]) -> Value {
        value(&[arguments, &["--json", "--url", &self.url]].concat())
    }

    pub(crate) fn member(&self, name: &str) -> Option<String> {
        let members = self.request(&["members"])["members"].as_array().cloned().expect("a list");
        let member = members.into_iter().find(|member| member["id"] == name)?;
        member["status"].as_str().map(str::to_owned)
    }

    pub(crate) fn holds(&self, name: &str, status: &str) {
        until(&format!("{name} to be {status}"), || {
            (self.member(name).as_deref() == Some(status)).then_some(())
        });
    }
}

/// Finds `count` consecutive free ports and returns the address of the first.
///
/// The ports are below the ephemeral range (from 32768 on Linux and 49152 elsewhere), where an outgoing
/// connection could take one at any time.
pub(crate) fn free_ports(count: u16) -> String {
    const LEAST: u32 = 20_000;
    const MOST: u32 = 32_000;
    let bind = |port: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    // Give concurrent tests different starting points, both within a process and across processes.
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let start = std::process::id().wrapping_mul(97) % (MOST - LEAST) + TAKEN.fetch_add(32, Ordering::Relaxed);
    let mut firsts = (0..MOST - LEAST).step_by(count.into()).map(|at| LEAST + (start + at) % (MOST - LEAST));
    let first = firsts.find_map(|first| {
        let first = u16::try_from(first).ok()?;
        (first..first.checked_add(count)?).map(bind).collect::<Result<Vec<_>, _>>().is_ok().then_some(first)
    });
    format!("127.0.0.1:{}", first.expect("consecutive free ports"))
}

pub(crate) fn terminate(child: &Child) {
    signal(Signal::TERM, child.id());
}

pub(crate) fn kill(process: u32) {
    signal(Signal::KILL, process);
}

pub(crate) fn signal(signal: Signal, process: u32) {
    let pid = Pid::from_raw(process.cast_signed()).expect("a process ID");
    kill_process(pid, signal).expect("send the signal");
}

/// Returns a path for a data directory, removing any data from an earlier run.
pub(crate) fn data_directory(name: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("disk").join(name);
    let _ = std::fs::remove_dir_all(&path);
    path
}

pub(crate) fn client(url: &str) -> Client {
    let keys = file::read_or_create(&home().join("rumormill").join("key")).expect("the key file exists");
    Client::new(url).expect("a node's URL").with_keys(&keys, DEFAULT_CLUSTER)
}
