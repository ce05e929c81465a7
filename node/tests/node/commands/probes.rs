use super::fixture::Fixture;
use super::probe;
use super::services::becomes;
use super::{signal, until};
use crate::checks::Site;
use crate::trust::tls::provider;
use data_encoding::BASE64;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, date_time_ymd};
use rustix::process::Signal;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ServerConfig, ServerConnection, StreamOwned, SupportedProtocolVersion};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

/// Starts a server that sends `head` in response to every request, and returns its address.
fn serve<S: Read + Write>(head: String, wrap: impl Fn(TcpStream) -> S + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("bind a port");
    let address = listener.local_addr().expect("the port is bound").to_string();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten().map(wrap) {
            if BufReader::new(&mut stream).lines().map_while(Result::ok).any(|line| line.is_empty()) {
                // The client may have disconnected.
                let _ = stream.write_all(format!("{head}\r\nContent-Length: 0\r\n\r\n").as_bytes());
            }
        }
    });
    address
}

fn serve_tls(
    certificate: &CertificateDer<'static>,
    key: &KeyPair,
    version: &'static SupportedProtocolVersion,
) -> String {
    let key = PrivateKeyDer::try_from(key.serialize_der()).expect("a valid key");
    let builder = ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[version]);
    let builder = builder.expect("a supported version").with_no_client_auth();
    let certified =
        CertifiedKey::new(vec![certificate.clone()], any_supported_type(&key).expect("a supported key"));
    let config = Arc::new(builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(certified))));
    let wrap =
        move |stream| StreamOwned::new(ServerConnection::new(config.clone()).expect("a connection"), stream);
    format!("https://{}/health", serve("HTTP/1.1 200 OK".to_owned(), wrap))
}

fn pem(der: &[u8]) -> String {
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", BASE64.encode(der))
}

fn as_version_1(der: &[u8]) -> CertificateDer<'static> {
    let version_3 = [0xa0, 3, 2, 1, 2];
    let start = der.windows(version_3.len()).position(|bytes| bytes == version_3).expect("a version field");
    let mut changed = der.to_vec();
    changed[start + version_3.len() - 1] = 0;
    changed.into()
}

fn declare_checks(fixture: &Fixture, checks: &[(&str, Value)]) {
    let services = checks.iter().map(|(name, check)| json!({ "name": name, "check": check }));
    fixture.write("node.yaml", &json!({ "services": Vec::from_iter(services) }).to_string());
    signal(Signal::HUP, fixture.node.running.0.id());
}

#[test]
fn http_check_accepts_irregular_headers() {
    let fixture = Fixture::new("probe-headers", "");
    let many = "A: b\r\n".repeat(200) + "C: d";
    let headers = [("folded", "A: b\r\n c"), ("space", "A : b"), ("invalid", "A b"), ("many", &many)];
    let checks = headers.map(|(name, header)| {
        let address = serve(format!("HTTP/1.1 200 OK\r\n{header}"), |stream| stream);
        (name, json!({ "http": format!("http://{address}"), "interval_ms": 100 }))
    });
    declare_checks(&fixture, &checks);
    for (name, _) in checks {
        becomes(&fixture, name, "up", "HTTP 200");
    }
}

#[test]
fn check_follows_redirects_on_its_own_origin_by_default() {
    let fixture = Fixture::new("probe-redirects", "");
    let redirect_to = |location: &str| {
        format!("http://{}", serve(format!("HTTP/1.1 302 Found\r\nLocation: {location}"), |stream| stream))
    };
    let own = redirect_to("/again");
    let other = redirect_to("http://other.invalid/");
    let checks = [
        ("own", json!({ "http": own })),
        ("other", json!({ "http": other })),
        ("never", json!({ "http": own, "follow_redirects": false })),
        ("strict", json!({ "http": other, "follow_redirects": true })),
    ];
    declare_checks(&fixture, &checks);
    becomes(&fixture, "own", "down", "more than 5 redirects");
    becomes(&fixture, "other", "up", "HTTP 302");
    becomes(&fixture, "never", "up", "HTTP 302");
    becomes(&fixture, "strict", "down", "another scheme, host or port");
}

