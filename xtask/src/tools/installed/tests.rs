//! Tests of installation from valid and invalid archives, which a loopback server provides.

use super::*;
use crate::tools::archives::Limits;
use sha2::{Digest, Sha256};
use std::{
    io::{BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    process::Command,
    thread,
};
use tempfile::TempDir;

/// Returns an archive in Trunk's layout, with a program that prints `version`.
fn pack(place: &TempDir, version: &str) -> Vec<u8> {
    let program = place.path().join("trunk");
    fs::write(&program, format!("#!/bin/sh\necho trunk {version}\n")).unwrap();
    assert!(Command::new("chmod").arg("+x").arg(&program).status().unwrap().success());
    let packed = Command::new("tar").arg("-cz").arg("-C").arg(place.path()).arg("trunk").output();
    packed.unwrap().stdout
}

/// Installs `trunk 1.2.3` from a server that handles the connection with `answer`. Returns the error message
/// and the content of the installed script.
fn install_from_archive(
    place: &TempDir,
    sha256: &str,
    answer: impl FnOnce(TcpStream) + Send + 'static,
) -> (String, Option<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/releases/trunk-any.tar.gz", listener.local_addr().unwrap());
    let server = thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        let request = BufReader::new(&stream).lines().map_while(Result::ok);
        request.take_while(|line| !line.is_empty()).for_each(drop);
        answer(stream);
    });
    let limits = Limits { connect: 5, slow_transfer_s: 1, total: 20 };
    let archive = Archive { url, sha256: sha256.to_owned(), limits };
    let root = place.path().join("root");
    let tool = Tool { program: "trunk", version: "1.2.3", package: &[], root: &root };
    let taken = tool.install_from_archive(&archive, &place.path().join("fetched"));
    server.join().unwrap();
    let error = taken.err().map(|error| format!("{error:#}")).unwrap_or_default();
    assert!(!error.contains('\n'), "the reason is one line: {error}");
    (error, fs::read_to_string(root.join("bin").join("trunk")).ok())
}

fn sha256(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

fn send(mut stream: TcpStream, status: &str, length: usize, body: &[u8]) {
    write!(stream, "HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n").unwrap();
    stream.write_all(body).unwrap();
}

#[track_caller]
fn check_refused(taken: (String, Option<String>), reason: &str) {
    assert!(taken.0.contains(reason), "{}", taken.0);
    assert_eq!(taken.1, None, "nothing is installed");
}

#[test]
fn valid_archive_is_installed() {
    let place = TempDir::new().unwrap();
    let bytes = pack(&place, "1.2.3");
    let taken = install_from_archive(&place, &sha256(&bytes), move |stream| {
        send(stream, "200 OK", bytes.len(), &bytes)
    });
    assert_eq!(taken, (String::new(), Some("#!/bin/sh\necho trunk 1.2.3\n".to_owned())));
}

#[test]
fn archive_with_wrong_checksum_is_rejected() {
    let place = TempDir::new().unwrap();
    let bytes = pack(&place, "1.2.3");
    let other = sha256(b"other");
    let taken =
        install_from_archive(&place, &other, move |stream| send(stream, "200 OK", bytes.len(), &bytes));
    check_refused(taken, &format!("instead of {other}"));
}

#[test]
fn archive_with_wrong_version_is_rejected() {
    let place = TempDir::new().unwrap();
    let bytes = pack(&place, "1.2.4");
    let taken = install_from_archive(&place, &sha256(&bytes), move |stream| {
        send(stream, "200 OK", bytes.len(), &bytes)
    });
    check_refused(taken, "has the wrong version");
}

#[test]
fn download_from_unresponsive_server_times_out() {
    let place = TempDir::new().unwrap();
    // The server keeps the connection open until the client closes it.
    let taken = install_from_archive(&place, "", |stream| BufReader::new(stream).lines().for_each(drop));
    check_refused(taken, "cannot be fetched: curl: (28)");
}

#[test]
fn missing_archive_is_reported() {
    let place = TempDir::new().unwrap();
    let taken = install_from_archive(&place, "", |stream| send(stream, "404 Not Found", 0, b""));
    check_refused(taken, "404");
}

#[test]
fn truncated_download_is_rejected() {
    let place = TempDir::new().unwrap();
    let bytes = pack(&place, "1.2.3");
    // The checksum matches the truncated body, so only the truncation can cause the failure.
    let half = bytes[..bytes.len() / 2].to_vec();
    let taken = install_from_archive(&place, &sha256(&half), move |stream| {
        send(stream, "200 OK", bytes.len(), &half)
    });
    check_refused(taken, "cannot be fetched: curl: (18)");
}

/// Fails if Trunk or wasm-bindgen is updated without adding the new checksums to `archives.sha256`.
#[test]
fn versions_in_use_have_checksums() {
    let lock = Path::new(env!("CARGO_MANIFEST_DIR")).join("../Cargo.lock");
    Archive::find("trunk", TRUNK_VERSION, "").unwrap();
    Archive::find("wasm-bindgen", &bindgen_version(&lock).unwrap(), "").unwrap();
}

#[test]
fn newer_trunk_is_accepted() {
    for version in [TRUNK_VERSION, "0.21.0", "0.22.3", "0.100.0", "1.0.0-beta.1"] {
        assert!(is_suitable_trunk(&format!("trunk {version}")), "{version}");
    }
    for output in ["trunk 0.20.3", "trunk 0.9.0", "trunk", ""] {
        assert!(!is_suitable_trunk(output), "{output}");
    }
}

#[test]
fn version_is_read_from_lock_file() {
    let lock = "[[package]]\nname = \"wasm-bindgen-futures\"\nversion = \"0.4.1\"\n\n\
                [[package]]\nname = \"wasm-bindgen\"\nversion = \"0.2.130\"\n";
    assert_eq!(locked_version(lock, "wasm-bindgen"), Some("0.2.130"));
    assert_eq!(locked_version(lock, "wasm"), None);
}
