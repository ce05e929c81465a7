//! The fonts that the fontconfig files in `tests/e2e` select. Browsers use fontconfig only on Linux.

use crate::finish;
use anyhow::{Result, ensure};
use std::path::Path;

/// The fonts that one fontconfig file selects.
pub(super) struct Fonts {
    configuration: &'static str,
    /// The Debian package that installs them.
    package: &'static str,
}

/// The fonts of the browser tests. Since Debian 13, the monospace fonts are in a separate package, which this package
/// installs as a dependency.
pub(super) const TESTS: Fonts =
    Fonts { configuration: include_str!("../../../tests/e2e/fonts.conf"), package: "fonts-dejavu-core" };

/// The further fonts of the manual's screenshots.
pub(super) const MANUAL: Fonts =
    Fonts { configuration: include_str!("../../../tests/e2e/fonts-manual.conf"), package: "fonts-inter" };

impl Fonts {
    /// Returns the Debian package to install if a font is missing.
    pub(super) fn missing_package(&self) -> Option<&'static str> {
        if self.missing_files().is_empty() { None } else { Some(self.package) }
    }

    /// Fails if a font is missing.
    pub(super) fn check(&self) -> Result<()> {
        let missing = self.missing_files();
        ensure!(
            missing.is_empty(),
            "the browser needs the fonts {} in /usr/share/fonts; install them (Debian and Ubuntu: `apt install {}`)",
            missing.join(", "),
            self.package
        );
        Ok(())
    }

    fn missing_files(&self) -> Vec<&'static str> {
        if !cfg!(target_os = "linux") {
            return Vec::new();
        }
        // The other configuration includes that of the tests.
        let directories = TESTS.parts_between("<dir>", "</dir>").map(Path::new);
        let installed: Vec<_> =
            directories.filter_map(|path| finish::all_files(path).ok()).flatten().collect();
        self.parts_between("<glob>*/", "</glob>")
            .filter(|name| !installed.iter().any(|path| path.ends_with(name)))
            .collect()
    }

    /// Returns each part of the configuration that is enclosed by `start` and `end`.
    fn parts_between(&self, start: &'static str, end: &'static str) -> impl Iterator<Item = &'static str> {
        self.configuration.split(start).skip(1).filter_map(move |rest| Some(rest.split_once(end)?.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_and_fonts_are_read_from_the_configuration() {
        assert_eq!(TESTS.parts_between("<dir>", "</dir>").next(), Some("/usr/share/fonts"));
        assert_eq!(TESTS.parts_between("<glob>*/", "</glob>").next(), Some("DejaVuSans.ttf"));
        assert_eq!(MANUAL.parts_between("<glob>*/", "</glob>").next(), Some("Inter-Regular.otf"));
    }
}
