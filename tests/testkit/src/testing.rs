//! Runs the binary under test. These functions panic on failure, and start nodes with short intervals. All
//! commands and nodes belong to the cluster of the current test; see [`crate::cluster`].

use crate::binary::Binary;
use crate::cluster::{cluster_name, set_cluster};
use crate::ports::{consecutive_ports, loopback};
use crate::wait::wait_at_most;
use serde_json::Value;
use std::collections::BTreeMap;
use std::env;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

pub use crate::child::Running;
pub use crate::node::Process;
pub use crate::os::{CONFIG_HOME, kill};
#[cfg(unix)]
pub use crate::os::{signal, terminate};

/// Time limit for a condition. It is generous because the machine may be compiling at the same time.
pub const LIMIT: Duration = Duration::from_secs(30);

static BINARY: LazyLock<Binary> = LazyLock::new(|| {
    let home = target_directory().join("tmp").join("home");
    let binary = Binary::new(&program(), &home).expect("the binary has been built");
    // This fails if an earlier or concurrent run has created the key.
    let result = binary.run("keygen");
    assert!(home.join("rumormill").join("key").exists(), "{result:?}");
    binary
});

/// Returns `true` if `RUMORMILL_NIGHTLY` is 1. Endurance tests then run at their full size.
pub fn is_nightly() -> bool {
    env::var_os("RUMORMILL_NIGHTLY").is_some_and(|value| value == "1")
}

/// Returns the path of the binary under test: the one that cargo names, `E2E_BIN`, or the one with the test's profile.
pub fn program() -> PathBuf {
    for variable in ["CARGO_BIN_EXE_rumormill", "E2E_BIN"] {
        if let Some(path) = env::var_os(variable) {
            return path.into();
        }
    }
    profile_directory().join("rumormill").with_extension(env::consts::EXE_EXTENSION)
}

/// Returns cargo's target directory.
pub fn target_directory() -> PathBuf {
    profile_directory().parent().expect("the profile is in the target directory").to_owned()
}

fn profile_directory() -> PathBuf {
    let test = env::current_exe().expect("the test program has a path");
    test.ancestors().nth(5).expect("cargo puts tests in target/PROFILE/build/PACKAGE/HASH/out").to_owned()
}

/// Returns a command that runs the binary with the cluster key in [`home`].
pub fn rumormill(arguments: &[&str]) -> Command {
    let mut command = configure(Command::new(BINARY.path()));
    command.args(arguments);
    command
}

fn configure(mut command: Command) -> Command {
    set_cluster(&mut command);
    BINARY.configure(command)
}

/// Returns a token with the role `write` for the current test's cluster. Only the first call runs the binary.
pub fn write_token() -> String {
    static TOKENS: Mutex<BTreeMap<&str, String>> = Mutex::new(BTreeMap::new());
    let mut tokens = TOKENS.lock().unwrap_or_else(PoisonError::into_inner);
    let create = || succeeds(&["token", "--role", "write"]).trim().to_owned();
    tokens.entry(cluster_name()).or_insert_with(create).clone()
}

/// Returns a configuration directory that contains a cluster key, as after `rumormill keygen`. Most tests
/// therefore run nodes with authentication enabled.
pub fn home() -> &'static Path {
    BINARY.home()
}

/// Returns a POSIX shell without arguments. It has the binary first on its `PATH`, and the cluster key in [`home`].
#[cfg(unix)]
pub fn shell_command() -> Command {
    let directory = BINARY.path().parent().expect("the binary is in a directory").display();
    let inherited = env::var("PATH").expect("PATH is set");
    let mut command = configure(Command::new("sh"));
    command.env("PATH", format!("{directory}:{inherited}:/usr/sbin"));
    command
}

/// Returns a command that runs the binary with this limit of open files.
#[cfg(unix)]
pub fn with_files(limit: u32) -> Command {
    let mut command = configure(Command::new("sh"));
    let script = format!("ulimit -n {limit} && exec \"$@\"");
    command.args(["-c", &script, "sh"]).arg(program());
    command
}

/// Sends a raw HTTP request. Returns the start of the status line, such as `HTTP/1.1 200`, and the open
/// connection.
pub fn begun(node: &Process, request: &str) -> (String, TcpStream) {
    let mut stream = TcpStream::connect(node.listen()).expect("connect");
    stream.write_all(request.as_bytes()).expect("write input");
    let mut status = [0; 12];
    stream.read_exact(&mut status).expect("read status line");
    (text(&status), stream)
}

