use super::{Process, begun, signal, succeeds, until};
use rustix::process::Signal;
use serde_json::json;

/// Peers are suspended instead of killed, so that their connections stay open as in a partition.
#[test]
fn repeated_delete_counts_only_the_nodes_that_have_the_first_one() {
    let a = Process::start("a", "127.0.0.1:0", &[]);
    let [b, others @ ..] =
        ["b", "c", "d", "e"].map(|name| Process::start(name, "127.0.0.1:0", &["--join", &a.url]));
    let token = succeeds(&["token", "--role", "write"]);
    let status = |node: &Process, method: &str, acks: u32| {
        let body = if method == "PUT" { r#"{"value":1}"# } else { "" };
        let request = format!(
            "{method} /api/v1/keys/k?acks={acks} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {}\r\n\
             content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
            token.trim(),
            body.len()
        );
        begun(node, &request).0
    };
    for node in [&a, &b] {
        until("all nodes to have the key", || (status(node, "PUT", 4) == "HTTP/1.1 200").then_some(()));
    }

    for node in &others {
        signal(Signal::STOP, node.running.0.id());
    }
    assert_eq!(status(&a, "DELETE", 1), "HTTP/1.1 200");
    assert_eq!(status(&b, "DELETE", 4), "HTTP/1.1 202");
    assert_eq!(status(&b, "DELETE", 1), "HTTP/1.1 200");

    for node in &others {
        signal(Signal::CONT, node.running.0.id());
    }
    until("all nodes to have the delete", || (status(&b, "DELETE", 4) == "HTTP/1.1 200").then_some(()));
    for node in &others {
        assert_eq!(node.request(&["keys"])["keys"], json!([]));
    }
}
