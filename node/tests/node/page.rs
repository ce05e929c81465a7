use crate::support::{Response, node, request};
use rumormill_node::{NodeHandle, StartError};
use std::fs;
use std::path::PathBuf;
use tempfile::TempDir;

const SCRIPT: &str = "app-0123456789abcdef.js";

/// A temporary dashboard directory that is removed on drop. The compressed variants contain only the name of
/// their coding.
struct Folder {
    path: PathBuf,
    _parent: TempDir,
}

impl Folder {
    fn new() -> Self {
        let parent = TempDir::new().expect("a temporary directory");
        let path = parent.path().join("dist");
        for inner in ["parts", "worker-edcba9876543210"] {
            fs::create_dir_all(path.join(inner)).expect("a directory for the test");
        }
        fs::write(parent.path().join("secret.txt"), "not of the page").expect("a file for the test");
        for (name, text) in [
            ("index.html", "<!doctype html><html><HEAD><title>A page</title></head></html>"),
            ("index.html.br", "without the mark"),
            (SCRIPT, "plain"),
            (&format!("{SCRIPT}.br"), "brotli"),
            (&format!("{SCRIPT}.gz"), "gzip"),
            ("worker-edcba9876543210/worker.js", "work"),
            ("parts/icon.svg", "<svg/>"),
            ("parts/icon.svg.gz", "gzip"),
            (".hidden", "hidden"),
        ] {
            fs::write(path.join(name), text).expect("a file for the test");
        }
        Self { path, _parent: parent }
    }
}

async fn get(node: &NodeHandle, path: &str, name: &'static str, value: &str) -> Response {
    request(node, "GET", path, &[(name, value)], "").await
}

#[tokio::test]
async fn index_names_the_node_and_is_read_per_request() {
    let folder = Folder::new();
    let node = node("web").dashboard_dir(&folder.path).start().await.expect("start");
    let page = get(&node, "/", "accept-encoding", "br").await;
    let expected =
        "<!doctype html><html><HEAD><meta name=\"rumormill-node\" content=\"web\"><title>A page</title>";
    assert!(page.body.starts_with(expected), "{}", page.body);
    assert_eq!((page.status, page.headers["content-type"].as_str()), (200, "text/html; charset=utf-8"));
    assert_eq!(page.headers["cache-control"], "no-cache");
    assert!(!page.headers.contains_key("content-encoding"));
    assert_eq!(request(&node, "GET", "/index.html", &[], "").await.headers["etag"], page.headers["etag"]);

    fs::write(folder.path.join("index.html"), "<head></head>rebuilt").expect("the file can be written");
    let again = get(&node, "/", "if-none-match", &page.headers["etag"]).await;
    assert_eq!((again.status, again.body.ends_with("rebuilt")), (200, true));
}

#[tokio::test]
async fn content_coding_follows_accept_encoding() {
    let folder = Folder::new();
    let node = node("web").dashboard_dir(&folder.path).start().await.expect("start");
    let script = format!("/{SCRIPT}");
    let mut tags = Vec::new();
    for (accepted, coding) in [
        ("", "plain"),
        ("identity", "plain"),
        ("deflate, zstd", "plain"),
        ("gzip, deflate, br, zstd", "brotli"),
        ("gzip", "gzip"),
        ("GZIP;Q=0.5", "gzip"),
        ("br;q=0.5, gzip;q=0.8", "gzip"),
        ("br; q=0, *", "gzip"),
        ("*", "brotli"),
        ("br;q=0, gzip;q=0.000", "plain"),
        ("br;q=0.1, identity;q=0.9", "plain"),
        ("identity;q=0, br;q=0.001", "brotli"),
        ("br;q=much", "plain"),
    ] {
        let answer = get(&node, &script, "accept-encoding", accepted).await;
        assert_eq!((answer.status, answer.body.as_str()), (200, coding), "{accepted}");
        let named = answer.headers.get("content-encoding").map_or("plain", String::as_str);
        assert_eq!(named.replace("br", "brotli"), coding, "{accepted}");
        assert_eq!(answer.headers["vary"], "accept-encoding, origin");
        assert_eq!(answer.headers["content-type"], "text/javascript; charset=utf-8");
        assert_eq!(answer.headers["cache-control"], "public, max-age=31536000, immutable");
        tags.push(answer.headers["etag"].clone());
    }
    tags.sort();
    tags.dedup();
    assert_eq!(tags.len(), 3, "each coding has a tag of its own: {tags:?}");
    assert!(tags.iter().all(|tag| tag.starts_with('"')), "{tags:?}");
    let worker = request(&node, "GET", "/worker-edcba9876543210/worker.js", &[], "").await;
    assert!(
        worker.headers["cache-control"].ends_with("immutable"),
        "the folder's name has the hash: {worker:?}"
    );
    let icon = get(&node, "/parts/icon.svg", "accept-encoding", "br, gzip").await;
    assert_eq!((icon.body.as_str(), icon.headers["cache-control"].as_str()), ("gzip", "no-cache"));

    let head = request(&node, "HEAD", &script, &[("accept-encoding", "br")], "").await;
    assert_eq!((head.status, head.bytes.len(), head.headers["content-length"].as_str()), (200, 0, "6"));
    assert_eq!(head.headers["content-encoding"], "br");
}

