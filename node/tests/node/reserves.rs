//! Tests that a token that has reached a limit does not lock out other tokens.

use crate::connection::Server;
use rumormill_api::Role;
use rumormill_node::rlimit;
use rumormill_testkit::cluster::cluster_name;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);

/// Opens connections with one token until the node responds with `refusal`, and checks that another token is served.
/// Returns the number of connections that the first token got.
async fn exhaust_connections(path: &str, refusal: u16) -> usize {
    rlimit::raise_limit();
    let server = Server::start().await;
    let greedy = server.keys.token(cluster_name(), Role::Read, HOUR);
    let mut open = Vec::new();
    loop {
        let mut connection = server.connect(path).await;
        let status = connection.start_get(path, &greedy).await.status();
        if status == Some(refusal) {
            break;
        }
        assert_eq!(status, Some(200));
        open.push(connection);
    }
    let other = server.keys.token(cluster_name(), Role::Read, HOUR);
    let mut connection = server.connect(path).await;
    assert_eq!(connection.start_get(path, &other).await.status(), Some(200));
    open.len()
}

#[tokio::test]
async fn connections_are_reserved_for_other_tokens() {
    assert_eq!(exhaust_connections("/api/v1/members", 503).await, 768);
}

#[tokio::test]
async fn watches_are_reserved_for_other_tokens() {
    assert_eq!(exhaust_connections("/api/v1/watch", 503).await, 384);
}

#[tokio::test]
async fn consul_connections_are_reserved_for_other_tokens() {
    let count = exhaust_connections("/v1/status/leader", 429).await;
    let files_max = rlimit::raise_limit().unwrap_or(u64::MAX);
    assert_eq!(count as u64, 2_560.min(files_max / 4));
}
