//! Tests of configured certificates, with and without a CA.

use super::tls::{LISTENS_AS, checked_connector, connect, connector, head};
use super::{start, upgrade};
use crate::support::{LIMIT, all_read, holds, node, request, statuses, until};
use data_encoding::BASE64;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, IsCa, KeyPair,
    date_time_ymd,
};
use rumormill_api::{CodeBody, CodeView, OBSERVE_SUBPROTOCOL, Role};
use rumormill_core::{Codec, Event, Status, TraceEvent};
use rumormill_node::client::Client;
use rumormill_node::trust::{CertificateError, CertificateFiles, Key, Keys};
use rumormill_node::{NodeBuilder, NodeHandle, StartError};
use rumormill_testkit::cluster::cluster_name;
use rustls::pki_types::CertificateDer;
use rustls::version::TLS13;
use serde_json::json;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::io::AsyncWriteExt;
use tokio::time::{sleep, timeout};

const DAY: Duration = Duration::from_secs(24 * 3_600);

/// A test CA and the directory for the certificates that it issues.
pub(crate) struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    /// The intermediate certificates, in PEM format.
    intermediates_pem: String,
    folder: PathBuf,
}

fn pem(kind: &str, der: &[u8]) -> String {
    format!("-----BEGIN {kind}-----\n{}\n-----END {kind}-----\n", BASE64.encode(der))
}

fn new_key() -> KeyPair {
    KeyPair::generate().expect("the system random number generator is available")
}

/// Returns CA parameters. All test CAs have the same subject, which shows that a matching name is not enough.
fn authority() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, "the CA of a test");
    params
}

impl Authority {
    pub(crate) fn new(name: &str) -> Self {
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("certificates-{name}"));
        // Remove the files of a previous run.
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder).expect("a directory for the test");
        let issuer = CertifiedIssuer::self_signed(authority(), new_key()).expect("a CA");
        fs::write(folder.join("ca.pem"), pem("CERTIFICATE", issuer.der())).expect("a file for the test");
        Self { issuer, intermediates_pem: String::new(), folder }
    }

    /// Returns an intermediate CA that this one has signed. It uses the same directory.
    fn intermediate(&self) -> Self {
        let mut params = authority();
        params.distinguished_name.push(DnType::OrganizationName, "below it");
        let issuer = CertifiedIssuer::signed_by(params, new_key(), &self.issuer).expect("a CA below it");
        Self { intermediates_pem: pem("CERTIFICATE", issuer.der()), issuer, folder: self.folder.clone() }
    }

    /// Writes a certificate for `localhost` and its key, and returns their paths. `ends` is the expiry time
    /// since the Unix epoch.
    pub(crate) fn sign(&self, name: &str, ends: Duration) -> CertificateFiles {
        let mut params = CertificateParams::new([LISTENS_AS.to_owned()]).expect("a name");
        params.not_before = date_time_ymd(1990, 1, 1);
        params.not_after = date_time_ymd(1970, 1, 1) + ends;
        params.distinguished_name = DistinguishedName::new();
        let pair = new_key();
        let signed = params.signed_by(&pair, &self.issuer).expect("a certificate");
        let files = self.files(name);
        fs::write(&files.cert, pem("CERTIFICATE", signed.der()) + &self.intermediates_pem)
            .expect("a file for the test");
        fs::write(&files.key, pem("PRIVATE KEY", &pair.serialize_der())).expect("a file for the test");
        files
    }

    fn files(&self, name: &str) -> CertificateFiles {
        let file = |end| self.folder.join(format!("{name}.{end}"));
        CertificateFiles {
            ca: Some(self.folder.join("ca.pem")),
            ..CertificateFiles::new(file("pem"), file("key"))
        }
    }
}

/// Returns the time `days` from now, measured from the Unix epoch.
pub(crate) fn in_days(days: u32) -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is after 1970") + DAY * days
}

async fn node_with_certificate(name: &str, key: &Key, files: CertificateFiles) -> NodeHandle {
    node(name).keys(key.clone()).certificate(files).start().await.expect("the node starts")
}

/// Waits until a dial fails with a reason that contains `why`.
async fn fails_to_link(node: &NodeHandle, why: &str) {
    until(&format!("{} to be refused: {why}", node.id()), async || {
        let trace = node.trace().await.expect("the node is running");
        let is_it = |event: &TraceEvent| match event {
            TraceEvent::Node(Event::LinkDown { reason, .. }) => reason.contains(why),
            _ => false,
        };
        trace.iter().any(|record| is_it(&record.event)).then_some(())
    })
    .await;
}

