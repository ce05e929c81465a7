use crate::connection::{Server, request_start};
use rumormill_api::Role;
use rumormill_testkit::cluster::cluster_name;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::time::sleep;

const PATHS: [&str; 2] = ["/api/v1/keys/a", "/v1/kv/a"];

fn put_headers(server: &Server, path: &str, role: Role, length: u64) -> String {
    let token = server.keys.token(cluster_name(), role, Duration::from_secs(600));
    request_start("PUT", path, &token)
        + &format!("content-type: application/json\r\ncontent-length: {length}\r\n")
}

#[tokio::test]
async fn slow_client_can_send_its_whole_body_before_it_reads_the_rejection() {
    const PART_COUNT: u64 = 8;
    let part = [b' '; 1_000];
    let server = Server::start().await;
    for path in PATHS {
        let mut connection = server.connect(path).await;
        connection
            .send(&(put_headers(&server, path, Role::Read, PART_COUNT * part.len() as u64) + "\r\n"))
            .await;
        for _ in 0..PART_COUNT {
            // Together, the pauses exceed the time for which the response waits.
            sleep(Duration::from_millis(100)).await;
            connection.0.write_all(&part).await.expect("the node has not reset the connection");
        }
        assert_eq!(connection.head().await.status(), Some(403), "{path}");
    }
}

#[tokio::test]
async fn announced_length_beyond_the_limit_is_rejected_without_the_body() {
    let server = Server::start().await;
    for path in PATHS {
        for end in ["\r\n", "expect: 100-continue\r\n\r\n"] {
            let mut connection = server.connect(path).await;
            connection.send(&(put_headers(&server, path, Role::Write, 1 << 40) + end)).await;
            assert_eq!(connection.head().await.status(), Some(413), "{path} {end:?}");
        }
    }
}
