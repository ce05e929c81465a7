//! Downloads the official binaries of Trunk and wasm-bindgen. An archive is used only if it matches its
//! checksum in `archives.sha256`. On any error the caller builds the tool from source.

use anyhow::{Context, Result, bail, ensure};
use sha2::{Digest, Sha256};
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The checksum and server path of each archive, in the format of `sha256sum`.
const KNOWN: &str = include_str!("archives.sha256");

/// An archive to download.
#[derive(Debug)]
pub(super) struct Archive {
    pub(super) url: String,
    pub(super) sha256: String,
    pub(super) limits: Limits,
}

/// Download timeouts, in seconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) connect: u32,
    /// Maximum time for which the transfer rate may stay below [`SLOW`].
    pub(super) slow_transfer_s: u32,
    pub(super) total: u32,
}

/// A reachable server normally responds within a second. The total stays below the time needed to build Trunk
/// from source.
const LIMITS: Limits = Limits { connect: 5, slow_transfer_s: 8, total: 120 };

/// Minimum transfer rate in bytes per second. Below this, downloading 10 MB takes longer than building the
/// tool.
const SLOW: u32 = 50_000;

impl Archive {
    /// Returns the archive of `program` in `version` for the host platform. `server` is `https://github.com`
    /// or a mirror.
    pub(super) fn find(program: &str, version: &str, server: &str) -> Result<Self> {
        let system = match env::consts::OS {
            "linux" => "unknown-linux",
            "macos" => "apple-darwin",
            "windows" => "pc-windows",
            other => other,
        };
        let platform = format!("{}-{system}", env::consts::ARCH);
        let is_it = |path: &str| {
            [&format!("/{program}-"), version, &platform].iter().all(|part| path.contains(*part))
        };
        let mut known = KNOWN.lines().filter_map(|line| line.split_once("  "));
        let (sha256, path) = known
            .find(|(_, path)| is_it(path))
            .with_context(|| format!("no checksum is listed for {program} {version} for {platform}"))?;
        let url = format!("{}/{path}", server.trim_end_matches('/'));
        Ok(Self { url, sha256: sha256.to_owned(), limits: LIMITS })
    }

    /// Downloads, verifies and unpacks the archive in `folder`, and returns the path of `program`. The
    /// directory must not be shared with other calls. The error message is a single line.
    pub(super) fn fetch(&self, program: &str, folder: &Path) -> Result<PathBuf> {
        let name = self.url.rsplit('/').next().context("the URL has no file name")?;
        let file = folder.join(name);
        self.download(&file).with_context(|| format!("{} cannot be fetched", self.url))?;
        let bytes = fs::read(&file).with_context(|| format!("{name} cannot be read"))?;
        let found: String = Sha256::digest(&bytes).iter().map(|byte| format!("{byte:02x}")).collect();
        ensure!(found == self.sha256, "{} has the SHA-256 {found} instead of {}", self.url, self.sha256);
        run(Command::new("tar").arg("-xf").arg(&file).arg("-C").arg(folder))
            .with_context(|| format!("{name} cannot be unpacked"))?;
        let program = format!("{program}{}", env::consts::EXE_SUFFIX);
        // Trunk's archives contain only the program. Those of wasm-bindgen contain a directory that is named
        // after the archive.
        let inner = folder.join(name.trim_end_matches(".tar.gz"));
        let mut places = [folder.join(&program), inner.join(&program)].into_iter();
        places.find(|place| place.is_file()).with_context(|| format!("{name} does not contain {program}"))
    }

    fn download(&self, file: &Path) -> Result<()> {
        let Limits { connect, slow_transfer_s, total } = self.limits;
        let mut command = Command::new("curl");
        command.args(["--fail", "--location", "--silent", "--show-error"]);
        for (limit, value) in [
            ("--connect-timeout", connect),
            ("--speed-time", slow_transfer_s),
            ("--speed-limit", SLOW),
            ("--max-time", total),
        ] {
            command.arg(limit).arg(value.to_string());
        }
        run(command.arg("--output").arg(file).arg(&self.url))
    }
}

/// Runs a system command. On failure, the error is the last line of its standard error.
fn run(command: &mut Command) -> Result<()> {
    let name = command.get_program().display().to_string();
    let output =
        command.stdin(Stdio::null()).output().with_context(|| format!("{name} cannot be started"))?;
    if !output.status.success() {
        let printed = String::from_utf8_lossy(&output.stderr);
        let reason = printed.lines().rfind(|line| !line.is_empty());
        bail!("{}", reason.map_or_else(|| format!("{name} failed ({})", output.status), str::to_owned));
    }
    Ok(())
}