#[test]
fn https_check_verifies_the_certificate() {
    let fixture = Fixture::new("probe-https", "");
    let key = || KeyPair::generate().expect("generate a key");
    let params = |name: &str| CertificateParams::new([name.to_owned()]).expect("a valid name");
    // `openssl req -x509` also marks a self-signed certificate as a CA.
    let self_signed = |until: i32| {
        let mut params = params("ca.test");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = date_time_ymd(until, 1, 1);
        CertifiedIssuer::self_signed(params, key()).expect("sign a certificate")
    };
    let ca = self_signed(4000);
    let other = self_signed(4000);
    let expired = self_signed(2001);
    for (file, issuer) in [("ca.pem", &ca), ("other.pem", &other), ("expired.pem", &expired)] {
        fixture.write(file, &pem(issuer.der()));
    }
    let issued = |name, version| {
        let key = key();
        serve_tls(params(name).signed_by(&key, &ca).expect("sign a certificate").der(), &key, version)
    };
    let by_address = issued("127.0.0.1", &TLS12);
    let by_name = issued("shop.test", &TLS13);
    let [pinned, outdated] =
        [&other, &expired].map(|certificate| serve_tls(certificate.der(), certificate.key(), &TLS13));
    let version_1 = serve_tls(&as_version_1(ca.der()), ca.key(), &TLS13);
    let cases = [
        ("version-1", json!({ "http": version_1, "ca": "ca.pem" }), "down", "X.509 version 1"),
        ("issued", json!({ "http": by_address, "ca": "ca.pem" }), "up", "HTTP 200"),
        ("named", json!({ "http": by_name, "ca": "ca.pem", "server_name": "shop.test" }), "up", "HTTP 200"),
        ("self-signed", json!({ "http": pinned, "ca": "other.pem" }), "up", "HTTP 200"),
        ("wrong-name", json!({ "http": by_name, "ca": "ca.pem" }), "down", "'server_name'"),
        ("wrong-ca", json!({ "http": by_address, "ca": "other.pem" }), "down", "'ca'"),
        ("not-pinned", json!({ "http": pinned, "ca": "ca.pem" }), "down", "'ca'"),
        ("no-ca", json!({ "http": by_address }), "down", "'ca'"),
        ("expired", json!({ "http": outdated, "ca": "expired.pem" }), "down", "the certificate has expired"),
    ];
    declare_checks(&fixture, &cases.each_ref().map(|(name, check, ..)| (*name, check.clone())));
    for (name, _, health, reason) in cases {
        becomes(&fixture, name, health, reason);
    }

    let services = format!("services: [{{name: system, check: {{http: '{by_address}', interval_ms: 100}}}}]");
    fixture.write("system.yaml", &format!("join: ['{}']\n{services}", fixture.node.url));
    fixture.write("system.pem", &pem(other.der()));
    let node = fixture
        .spawn("SSL_CERT_FILE=system.pem exec rumormill run --listen 127.0.0.1:0 --config system.yaml");
    becomes(&fixture, "system", "down", "not trusted");
    fixture.write("system.pem", &pem(ca.der()));
    signal(Signal::HUP, node.0.0.id());
    becomes(&fixture, "system", "up", "HTTP 200");
}

#[test]
fn declared_check_sends_server_name_and_explains_a_failure() {
    let fixture = Fixture::new("probe-output", "");
    let site = Site::start(503);
    let url = format!("http://user:secret@{}/health?key=secret", site.address);
    let quiet_site = Site::start(503);
    let verbose = json!({ "http": url, "server_name": "shop.test", "output": true, "interval_ms": 100, "timeout_ms": 60_000 });
    declare_checks(&fixture, &[("verbose", verbose), ("quiet", json!({ "http": quiet_site.url() }))]);

    let first = becomes(&fixture, "verbose", "down", &format!("HTTP 503 ({}): body 1", site.url()));
    let request = until("further responses", || site.requests().get(3).cloned());
    assert!(request.contains(&format!("host: shop.test:{}\n", site.address.port())), "{request}");
    assert_eq!(becomes(&fixture, "verbose", "down", ""), first, "a new body is not published");
    assert!(!becomes(&fixture, "quiet", "down", "HTTP 503").to_string().contains("body"));
    site.set_status(300);
    assert!(!becomes(&fixture, "verbose", "up", "HTTP 300").to_string().contains("body"));
}

#[test]
fn service_add_registers_checks_that_survive_a_kill() {
    let key = KeyPair::generate().expect("generate a key");
    let certificate = CertificateParams::default().self_signed(&key).expect("sign a certificate");
    let url = serve_tls(certificate.der(), &key, &TLS13);
    let site = Site::start(200);
    let add = format!(
        "rumormill service add web --check-http {url} --check-tcp {} --check-interval-ms 1000",
        site.address
    );
    let mut fixture = Fixture::new("probe-registered", "");
    fixture.fails(&add, 1, "check_networks");
    fixture.fails("rumormill service add web --check-interval-ms 1000", 2, "--check-http");
    fixture.fails("rumormill run --check-networks 127.0.0.1/33 --print-config", 2, "is not a network");

    fixture.write("node.yaml", "check_networks: [client]\ndata_dir: data");
    fixture.restart_node();
    fixture.run(&add);
    becomes(&fixture, "web", "down", "CA certificates");
    fixture.run(&format!("{add} --check-skip-verify --persist"));
    fixture.restart_node();
    assert_eq!(becomes(&fixture, "web", "up", "HTTP 200")["checks"][1]["kind"], "tcp");
}

#[test]
fn command_check_does_not_inherit_the_notification_socket() {
    let fixture = Fixture::new("probe-notify", "");
    let check = json!({ "command": ["sh", "-c", "echo ${NOTIFY_SOCKET-unset} >seen"] });
    fixture.write("notify.yaml", &json!({ "services": [{ "name": "job", "check": check }] }).to_string());
    let _node = fixture
        .spawn("NOTIFY_SOCKET=$PWD/socket exec rumormill run --listen 127.0.0.1:0 --config notify.yaml");
    fixture.holds("seen", "unset\n");
}

#[test]
fn node_waits_for_its_first_checks_for_a_bounded_time() {
    let service = "services: [{name: shop, check: {command: [sh, -c, 'until test -e go; do sleep 0.2; done'], interval_ms: 600000, timeout_ms: 300000}}]";
    let is_complete =
        |fixture: &Fixture| probe(&fixture.node, "/readyz?complete").ends_with("ready\n").then_some(());
    let uptime_ms =
        |fixture: &Fixture| fixture.node.request(&["status"])["uptime_ms"].as_u64().expect("a number");
    let hanging = Fixture::new("complete-hanging", service);
    until("the end of the wait", || is_complete(&hanging));
    assert!(uptime_ms(&hanging) >= 14_000, "the node has not waited for its check");
    hanging.write("go", "");
}
