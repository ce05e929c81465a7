//! Tests for operator-supplied TLS certificates: the command-line options and the reported status.

use super::{Process, fails, succeeds, until};
use crate::trust::certificates::{Authority, in_days};
use rumormill_node::trust::CertificateFiles;
use serde_json::json;

fn text(path: &std::path::Path) -> &str {
    path.to_str().expect("a path in UTF-8")
}

#[test]
fn cli_needs_no_client_certificate_and_reports_expiry() {
    let CertificateFiles { cert, key, ca, .. } = Authority::new("commands").sign("node", in_days(10));
    let ca = ca.expect("CA file");
    let flags = ["--tls-cert", text(&cert), "--tls-key", text(&key), "--tls-ca", text(&ca)];
    let node = Process::start("certified", "127.0.0.1:0", &flags);
    node.request(&["set", "k", "v"]);
    assert_eq!(node.request(&["get", "k"])["value"], json!("v"));
    let status = succeeds(&["status", "--url", &node.url]);
    assert!(status.contains("THE CERTIFICATE EXPIRES in 9 days; renew it"), "{status}");
    until("an expiry warning", || node.logged("the node's certificate expires in 9 days"));
}

#[test]
fn invalid_tls_options_are_rejected_at_startup() {
    let ca = Authority::new("lacking");
    let run = ["run", "--listen", "127.0.0.1:0"];
    let one = ca.sign("one", in_days(90));
    let other = ca.sign("other", in_days(90));
    let cert = text(&one.cert);
    let key = text(&one.key);
    let authority = one.ca.as_deref().map(text).expect("CA file");
    let check = |flags: &[&str], parts: &[&str]| fails(&[&run, flags].concat(), 2, parts);
    check(&["--tls-cert", cert], &["--tls-cert: ", "'tls.key'", "must be set together"]);
    check(&["--tls-ca", authority], &["--tls-ca: ", "'tls.cert' and 'tls.key'"]);
    check(&["--tls-cert", cert, "--tls-key", "none.pem"], &["none.pem: ", "specify a PEM file"]);
    check(&["--tls-cert", cert, "--tls-key", text(&other.key)], &[text(&other.key), cert, "does not match"]);
    check(
        &["--tls-cert", cert, "--tls-key", key, "--tls-ca", authority, "--insecure"],
        &["rumormill keygen"],
    );
}
