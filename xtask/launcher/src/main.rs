//! The program that `cargo xtask` starts. It passes every command on to the `xtask` package.
//!
//! This package compiles in seconds, so `cargo xtask demo` can serve the prebuilt dashboard while `xtask` and the node are still
//! being compiled. It is internal, and can change in any version.

#[path = "../../../node/src/bin/rumormill/os/browser.rs"]
mod browser;
#[path = "../../../crates/replica/src/http/content_type.rs"]
mod content_type;
mod os;
mod server;

use std::{
    env,
    ffi::OsString,
    io::{self, IsTerminal, Write, stdout},
    net::{Ipv4Addr, TcpListener},
    process::{Command, ExitCode, ExitStatus},
    sync::mpsc,
    thread,
    time::Duration,
};

/// A build that ends within this time needs no first page. Cargo takes about a second to find that nothing has changed.
const FIRST_PAGE_DELAY: Duration = Duration::from_secs(3);

/// The environment variable with which tests replace that delay, in seconds, so that they do not depend on the machine's load.
const TEST_DELAY: &str = "XTASK_FIRST_PAGE_DELAY_S";

fn main() -> ExitCode {
    let arguments: Vec<OsString> = env::args_os().skip(1).collect();
    match run(&arguments) {
        Ok(status) => {
            // A program that was killed by a signal has no exit code.
            let code = status.code().and_then(|code| u8::try_from(code).ok());
            code.map_or(ExitCode::FAILURE, ExitCode::from)
        }
        Err(error) => {
            eprintln!("error: failed to run cargo: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &[OsString]) -> io::Result<ExitStatus> {
    os::serve_if_requested();
    if let [command, demo_arguments @ ..] = arguments
        && command == "demo"
    {
        let status = build_demo(demo_arguments)?;
        if !status.success() {
            return Ok(status);
        }
    }
    os::exec(xtask().args(arguments))
}

/// Builds the demo's binary, and shows the first page if that is slow.
fn build_demo(arguments: &[OsString]) -> io::Result<ExitStatus> {
    let has = |flag: &str| arguments.iter().any(|argument| argument == flag);
    let mut build = xtask().arg("build-demo").spawn()?;
    if has("--help") || has("-h") || has("--manual") {
        return build.wait();
    }
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || sender.send(build.wait()));
    if let Ok(status) = receiver.recv_timeout(first_page_delay()) {
        return status;
    }
    // Like `rumormill demo`, open no browser for a script.
    let opens_browser = !has("--no-open") && stdout().is_terminal();
    if let Err(error) = show_first_page(opens_browser) {
        eprintln!("warning: failed to serve the dashboard: {error}; the real nodes are still being built");
    }
    receiver.recv().expect("the thread sends the result of the build")
}

fn first_page_delay() -> Duration {
    let seconds = env::var(TEST_DELAY).ok().and_then(|text| text.parse().ok());
    seconds.map_or(FIRST_PAGE_DELAY, Duration::from_secs)
}

fn show_first_page(opens_browser: bool) -> io::Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let url = format!("http://{}/?building", listener.local_addr()?);
    os::serve_until_exit(listener)?;
    print_line("Real nodes are being built, which takes a few minutes the first time.");
    print_line(&format!("Until they start, you can run a cluster in the browser: {url}"));
    if opens_browser && !browser::open_in_browser(&url) {
        print_line("Failed to start a browser. Open the link manually.");
    }
    Ok(())
}

/// Prints a line. Unlike `println!`, this does not panic if the reader of a pipe has exited.
fn print_line(line: &str) {
    let _ = writeln!(stdout(), "{line}");
}

/// Returns the command that compiles and runs `xtask`.
fn xtask() -> Command {
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.args(["run", "--quiet", "--profile=xtask", "--package=xtask", "--"]);
    command
}
