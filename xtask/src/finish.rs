//! Trunk's post-build hook (see `Trunk.toml`). It writes the scripts that start the dashboard's WebAssembly
//! modules as Web Workers. In release builds and quick builds, it also concatenates the style sheets, extracts the scripts, and writes precompressed
//! copies of all files.

use crate::imports;
use anyhow::{Context, Result, ensure};
use flate2::{Compression, write::GzEncoder};
use std::{
    env,
    ffi::OsStr,
    fs,
    hash::{DefaultHasher, Hash, Hasher},
    io::Write as _,
    path::{Path, PathBuf},
};

/// The modules that the shell loads on demand. The names of their files start with these words and a hyphen.
pub(crate) const ON_DEMAND: [&str; 4] = ["lab", "live", "jobs", "demo"];

/// The extensions of the Brotli and gzip copies.
pub(crate) const COMPRESSED: [&str; 2] = ["br", "gz"];

/// The environment variable that marks a quick build. It is processed like a release build, but with faster compression.
pub(crate) const QUICK_BUILD: &str = "XTASK_QUICK_BUILD";

/// Brotli's highest quality.
const RELEASE_QUALITY: i32 = 11;
const QUICK_QUALITY: i32 = 4;

/// Processes Trunk's staging directory.
pub(crate) fn run() -> Result<()> {
    let variable = |name| {
        env::var_os(name).with_context(|| format!("{name} is not set; this command must be run by Trunk"))
    };
    let folder = PathBuf::from(variable("TRUNK_STAGING_DIR")?);
    for module in ON_DEMAND {
        write_worker(&folder, module)?;
    }
    let is_quick = env::var_os(QUICK_BUILD).is_some();
    if is_quick || variable("TRUNK_PROFILE")? == "release" {
        join_styles(&folder)?;
        for module in ON_DEMAND.into_iter().chain(["page"]) {
            imports::shorten(files(&folder)?.into_iter().filter(|path| belongs_to(path, module)))?;
        }
        extract_scripts(&folder)?;
        compress_all(&folder, if is_quick { QUICK_QUALITY } else { RELEASE_QUALITY })?;
    }
    Ok(())
}

/// Returns `true` if `path` is a file of `module`.
pub(crate) fn belongs_to(path: &Path, module: &str) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(&format!("{module}-")))
}

/// Writes a module's worker script, and adds the module's hash to the names of its files. Browsers can therefore cache them
/// indefinitely, and a page that stays open during a deployment never loads a module of another build.
fn write_worker(folder: &Path, module: &str) -> Result<()> {
    let mut hasher = DefaultHasher::new();
    fs::read(folder.join(format!("{module}_bg.wasm")))
        .with_context(|| format!("Trunk produced no module {module}"))?
        .hash(&mut hasher);
    let hash = format!("{:016x}", hasher.finish());
    let stem = format!("{module}-{hash}");
    for suffix in [".js", "_bg.wasm"] {
        let original = format!("./{module}{suffix}");
        let hashed = format!("./{stem}{suffix}");
        fs::rename(folder.join(&original), folder.join(&hashed))?;
        replace_in_page(folder, &original, &hashed)?;
    }
    let name = format!("./{module}-worker-{hash}.js");
    fs::write(folder.join(&name), start_script(&stem))?;
    replace_in_page(folder, &format!("./{module}-worker.js"), &name)
}

fn start_script(module: &str) -> String {
    // A rejected promise does not reach the page, but a reported error does.
    format!(
        "import init from './{module}.js';\ninit({{ module_or_path: './{module}_bg.wasm' }}).catch((error) => reportError(error));\n"
    )
}

fn replace_in_page(folder: &Path, placeholder: &str, name: &str) -> Result<()> {
    let page = folder.join("index.html");
    let text = fs::read_to_string(&page)?;
    ensure!(text.contains(placeholder), "index.html does not refer to {placeholder}");
    Ok(fs::write(page, text.replace(placeholder, name))?)
}

