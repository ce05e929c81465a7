//! Runs `xtask build-demo` with a script in place of cargo.
#![cfg(target_os = "linux")]

use std::{
    io::{BufRead, BufReader, Read},
    path::Path,
    process::{Command, Stdio},
};

#[test]
fn build_ends_if_only_the_launcher_is_killed() {
    let mut launcher = Command::new("sh");
    // The second command keeps the shell from replacing itself with the first.
    launcher.args(["-c", "\"$0\" build-demo; exit", env!("CARGO_BIN_EXE_xtask")]);
    launcher.env("CARGO", Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/slow_cargo.sh"));
    let mut launcher = launcher.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut output = BufReader::new(launcher.stdout.take().unwrap());
    let mut first_line = String::new();
    output.read_line(&mut first_line).unwrap();
    launcher.kill().unwrap();
    launcher.wait().unwrap();
    assert_eq!(first_line, "started\n");

    let mut rest = String::new();
    output.read_to_string(&mut rest).unwrap();
    assert_eq!(rest, "", "the build has outlived the launcher");
}
