//! Locations of the programs and files that the tests use. Environment variables override the defaults.

use rumormill_testkit::testing::{rumormill, shell_command, target_directory};
use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

/// Returns a command for the `rumormill` binary: `E2E_BIN`, or the build with the test's profile. Its cluster key is
/// in cargo's target directory, not in the user's configuration.
pub fn node_binary() -> Command {
    rumormill(&[])
}

/// Returns a command that runs `line` in a POSIX shell, with the `rumormill` binary first on `PATH`.
pub(crate) fn shell(line: &str) -> Command {
    let mut command = shell_command();
    command.args(["-c", line]);
    command
}

/// Returns the directory of the web bundle: `E2E_DIST`, or `dist/` in the workspace root.
pub fn dist() -> PathBuf {
    from_env("E2E_DIST").unwrap_or_else(|| root().join("dist"))
}

/// Returns `true` if `E2E_QUICK_BUILD` is set, which means that the bundle is not optimised for size.
pub fn is_quick_build() -> bool {
    from_env("E2E_QUICK_BUILD").is_some()
}

/// Returns the directory for screenshots: `E2E_SCREENSHOTS`, or `screenshots/` in cargo's target directory.
pub fn screenshots() -> PathBuf {
    from_env("E2E_SCREENSHOTS").unwrap_or_else(|| target_directory().join("screenshots"))
}

/// Returns the path of axe-core: `E2E_AXE`, or where `cargo xtask test browser` installs it.
pub fn axe() -> PathBuf {
    let usual = || {
        target_directory().join("tools").join("axe").join("node_modules").join("axe-core").join("axe.min.js")
    };
    from_env("E2E_AXE").unwrap_or_else(usual)
}

/// Returns the WebDriver server: `E2E_DRIVER`, or `chromedriver` on `PATH`.
pub(crate) fn driver() -> PathBuf {
    from_env("E2E_DRIVER").unwrap_or_else(|| PathBuf::from("chromedriver"))
}

/// Returns `E2E_BROWSER`. If it is not set, the driver locates the browser.
pub(crate) fn browser() -> Option<PathBuf> {
    from_env("E2E_BROWSER")
}

/// Returns the name of the fontconfig file that selects the browser's fonts: `E2E_FONTS`, or `fonts.conf`.
pub(crate) fn fonts() -> PathBuf {
    from_env("E2E_FONTS").unwrap_or_else(|| PathBuf::from("fonts.conf"))
}

/// Returns the directory of the fontconfig files.
pub(crate) fn fonts_directory() -> PathBuf {
    root().join("tests").join("e2e")
}

fn from_env(name: &str) -> Option<PathBuf> {
    env::var_os(name).map(PathBuf::from)
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("the crate is inside the workspace")
}
