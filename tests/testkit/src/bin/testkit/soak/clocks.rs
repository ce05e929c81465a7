//! Per-node clock skew, implemented by preloading a small C library that offsets `clock_gettime`. Without a C
//! compiler, clocks cannot be skewed.

use anyhow::{Context, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Source code of the preloaded library.
const SOURCE: &str = include_str!("clock.c");

/// Controls the clock offsets of all nodes.
#[derive(Debug)]
pub(crate) struct Clocks {
    directory: PathBuf,
    library: Option<PathBuf>,
}

impl Clocks {
    /// Compiles the library in `directory`, which also stores the offset files.
    pub(crate) fn new(directory: &Path) -> anyhow::Result<Self> {
        let source = directory.join("clock.c");
        let library = directory.join("clock.so");
        fs::write(&source, SOURCE)?;
        let built =
            Command::new("cc").args(["-shared", "-fPIC", "-O2", "-o"]).args([&library, &source]).output();
        let library = match built {
            Err(_) => None,
            Ok(output) => {
                ensure!(output.status.success(), "cc: {}", String::from_utf8_lossy(&output.stderr));
                Some(library)
            }
        };
        Ok(Self { directory: directory.to_owned(), library })
    }

    /// Returns `true` if the library was built, so that clocks can be skewed.
    pub(crate) fn can_be_set(&self) -> bool {
        self.library.is_some()
    }

    fn offset_file(&self, node: usize) -> PathBuf {
        self.directory.join(format!("clock-{node}"))
    }

    /// Sets a node's clock to `ahead_s` seconds ahead of the system clock.
    pub(crate) fn set(&self, node: usize, ahead_s: i64) -> anyhow::Result<()> {
        // The node has the file memory-mapped, so update it in place.
        let offset_file =
            fs::OpenOptions::new().create(true).truncate(false).write(true).open(self.offset_file(node))?;
        std::os::unix::fs::FileExt::write_all_at(&offset_file, &ahead_s.to_ne_bytes(), 0)
            .context("failed to write the clock offset")
    }

    /// Configures `program` to use the clock of `node`.
    pub(crate) fn apply_to(&self, node: usize, program: &mut Command) {
        if let Some(library) = &self.library {
            program.env("LD_PRELOAD", library).env("SOAK_CLOCK", self.offset_file(node));
        }
    }
}
