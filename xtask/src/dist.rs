//! Builds the release artifacts in `target/dist`: a static Linux binary for each architecture (as an archive,
//! a Debian package and a Python wheel), the dashboard for static hosting, and checksums.

use crate::{demo, finish, page, process, progress::Progress, project::Project, tools};
use anyhow::{Context, Result};
use flate2::{Compression, write::GzEncoder};
use sha2::{Digest, Sha256};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// The architectures, by their Rust and Debian names.
const PROCESSORS: [(&str, &str); 2] = [("x86_64", "amd64"), ("aarch64", "arm64")];

/// The shells for which completions are packaged, with their paths on Debian.
const SHELLS: [(&str, &str); 3] = [
    ("bash", "usr/share/bash-completion/completions/rumormill"),
    ("zsh", "usr/share/zsh/vendor-completions/_rumormill"),
    ("fish", "usr/share/fish/vendor_completions.d/rumormill.fish"),
];

/// The version of all workspace packages.
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A file in an archive: its path, its content and whether it is executable.
type File = (String, Vec<u8>, bool);

/// Rebuilds all artifacts.
pub(crate) fn run(project: &Project) -> Result<()> {
    page::check(project).context("run `cargo xtask renew-page` and commit the result before releasing")?;
    demo::bundle(project)?;
    let progress = Progress::new();
    let (maturin, path) = tools::maturin(project, &progress)?;
    let to = project.target().join("dist");
    if to.exists() {
        fs::remove_dir_all(&to)?;
    }
    fs::create_dir_all(&to)?;
    let texts = texts(project)?;
    let extras = extras(project)?;
    for (processor, debian) in PROCESSORS {
        let target = format!("{processor}-unknown-linux-musl");
        tools::targets::add(&progress, &[&target])?;
        progress.run(processor, "compiling the release binary, a few minutes", |step| {
            let mut command = Command::new(maturin.join("bin").join("maturin"));
            command.args([
                "build",
                "--release",
                "--locked",
                "--zig",
                "--features",
                "page",
                "--target",
                &target,
                // The binary is statically linked, so the wheel works with any C library. With only the
                // default musl tag, pip would reject it on glibc systems.
                "--compatibility",
                "manylinux2014",
                "musllinux_1_2",
                "--auditwheel",
                "skip",
            ]);
            command.arg("--out").arg(&to).args(["--manifest-path", "node/Cargo.toml"]);
            command.current_dir(project.root()).env("PYTHONPATH", &maturin).env("PATH", &path);
            process::quiet_cargo(step, &mut command)
        })?;
        let program = fs::read(project.target().join(&target).join("release").join("rumormill"))?;
        let name = format!("rumormill-{VERSION}-linux-{processor}");
        let mut files: Vec<File> = vec![(format!("{name}/rumormill"), program.clone(), true)];
        files.extend(texts.iter().map(|(file, text)| (format!("{name}/{file}"), text.clone(), false)));
        fs::write(to.join(format!("{name}.tar.gz")), archive(&files)?)?;
        let package = package(project, debian, program, &extras)?;
        fs::write(to.join(format!("rumormill_{VERSION}_{debian}.deb")), package)?;
    }
    page_archives(project, &to)?;
    fs::write(to.join("SHA256SUMS"), checksums(&to)?)?;
    progress.print(&format!("  {}", to.display()));
    Ok(())
}

/// Builds and packages only the dashboard.
pub(crate) fn pack_page(project: &Project) -> Result<()> {
    demo::bundle(project)?;
    let to = project.target().join("dist");
    fs::create_dir_all(&to)?;
    page_archives(project, &to)
}

/// Packages the built dashboard as an archive for static hosting and as an npm package.
fn page_archives(project: &Project, to: &Path) -> Result<()> {
    let page = page_files(project, "rumormill-page", finish::all_files(&project.dist())?)?;
    fs::write(to.join(format!("rumormill-{VERSION}-page.tar.gz")), archive(&page)?)?;
    let about = serde_json::json!({
        "name": "rumormill-lab",
        "version": VERSION,
        "description": "A gossip cluster that runs in your page: the <rumormill-lab> element",
        "license": "MIT OR Apache-2.0",
    });
    let mut package = page_files(project, "package", finish::files(&project.dist())?)?;
    package.push(("package/package.json".to_owned(), serde_json::to_vec_pretty(&about)?, false));
    let manual = fs::read_to_string(project.root().join("docs/lab.md"))?;
    let (_, section) = manual
        .split_once("\n## Embedding the Lab\n")
        .context("docs/lab.md has no section 'Embedding the Lab'")?;
    package.push(("package/README.md".to_owned(), format!("# rumormill-lab\n{section}").into_bytes(), false));
    for name in ["LICENSE-MIT", "LICENSE-APACHE"] {
        package.push((format!("package/{name}"), fs::read(project.root().join(name))?, false));
    }
    Ok(fs::write(to.join(format!("rumormill-lab-{VERSION}.tgz")), archive(&package)?)?)
}

/// Returns the documents that are distributed with the binary.
fn texts(project: &Project) -> Result<Vec<(&'static str, Vec<u8>)>> {
    let read = |name| Ok((name, fs::read(project.root().join(name))?));
    ["README.md", "CHANGELOG.md", "LICENSE-MIT", "LICENSE-APACHE"].into_iter().map(read).collect()
}

