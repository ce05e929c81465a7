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
        (r#"{"flags": 0, "value": ""}]"#, "missing field `key`"),
        (r#"{"key": "a", "value": "Mg=="}]"#, "entry 1 and entry 2 have different values"),
        (r#"{"key": "b", "vlaue": "MQ=="}]"#, r#"no value, but the unknown field "vlaue""#),
        (r#"{"key": "b", "fla"#, "not valid JSON"),
    ] {
        fixture.write("kv.json", &format!("[{}, {rest}", entry("a", b"1")));
        fixture.fails("rumormill restore kv.json --skip-unsupported", 2, error);
    }
    assert_eq!(fixture.run("rumormill backup"), "");
}

#[test]
fn files_that_consul_imports_are_accepted_with_warnings() {
    let fixture = Fixture::new("consul-export-lenient", "");
    let entries = json!([
        { "Key": "a", "Value": "Ymx1ZQ==", "ModifyIndex": 7 },
        { "key": "a", "value": "Ymx1\nZR==", "flags": null },
        { "key": "b" },
        { "key": "c", "value": "true", "note": "" },
    ]);
    fixture.write("kv.json", &entries.to_string());
    let output = fixture.run("rumormill restore kv.json 2>&1");
    for part in ["unknown field \"note\"", "has no value", "decodes to binary", "3 keys written"] {
        assert!(output.contains(part), "{output}");
    }
    assert_eq!(fixture.run("rumormill get a"), "blue\n");
}

#[test]
fn errors_never_repeat_a_value() {
    let fixture = Fixture::new("secret-errors", "");
    for (command, input) in [
        ("restore", r#""hunter2""#),
        ("restore", r#"[{"key": "a", "flags": "hunter2"}]"#),
        ("restore", r#"[{"key": "a", "value": "hunter2"}]"#),
        ("restore", r#"{"key": "a", "kind": "hunter2", "value": 1}"#),
        ("set a - --value-json", "hunter2"),
        ("set a --file input --value-json", "hunter2"),
    ] {
        fixture.write("input", input);
        let output = fixture.run(&format!("rumormill {command} < input 2>&1 || echo status $?"));
        assert!(output.ends_with("status 2\n"), "{output}");
        assert!(!output.contains("hunter2"), "{output}");
    }
}

#[test]
fn prune_deletes_only_surplus_keys_and_only_after_all_writes() {
    let fixture = Fixture::new("restore-prune", "");
    fixture.run("for key in app/large app/surplus other; do rumormill set $key 1; done");
    fixture.run(r#"echo '{"key": "app/a", "kind": "counter", "value": 1}' | rumormill restore"#);
    fixture.write(
        "kv.json",
        &json!([entry("app/a", b"1"), entry("app/large", &vec![b'x'; 70_000])]).to_string(),
    );
    let restore = "rumormill restore kv.json --skip-unsupported --prune";
    let before = fixture.run("rumormill backup");
    for (arguments, status, part) in [
        ("'' --yes", 2, "empty"),
        ("other --yes", 2, "no key with"),
        ("app/", 2, "--yes"),
        ("app/ --yes --force", 2, "--force"),
    ] {
        fixture.fails(&format!("{restore} {arguments}"), status, part);
    }
    fixture.fails(&format!("{restore} app/ --yes > /dev/null"), 1, "no key was deleted");
    let preview = fixture.run(&format!("{restore} app/ --overwrite --dry-run 2>&1"));
    assert!(preview.contains("would replace app/a\nwould delete app/surplus\n"), "{preview}");
    assert_eq!(fixture.run("rumormill backup"), before);
    fixture.run(&format!("{restore} app/ --overwrite --yes"));
    assert_eq!(fixture.run("rumormill backup | cut -d '\"' -f 4"), "app/a\napp/large\nother\n");
}
