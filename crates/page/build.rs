//! Generates the list of embedded dashboard files. Uses `dist/` if the `dist` feature is enabled and that
//! directory contains a build, and the prebuilt copy in `files/` otherwise.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    let folder = |name| PathBuf::from(env::var_os(name).expect("Cargo sets this variable"));
    let package = folder("CARGO_MANIFEST_DIR");
    let mut page = package.join("files");
    if env::var_os("CARGO_FEATURE_DIST").is_some() {
        let built = package.join("../../dist");
        println!("cargo::rerun-if-changed={}", built.display());
        if built.join("index.html").is_file() {
            page = built;
        }
    }
    println!("cargo::rerun-if-changed={}", page.display());
    let mut list = String::from("&[\n");
    add(&page, "", &mut list)?;
    fs::write(folder("OUT_DIR").join("files.rs"), list + "]\n")
}

fn add(folder: &Path, within: &str, list: &mut String) -> io::Result<()> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    for path in &paths {
        let name = path.file_name().expect("a directory entry has a file name").display();
        if path.is_dir() {
            add(path, &format!("{within}{name}/"), list)?;
            continue;
        }
        // Embed one encoding per file. The node decompresses it for clients that do not accept Brotli.
        let packed = folder.join(format!("{name}.br"));
        if path.extension() != Some("gz".as_ref()) && !packed.is_file() {
            writeln!(list, "    (\"{within}{name}\", include_bytes!({path:?})),")
                .expect("writing to a String cannot fail");
        }
    }
    Ok(())
}