/// Returns the manual page, shell completions, systemd unit and default configuration. The first two are
/// generated by a host build of the binary.
fn extras(project: &Project) -> Result<Vec<File>> {
    demo::compile_node(project, &Progress::new())?;
    let ask = |arguments: &[&str]| {
        let said = process::answer(demo::node_program(project), arguments);
        said.map(|text| (text + "\n").into_bytes())
            .with_context(|| format!("failed to run rumormill with {arguments:?}"))
    };
    let deploy = |name| fs::read_to_string(project.root().join("deploy").join(name));
    let service = deploy("rumormill.service")?.replace("/usr/local/bin/", "/usr/bin/");
    let mut files: Vec<File> = vec![
        ("usr/share/man/man1/rumormill.1".to_owned(), ask(&["man"])?, false),
        ("usr/lib/systemd/system/rumormill.service".to_owned(), service.into(), false),
        ("etc/rumormill/node.yaml".to_owned(), deploy("node.yaml")?.into(), false),
    ];
    for (shell, place) in SHELLS {
        files.push((place.to_owned(), ask(&["completions", shell])?, false));
    }
    Ok(files)
}

/// Builds a Debian package, which is an `ar` archive of the format version, the control files and the data
/// files.
fn package(project: &Project, architecture: &str, program: Vec<u8>, extras: &[File]) -> Result<Vec<u8>> {
    let size = program.len().div_ceil(1024);
    let control = format!(
        "Package: rumormill\nVersion: {VERSION}\nArchitecture: {architecture}\nMaintainer: Rumormill\n\
         Installed-Size: {size}\nSection: net\nPriority: optional\n\
         Description: eventually consistent key-value store with service discovery\n \
         Every node accepts writes, and there is no leader. Includes a web dashboard.\n"
    );
    let about: [File; 2] = [
        ("control".to_owned(), control.into(), false),
        ("conffiles".to_owned(), b"/etc/rumormill/node.yaml\n".to_vec(), false),
    ];
    let mut files: Vec<File> = vec![("usr/bin/rumormill".to_owned(), program, true)];
    files.extend_from_slice(extras);
    let licence = fs::read(project.root().join("LICENSE-MIT"))?;
    files.push(("usr/share/doc/rumormill/copyright".to_owned(), licence, false));
    let mut package = ar::Builder::new(Vec::new());
    let parts = [
        ("debian-binary", b"2.0\n".to_vec()),
        ("control.tar.gz", archive(&about)?),
        ("data.tar.gz", archive(&files)?),
    ];
    for (name, content) in parts {
        let mut header = ar::Header::new(name.as_bytes().to_vec(), content.len() as u64);
        header.set_mode(0o100_644);
        package.append(&header, content.as_slice())?;
    }
    Ok(package.into_inner()?)
}

/// Reads files of the bundle and places them under `folder` in an archive.
fn page_files(project: &Project, folder: &str, files: Vec<PathBuf>) -> Result<Vec<File>> {
    let dist = project.dist();
    let read = |path: PathBuf| {
        let name = path.strip_prefix(&dist).expect("the file is in dist/").display().to_string();
        Ok((format!("{folder}/{name}"), fs::read(path)?, false))
    };
    files.into_iter().map(read).collect()
}

/// Builds a reproducible tar.gz archive: all entries belong to root and have a modification time of zero.
fn archive(files: &[File]) -> Result<Vec<u8>> {
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::best()));
    let mut folders: Vec<&Path> = Vec::new();
    for (name, content, runs) in files {
        let above: Vec<&Path> = Path::new(name).ancestors().skip(1).collect();
        for folder in above.into_iter().rev().filter(|folder| *folder != Path::new("")) {
            if !folders.contains(&folder) {
                folders.push(folder);
                let mut header = tar::Header::new_gnu();
                header.set_entry_type(tar::EntryType::Directory);
                header.set_size(0);
                header.set_mode(0o755);
                archive.append_data(&mut header, format!("{}/", folder.display()), &[][..])?;
            }
        }
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(if *runs { 0o755 } else { 0o644 });
        archive.append_data(&mut header, name, content.as_slice())?;
    }
    Ok(archive.into_inner()?.finish()?)
}

fn checksums(folder: &Path) -> Result<String> {
    let mut lines = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().expect("an entry has a name").display().to_string();
        let digest: String =
            Sha256::digest(fs::read(&path)?).iter().map(|byte| format!("{byte:02x}")).collect();
        lines.push(format!("{digest}  {name}\n"));
    }
    lines.sort_by_key(|line| line[64..].to_owned());
    Ok(lines.concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archive_lists_each_directory_once_before_its_files() {
        let file = |name: &str| (name.to_owned(), b"text".to_vec(), name.ends_with("run"));
        let packed = archive(&[file("usr/bin/run"), file("usr/share/doc"), file("top")]).unwrap();
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(&packed[..]));
        let entries = archive.entries().unwrap().map(|entry| {
            let entry = entry.unwrap();
            (entry.path().unwrap().display().to_string(), entry.header().mode().unwrap())
        });
        let expected = [
            ("usr/", 0o755),
            ("usr/bin/", 0o755),
            ("usr/bin/run", 0o755),
            ("usr/share/", 0o755),
            ("usr/share/doc", 0o644),
            ("top", 0o644),
        ];
        assert_eq!(entries.collect::<Vec<_>>(), expected.map(|(name, mode)| (name.to_owned(), mode)));
    }
}
