//! A minimal static file server, and a disposable copy of the bundle for tests that damage it.
//!
//! The server has no fallback routes, so the tests show that the bundle works on any static host and under
//! any path.

use crate::settings;
use rustls::{ServerConfig, ServerConnection, StreamOwned, pki_types::PrivatePkcs8KeyDer};
use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    path::{Component, Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
};
use tempfile::TempDir;

/// How a server differs from a plain one.
#[derive(Debug, Clone, Default)]
struct Options {
    content_security_policy: Option<String>,
    redirects_index: bool,
    tls: Option<Arc<ServerConfig>>,
}

/// Serves a directory on loopback until it is dropped.
#[derive(Debug)]
pub struct FileServer {
    address: SocketAddr,
    mount: String,
    scheme: &'static str,
    stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl FileServer {
    /// Serves `folder` under the path `mount`, which must start and end with a slash.
    ///
    /// # Panics
    /// Panics if no port is free.
    pub fn start(folder: &Path, mount: &str) -> Self {
        Self::start_with(folder, mount, Options::default())
    }

    /// Like [`FileServer::start`], but redirects `index.html` to its directory without the slash and the query, as some hosts do.
    ///
    /// # Panics
    /// Panics if no port is free.
    pub fn start_with_clean_urls(folder: &Path, mount: &str) -> Self {
        Self::start_with(folder, mount, Options { redirects_index: true, ..Options::default() })
    }

    /// Like [`FileServer::start`], with a content security policy on every response. The browser blocks
    /// requests that violate the policy and logs them to the console.
    ///
    /// # Panics
    /// Panics if no port is free.
    pub fn start_with_policy(folder: &Path, mount: &str, policy: &str) -> Self {
        Self::start_with(
            folder,
            mount,
            Options { content_security_policy: Some(policy.to_owned()), ..Options::default() },
        )
    }

    /// Like [`FileServer::start`], but over TLS. The certificate is self-signed, so the browser must be set
    /// to ignore certificate errors.
    ///
    /// # Panics
    /// Panics if no port is free.
    pub fn start_secure(folder: &Path, mount: &str) -> Self {
        Self::start_with(folder, mount, Options { tls: Some(tls_config()), ..Options::default() })
    }

    fn start_with(folder: &Path, mount: &str, options: Options) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = listener.local_addr().expect("a bound listener has an address");
        let stopped = Arc::new(AtomicBool::new(false));
        let scheme = if options.tls.is_some() { "https" } else { "http" };
        let stop = Arc::clone(&stopped);
        let root = folder.to_owned();
        let prefix = mount.to_owned();
        let thread = thread::spawn(move || {
            for stream in listener.incoming() {
                if stop.load(Ordering::Relaxed) {
                    return;
                }
                let root = root.clone();
                let prefix = prefix.clone();
                let options = options.clone();
                // Errors are ignored, because the browser may disconnect during a response.
                thread::spawn(move || -> std::io::Result<()> {
                    let stream = stream?;
                    let Some(tls) = options.tls.clone() else {
                        return respond(stream, &root, &prefix, &options);
                    };
                    let connection = ServerConnection::new(tls).map_err(std::io::Error::other)?;
                    let mut stream = StreamOwned::new(connection, stream);
                    respond(&mut stream, &root, &prefix, &options)?;
                    stream.conn.send_close_notify();
                    stream.flush()
                });
            }
        });
        Self { address, mount: mount.to_owned(), scheme, stopped, thread: Some(thread) }
    }

    /// Returns the URL of the served directory.
    pub fn url(&self) -> String {
        format!("{}://{}{}", self.scheme, self.address, self.mount)
    }
}

/// Creates a temporary directory, which is removed on drop.
///
/// # Panics
/// Panics if it cannot be created.
pub fn temp_dir() -> TempDir {
    TempDir::with_prefix("rumormill-e2e-").expect("failed to create a temporary directory")
}

/// A copy of the bundle that a test may modify. It is deleted on drop.
#[derive(Debug)]
pub struct BundleCopy(TempDir);

