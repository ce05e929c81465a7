//! The fonts that `tests/e2e/fonts.conf` selects for the browser tests. Browsers use fontconfig only on Linux.

use crate::finish;
use anyhow::{Result, ensure};
use std::path::Path;

/// The browser's fontconfig file.
const CONFIGURATION: &str = include_str!("../../../tests/e2e/fonts.conf");

/// Returns the Debian packages to install if a font is missing.
pub(super) fn missing_packages() -> &'static [&'static str] {
    // Since Debian 13, the monospace fonts are in a separate package, which this package installs
    // as a dependency.
    if missing_files().is_empty() { &[] } else { &["fonts-dejavu-core"] }
}

/// Fails if a font is missing.
pub(super) fn check() -> Result<()> {
    let missing = missing_files();
    ensure!(
        missing.is_empty(),
        "the browser tests need the fonts {} in /usr/share/fonts; install the DejaVu fonts \
         (Debian and Ubuntu: `apt install fonts-dejavu-core`)",
        missing.join(", ")
    );
    Ok(())
}

fn missing_files() -> Vec<&'static str> {
    if !cfg!(target_os = "linux") {
        return Vec::new();
    }
    let directories = config_parts_between("<dir>", "</dir>").map(Path::new);
    let installed: Vec<_> = directories.filter_map(|path| finish::all_files(path).ok()).flatten().collect();
    config_parts_between("<glob>*/", "</glob>")
        .filter(|name| !installed.iter().any(|path| path.ends_with(name)))
        .collect()
}

/// Returns each part of the configuration that is enclosed by `start` and `end`.
fn config_parts_between(start: &'static str, end: &'static str) -> impl Iterator<Item = &'static str> {
    CONFIGURATION.split(start).skip(1).filter_map(move |rest| Some(rest.split_once(end)?.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_and_fonts_are_read_from_the_configuration() {
        assert_eq!(config_parts_between("<dir>", "</dir>").next(), Some("/usr/share/fonts"));
        assert_eq!(config_parts_between("<glob>*/", "</glob>").next(), Some("DejaVuSans.ttf"));
    }
}
