#[cfg(unix)]
use super::signal;
use super::{Process, fails, rumormill, succeeds, text, until};
use rumormill_testkit::cluster::{cluster_name, use_default_cluster};
#[cfg(unix)]
use rustix::process::Signal;
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;
use tempfile::NamedTempFile;

/// A temporary YAML file.
struct File(NamedTempFile);

impl File {
    fn new(text: &str) -> Self {
        let file = Self(NamedTempFile::with_suffix(".yaml").expect("a temporary file"));
        file.write(text);
        file
    }

    fn write(&self, text: &str) {
        std::fs::write(&self.0, text).expect("write a temporary file");
    }

    fn path(&self) -> &str {
        self.0.path().to_str().expect("a path in UTF-8")
    }
}

#[test]
fn print_config_shows_values_and_origins() {
    // The variable would override the file. This test starts no node.
    use_default_cluster();
    let file = File::new("fanout: 3\narity: 3\n");
    let mut command =
        rumormill(&["run", "--config", file.path(), "--arity", "4", "--print-config", "--json"]);
    let printed = command.env("RUMORMILL_NAME", "from-environment").output().expect("run the binary");
    let printed: Value = serde_json::from_slice(&printed.stdout).expect("JSON");
    assert_eq!(printed["fanout"], json!({ "value": 3, "origin": file.path() }));
    assert_eq!(printed["arity"], json!({ "value": 4, "origin": "--arity" }));
    assert_eq!(printed["name"], json!({ "value": "from-environment", "origin": "RUMORMILL_NAME" }));
    assert_eq!(printed["mode"], json!({ "value": "push-pull", "origin": "default" }));
    let shown = succeeds(&["run", "--config", file.path(), "--print-config"]);
    assert!(
        shown.lines().any(|line| line.starts_with("fanout: 3 ") && line.ends_with(file.path())),
        "{shown}"
    );

    file.write("fanuot: 3\n");
    fails(&["run", "--config", file.path()], 2, &[file.path(), "'fanuot'", "did you mean 'fanout'?"]);
    for (text, parts) in [
        ("name: a b\n", ["'name' cannot be \"a b\"", "letters"]),
        ("cluster: ''\n", ["'cluster' cannot be \"\"", "1 to 64 bytes"]),
        ("listen: 127.0.0.1\n", ["'listen' cannot be", "like 127.0.0.1:7700"]),
    ] {
        file.write(text);
        fails(&["run", "--config", file.path()], 2, &[file.path(), parts[0], parts[1]]);
    }
    fails(&["run", "--config", "none.yaml"], 2, &["none.yaml", "cannot be read"]);
    fails(&["run", "--config", "node.conf"], 2, &["node.conf", "cannot be read"]);
    fails(&["run", "--limiter", "none", "--listen", "127.0.0.1:0"], 2, &["--limiter", "unlimited"]);
    fails(
        &["run", "--log", "rumormill=shout", "--listen", "127.0.0.1:0"],
        2,
        &["--log", "is not a valid log filter"],
    );
    let output = rumormill(&["run"]).env("RUMORMILL_FANUOT", "2").output().expect("run the binary");
    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).contains("RUMORMILL_FANUOT"), "{output:?}");
}

