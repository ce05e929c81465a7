//! Builds the Debian package with cargo-deb. `[package.metadata.deb]` in `node/Cargo.toml` lists its files,
//! and this module generates those that are not in the repository.

use super::{
    archive::gzip,
    notices,
    release::{Release, VERSION, last_commit, read},
};
use crate::{
    process, programs,
    project::{PACKAGE_PROFILE, Project},
    tools,
};
use anyhow::{Context, Result};
use std::{collections::BTreeMap, fs, path::PathBuf};

/// The `Maintainer` field. The project has no e-mail address.
const MAINTAINER: &str = "Rumormill contributors";

/// Builds the package for each architecture.
pub(super) struct Packager {
    cargo_deb: PathBuf,
    /// The generated files that are the same for all architectures, by their paths in the staging directory.
    files: BTreeMap<String, Vec<u8>>,
}

impl Packager {
    /// Installs cargo-deb and generates the files. The manual pages and shell completions come from a host
    /// build of the binary.
    pub(super) fn new(project: &Project) -> Result<Self> {
        let cargo_deb = tools::cargo_deb(project)?;
        process::run(&mut programs::unoptimized_binary_command(project))?;
        let rumormill = |arguments: &[&str]| {
            let output = process::stdout_of(programs::binary_path(project), arguments);
            output.map(|text| text + "\n").with_context(|| format!("failed to run rumormill {arguments:?}"))
        };
        let source = |path| read(&project.root().join(path));
        let unit =
            source("deploy/rumormill.service")?.replace("/usr/local/bin/rumormill", "/usr/bin/rumormill");
        let mut files = BTreeMap::from([("rumormill.service".to_owned(), unit.into_bytes())]);
        for shell in ["bash", "zsh", "fish"] {
            files.insert(format!("completions.{shell}"), rumormill(&["completions", shell])?.into_bytes());
        }
        let mut compressed = vec![
            ("doc/changelog".to_owned(), changelog(&debian_version(VERSION), &last_commit(project, "%cD")?)),
            ("doc/CHANGELOG.md".to_owned(), source("CHANGELOG.md")?),
            ("doc/README.md".to_owned(), source("README.md")?),
        ];
        let pages = manual_pages(&["rumormill"], &|command| rumormill(&[&["man"], command].concat()))?;
        compressed.extend(pages.into_iter().map(|(name, page)| (format!("man/{name}.1"), page)));
        for (path, text) in compressed {
            files.insert(format!("{path}.gz"), gzip(text.as_bytes())?);
        }
        Ok(Self { cargo_deb, files })
    }

    /// Packages the compiled binary for `target`, whose Debian name is `architecture`.
    pub(super) fn pack(
        &self,
        release: &Release,
        target: &str,
        architecture: &str,
        notices: &str,
    ) -> Result<()> {
        // cargo-deb maps the prefix `target/release/` of an asset to the build directory.
        let staging = release.build_directory(target).join("deb");
        if staging.exists() {
            fs::remove_dir_all(&staging)?;
        }
        let notices_path = format!("doc/{}.gz", notices::FILE);
        let notices = gzip(notices.as_bytes())?;
        for (path, content) in self.files.iter().chain([(&notices_path, &notices)]) {
            let path = staging.join(path);
            fs::create_dir_all(path.parent().expect("the path has a parent"))?;
            fs::write(path, content)?;
        }
        let mut command = release.command(&self.cargo_deb);
        command.args(["--package", "rumormill-node", "--target", target, "--locked", "--no-build"]);
        command.args(["--profile", PACKAGE_PROFILE]);
        // The built-in compressor is Zopfli, which is slow and saves only about 2 %.
        command.args(["--no-strip", "--compress-type", "gz", "--compress-system"]);
        command.args(["--maintainer", MAINTAINER, "--deb-version", &debian_version(VERSION)]);
        // The file name has the Cargo version, because GitHub renames release assets that contain `~`.
        command.arg("--output").arg(release.out.join(format!("rumormill_{VERSION}_{architecture}.deb")));
        process::run_step(&format!("building the Debian package for {architecture}"), &mut command)
    }
}

/// Converts a Cargo version to a Debian version. Debian sorts `~` before the end of a version, so a
/// pre-release precedes its release.
fn debian_version(version: &str) -> String {
    version.replace('-', "~")
}

/// Returns a changelog in Debian's format. `date` is in the format of RFC 2822.
fn changelog(version: &str, date: &str) -> String {
    format!(
        "rumormill ({version}) unstable; urgency=medium\n\n  \
         * See CHANGELOG.md.gz in this directory for the changes in each release.\n\n \
         -- {MAINTAINER} <>  {date}\n"
    )
}

/// Returns the name and content of the manual page of `command`, and of every page that it refers to.
/// `render` returns the page for a command, given without the program name.
fn manual_pages(
    command: &[&str],
    render: &dyn Fn(&[&str]) -> Result<String>,
) -> Result<Vec<(String, String)>> {
    let name = command.join("-");
    let page = render(&command[1..])?;
    let mut kept = Vec::new();
    let mut pages = Vec::new();
    // Each subcommand is a tagged paragraph that starts with a reference such as `rumormill\-run(1)`.
    for paragraph in page.split_inclusive('\n').collect::<Vec<_>>().chunk_by(|_, next| !is_break(next)) {
        let tag = paragraph.get(1).map(|line| line.trim_end().replace("\\-", "-")).unwrap_or_default();
        match tag.strip_prefix(&format!("{name}-")).and_then(|rest| rest.strip_suffix("(1)")) {
            // `help` has an empty page for every other command, so it is omitted.
            Some("help") => continue,
            Some(subcommand) => pages.extend(manual_pages(&[command, &[subcommand]].concat(), render)?),
            None => {}
        }
        kept.extend_from_slice(paragraph);
    }
    pages.insert(0, (name, kept.concat()));
    Ok(pages)
}

/// Returns `true` if the roff line starts a tagged paragraph or a section.
fn is_break(line: &str) -> bool {
    line.starts_with(".TP") || line.starts_with(".SH")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pre_release_version_uses_a_tilde() {
        assert_eq!(debian_version("0.2.0"), "0.2.0");
        assert_eq!(debian_version("0.2.0-rc.1"), "0.2.0~rc.1");
        // A remaining hyphen would start a Debian revision.
        assert_eq!(debian_version("1.0.0-pre-alpha"), "1.0.0~pre~alpha");
    }

    #[test]
    fn every_referenced_manual_page_is_included() {
        let entry = |name: &str| format!(".TP\n{}(1)\nSummary\n", name.replace('-', "\\-"));
        let top = [".SH SUBCOMMANDS\n", &entry("tool-accept-loss"), &entry("tool-service")].concat();
        let render = |command: &[&str]| {
            Ok(match command {
                [] => [&top, &entry("tool-help"), ".SH VERSION\n1\n"].concat(),
                ["service"] => entry("tool-service-add"),
                other => other.join(" "),
            })
        };
        let expected = [
            ("tool", format!("{top}.SH VERSION\n1\n")),
            ("tool-accept-loss", "accept-loss".to_owned()),
            ("tool-service", entry("tool-service-add")),
            ("tool-service-add", "service add".to_owned()),
        ];
        let pages = manual_pages(&["tool"], &render).unwrap();
        assert_eq!(pages, expected.map(|(name, page)| (name.to_owned(), page)));
    }
}