#[tokio::test]
async fn matching_etag_returns_not_modified() {
    let folder = Folder::new();
    let node = node("web").dashboard_dir(&folder.path).start().await.expect("start");
    let script = format!("/{SCRIPT}");
    let tag = get(&node, &script, "accept-encoding", "br").await.headers["etag"].clone();
    for (known, status) in [
        (tag.clone(), 304),
        (format!("W/{tag}"), 304),
        (format!("\"a, b\", W/\"c\",{tag}"), 304),
        ("*".to_owned(), 304),
        (tag.replace('"', ""), 200),
        ("\"other\"".to_owned(), 200),
    ] {
        let headers = [("accept-encoding", "br"), ("if-none-match", known.as_str())];
        let answer = request(&node, "GET", &script, &headers, "").await;
        assert_eq!((answer.status, answer.body.is_empty()), (status, status == 304), "{known}");
        assert_eq!(
            (answer.headers["etag"].as_str(), answer.headers["vary"].as_str()),
            (tag.as_str(), "accept-encoding, origin")
        );
    }
    let plain = get(&node, &script, "if-none-match", &tag).await;
    assert_eq!(plain.body, "plain", "the ETag belongs to another coding");
}

#[tokio::test]
async fn paths_outside_the_dashboard_are_not_served() {
    let folder = Folder::new();
    #[cfg(unix)]
    {
        std::os::unix::fs::symlink("../secret.txt", folder.path.join("link.txt"))
            .expect("a link for the test");
        std::os::unix::fs::symlink("parts/icon.svg", folder.path.join("inner.svg"))
            .expect("a link for the test");
    }
    let node = node("web").dashboard_dir(&folder.path).start().await.expect("start");
    #[cfg(unix)]
    assert_eq!(request(&node, "GET", "/inner.svg", &[], "").await.body, "<svg/>", "a link within the folder");
    for path in [
        "/no/such/page",
        "/../secret.txt",
        "/parts/../../secret.txt",
        "/%2e%2e/secret.txt",
        "/..%2fsecret.txt",
        "/..\\secret.txt",
        "/link.txt",
        "//etc/passwd",
        "/etc/passwd",
        "/.hidden",
        "/parts",
        "/parts/",
        "/index.html/",
        "/index.html%00.js",
    ] {
        let answer = request(&node, "GET", path, &[], "").await;
        assert_eq!(
            (answer.status, answer.body.contains("Page not found.")),
            (404, true),
            "{path}: {answer:?}"
        );
    }
    let write = request(&node, "PUT", "/index.html", &[], "{}").await;
    assert_eq!(write.status, 404);
}

#[tokio::test]
async fn missing_dashboard_is_reported_with_instructions() {
    let folder = Folder::new();
    let parts = folder.path.join("parts");
    let refused =
        node("web").dashboard_dir(&parts).start().await.expect_err("the directory has no index.html");
    assert!(matches!(&refused, StartError::Page(named) if *named == parts), "{refused}");
    // The instructions appear only if no dashboard is embedded.
    let node = node("web").start().await.expect("start");
    let page = request(&node, "GET", "/", &[], "").await;
    assert!(page.body.contains("<meta name=\"rumormill-node\" content=\"web\">"), "{}", page.body);
    assert_eq!(page.body.contains("cargo xtask demo"), !cfg!(feature = "dashboard"), "{}", page.body);
}

#[cfg(feature = "dashboard")]
#[tokio::test]
async fn embedded_files_are_compressed_for_a_browser_without_brotli() {
    let node = node("web").start().await.expect("start");
    let page = request(&node, "GET", "/", &[], "").await.body;
    let name = page.split('"').find(|word| word.ends_with(".css")).expect("the page has a style sheet");
    let path = format!("/{}", name.trim_start_matches("./"));
    let length = async |accepted: &str| {
        let response = request(&node, "HEAD", &path, &[("accept-encoding", accepted)], "").await;
        assert_eq!(response.headers.get("content-encoding").map_or("identity", String::as_str), accepted);
        response.headers["content-length"].parse::<usize>().expect("a length")
    };
    assert!(length("gzip").await * 3 < length("identity").await);
}

#[tokio::test]
async fn refused_browser_gets_a_page_and_other_clients_get_json() {
    let node = node("web").start().await.expect("start");
    let send = async |path, accept| {
        request(&node, "GET", path, &[("host", "node.example:7700"), ("accept", accept)], "").await
    };
    let page = send("/", "text/html,*/*").await;
    assert_eq!(page.status, 403);
    assert_eq!(page.headers["content-type"], "text/html; charset=utf-8");
    assert!(page.body.contains("127.0.0.1:17700:node.example:7700"), "{}", page.body);
    for (path, accept) in [("/", "*/*"), ("/api/v1/status", "text/html")] {
        let response = send(path, accept).await;
        assert_eq!(response.status, 403);
        assert_eq!(response.headers["content-type"], "application/problem+json");
    }
}
