//! Name resolution in a private network namespace, whose first name server is unresponsive.

use crate::{LIMIT, Process, home, rumormill, until};
use std::net::UdpSocket;
use std::process::Command;
use std::thread;

/// Environment variable that is set when the test re-executes itself in a private network namespace.
const INSIDE: &str = "INSIDE_NETWORK_NAMESPACE";

/// Runs the test called `name` again in a namespace, where it calls `test`.
fn in_namespace(name: &str, test: fn()) {
    if std::env::var_os(INSIDE).is_some() {
        return test();
    }
    let resolv = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.conf"));
    std::fs::write(&resolv, "nameserver 127.0.0.2\nnameserver 127.0.0.3\n").expect("create test fixture");
    let script = "mount --bind \"$1\" /etc/resolv.conf && ip link set lo up && shift && exec \"$@\"";
    let mut again = Command::new("unshare");
    again
        .args(["--map-root-user", "--mount", "--net", "sh", "-c", script, "sh"])
        .arg(&resolv)
        .arg(std::env::current_exe().expect("path of the test binary"))
        .args(["--exact", &format!("names::{name}"), "--nocapture"])
        .env(INSIDE, "1");
    let output = again.env("XDG_CONFIG_HOME", home()).output().expect("rerun the test in a namespace");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{printed}");
    assert!(printed.contains("1 passed"), "{printed}");
}

/// A connected socket discards datagrams from other addresses, as a resolver does.
pub(crate) fn dns_reply_comes_from_the_queried_address() {
    in_namespace("dns_reply_comes_from_the_queried_address", || {
        for listen in ["0.0.0.0:7753", "[::]:7753"] {
            let _node = Process::start("a", "127.0.0.1:0", &["--dns", listen]);
            let socket = UdpSocket::bind("127.0.0.1:0").expect("bind a port");
            socket.set_read_timeout(Some(LIMIT)).expect("set the timeout");
            socket.connect("127.0.0.9:7753").expect("connect");
            socket.send(b"id\0\0\0\x01\0\0\0\0\0\0\x09rumormill\0\0\x06\0\x01").expect("send a query");
            let mut response = [0; 512];
            socket.recv(&mut response).expect(listen);
            assert_eq!(&response[..2], b"id");
        }
    });
}

/// The C library queries the unresponsive server first on every lookup and waits five seconds for it. That is
/// longer than the timeout of the health check.
pub(crate) fn node_joins_by_name_despite_unresponsive_name_server() {
    in_namespace("node_joins_by_name_despite_unresponsive_name_server", join_and_check_by_name);
}

fn join_and_check_by_name() {
    let _dead = UdpSocket::bind("127.0.0.2:53").expect("bind port 53 in the namespace");
    let server = UdpSocket::bind("127.0.0.3:53").expect("bind port 53 in the namespace");
    thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((length, client)) = server.recv_from(&mut query) {
            // Echo the header (RFC 1035, section 4.1.1) and the question, and append one answer for an A
            // query.
            let end = 12 + query[12..].iter().position(|byte| *byte == 0).expect("name terminator") + 5;
            let is_a = query[end - 3] == 1;
            let mut answer = query[..end.min(length)].to_vec();
            answer[2] = 0x81;
            answer[3] = 0x80;
            answer[4..12].copy_from_slice(&[0, 1, 0, u8::from(is_a), 0, 0, 0, 0]);
            if is_a {
                answer.extend([0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1]);
            }
            let _ = server.send_to(&answer, client);
        }
    });
    let _seed = Process::start("seed", "127.0.0.1:7700", &[]);
    let mut command = rumormill(&[]);
    let check = r#"{"tcp": "shop.test:7700", "timeout_ms": 3000, "interval_ms": 600000}"#;
    command.env("RUMORMILL_SERVICES", format!(r#"[{{"name": "shop", "check": {check}}}]"#));
    let node = Process::start_by(command, "node", "127.0.0.1:7701", &["--join", "http://seed.test:7700"]);
    node.holds("seed", "alive");
    let service = until("the first result of the check", || {
        Some(node.request(&["service", "list"])["services"][0].take())
            .filter(|service| service["reason"] != "not checked yet")
    });
    assert_eq!(service["health"], "up", "{service}");
}
