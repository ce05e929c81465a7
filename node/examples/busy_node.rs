//! Measures the `/healthz` latency of a node with a large store, while ten dashboards are open and a client
//! lists all keys in a loop.
//!
//! Each of the two nodes runs on a single thread, as in `rumormill run`. The results depend on the machine.
//!
//! `cargo run --release -p rumormill-node --example busy_node [KEYS]`

use futures_util::StreamExt;
use rumormill_api::OBSERVE_SUBPROTOCOL;
use rumormill_core::Status;
use rumormill_node::{Node, NodeHandle};
use std::error::Error;
use std::thread;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::sleep;
use tokio_tungstenite::client_async_with_config;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const DASHBOARDS: usize = 10;

/// Duration of the measurement.
const SPAN: Duration = Duration::from_secs(30);

/// Starts a node on a dedicated thread.
fn start(name: &'static str, join: Option<String>) -> NodeHandle {
    let (sender, started) = std::sync::mpsc::channel();
    thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let mut builder = Node::builder().name(name).listen("127.0.0.1:0");
            if let Some(join) = join {
                builder = builder.join(join);
            }
            let node = builder.start().await.expect("the node starts");
            sender.send(node.clone()).expect("the caller is waiting for the handle");
            node.left().await;
        });
    });
    started.recv().expect("the node starts")
}

/// Connects like a dashboard and reads all messages.
async fn observe(node: NodeHandle) -> Result<()> {
    let mut request = format!("ws://{}/observe", node.local_addr()).into_client_request()?;
    request.headers_mut().insert("sec-websocket-protocol", OBSERVE_SUBPROTOCOL.parse()?);
    let stream = TcpStream::connect(node.local_addr()).await?;
    let config = WebSocketConfig::default().max_message_size(None).max_frame_size(None);
    let (mut socket, _) = client_async_with_config(request, stream, Some(config)).await?;
    while let Some(message) = socket.next().await {
        message?;
    }
    Ok(())
}

/// Sends a GET request and returns the size of the response in bytes.
async fn read(node: &NodeHandle, path: &str) -> Result<u64> {
    let mut stream = TcpStream::connect(node.local_addr()).await?;
    let request = format!("GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let (mut buffer, mut bytes) = (vec![0; 1 << 16], 0);
    loop {
        match stream.read(&mut buffer).await? {
            0 => return Ok(bytes),
            read => bytes += read as u64,
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let keys = std::env::args().nth(1).map_or(Ok(1_000_000), |text| text.parse::<u32>())?;
    let first = start("first", None);
    for n in 0..keys {
        first.set(&format!("service/{n:012}"), "sixteen bytes..").await?;
    }
    let second = start("second", Some(first.url()));
    while second.status().await?.store.keys < keys {
        sleep(Duration::from_millis(100)).await;
    }
    println!("two nodes hold {keys} keys");
    let mut events = second.member_events().await?;
    for _ in 0..DASHBOARDS {
        tokio::spawn(observe(first.clone()));
    }
    let listing = tokio::spawn({
        let node = first.clone();
        async move {
            let mut lists = 0;
            while read(&node, "/api/v1/keys").await.is_ok_and(|bytes| bytes > 0) {
                lists += 1;
                println!("  {lists} lists read");
            }
        }
    });
    let (begun, mut took) = (Instant::now(), Vec::new());
    while begun.elapsed() < SPAN {
        let asked = Instant::now();
        read(&first, "/healthz").await?;
        took.push(asked.elapsed());
        sleep(Duration::from_millis(20)).await;
    }
    listing.abort();
    took.sort();
    let at = |part: usize| took[(took.len() - 1) * part / 100];
    println!("{} health checks: median {:.1?}, p99 {:.1?}, max {:.1?}", took.len(), at(50), at(99), at(100));
    let mut suspected = 0;
    while let Ok(Some(event)) = tokio::time::timeout(Duration::from_millis(10), events.next()).await {
        suspected += u32::from(event.status == Status::Suspect);
    }
    println!("{suspected} times suspected");
    Ok(())
}
