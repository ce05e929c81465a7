//! Host name resolution on a machine whose first name server is unresponsive.

use crate::{Process, home};
use std::net::UdpSocket;
use std::process::Command;
use std::thread;

/// Environment variable that is set when the test re-executes itself in a private network namespace.
const INSIDE: &str = "INSIDE_NETWORK_NAMESPACE";

/// The C library queries the unresponsive server first on every lookup and waits five seconds for it.
pub(crate) fn node_joins_by_name_despite_unresponsive_name_server() {
    if std::env::var_os(INSIDE).is_some() {
        return inside();
    }
    let resolv = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("resolv.conf");
    std::fs::write(&resolv, "nameserver 127.0.0.2\nnameserver 127.0.0.3\n").expect("create test fixture");
    let alone = |then: &str| {
        let mut command = Command::new("unshare");
        let begin =
            "mount --bind \"$1\" /etc/resolv.conf && ip link set lo up && shift && ".to_owned() + then;
        command.args(["--map-root-user", "--mount", "--net", "sh", "-c", &begin, "sh"]).arg(&resolv);
        command
    };
    let test = "names::node_joins_by_name_despite_unresponsive_name_server";
    let mut again = alone("exec \"$@\"");
    again
        .arg(std::env::current_exe().expect("path of the test binary"))
        .args(["--exact", test, "--nocapture"])
        .env(INSIDE, "1");
    let output = again.env("XDG_CONFIG_HOME", home()).output().expect("rerun the test in a namespace");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
}

fn inside() {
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
            (answer[2], answer[3]) = (0x81, 0x80);
            answer[4..12].copy_from_slice(&[0, 1, 0, u8::from(is_a), 0, 0, 0, 0]);
            if is_a {
                answer.extend([0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1]);
            }
            let _ = server.send_to(&answer, client);
        }
    });
    let _seed = Process::start("seed", "127.0.0.1:7700", &[]);
    let node = Process::start("node", "127.0.0.1:7701", &["--join", "http://seed.test:7700"]);
    node.holds("seed", "alive");
}
