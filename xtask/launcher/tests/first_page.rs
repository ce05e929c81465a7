//! Runs the launcher with a script in place of cargo, so that each test decides when the build and the demo end.
#![cfg(unix)]

use rustix::process::{Pid, Signal, kill_process_group};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use std::{
    env,
    fs::{self, File},
    io::{self, Read, Write},
    net::TcpStream,
    os::{
        fd::OwnedFd,
        unix::{fs::symlink, process::CommandExt},
    },
    path::Path,
    process::{Child, Command, ExitStatus},
    thread,
    time::{Duration, Instant},
};
use tempfile::TempDir;

const LAUNCHER: &str = env!("CARGO_BIN_EXE_xtask-launcher");

const TIME_LIMIT: Duration = Duration::from_secs(60);

/// A run of `cargo xtask` in a directory of its own. Its processes are killed on drop.
struct Run {
    directory: TempDir,
    launcher: Child,
}

impl Run {
    /// Starts a command whose output goes to a terminal, as a user's does.
    fn start(arguments: &str) -> Self {
        let directory = create_directory();
        let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
        grantpt(&terminal).unwrap();
        unlockpt(&terminal).unwrap();
        let device = ptsname(&terminal, Vec::new()).unwrap().into_string().unwrap();
        let output = File::options().write(true).open(device).unwrap();
        let mut log = File::create(directory.path().join("output")).unwrap();
        thread::spawn(move || io::copy(&mut File::from(terminal), &mut log));
        Self::spawn(Command::new(LAUNCHER), directory, arguments, output)
    }

    /// Starts a command whose output goes to a file, and for which a build is slow after `delay_s`.
    fn start_without_terminal(arguments: &str, delay_s: u32) -> Self {
        let directory = create_directory();
        let output = File::create(directory.path().join("output")).unwrap();
        let mut command = Command::new(LAUNCHER);
        command.env("XTASK_FIRST_PAGE_DELAY_S", delay_s.to_string());
        Self::spawn(command, directory, arguments, output)
    }

    fn spawn(mut command: Command, directory: TempDir, arguments: &str, output: File) -> Self {
        command.args(arguments.split(' ')).current_dir(&directory).process_group(0);
        command.env("CARGO", directory.path().join("cargo"));
        command.env("PATH", format!("{}:{}", directory.path().display(), env::var("PATH").unwrap()));
        command.stderr(output.try_clone().unwrap()).stdout(output);
        Self { launcher: command.spawn().unwrap(), directory }
    }

    /// Lets a command of `xtask` exit with this status.
    fn end(&self, command: &str, status: u8) {
        fs::write(self.directory.path().join(format!("{command}.status")), status.to_string()).unwrap();
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.directory.path().join(file)).unwrap_or_default()
    }

    fn wait_for_text(&self, file: &str, text: &str) {
        until(&format!("{text:?} in {file}"), || self.read(file).contains(text).then_some(()));
    }

    /// Waits for the link to the first page, and returns its host and port.
    fn page_address(&self) -> String {
        until("the link", || {
            let output = self.read("output");
            let (_, link) = output.split_once("http://")?;
            let (address, _) = link.split_once("/?building")?;
            Some(address.to_owned())
        })
    }

    fn wait(&mut self) -> ExitStatus {
        until("the end of the command", || self.launcher.try_wait().unwrap())
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        // This fails if all processes have exited.
        let _ = kill_process_group(Pid::from_child(&self.launcher), Signal::KILL);
        let _ = self.launcher.wait();
    }
}

fn create_directory() -> TempDir {
    let directory = TempDir::new().unwrap();
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/imitation.sh");
    for program in ["cargo", "xdg-open", "open"] {
        symlink(&script, directory.path().join(program)).unwrap();
    }
    directory
}

fn until<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(value) = poll() {
            return value;
        }
        assert!(started.elapsed() < TIME_LIMIT, "timed out waiting for {what}");
        thread::sleep(Duration::from_millis(20));
    }
}

fn request(address: &str, method_and_target: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "{method_and_target} HTTP/1.1\r\nhost: {address}\r\n\r\n").unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    String::from_utf8_lossy(&response).into_owned()
}

fn wait_until_closed(address: &str) {
    until("the end of the server", || TcpStream::connect(address).err());
}