/// Runs the binary to completion.
pub fn output(arguments: &[&str]) -> Output {
    rumormill(arguments).output().expect("run rumormill")
}

/// Converts output that must be UTF-8.
pub fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).expect("UTF-8")
}

/// Asserts that the command succeeds and returns its stdout.
#[track_caller]
pub fn succeeds(arguments: &[&str]) -> String {
    let Output { status, stdout, stderr } = output(arguments);
    assert!(status.success(), "{arguments:?}: {}", text(&stderr));
    text(&stdout)
}

/// Asserts that the command succeeds and prints exactly one line of JSON, and returns the parsed value.
#[track_caller]
pub fn value(arguments: &[&str]) -> Value {
    let printed = succeeds(arguments);
    assert_eq!(printed.lines().count(), 1, "{printed}");
    serde_json::from_str(&printed).unwrap_or_else(|error| panic!("{error}: {printed}"))
}

/// Asserts that the command exits with `code`, prints all of `parts` to stderr and prints nothing to stdout.
#[track_caller]
pub fn fails(arguments: &[&str], code: i32, parts: &[&str]) {
    let Output { status, stdout, stderr } = output(arguments);
    let stderr_text = text(&stderr);
    assert_eq!(status.code(), Some(code), "{arguments:?}: {stderr_text}");
    assert_eq!(text(&stdout), "", "{arguments:?}");
    for part in parts {
        assert!(stderr_text.contains(part), "{arguments:?} stderr does not contain {part}: {stderr_text}");
    }
}

/// Polls `condition` for at most [`LIMIT`], and returns its first value.
#[track_caller]
pub fn until<T>(what: &str, condition: impl FnMut() -> Option<T>) -> T {
    until_within(LIMIT, what, condition)
}

/// Like [`until`], with another time limit.
#[track_caller]
pub fn until_within<T>(limit: Duration, what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    let mut value = None;
    let result = wait_at_most(limit, what, || {
        value = condition();
        Ok(value.is_some())
    });
    if let Err(error) = result {
        panic!("{error}");
    }
    value.expect("the wait ends with a value")
}

impl Process {
    /// Starts a node with the cluster key in [`home`].
    pub fn start(name: &str, listen: &str, flags: &[&str]) -> Self {
        Self::start_by(rumormill(&[]), name, listen, flags)
    }

    /// Starts a node with the data directory `data`.
    pub fn start_with_data(name: &str, listen: &str, data: &Path, flags: &[&str]) -> Self {
        let data = data.display().to_string();
        Self::start(name, listen, &[&["--data-dir", &data][..], flags].concat())
    }

    /// Starts a node with `command`, which must accept the binary's arguments.
    pub fn start_by(mut command: Command, name: &str, listen: &str, flags: &[&str]) -> Self {
        set_cluster(&mut command);
        command.args(["run", "--name", name, "--listen", listen, "--log-format", "json"]);
        command.args(["--interval-ms", "100", "--probe-ms", "300"]);
        Self::spawn_and_read_url(command.args(flags)).expect("the node starts")
    }

    /// Returns `Some` if the node has logged `part` since startup.
    pub fn logged(&self, part: &str) -> Option<()> {
        (self.times_logged(part) > 0).then_some(())
    }

    /// Returns the number of times that the node has logged `part` since startup.
    pub fn times_logged(&self, part: &str) -> usize {
        self.log().matches(part).count()
    }

    /// Runs a client command with `--json` against this node, and returns its output.
    pub fn request(&self, arguments: &[&str]) -> Value {
        value(&[arguments, &["--json", "--url", &self.url]].concat())
    }

    /// Returns the status of a member, if this node lists it.
    pub fn member(&self, name: &str) -> Option<String> {
        let members = self.request(&["members"])["members"].as_array().cloned().expect("a list");
        let member = members.into_iter().find(|member| member["id"] == name)?;
        member["status"].as_str().map(str::to_owned)
    }

    /// Waits until this node lists a member with this status.
    pub fn holds(&self, name: &str, status: &str) {
        until(&format!("{name} to be {status}"), || {
            (self.member(name).as_deref() == Some(status)).then_some(())
        });
    }
}

/// Finds `count` consecutive free ports and returns the address of the first.
pub fn free_ports(count: u16) -> String {
    loopback(consecutive_ports(count))
}

/// Returns a path for a data directory, removing any data from an earlier run.
pub fn data_directory(name: &str) -> PathBuf {
    let path = target_directory().join("tmp").join("disk").join(name);
    let _ = std::fs::remove_dir_all(&path);
    path
}
