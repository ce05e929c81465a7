//! The size limits of the dashboard's release build.

use crate::finish::{self, COMPRESSED};
use anyhow::{Context, Result, ensure};
use std::{fs, path::Path};

/// Maximum size of the files that the Lab or Live needs before it is usable, in bytes after Brotli compression.
///
/// Much of the size is monomorphised code. To save space, `core` has its own sort and small maps
/// (`base::sort`, `base::ordered`), the JSON wire format is a feature that the dashboard does not enable, and
/// the simulator's presets are code instead of files.
const SECTION_BYTES_MAX: u64 = 950_000;

/// Maximum size of the module for Replay and the browser node.
///
/// This limit and the next two are 15 % above a measured size. They detect accidents, such as a large new dependency. If a
/// feature needs more, raise them instead of changing its design.
const JOBS_BYTES_MAX: u64 = 400_000;

/// Maximum size of the module for the demo.
const DEMO_BYTES_MAX: u64 = 740_000;

/// Maximum size of all files, which the binary embeds.
const TOTAL_BYTES_MAX: u64 = 2_560_000;

/// Prints the size of each file, and fails if a total exceeds its limit.
pub(crate) fn check(directory: &Path) -> Result<()> {
    for path in finish::files(directory)? {
        eprintln!("  {:>9} bytes with brotli  {}", sent_bytes(&path)?, path.display());
    }
    for Part { name, bytes, bytes_max } in parts(directory)? {
        ensure!(bytes <= bytes_max, "{name} takes {bytes} bytes with brotli; the limit is {bytes_max}");
    }
    Ok(())
}

/// Prints the size of each part of the dashboard.
pub(crate) fn print(directory: &Path) -> Result<()> {
    for Part { name, bytes, .. } in parts(directory)? {
        eprintln!("  bundle: {} KB with brotli for {name}", bytes / 1_000);
    }
    Ok(())
}

/// A set of files that has a size limit.
struct Part {
    name: &'static str,
    /// The number of bytes that a server with Brotli support sends.
    bytes: u64,
    bytes_max: u64,
}

/// Measures the parts of the dashboard. The Lab and Live each include the shell: all files that belong to no other module.
fn parts(dist: &Path) -> Result<[Part; 5]> {
    let mut modules = [0; finish::ON_DEMAND.len()];
    let mut shell = 0;
    for path in finish::files(dist)? {
        match finish::ON_DEMAND.iter().position(|module| finish::belongs_to(&path, module)) {
            Some(index) => modules[index] += sent_bytes(&path)?,
            None => shell += sent_bytes(&path)?,
        }
    }
    let [lab, live, jobs, demo] = modules;
    let total = shell + lab + live + jobs + demo;
    Ok([
        Part { name: "Learn and the simulator", bytes: shell + lab, bytes_max: SECTION_BYTES_MAX },
        Part { name: "Live", bytes: shell + live, bytes_max: SECTION_BYTES_MAX },
        Part { name: "Replay and the browser node", bytes: jobs, bytes_max: JOBS_BYTES_MAX },
        Part { name: "the demo", bytes: demo, bytes_max: DEMO_BYTES_MAX },
        Part { name: "the whole dashboard", bytes: total, bytes_max: TOTAL_BYTES_MAX },
    ])
}

fn sent_bytes(path: &Path) -> Result<u64> {
    let sent = fs::metadata(finish::with_suffix(path, COMPRESSED[0])).or_else(|_| fs::metadata(path));
    Ok(sent.with_context(|| format!("cannot read {}", path.display()))?.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shell_counts_towards_both_sections_and_once_towards_the_total() {
        let directory = tempfile::tempdir().unwrap();
        let folder = directory.path();
        for (name, bytes) in [
            ("rumormill-lab.js", 1),
            ("lab-1f_bg.wasm", 99),
            ("lab-1f_bg.wasm.br", 20),
            ("live-1f.js", 300),
            ("jobs-worker-1f.js", 4_000),
            ("demo-1f.js", 50_000),
        ] {
            fs::write(folder.join(name), vec![0; bytes]).unwrap();
        }
        assert_eq!(parts(folder).unwrap().map(|part| part.bytes), [21, 301, 4_000, 50_000, 54_321]);
    }
}