#[test]
fn page_is_served_from_a_slow_build_until_the_demo_ends() {
    let mut run = Run::start("demo --nodes 3");
    let address = run.page_address();
    assert!(address.starts_with("127.0.0.1:"), "{address}");
    assert!(run.read("output").contains("Real nodes are being built"));
    run.wait_for_text("opened", &format!("http://{address}/?building\n"));
    assert!(request(&address, "GET /?building").contains("<title>Rumormill</title>"));
    assert_eq!(run.read("commands"), "build-demo\n");

    run.end("build-demo", 0);
    run.wait_for_text("commands", "demo --nodes 3\n");
    // The demo has replaced the launcher, so it receives the user's signals.
    assert_eq!(run.read("demo.pid").trim(), run.launcher.id().to_string());
    assert!(request(&address, "GET /").starts_with("HTTP/1.1 200"));

    run.end("demo", 0);
    assert!(run.wait().success());
    wait_until_closed(&address);
}

#[test]
fn server_has_only_the_files_of_the_dashboard() {
    let run = Run::start("demo");
    let address = run.page_address();
    let _idle_connection = TcpStream::connect(&address).unwrap();
    for (name, _) in rumormill_page::FILES {
        let response = request(&address, &format!("GET /{}", name.trim_end_matches(".br")));
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        assert!(head.starts_with("HTTP/1.1 200"), "{name}: {head}");
        assert!(!head.contains("octet-stream"), "{name}: {head}");
        assert_eq!(head.contains("application/wasm"), body.starts_with("\0asm"), "{name}");
    }
    for target in
        ["/commands", "/../Cargo.toml", "/../made-from", "//etc/hostname", "/api/v1/keys", "index.html", ""]
    {
        assert!(request(&address, &format!("GET {target}")).starts_with("HTTP/1.1 404"), "{target}");
    }
    assert!(request(&address, "PUT /index.html").starts_with("HTTP/1.1 501"));
    assert!(request(&address, "HEAD /").ends_with("connection: close\r\n\r\n"));
}

#[test]
fn failed_build_ends_the_command_and_the_server() {
    let mut run = Run::start("demo");
    let address = run.page_address();
    run.end("build-demo", 101);
    assert_eq!(run.wait().code(), Some(101));
    run.wait_for_text("output", "error: build-demo failed");
    assert_eq!(run.read("commands"), "build-demo\n");
    wait_until_closed(&address);
}

#[test]
fn server_ends_if_only_the_command_is_killed() {
    let mut run = Run::start("demo");
    let address = run.page_address();
    run.launcher.kill().unwrap();
    wait_until_closed(&address);
}

#[test]
fn no_browser_opens_with_no_open_or_without_a_terminal() {
    for mut run in [Run::start("demo --no-open"), Run::start_without_terminal("demo", 0)] {
        assert!(request(&run.page_address(), "GET /").starts_with("HTTP/1.1 200"));
        run.end("build-demo", 0);
        run.end("demo", 0);
        assert!(run.wait().success());
        assert_eq!(run.read("opened"), "");
    }
}

#[test]
fn closed_output_does_not_stop_the_command() {
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    let mut command = Command::new(LAUNCHER);
    command.env("XTASK_FIRST_PAGE_DELAY_S", "0");
    let mut run = Run::spawn(command, create_directory(), "demo", OwnedFd::from(writer).into());
    run.wait_for_text("commands", "build-demo\n");
    run.end("build-demo", 0);
    run.end("demo", 0);
    assert!(run.wait().success());
}

#[test]
fn fast_build_starts_the_demo_immediately_and_shows_no_page() {
    let mut run = Run::start_without_terminal("demo", 3_600);
    run.end("build-demo", 0);
    run.end("demo", 0);
    assert!(run.wait().success());
    assert_eq!(run.read("commands"), "build-demo\ndemo\n");
    assert_eq!(run.read("output"), "");
}

#[test]
fn help_and_manual_demo_show_no_page() {
    for flag in ["--help", "-h", "--manual"] {
        let run = Run::start_without_terminal(&format!("demo {flag}"), 0);
        run.wait_for_text("commands", "build-demo\n");
        run.end("build-demo", 0);
        run.wait_for_text("commands", &format!("demo {flag}\n"));
        assert_eq!(run.read("output"), "", "{flag}");
    }
}

#[test]
fn other_commands_are_passed_on_with_their_exit_status() {
    let mut run = Run::start("test demo");
    run.end("test", 2);
    assert_eq!(run.wait().code(), Some(2));
    assert_eq!(run.read("commands"), "test demo\n");
}