#[tokio::test]
async fn pem_files_can_be_utf_16() {
    let files = Authority::new("utf-16").sign("wide", in_days(90));
    for path in [&files.cert, &files.key].into_iter().chain(&files.ca) {
        let text = format!("\u{feff}{}", fs::read_to_string(path).expect("the file is UTF-8"));
        let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(path, bytes).expect("a file for the test");
    }
    node_with_certificate("wide", &Key::random(), files).await;
}

#[tokio::test]
async fn ca_requires_certificate_in_addition_to_key() {
    let ca = Authority::new("needed");
    let other_ca = Authority::new("other");
    let key = Key::random();
    let first = node_with_certificate("first", &key, ca.sign("first", in_days(90))).await;
    let join = |name: &str| node(name).keys(key.clone()).join(first.url());
    let refused = async |builder: NodeBuilder| {
        let stranger = builder.start().await.expect("the node starts");
        fails_to_link(&stranger, "requires a certificate in addition to the cluster key").await;
        assert_eq!((statuses(&stranger).await.len(), statuses(&first).await.len()), (1, 1));
        stranger
    };
    let plain = refused(join("plain")).await;
    // This node presents a certificate from another CA and does not verify its peers.
    let foreign = CertificateFiles { ca: None, ..other_ca.sign("foreign", in_days(90)) };
    refused(join("foreign").certificate(foreign)).await;

    let second =
        join("second").certificate(ca.sign("second", in_days(90))).start().await.expect("the node starts");
    holds(&first, second.id(), Status::Alive).await;
    let below = join("below").certificate(ca.intermediate().sign("below", in_days(90))).start().await;
    let below = below.expect("the node starts");
    holds(&first, below.id(), Status::Alive).await;

    // A node with a CA also refuses to connect to a peer without a certificate from it.
    let dialler = node("dialler").keys(key.clone()).join(plain.url());
    let dialler =
        dialler.certificate(ca.sign("dialler", in_days(90))).start().await.expect("the node starts");
    fails_to_link(&dialler, "certificate is not signed by this node's CA").await;
    assert_eq!(statuses(&dialler).await.len(), 1);

    // A certificate is not enough without the cluster key.
    let thief = node("thief").keys(Key::random()).join(first.url());
    let thief = thief.certificate(ca.sign("thief", in_days(90))).start().await.expect("the node starts");
    fails_to_link(&thief, "no key matched on the peer").await;
}

#[tokio::test]
async fn expired_certificate_does_not_stop_cluster() {
    let ca = Authority::new("ended");
    let key = Key::random();
    let long_ago = DAY * 365 * 25;
    let first = node_with_certificate("first", &key, ca.sign("first", long_ago)).await;
    let second = node("second").keys(key.clone()).join(first.url());
    let second = second.certificate(ca.intermediate().sign("second", long_ago)).start().await;
    let nodes = [first, second.expect("the node starts")];
    nodes[0].set("k", 1).await.expect("set");
    all_read(&nodes, "k", &json!(1)).await;
    nodes[0].ready().await.expect("the node is running");
    assert_eq!(
        request(&nodes[0], "GET", "/readyz", &[], "").await.status,
        200,
        "an expired certificate does not affect readiness"
    );
    let metrics = read_metrics(&nodes[0], key).await;
    assert!(metrics.contains("\nrumormill_certificate_expires_in_seconds 0\n"), "{metrics}");
}

async fn read_metrics(node: &NodeHandle, key: Key) -> String {
    let bearer = format!("Bearer {}", Keys::from(key).token(cluster_name(), Role::Metrics, DAY));
    request(node, "GET", "/metrics", &[("authorization", &bearer)], "").await.body
}

/// Returns the metrics of a node that has a certificate.
#[cfg(target_os = "linux")]
pub(crate) async fn metrics_with_certificate() -> String {
    let key = Key::random();
    let certificate = Authority::new("monitored").sign("monitored", in_days(90));
    let node = node_with_certificate("monitored", &key, certificate).await;
    node.ready().await.expect("the node is running");
    read_metrics(&node, key).await
}

