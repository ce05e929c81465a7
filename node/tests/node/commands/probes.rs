use super::fixture::Fixture;
use super::services::becomes;
use super::signal;
use data_encoding::BASE64;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, date_time_ymd};
use rustix::process::Signal;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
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
    let builder = ServerConfig::builder_with_protocol_versions(&[version]).with_no_client_auth();
    let config = Arc::new(builder.with_single_cert(vec![certificate.clone()], key).expect("a matching key"));
    let wrap =
        move |stream| StreamOwned::new(ServerConnection::new(config.clone()).expect("a connection"), stream);
    format!("https://{}/health", serve("HTTP/1.1 200 OK".to_owned(), wrap))
}

fn pem(der: &[u8]) -> String {
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", BASE64.encode(der))
}

fn declare(fixture: &Fixture, checks: &[(&str, Value)]) {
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
    declare(&fixture, &checks);
    for (name, _) in checks {
        becomes(&fixture, name, "up", "HTTP 200");
    }
}

#[test]
fn https_check_verifies_the_certificate() {
    let fixture = Fixture::new("probe-https", "");
    let key = || KeyPair::generate().expect("generate a key");
    let params = |name: &str| CertificateParams::new([name.to_owned()]).expect("a valid name");
    // `openssl req -x509` also marks a self-signed certificate as a CA.
    let self_signed = |until: i32| {
        let mut params = params("ca.test");
        (params.is_ca, params.not_after) =
            (IsCa::Ca(BasicConstraints::Unconstrained), date_time_ymd(until, 1, 1));
        CertifiedIssuer::self_signed(params, key()).expect("sign a certificate")
    };
    let (ca, other, expired) = (self_signed(4000), self_signed(4000), self_signed(2001));
    for (file, issuer) in [("ca.pem", &ca), ("other.pem", &other), ("expired.pem", &expired)] {
        fixture.write(file, &pem(issuer.der()));
    }
    let issued = |name, version| {
        let key = key();
        serve_tls(params(name).signed_by(&key, &ca).expect("sign a certificate").der(), &key, version)
    };
    let (by_address, by_name) = (issued("127.0.0.1", &TLS12), issued("shop.test", &TLS13));
    let [pinned, outdated] = [&other, &expired].map(|it| serve_tls(it.der(), it.key(), &TLS13));
    let cases = [
        ("issued", json!({ "http": by_address, "ca": "ca.pem" }), "up", "HTTP 200"),
        ("named", json!({ "http": by_name, "ca": "ca.pem", "server_name": "shop.test" }), "up", "HTTP 200"),
        ("self-signed", json!({ "http": pinned, "ca": "other.pem" }), "up", "HTTP 200"),
        ("wrong-name", json!({ "http": by_name, "ca": "ca.pem" }), "down", "'server_name'"),
        ("wrong-ca", json!({ "http": by_address, "ca": "other.pem" }), "down", "'ca'"),
        ("not-pinned", json!({ "http": pinned, "ca": "ca.pem" }), "down", "'ca'"),
        ("no-ca", json!({ "http": by_address }), "down", "'ca'"),
        ("expired", json!({ "http": outdated, "ca": "expired.pem" }), "down", "the certificate has expired"),
    ];
    declare(&fixture, &cases.each_ref().map(|(name, check, ..)| (*name, check.clone())));
    for (name, _, health, reason) in cases {
        becomes(&fixture, name, health, reason);
    }

    let services = format!("services: [{{name: system, check: {{http: '{by_address}'}}}}]");
    fixture.write("system.yaml", &format!("join: ['{}']\n{services}", fixture.node.url));
    let _node =
        fixture.spawn("SSL_CERT_FILE=ca.pem exec rumormill run --listen 127.0.0.1:0 --config system.yaml");
    becomes(&fixture, "system", "up", "HTTP 200");
}
