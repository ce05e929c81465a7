//! Builds the release artifacts in `target/dist`: a static Linux binary for each architecture (as an archive,
//! a Debian package and a Python wheel), the dashboard for static hosting, and checksums.

mod archive;
mod deb;
mod notices;
mod release;

use crate::{
    bundle, finish, page, process,
    project::{PACKAGE_PROFILE, Project},
    tools,
};
use anyhow::{Context, Result};
use archive::File;
use release::{Release, VERSION, read};
use sha2::{Digest, Sha256};
use std::{
    ffi::OsStr,
    fs,
    io::{Write, stdout},
    path::{Path, PathBuf},
    process::Command,
};

/// The architectures, by their Rust and Debian names.
const ARCHITECTURES: [(&str, &str); 2] = [("x86_64", "amd64"), ("aarch64", "arm64")];

/// The scripts in `deploy` that the deployment recipes need.
const SCRIPTS: [&str; 2] = ["reload-nginx", "await-checksum"];

/// Rebuilds all artifacts.
pub(crate) fn run(project: &Project) -> Result<()> {
    page::check(project).context("run `cargo xtask renew-page` and commit the result before releasing")?;
    bundle::run(project)?;
    let (maturin, path) = tools::maturin(project)?;
    let debian = deb::Packager::new(project)?;
    let release = Release::new(project)?;
    fs::remove_dir_all(&release.out)?;
    fs::create_dir(&release.out)?;
    for (architecture, debian_architecture) in ARCHITECTURES {
        let target = format!("{architecture}-unknown-linux-musl");
        tools::targets::add(&[&target])?;
        let notices = notices::of_static_binary(project, &target, &maturin.join("ziglang"))?;
        // Maturin packs only licence files that are in the package's directory.
        let copy = project.root().join("node").join(notices::FILE);
        fs::write(&copy, &notices)?;
        let built = process::run(&mut release.wheel_command(&maturin, &path, &target));
        fs::remove_file(copy)?;
        built?;
        release.pack_binary(architecture, &target, &notices)?;
        debian.pack(&release, &target, debian_architecture, &notices)?;
    }
    release.pack_page()?;
    fs::write(release.out.join("SHA256SUMS"), checksums(&release.out)?)?;
    eprintln!("  {}", release.out.display());
    Ok(())
}

/// Builds and packages only the dashboard.
pub(crate) fn pack_page(project: &Project) -> Result<()> {
    bundle::run(project)?;
    Release::new(project)?.pack_page()
}

/// Prints the third-party notices of a binary that is built for the host.
pub(crate) fn print_notices(project: &Project) -> Result<()> {
    stdout().write_all(notices::of_host_binary(project)?.as_bytes()).context("failed to print the notices")
}

impl Release<'_> {
    /// Returns the command that compiles the binary for `target` and packages it as a wheel.
    fn wheel_command(&self, maturin: &Path, path: &OsStr, target: &str) -> Command {
        let mut command = self.command(&maturin.join("bin").join("maturin"));
        command.args(["build", "--profile", PACKAGE_PROFILE, "--locked", "--zig"]);
        command.args(["--features", "page", "--target", target]);
        // The binary is statically linked, so the wheel works with any C library. With only the default musl
        // tag, pip would reject it on glibc systems.
        command.args(["--compatibility", "manylinux2014", "musllinux_1_2", "--auditwheel", "skip"]);
        command.arg("--out").arg(&self.out).args(["--manifest-path", "node/Cargo.toml"]);
        command.env("PYTHONPATH", maturin).env("PATH", path);
        command
    }

    /// Packages the compiled binary as an archive.
    fn pack_binary(&self, architecture: &str, target: &str, notices: &str) -> Result<()> {
        let binary = fs::read(self.build_directory(target).join("rumormill"))?;
        let mut files = vec![File::executable("rumormill", binary)];
        for name in SCRIPTS {
            let script = read(&self.project.root().join("deploy").join(name))?;
            files.push(File::executable(name, script.into_bytes()));
        }
        files.extend([self.document("README.md")?, self.document("CHANGELOG.md")?]);
        files.extend(self.licences(notices)?);
        let name = format!("rumormill-{VERSION}-linux-{architecture}");
        self.write_archive(&format!("{name}.tar.gz"), &name, &files)
    }

    /// Packages the built dashboard as an archive for static hosting and as an npm package.
    fn pack_page(&self) -> Result<()> {
        let dist = self.project.dist();
        let notices = notices::of_dashboard(self.project)?;
        let read = |paths: Vec<PathBuf>| {
            let mut files = Vec::from(self.licences(&notices)?);
            for path in paths {
                let name = path.strip_prefix(&dist).expect("the file is in dist/");
                files.push(File::new(&name.display().to_string(), fs::read(&path)?));
            }
            anyhow::Ok(files)
        };
        let page = read(finish::all_files(&dist)?)?;
        self.write_archive(&format!("rumormill-{VERSION}-page.tar.gz"), "rumormill-page", &page)?;

        let manifest = serde_json::json!({
            "name": "rumormill-lab",
            "version": VERSION,
            "description": "A gossip cluster that runs in your page: the <rumormill-lab> element",
            "license": "MIT OR Apache-2.0",
        });
        let manual = fs::read_to_string(self.project.root().join("docs/reference/lab.md"))?;
        let (_, section) = manual
            .split_once("\n## Embedding\n")
            .context("docs/reference/lab.md has no section 'Embedding'")?;
        let mut package = read(finish::files(&dist)?)?;
        package.push(File::new("package.json", serde_json::to_vec_pretty(&manifest)?));
        package.push(File::new("README.md", format!("# rumormill-lab\n{section}")));
        self.write_archive(&format!("rumormill-lab-{VERSION}.tgz"), "package", &package)
    }

    /// Returns the project's own licences and the third-party notices.
    fn licences(&self, notices: &str) -> Result<[File; 3]> {
        let third_party = File::new(notices::FILE, notices);
        Ok([self.document("LICENSE-MIT")?, self.document("LICENSE-APACHE")?, third_party])
    }

    /// Reads a file from the workspace root.
    fn document(&self, name: &str) -> Result<File> {
        Ok(File::new(name, read(&self.project.root().join(name))?))
    }

    fn write_archive(&self, name: &str, directory: &str, files: &[File]) -> Result<()> {
        Ok(fs::write(self.out.join(name), archive::pack(directory, files, self.time)?)?)
    }
}

/// Returns the checksums of the files in `directory`, in the format of `sha256sum`.
fn checksums(directory: &Path) -> Result<String> {
    let mut lines = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().expect("an entry has a name").display().to_string();
        let digest: String =
            Sha256::digest(fs::read(&path)?).iter().map(|byte| format!("{byte:02x}")).collect();
        lines.push(format!("{digest}  {name}\n"));
    }
    lines.sort_by_key(|line| line[64..].to_owned());
    Ok(lines.concat())
}
