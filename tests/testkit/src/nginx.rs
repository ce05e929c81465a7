//! Copies the configuration directory of Debian's nginx package, as a realistic bundle.

use anyhow::{Context, Result, ensure};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

const INSTALLED: &str = "/etc/nginx";

const HTTP_WITH_LOCAL_PATHS: &str = "http {
\tclient_body_temp_path temp;
\tfastcgi_temp_path temp;
\tproxy_temp_path temp;
\tscgi_temp_path temp;
\tuwsgi_temp_path temp;";

/// Copies the installed directory to `target`. The copy works at any path and without root, and listens on
/// `127.0.0.1:8080`. Its default site includes `snippets/shop.conf`, which the caller writes.
pub fn copy_configuration(target: &Path) -> Result<()> {
    copy_directory(Path::new(INSTALLED), target, Path::new(""))
        .with_context(|| format!("failed to copy {INSTALLED}; install Debian's nginx package"))?;
    edit(
        &target.join("nginx.conf"),
        &[
            ("user www-data;", ""),
            ("worker_processes auto;", "worker_processes 1;"),
            ("/run/nginx.pid", "nginx.pid"),
            ("/var/log/nginx/", ""),
            ("/etc/nginx/", ""),
            ("http {", HTTP_WITH_LOCAL_PATHS),
        ],
    )?;
    edit(
        &target.join("sites-available/default"),
        &[
            ("listen 80 default_server;", "listen 127.0.0.1:8080 default_server;"),
            ("listen [::]:80 default_server;", ""),
            ("try_files $uri $uri/ =404;", "include snippets/shop.conf;"),
        ],
    )
}

/// Copies a directory, and makes its links relative. `root` is the relative path from `target` to the top of the copy.
fn copy_directory(source: &Path, target: &Path, root: &Path) -> Result<()> {
    fs::create_dir_all(target)?;
    for entry in fs::read_dir(source)? {
        let entry = entry?;
        let original = entry.path();
        let copy = target.join(entry.file_name());
        if original.is_symlink() {
            // Links that leave the directory enable optional modules, and are omitted.
            if let Ok(destination) = original.canonicalize()?.strip_prefix(INSTALLED) {
                symlink(root.join(destination), copy)?;
            }
        } else if original.is_dir() {
            copy_directory(&original, &copy, &root.join(".."))?;
        } else {
            fs::copy(original, copy)?;
        }
    }
    Ok(())
}

fn edit(file: &Path, replacements: &[(&str, &str)]) -> Result<()> {
    let mut text = fs::read_to_string(file).with_context(|| format!("failed to read {}", file.display()))?;
    for (old, new) in replacements {
        ensure!(
            text.contains(old),
            "failed to adapt {}: unlike Debian's file, it has no `{old}`",
            file.display()
        );
        text = text.replace(old, new);
    }
    Ok(fs::write(file, text)?)
}
