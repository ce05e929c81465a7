use super::fixture::Fixture;
use super::free_ports;
use data_encoding::BASE64;
use serde_json::{Value, json};
use std::io::{Write, read_to_string};
use std::net::TcpStream;

/// The output of `consul kv export` from Consul 1.7.3.
const EXPORT: &str = include_str!("consul_export.json");

fn entry(key: &str, value: &[u8]) -> Value {
    json!({ "key": key, "flags": 0, "value": BASE64.encode(value) })
}

fn list_through_consul_api(address: &str, token: &str) -> Vec<Value> {
    let mut stream = TcpStream::connect(address).expect("the node listens");
    let request =
        format!("GET /v1/kv/?recurse HTTP/1.0\r\nhost: localhost\r\nx-consul-token: {token}\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("the node reads");
    let response = read_to_string(stream).expect("UTF-8");
    let (_, body) = response.split_once("\r\n\r\n").expect("a body");
    serde_json::from_str(body).expect("a list")
}

#[test]
fn consul_clients_read_the_exported_bytes_after_a_restore() {
    let address = free_ports(1);
    let fixture = Fixture::new("consul-export", &format!("consul: \"{address}\""));
    fixture.write("kv.json", EXPORT);
    fixture.run("rumormill restore kv.json 2>log");
    let log = fixture.read("log");
    assert!(log.contains(r#"dropping the flags of "app/flagged""#), "{log}");
    assert_eq!(log.matches("dropping").count(), 1, "{log}");

    let exported: Vec<Value> = serde_json::from_str(EXPORT).expect("a list");
    let restored = list_through_consul_api(&address, fixture.run("rumormill token --role read").trim());
    assert_eq!(restored.len(), exported.len());
    for (restored, exported) in restored.iter().zip(&exported) {
        assert_eq!(restored["Key"], exported["key"]);
        assert_eq!(restored["Value"].as_str().unwrap_or_default(), exported["value"]);
    }
    assert_eq!(fixture.run("rumormill get app/color"), "blue\n");
    let repeated = fixture.run("rumormill restore --overwrite < kv.json");
    assert!(repeated.starts_with("0 keys written; 0 replaced"), "{repeated}");
}

#[test]
fn unsupported_keys_are_listed_and_block_the_restore_until_they_are_skipped() {
    let fixture = Fixture::new("consul-export-unsupported", "");
    let largest = "\n".repeat(65_536);
    let supported = [entry("fits", largest.as_bytes())];
    let unsupported = [
        entry("large", &vec![b'x'; 65_537]),
        entry(&"k".repeat(257), b"1"),
        entry("a//b", b"1"),
        entry("line\nbreak", b"1"),
        entry("rumormill:revoked:AAAAAAAAAAA", b"1"),
        json!({ "key": "team", "flags": 0, "value": "", "namespace": "billing" }),
    ];
    fixture.write("kv.json", &json!([&supported[..], &unsupported].concat()).to_string());
    fixture.fails("rumormill restore kv.json", 2, "--skip-unsupported");
    for entry in &unsupported {
        fixture.fails("rumormill restore kv.json", 2, &format!("\n  {}: ", entry["key"]));
    }
    fixture.run("rumormill restore kv.json --skip-unsupported --dry-run");
    assert_eq!(fixture.run("rumormill backup --revocations"), "");

    let counts = fixture.run("rumormill restore kv.json --skip-unsupported --json");
    let counts: Value = serde_json::from_str(&counts).expect("JSON");
    assert_eq!(counts["written"], 1);
    assert_eq!(counts["skipped"], unsupported.len());
    assert_eq!(fixture.run("rumormill get fits --raw"), largest);
}

#[test]
fn malformed_export_writes_nothing_even_if_keys_may_be_skipped() {
    let fixture = Fixture::new("consul-export-malformed", "");
    for (rest, error) in [
        (r#"{"key": "b", "flags": 0, "value": "plain text"}]"#, "not Base64"),
        (r#"{"key": "b", "flags": 0}]"#, "missing field `value`"),
        (r#"{"key": "b", "flags": 0, "value": "", "ttl": 1}]"#, "unknown field `ttl`"),
        (r#"{"key": "a", "flags": 0, "value": ""}]"#, "more than once"),
        (r#"{"key": "b", "fla"#, "not valid JSON"),
    ] {
        fixture.write("kv.json", &format!("[{}, {rest}", entry("a", b"1")));
        fixture.fails("rumormill restore kv.json --skip-unsupported", 2, error);
    }
    assert_eq!(fixture.run("rumormill backup"), "");
}