#[test]
#[cfg(unix)]
fn sighup_reloads_the_configuration() {
    let cluster = cluster_name();
    let file = File::new(&format!("fanout: 2\ncluster: {cluster}\n"));
    let mut command = rumormill(&[]);
    // The variable would override the file.
    command.env_remove("RUMORMILL_CLUSTER");
    let node = Process::start_by(command, "reloaded", "127.0.0.1:0", &["--config", file.path()]);
    let fanout = || node.request(&["status"])["tuning"]["fanout"].as_u64();
    assert_eq!(fanout(), Some(2));
    file.write(&format!("fanout: 3\nlog: debug\ncluster: {cluster}\n"));
    signal(Signal::HUP, node.running.0.id());
    until("the new fanout", || (fanout() == Some(3)).then_some(()));
    let config = || http_request(&node.url, "GET", "/api/v1/config", "");
    until("the new log", || (config()["log"] == "debug").then_some(()));

    file.write("fanout: many\n");
    signal(Signal::HUP, node.running.0.id());
    until("the error in the log", || node.logged("'fanout' cannot be"));
    assert_eq!(fanout(), Some(3), "the previous value is kept");

    let changed = http_request(&node.url, "PATCH", "/api/v1/config", r#"{"log": "warn", "fanout": 1}"#);
    assert_eq!((&changed["log"], &changed["fanout"]), (&json!("warn"), &json!(1)));
    let refused = http_request(&node.url, "PATCH", "/api/v1/config", r#"{"log": "a=shout", "fanout": 9}"#);
    assert_eq!(refused["status"], 422);
    let refused = http_request(&node.url, "PATCH", "/api/v1/config", r#"{"log": "info", "fanout": 99}"#);
    assert_eq!(refused["status"], 422);
    assert_eq!(
        (&config()["log"], &config()["fanout"]),
        (&json!("warn"), &json!(1)),
        "a rejected request changes nothing"
    );
    let refused = http_request(&node.url, "PATCH", "/api/v1/config", r#"{"fanuot": 9}"#);
    assert!(
        refused["detail"].as_str().is_some_and(|detail| detail.contains("did you mean 'fanout'?")),
        "{refused}"
    );

    file.write("fanout: 2\ncluster: other\n");
    signal(Signal::HUP, node.running.0.id());
    until("the fanout of the file", || (fanout() == Some(2)).then_some(()));
    until("the warning about the cluster name", || node.logged("take effect only after a restart"));
    assert_eq!(node.request(&["status"])["cluster"], cluster, "that needs a restart");
}

#[test]
fn rejected_origin_is_logged_once_with_working_advice() {
    let own = "https://gossip.example";
    let put = |node: &Process, origin: &str| {
        let headers = format!("origin: {origin}\r\nx-forwarded-host: gossip.example\r\n");
        http_request_with(&node.url, "PUT", "/api/v1/keys/k", &headers, r#"{"value": 1}"#)
    };
    let node = Process::start("proxied", "127.0.0.1:0", &["--insecure"]);
    for _ in 0..2 {
        let refused = put(&node, own);
        let advice = refused["detail"].as_str().expect("a detail message");
        assert!(advice.contains("add 'https://gossip.example' to its setting `origins`"), "{advice}");
    }
    put(&node, "https://other.example");
    until("the second rejection in the log", || node.logged("https://other.example"));
    assert_eq!(node.times_logged("add 'https://gossip.example' to its setting `origins`"), 1);

    let node = Process::start("advised", "127.0.0.1:0", &["--insecure", "--origins", own]);
    assert_eq!(put(&node, own)["value"], 1);
}

/// Sends a request with an admin token and returns the JSON response.
#[cfg(unix)]
fn http_request(url: &str, method: &str, path: &str, body: &str) -> Value {
    let token = succeeds(&["token", "--role", "admin"]);
    http_request_with(url, method, path, &format!("authorization: Bearer {}\r\n", token.trim()), body)
}

fn http_request_with(url: &str, method: &str, path: &str, headers: &str, body: &str) -> Value {
    let address = url.trim_start_matches("http://");
    let mut stream = TcpStream::connect(address).expect("the node listens");
    let head = format!("{method} {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n{headers}");
    let length = body.len();
    write!(stream, "{head}content-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}")
        .expect("send the request");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("read the response");
    let (_, body) = answer.split_once("\r\n\r\n").expect("an HTTP response");
    serde_json::from_str(body).unwrap_or_else(|error| panic!("{error}: {body}"))
}

#[test]
#[cfg(unix)]
fn nested_settings_accept_the_spellings_of_top_level_ones() {
    let fixture = super::fixture::Fixture::new(
        "nested-spellings",
        r#"limiter: {Bucket: {capacity: "900", refill_per_s: 800.0, reserve: " 1 "}}
services:
  - {name: a, port: "8080", check: {command: "true", interval_ms: "100", timeout_ms: 9000.0, failures: "'2'"}}
  - {name: b, port: 81.0}
"#,
    );
    for (name, port) in [("a", 8080), ("b", 81)] {
        assert_eq!(super::services::becomes(&fixture, name, "up", "")["port"], port);
    }
    let bucket = serde_json::json!({ "capacity": 900, "refill_per_s": 800, "reserve": 1 });
    assert_eq!(fixture.node.request(&["status"])["tuning"]["limiter"]["bucket"], bucket);
    fixture.run(r#"rumormill maelstrom --limiter Unlimited </dev/null"#);
    fixture.write("bad.yaml", "services: [{name: a, port: '80a'}]");
    fixture.fails(
        "rumormill run --config bad.yaml --print-config",
        2,
        "[0].port: it must be a whole number from 1 to 65535",
    );
}
