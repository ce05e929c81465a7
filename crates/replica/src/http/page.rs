//! Serves the dashboard's static files.
//!
//! The files are either read from a directory on each request, which uses no memory in between, or embedded
//! in the binary (cargo feature `dashboard`). The build may provide precompressed variants, `NAME.br` and
//! `NAME.gz`, in addition to or instead of a file. This module selects a variant, and decompresses it if the
//! client accepts none. An embedded file gets its gzip copy on first use, because browsers request no Brotli over plain HTTP from
//! another machine. The module also inserts the serving node's name into `index.html`.

use super::content_type::content_type;
use super::headers::{empty_response, escape_html, header_items, typed_response};
use brotli_decompressor::Decompressor;
use bytes::Bytes;
use hyper::Response;
use hyper::http::{HeaderMap, HeaderValue, StatusCode, header};
use rumormill_core::NodeId;
use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64;

/// The dashboard's entry point.
const INDEX: &str = "index.html";

/// Supported content codings and their file extensions, in order of preference.
const CODINGS: [(&str, &str); 2] = [("br", ".br"), ("gzip", ".gz")];

const FOREVER: HeaderValue = HeaderValue::from_static("public, max-age=31536000, immutable");
const CHECK_FIRST: HeaderValue = HeaderValue::from_static("no-cache");

/// The page that a node without a dashboard serves. It explains how to build one.
const NO_PAGE: &[u8] = include_bytes!("../../assets/no-page.html");

const NOT_FOUND: &str = "<!doctype html><meta charset=utf-8><title>Not found - Rumormill</title>\
<p>Page not found. <a href=\"/\">Open the dashboard</a></p>";

/// The embedded files, by name.
#[cfg(feature = "dashboard")]
use rumormill_page::FILES as BUILT_IN;
#[cfg(not(feature = "dashboard"))]
static BUILT_IN: &[(&str, &[u8])] = &[];

/// The source of the dashboard's files.
#[derive(Debug, Clone, Default)]
pub enum DashboardFiles {
    /// Embedded in the binary, if the `dashboard` feature is enabled.
    #[default]
    BuiltIn,
    Folder(PathBuf),
}

impl DashboardFiles {
    /// Returns the directory as a source, or `None` if it contains no `index.html`.
    pub fn from_directory(path: &Path) -> Option<Self> {
        path.join(INDEX).is_file().then(|| Self::Folder(path.to_owned()))
    }

