//! Locates the system's browser and WebDriver server. Neither is downloaded.

use crate::process;
use anyhow::{Context, Result};
use std::{
    env,
    ffi::OsStr,
    path::{Path, PathBuf},
};

/// A browser and the WebDriver server of the same version.
#[derive(Debug)]
pub(crate) struct Browser {
    /// The path of the WebDriver server.
    pub(crate) driver: PathBuf,
    /// The path of the browser. With `None`, the driver searches the platform's standard locations.
    pub(crate) program: Option<PathBuf>,
}

/// Browsers in order of preference. Debian's `chromium` is first because its version always matches Debian's
/// driver.
const PROGRAMS: [&str; 4] = ["chromium", "google-chrome", "google-chrome-stable", "chromium-browser"];

/// The name of Firefox ESR's program and of its Debian package.
pub(super) const FIREFOX: &str = "firefox-esr";

/// Returns the Debian packages that provide the missing programs.
pub(super) fn missing_packages(path: &OsStr) -> Vec<&'static str> {
    let mut packages = Vec::new();
    if driver(path).is_none() {
        packages.push("chromium-driver");
    }
    if program(path).is_none() {
        packages.push("chromium");
    }
    packages
}

/// Locates the browser. The error says what to install.
pub(super) fn find(path: &OsStr) -> Result<Browser> {
    let driver = driver(path).context(
        "the browser tests need Chromium or Chrome and its driver: install them so that `chromedriver` is on PATH \
         (Debian: `apt install chromium chromium-driver`)",
    )?;
    Ok(Browser { driver, program: program(path) })
}

/// Locates Firefox ESR. The error says what to install.
pub(super) fn firefox(path: &OsStr) -> Result<PathBuf> {
    process::find(FIREFOX, Some(path))
        .context("this test needs `firefox-esr` on PATH (Debian: `apt install firefox-esr`)")
}

fn driver(path: &OsStr) -> Option<PathBuf> {
    process::find("chromedriver", Some(path)).or_else(|| {
        // GitHub's hosted runners set this variable to the driver's directory.
        process::find("chromedriver", env::var_os("CHROMEWEBDRIVER").as_deref())
    })
}

fn program(path: &OsStr) -> Option<PathBuf> {
    let on_path = PROGRAMS.iter().find_map(|name| process::find(name, Some(path)));
    let mac = Path::new("/Applications/Google Chrome.app/Contents/MacOS/Google Chrome");
    on_path.or_else(|| mac.is_file().then(|| mac.to_owned()))
}
