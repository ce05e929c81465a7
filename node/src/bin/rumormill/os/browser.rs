//! Starts the user's browser. `xtask/launcher` compiles this file too, so it uses only `std`.

use std::process::{Command, Stdio};

/// Opens `url` in the default browser. Returns `false` if the system's launcher cannot be started.
pub(crate) fn open_in_browser(url: &str) -> bool {
    let (program, arguments): (&str, &[&str]) = match std::env::consts::OS {
        "macos" => ("open", &[]),
        "windows" => ("cmd", &["/C", "start"]),
        _ => ("xdg-open", &[]),
    };
    let mut command = Command::new(program);
    command.args(arguments).arg(url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().is_ok()
}