    /// Responds to a request for a file.
    pub async fn serve<B: From<Bytes> + Default>(
        self,
        node: NodeId,
        path: &str,
        request: &HeaderMap,
    ) -> Response<B> {
        let name = if path == "/" { INDEX } else { path.strip_prefix('/').unwrap_or_default() }.to_owned();
        let codings = accepted_encodings(request);
        // Disk reads can block, so they must not run on the node's thread.
        let found = tokio::task::spawn_blocking(move || {
            self.find_best_encoding(&name, &codings, &node).map(|file| (name, file))
        });
        let Some((name, (coding, content))) = found.await.ok().flatten() else {
            return typed_response(StatusCode::NOT_FOUND, content_type(INDEX), NOT_FOUND.into());
        };
        // Hashing the encoded content gives each coding its own ETag.
        let tag = format!("\"{:016x}\"", xxh3_64(&content));
        let keep = if has_content_hash(&name) { FOREVER } else { CHECK_FIRST };
        let mut response = if is_cached_by_client(request, &tag) {
            empty_response(StatusCode::NOT_MODIFIED)
        } else {
            let mut response = typed_response(StatusCode::OK, content_type(&name), content);
            if let Some(coding) = coding {
                response.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static(coding));
            }
            response
        };
        let headers = response.headers_mut();
        headers.insert(header::ETAG, tag.try_into().expect("digits in quotes are valid in a header"));
        headers.insert(header::CACHE_CONTROL, keep);
        headers.insert(header::VARY, HeaderValue::from_static("accept-encoding"));
        response
    }

    /// Returns the best available coding of a file and its content.
    fn find_best_encoding(
        &self,
        name: &str,
        codings: &[(&'static str, &str)],
        node: &NodeId,
    ) -> Option<(Option<&'static str>, Bytes)> {
        if name == INDEX {
            let page = self.read_uncompressed(INDEX).unwrap_or(Bytes::from_static(NO_PAGE));
            return Some((None, with_node_meta_tag(&page, node)));
        }
        let mut packed =
            codings.iter().map(|(coding, end)| (Some(*coding), self.read(&format!("{name}{end}"))));
        let packed = packed.find_map(|(coding, content)| Some((coding, content?)));
        packed.or_else(|| Some((None, self.read_uncompressed(name)?)))
    }

    /// Returns the uncompressed content of a file.
    fn read_uncompressed(&self, name: &str) -> Option<Bytes> {
        self.read(name).or_else(|| {
            let packed = self.read(&format!("{name}.br"))?;
            let mut plain = Vec::new();
            Decompressor::new(&packed[..], 4_096).read_to_end(&mut plain).ok()?;
            Some(plain.into())
        })
    }

    fn read(&self, name: &str) -> Option<Bytes> {
        // Reject empty, hidden and parent path segments.
        let is_part = |part: &str| {
            let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
            !part.is_empty() && !part.starts_with('.') && part.bytes().all(is_plain)
        };
        if !name.split('/').all(is_part) {
            return None;
        }
        match self {
            #[cfg(feature = "dashboard")]
            Self::BuiltIn
                if let Some(plain_name) =
                    name.strip_suffix(".gz").filter(|plain| !plain.ends_with(".gz")) =>
            {
                gzip_built_in(plain_name)
            }
            Self::BuiltIn => {
                let file = BUILT_IN.iter().find(|(built_in, _)| *built_in == name);
                file.map(|(_, content)| Bytes::from_static(content))
            }
            Self::Folder(folder) => read_within(folder, name).ok().map(Bytes::from),
        }
    }
}

/// Returns an embedded file, compressed with gzip.
#[cfg(feature = "dashboard")]
fn gzip_built_in(name: &str) -> Option<Bytes> {
    use std::collections::BTreeMap;
    use std::sync::{Mutex, PoisonError};

    static COPIES: Mutex<BTreeMap<String, Bytes>> = Mutex::new(BTreeMap::new());
    // The phones of a room arrive together, and wait here for one compression.
    let mut copies = COPIES.lock().unwrap_or_else(PoisonError::into_inner);
    if !copies.contains_key(name) {
        let plain = DashboardFiles::BuiltIn.read_uncompressed(name)?;
        let mut packed = Vec::new();
        flate2::read::GzEncoder::new(&plain[..], flate2::Compression::default())
            .read_to_end(&mut packed)
            .ok()?;
        copies.insert(name.to_owned(), packed.into());
    }
    copies.get(name).cloned()
}

/// Writes the embedded files, and their Brotli copies, to a new or empty directory. This function is internal, and can change
/// in any version.
#[doc(hidden)]
pub fn export_dashboard(directory: &Path) -> io::Result<()> {
    if BUILT_IN.is_empty() {
        return Err(io::Error::other("this binary was built without the feature 'dashboard'"));
    }
    fs::create_dir_all(directory)?;
    if fs::read_dir(directory)?.next().is_some() {
        return Err(io::Error::other("the directory is not empty; choose a new one"));
    }
    for (name, content) in BUILT_IN {
        fs::write(directory.join(name), content)?;
        if let Some(plain_name) = name.strip_suffix(".br") {
            let plain =
                DashboardFiles::BuiltIn.read_uncompressed(plain_name).ok_or(io::ErrorKind::InvalidData)?;
            fs::write(directory.join(plain_name), plain)?;
        }
    }
    Ok(())
}

/// Reads a file. Fails if a symbolic link leads outside `folder`.
fn read_within(folder: &Path, name: &str) -> io::Result<Vec<u8>> {
    let folder = folder.canonicalize()?;
    let file = folder.join(name).canonicalize()?;
    if !file.starts_with(&folder) || !file.is_file() {
        return Err(io::ErrorKind::NotFound.into());
    }
    fs::read(file)
}

/// Inserts a `meta` tag with the serving node's name into the page.
fn with_node_meta_tag(page: &[u8], node: &NodeId) -> Bytes {
    const HEAD: &[u8] = b"<head>";
    let Some(at) = page.windows(HEAD.len()).position(|text| text.eq_ignore_ascii_case(HEAD)) else {
        return Bytes::copy_from_slice(page);
    };
    let (before, after) = page.split_at(at + HEAD.len());
    let mark = format!("<meta name=\"rumormill-node\" content=\"{}\">", escape_html(node.as_str()));
    [before, mark.as_bytes(), after].concat().into()
}

/// Returns the codings that the client prefers to `identity`, most preferred first (RFC 9110, section
/// 12.5.3).
fn accepted_encodings(request: &HeaderMap) -> Vec<(&'static str, &'static str)> {
    let wanted: Vec<(String, f32)> = header_items(request, header::ACCEPT_ENCODING)
        .map(|word| {
            let (name, weight) = word.split_once(';').unwrap_or((word, "q=1"));
            let weight = weight.trim().strip_prefix(['q', 'Q']).and_then(|weight| weight.strip_prefix('='));
            // A malformed weight counts as zero.
            (name.trim().to_ascii_lowercase(), weight.and_then(|weight| weight.parse().ok()).unwrap_or(0.0))
        })
        .collect();
    let weight = |coding: &str| {
        let named = |name: &str| wanted.iter().find(|(wanted, _)| wanted == name).map(|(_, weight)| *weight);
        named(coding).or_else(|| named("*")).unwrap_or(0.0)
    };
    let plain = weight("identity");
    let mut codings = CODINGS.to_vec();
    codings.retain(|(coding, _)| weight(coding) > 0.0 && weight(coding) >= plain);
    codings.sort_by(|(one, _), (other, _)| weight(other).total_cmp(&weight(one)));
    codings
}

/// Returns `true` if `If-None-Match` matches `tag` (RFC 9110, section 13.1.2).
fn is_cached_by_client(request: &HeaderMap, tag: &str) -> bool {
    header_items(request, header::IF_NONE_MATCH)
        .any(|known| known == "*" || known.trim_start_matches("W/") == tag)
}

/// Returns `true` if the path contains a content hash, as in `app-0123456789abcdef.js`. The length varies
/// because Trunk omits leading zeros.
fn has_content_hash(name: &str) -> bool {
    let is_hash =
        |part: &str| (12..=16).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    name.split(['/', '-', '.', '_']).any(is_hash)
}
