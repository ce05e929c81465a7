//! Tests that connection floods and slow clients do not lock out other clients.

use crate::connection::{Connection, request_start};
use crate::support::{LIMIT, holds, node, request, skip_seconds, until};
use rumormill_api::Role;
use rumormill_core::Status;
use rumormill_node::http::{CONNECTIONS_MAX, STRANGERS_MAX};
use rumormill_node::rlimit;
use rumormill_node::trust::{Key, Keys};
use rumormill_testkit::cluster::cluster_name;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Repeatedly connects, sends `payload` and waits for the node to close the connection.
async fn flood(target: SocketAddr, payload: &'static [u8], open: Arc<AtomicUsize>) {
    loop {
        let Ok(mut stream) = TcpStream::connect(target).await else { continue };
        open.fetch_add(1, Ordering::Relaxed);
        let _ = stream.write_all(payload).await;
        let _ = stream.read_to_end(&mut Vec::new()).await;
    }
}

/// The test uses one thread. With two, the flood could continue while the operating system pauses the client's thread, and the
/// node would correctly evict the client as an idle connection.
#[tokio::test]
async fn idle_connection_flood_does_not_block_clients() {
    rlimit::raise_limit();
    let key = Key::random();
    for keys in [None, Some(key)] {
        let build = |name| match &keys {
            Some(key) => node(name).keys(key.clone()),
            None => node(name),
        };
        let target = build("besieged").start().await.expect("the node starts");
        let mut siege = JoinSet::new();
        let open = Arc::<AtomicUsize>::default();
        for at in 0..2 * STRANGERS_MAX {
            let payload: &[u8] = [&b""[..], b"GET / HTTP/1.1\r\nhost: ", b"\x16\x03\x01"][at % 3];
            siege.spawn(flood(target.local_addr(), payload, open.clone()));
        }
        until("the unauthenticated connection limit to be exceeded", async || {
            (open.load(Ordering::Relaxed) > 2 * STRANGERS_MAX).then_some(())
        })
        .await;
        let newcomer = build("newcomer").join(target.url()).start().await.expect("the node starts");
        holds(&target, newcomer.id(), Status::Alive).await;
        assert_eq!(request(&target, "GET", "/healthz", &[], "").await.status, 200);
        siege.shutdown().await;
    }
}

/// The burst must fit in the kernel's queue, and must not evict a client that is only waiting for the node's thread.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn burst_of_connections_does_not_evict_the_client_before_it() {
    /// How often the client lets all other tasks run before it sends its request, as it would during a handshake.
    const CLIENT_TURNS: usize = 20;

    rlimit::raise_limit();
    let system_limit =
        std::fs::read_to_string("/proc/sys/net/core/somaxconn").expect("Linux has the setting");
    let system_limit: usize = system_limit.trim().parse().expect("a number");
    let burst_size = system_limit.min(2 * STRANGERS_MAX) - 1;
    let target = node("busy").start().await.expect("the node starts");

    // These calls block the node's only thread, so all connections are waiting when it accepts the first.
    let connect = || std::net::TcpStream::connect_timeout(&target.local_addr(), LIMIT);
    let stream = connect().expect("the node listens");
    let _burst: Vec<_> = (0..burst_size).map(|_| connect().expect("the kernel's queue has room")).collect();

    stream.set_nonblocking(true).expect("the socket is open");
    let mut stream = TcpStream::from_std(stream).expect("the socket is open");
    let client = tokio::spawn(async move {
        for _ in 0..CLIENT_TURNS {
            tokio::task::yield_now().await;
        }
        stream.write_all(b"GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n").await?;
        let mut answer = [0; 12];
        stream.read_exact(&mut answer).await?;
        std::io::Result::Ok(answer)
    });
    let answer =
        timeout(LIMIT, client).await.expect("a response in time").expect("the client does not panic");
    assert_eq!(&answer.expect("the client is not evicted"), b"HTTP/1.1 200");
}

#[tokio::test]
async fn incomplete_request_body_times_out() {
    let node = node("patient").start().await.expect("the node starts");
    let mut stream = TcpStream::connect(node.local_addr()).await.expect("the node listens");
    let head = "PUT /api/v1/keys/k HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 9\r\n\r\n{";
    stream.write_all(head.as_bytes()).await.expect("the peer reads");
    // When a later request has completed, the node is waiting for the body.
    request(&node, "GET", "/healthz", &[], "").await;
    skip_seconds(15).await;
    let mut answer = vec![0; 12];
    timeout(LIMIT, stream.read_exact(&mut answer)).await.expect("a response in time").expect("a response");
    assert_eq!(answer, b"HTTP/1.1 408");
}

/// A proxy sends the next request, which may be another client's, on the same connection.
#[tokio::test]
async fn rejected_write_keeps_the_connection_or_announces_its_end() {
    let key = Key::random();
    let node = node("a").keys(key.clone()).start().await.expect("the node starts");
    let token = Keys::from(key).token(cluster_name(), Role::Read, LIMIT * 10);
    let connect = async || Connection(TcpStream::connect(node.local_addr()).await.expect("the node listens"));
    for path in ["/api/v1/keys/k", "/api/v1/absent"] {
        let start = request_start("PUT", path, &token) + "content-length: 2\r\n";
        let mut connection = connect().await;
        connection.send(&format!("{start}\r\n{{}}")).await;
        let head = connection.head().await;
        assert_eq!(head.status(), Some(403));
        connection.chunks(&head).await;
        assert_eq!(connection.get("/api/v1/members", &token).await.status(), Some(200));

        for unfinished in ["\r\n{", "expect: 100-continue\r\n\r\n"] {
            let mut connection = connect().await;
            connection.send(&format!("{start}{unfinished}")).await;
            let head = connection.head().await;
            assert_eq!(head.status(), Some(403));
            assert_eq!(head.header("connection"), Some("close"));
        }
    }
}

/// A metrics token must not be able to lock out nodes and the CLI.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn token_clients_cannot_exhaust_connections_of_key_holders() {
    rlimit::raise_limit();
    let key = Key::random();
    let target = node("besieged").keys(key.clone()).start().await.expect("the node starts");
    let token = Keys::from(key.clone()).token(cluster_name(), Role::Metrics, LIMIT);
    let request =
        format!("GET /metrics HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n\r\n");
    // Connect concurrently, because the node closes idle connections and would free capacity over time.
    let mut siege = JoinSet::new();
    for _ in 0..CONNECTIONS_MAX {
        let target = target.local_addr();
        let request = request.clone();
        siege.spawn(async move {
            let mut stream = TcpStream::connect(target).await.expect("the node listens");
            stream.write_all(request.as_bytes()).await.expect("the peer reads");
            let mut answer = [0; 12];
            let answered = timeout(LIMIT, stream.read_exact(&mut answer)).await.expect("a response in time");
            // A client that is rejected before its request is read may see a connection reset.
            (answered.is_err() || answer == *b"HTTP/1.1 503", stream)
        });
    }
    let open = siege.join_all().await;
    let refused = open.iter().filter(|(is_refused, _)| *is_refused).count();
    assert_eq!(refused, CONNECTIONS_MAX / 4);
    let newcomer = node("newcomer").keys(key).join(target.url()).start().await.expect("the node starts");
    holds(&target, newcomer.id(), Status::Alive).await;
}