#[tokio::test]
async fn api_clients_need_no_certificate_and_can_verify_the_node() {
    let ca = Authority::new("people");
    let key = Key::random();
    let node = node_with_certificate("checked", &key, ca.sign("checked", in_days(90))).await;
    // Verify the certificate like a browser or `curl --cacert`.
    let tls = checked_connector(ca.issuer.der());
    let mut stream = connect(&tls, node.local_addr()).await.expect("the certificate is valid");
    let token = Keys::from(key.clone()).token(cluster_name(), Role::Read, DAY);
    let request =
        format!("GET /api/v1/status HTTP/1.1\r\nhost: {LISTENS_AS}\r\nauthorization: Bearer {token}\r\n\r\n");
    stream.write_all(request.as_bytes()).await.expect("the peer reads");
    let answer = head(&mut stream).await.expect("a response");
    assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
    let client = Client::new(&node.url()).expect("a URL").with_keys(&key.clone().into(), cluster_name());
    let status: rumormill_api::StatusView = client.get("status").await.expect("the key is enough");
    let expires = status.certificate_expires_us.expect("it has one");
    assert_eq!((expires - status.at_us) / 1_000_000 / DAY.as_secs(), 89);

    // Connect like the page that `rumormill dashboard` opens, from another machine.
    let body = CodeBody::new(Role::Read);
    let made = client.send(hyper::Method::POST, "codes", Some(&body));
    let CodeView { code } = made.await.expect("the key is enough");
    let protocols = format!("{OBSERVE_SUBPROTOCOL}, {}", code.expect("the cluster has a key"));
    let request = upgrade("origin: https://gossip.example\r\n")
        .replace("/gossip", "/observe")
        .replace("host: 127.0.0.1", "host: gossip.example")
        .replace(Codec::Postcard.subprotocol(), &protocols);
    let mut stream = connect(&tls, node.local_addr()).await.expect("the certificate is valid");
    stream.write_all(request.as_bytes()).await.expect("the peer reads");
    let answer = head(&mut stream).await.expect("a response");
    assert!(answer.starts_with("HTTP/1.1 101 "), "{answer}");

    let usual = start("usual", &key).await;
    assert!(connect(&tls, usual.local_addr()).await.is_err(), "the certificate is self-signed");
    assert_eq!(usual.status().await.expect("the node is running").certificate_expires_us, None);
}

/// Returns the certificate that a node presents.
async fn presented_certificate(to: SocketAddr) -> CertificateDer<'static> {
    let stream = connect(&connector(&TLS13), to).await.expect("the TLS handshake succeeds");
    stream.get_ref().1.peer_certificates().expect("a certificate is presented")[0].clone().into_owned()
}

#[tokio::test]
async fn valid_certificate_is_reloaded_and_invalid_one_is_ignored() {
    let ca = Authority::new("renewed");
    let key = Key::random();
    let files = CertificateFiles { look_every: Duration::from_millis(10), ..ca.sign("first", in_days(1)) };
    let first = node_with_certificate("first", &key, files.clone()).await;
    let old = presented_certificate(first.local_addr()).await;
    // A new certificate without its matching key is ignored.
    let new = ca.sign("new", in_days(90));
    fs::copy(&new.cert, &files.cert).expect("the test owns both files");
    for _ in 0..10 {
        assert_eq!(presented_certificate(first.local_addr()).await, old);
    }
    fs::copy(&new.key, &files.key).expect("the test owns both files");
    let renewed = async { while presented_certificate(first.local_addr()).await == old {} };
    timeout(LIMIT, renewed).await.expect("the node reloads the certificate");
    let second = node("second").keys(key.clone()).join(first.url()).certificate(new).start().await;
    holds(&first, second.expect("the node starts").id(), Status::Alive).await;
    let renewed = presented_certificate(first.local_addr()).await;
    fs::remove_file(&files.cert).expect("the test owns the file");
    for _ in 0..10 {
        sleep(files.look_every).await;
        assert_eq!(presented_certificate(first.local_addr()).await, renewed);
    }
}

#[tokio::test]
async fn invalid_certificate_fails_startup() {
    let ca = Authority::new("refused");
    let key = Key::random();
    let good = ca.sign("good", in_days(90));
    let other = ca.sign("other", in_days(90));
    let refused = async |keys: Option<&Key>, files: CertificateFiles| {
        let builder = node("refused").certificate(files);
        let builder = keys.map_or(builder.clone(), |key| builder.keys(key.clone()));
        match builder.start().await {
            Err(StartError::Certificate(error)) => error,
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(refused(None, good.clone()).await, CertificateError::Keyless);
    let mixed = CertificateFiles { key: other.key.clone(), ..good.clone() };
    assert!(matches!(refused(Some(&key), mixed).await, CertificateError::Mismatch { .. }));
    let foreign = CertificateFiles { ca: Authority::new("foreign").files("").ca, ..good.clone() };
    assert!(matches!(refused(Some(&key), foreign).await, CertificateError::Unsigned { .. }));
    let missing = PathBuf::from("/nowhere/at.all");
    for files in [
        CertificateFiles { cert: missing.clone(), ..good.clone() },
        CertificateFiles { key: missing.clone(), ..good.clone() },
        CertificateFiles { ca: Some(missing), ..good.clone() },
        CertificateFiles { cert: good.key.clone(), ..good.clone() },
        CertificateFiles { key: good.cert.clone(), ..good.clone() },
        CertificateFiles { ca: Some(good.key.clone()), ..good.clone() },
    ] {
        let error = refused(Some(&key), files).await;
        assert!(matches!(error, CertificateError::File { .. }), "{error}");
    }
}