/// Concatenates the style sheets and removes their comments, which saves requests and a third of the bytes.
/// Each link must be on a line of its own in `index.html`.
fn join_styles(folder: &Path) -> Result<()> {
    let page = folder.join("index.html");
    let text = fs::read_to_string(&page)?;
    let (links, mut lines): (Vec<&str>, Vec<&str>) =
        text.lines().partition(|line| line.contains("stylesheet"));
    let mut joined = String::new();
    for link in links {
        let name = link
            .split('"')
            .find(|part| part.ends_with(".css"))
            .context("a stylesheet link has no .css file")?;
        let style = fs::read_to_string(folder.join(name))?;
        joined.extend(style.split("/*").map(|part| part.split_once("*/").map_or(part, |(_, after)| after)));
        fs::remove_file(folder.join(name))?;
    }
    let mut hasher = DefaultHasher::new();
    joined.hash(&mut hasher);
    let name = format!("./style-{:016x}.css", hasher.finish());
    fs::write(folder.join(&name), joined)?;
    let link = format!(r#"    <link rel="stylesheet" href="{name}" />"#);
    lines.insert(
        text.lines()
            .position(|line| line.contains("stylesheet"))
            .context("index.html links no style sheet")?,
        &link,
    );
    Ok(fs::write(page, lines.join("\n"))?)
}

/// Moves the inline scripts into files, so that the page runs under a content security policy without `'unsafe-inline'` scripts.
fn extract_scripts(folder: &Path) -> Result<()> {
    let page = folder.join("index.html");
    let mut finished = String::new();
    for part in fs::read_to_string(&page)?.split_inclusive("</script>") {
        let Some((before, element)) = part.split_once("<script") else {
            finished += part;
            continue;
        };
        let (attributes, code) = element.split_once('>').context("index.html has an incomplete script")?;
        let code = code.trim_end_matches("</script>");
        let mut hasher = DefaultHasher::new();
        code.hash(&mut hasher);
        let name = format!("./start-{:016x}.js", hasher.finish());
        fs::write(folder.join(&name), code)?;
        finished += &format!(r#"{before}<script{attributes} src="{name}"></script>"#);
    }
    Ok(fs::write(page, finished)?)
}

/// Writes compressed copies of every file for which compression saves space.
fn compress_all(folder: &Path, brotli_quality: i32) -> Result<()> {
    files(folder)?.iter().try_for_each(|path| compress(path, brotli_quality))
}

fn compress(path: &Path, brotli_quality: i32) -> Result<()> {
    let bytes = fs::read(path)?;
    let parameters =
        brotli::enc::BrotliEncoderParams { quality: brotli_quality, lgwin: 24, ..Default::default() };
    let mut by_brotli = Vec::new();
    brotli::BrotliCompress(&mut bytes.as_slice(), &mut by_brotli, &parameters)?;
    let mut by_gzip = GzEncoder::new(Vec::new(), Compression::best());
    by_gzip.write_all(&bytes)?;
    for (ending, compressed) in COMPRESSED.into_iter().zip([by_brotli, by_gzip.finish()?]) {
        if compressed.len() < bytes.len() {
            fs::write(with_suffix(path, ending), compressed)?;
        }
    }
    Ok(())
}

/// Returns the path of a file's compressed copy.
pub(crate) fn with_suffix(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(ending);
    name.into()
}

/// Lists the files in a directory recursively, without the compressed copies.
pub(crate) fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let is_copy =
        |path: &PathBuf| COMPRESSED.iter().any(|ending| path.extension() == Some(OsStr::new(ending)));
    let mut files = all_files(folder)?;
    files.retain(|path| !is_copy(path));
    Ok(files)
}

/// Lists the files in a directory recursively.
pub(crate) fn all_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(all_files(&path)?);
        } else {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tempfile::TempDir;

    fn sample_bundle() -> TempDir {
        let bundle = TempDir::new().unwrap();
        let folder = bundle.path();
        fs::write(folder.join("index.html"), "./lab-worker.js ./lab.js ./lab_bg.wasm").unwrap();
        fs::write(folder.join("lab.js"), "").unwrap();
        fs::write(folder.join("lab_bg.wasm"), "again and ".repeat(100)).unwrap();
        bundle
    }

    #[test]
    fn names_of_a_module_contain_its_hash() {
        let bundle = sample_bundle();
        let folder = bundle.path();
        write_worker(folder, "lab").unwrap();
        let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
        let page = read("index.html");
        let hash = &page["./lab-worker-".len()..][..16];
        assert_eq!(page, format!("./lab-worker-{hash}.js ./lab-{hash}.js ./lab-{hash}_bg.wasm"));
        assert!(read(&format!("lab-worker-{hash}.js")).contains(&format!("./lab-{hash}_bg.wasm")));
        assert!(read(&format!("lab-{hash}_bg.wasm")).starts_with("again"));
    }

    #[test]
    fn style_sheets_are_joined_in_order_without_comments() {
        let bundle = sample_bundle();
        let folder = bundle.path();
        let link = |name| format!("<link rel=\"stylesheet\" href=\"./{name}.css\"/>\n");
        fs::write(folder.join("index.html"), format!("<head>\n{}{}</head>", link("b"), link("a"))).unwrap();
        fs::write(folder.join("b.css"), "/* First. */b {}").unwrap();
        fs::write(folder.join("a.css"), "a {/* Second. */}").unwrap();
        join_styles(folder).unwrap();
        let page = fs::read_to_string(folder.join("index.html")).unwrap();
        let names: Vec<_> = page.split('"').filter(|part| part.ends_with(".css")).collect();
        assert_eq!((names.len(), folder.join("a.css").exists()), (1, false));
        assert_eq!(fs::read_to_string(folder.join(names[0])).unwrap(), "b {}a {}");
    }

    #[test]
    fn only_compressible_files_get_compressed_copies() {
        let bundle = sample_bundle();
        let folder = bundle.path();
        fs::write(folder.join("short.txt"), "x").unwrap();
        compress_all(folder, RELEASE_QUALITY).unwrap();
        for ending in COMPRESSED {
            let copy = with_suffix(&folder.join("lab_bg.wasm"), ending);
            assert!(fs::metadata(copy).unwrap().len() < 100);
            assert!(!with_suffix(&folder.join("short.txt"), ending).exists());
        }
    }
}