impl BundleCopy {
    /// Copies the bundle.
    ///
    /// # Panics
    /// Panics if the copy fails.
    pub fn new() -> Self {
        let folder = temp_dir();
        copy(&settings::dist(), folder.path()).expect("failed to copy the bundle");
        Self(folder)
    }

    /// Returns the directory of the copy.
    pub fn folder(&self) -> &Path {
        self.0.path()
    }

    /// Returns the path of the file whose name starts with `begin` and ends with `end`.
    ///
    /// # Panics
    /// Panics if there is no such file.
    pub fn file(&self, begin: &str, end: &str) -> PathBuf {
        let entries = fs::read_dir(&self.0).expect("failed to list the bundle").filter_map(Result::ok);
        let mut names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
        let name = names.find(|name| name.starts_with(begin) && name.ends_with(end));
        self.folder().join(name.unwrap_or_else(|| panic!("the bundle has no {begin}…{end}")))
    }
}

fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let from = entry.path();
        let to = to.join(entry.file_name());
        if from.is_dir() { copy(&from, &to)? } else { fs::copy(&from, &to).map(drop)? }
    }
    Ok(())
}

impl Default for BundleCopy {
    fn default() -> Self {
        Self::new()
    }
}

impl Drop for FileServer {
    fn drop(&mut self) {
        self.stopped.store(true, Ordering::Relaxed);
        // Wakes the listener so that it sees the stop flag.
        let _ = TcpStream::connect(self.address);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// Returns a TLS configuration with a new self-signed certificate for loopback.
fn tls_config() -> Arc<ServerConfig> {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])
        .expect("failed to generate a certificate");
    let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
    #[allow(deprecated, reason = "the workspace manifest explains the choice of ring")]
    let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config =
        config.with_safe_default_protocol_versions().expect("the provider supports the default TLS versions");
    let config = config.with_no_client_auth().with_single_cert(vec![made.cert.der().clone()], key.into());
    Arc::new(config.expect("the key matches its certificate"))
}

fn respond(
    mut stream: impl Read + Write,
    root: &Path,
    prefix: &str,
    options: &Options,
) -> std::io::Result<()> {
    let mut lines = BufReader::new(&mut stream).lines();
    let request = lines.next().transpose()?.unwrap_or_default();
    lines.take_while(|line| line.as_ref().is_ok_and(|line| !line.is_empty())).for_each(drop);
    let path = request.split(' ').nth(1).and_then(|path| path.strip_prefix(prefix));
    let file = path.and_then(|path| file(root, path));
    let found = file.and_then(|file| Some((fs::read(&file).ok()?, content_type(&file))));
    let policy = options.content_security_policy.as_ref();
    let mut headers =
        policy.map(|policy| format!("content-security-policy: {policy}\r\n")).unwrap_or_default();
    let (status, body, kind) = match found {
        _ if options.redirects_index && request.contains("/index.html") => {
            headers.extend(["location: ", prefix.trim_end_matches('/'), "\r\n"]);
            ("301 Moved Permanently", Vec::new(), "text/plain")
        }
        Some((body, kind)) => ("200 OK", body, kind),
        None => ("404 Not Found", b"not found".to_vec(), "text/plain"),
    };
    let length = body.len();
    write!(
        stream,
        "HTTP/1.1 {status}\r\ncontent-type: {kind}\r\ncontent-length: {length}\r\n{headers}connection: close\r\n\r\n"
    )?;
    stream.write_all(&body)
}

fn file(root: &Path, path: &str) -> Option<PathBuf> {
    let path = path.split(['?', '#']).next().unwrap_or_default();
    let path = Path::new(if path.is_empty() { "index.html" } else { path });
    let inside = path.components().all(|part| matches!(part, Component::Normal(_)));
    inside.then(|| root.join(path))
}

fn content_type(file: &Path) -> &'static str {
    match file.extension().and_then(|extension| extension.to_str()) {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript",
        Some("css") => "text/css",
        Some("wasm") => "application/wasm",
        Some("svg") => "image/svg+xml",
        Some("webmanifest") => "application/manifest+json",
        _ => "application/octet-stream",
    }
}
