//! A keep-alive HTTP connection that a test sends to and reads from step by step.

use crate::support::{LIMIT, node};
use rumormill_node::consul::ConsulServer;
use rumormill_node::trust::{Key, Keys};
use rumormill_node::{NodeBuilder, NodeHandle};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// A ready node that has a cluster key and serves both APIs.
pub(crate) struct Server {
    pub(crate) node: NodeHandle,
    pub(crate) keys: Keys,
    consul: SocketAddr,
}

impl Server {
    pub(crate) async fn start() -> Self {
        Self::start_from(node("a")).await
    }

    pub(crate) async fn start_from(builder: NodeBuilder) -> Self {
        let keys = Keys::from(Key::random());
        let server = ConsulServer::bind("127.0.0.1:0").await.expect("a free port");
        let consul = server.local_addr();
        let node = builder.keys(keys.clone()).start_with_consul(server).await.expect("the node starts");
        node.ready().await.expect("the node is running");
        Self { node, keys, consul }
    }

    /// Connects to the port that serves `path`.
    pub(crate) async fn connect(&self, path: &str) -> Connection {
        let address = if path.starts_with("/v1/") { self.consul } else { self.node.local_addr() };
        Connection(TcpStream::connect(address).await.expect("the node listens"))
    }
}

pub(crate) struct Connection(pub(crate) TcpStream);

/// The status line and the headers of a response.
pub(crate) struct Head(String);

impl Head {
    /// Returns the status code, or `None` if the node closed the connection without a response.
    pub(crate) fn status(&self) -> Option<u16> {
        self.0.split(' ').nth(1)?.parse().ok()
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

/// Returns the start of a request, without the empty line that ends the headers.
pub(crate) fn request_start(method: &str, path: &str, token: &str) -> String {
    format!("{method} {path} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n")
}

impl Connection {
    /// Sends text. If the node has closed the connection, the next read reports that.
    pub(crate) async fn send(&mut self, text: &str) {
        let _ = self.0.write_all(text.as_bytes()).await;
    }

    /// Sends a request, and reads the response up to the start of its body.
    pub(crate) async fn start_get(&mut self, path: &str, token: &str) -> Head {
        self.send(&(request_start("GET", path, token) + "\r\n")).await;
        self.head().await
    }

    /// Sends a request, and discards the body of the response.
    pub(crate) async fn get(&mut self, path: &str, token: &str) -> Head {
        let head = self.start_get(path, token).await;
        self.chunks(&head).await;
        head
    }

    pub(crate) async fn head(&mut self) -> Head {
        Head(self.read_through("\r\n\r\n").await)
    }

    /// Reads a body. A body with a known length counts as one chunk.
    pub(crate) async fn chunks(&mut self, head: &Head) -> Vec<Vec<u8>> {
        if head.header("transfer-encoding").is_none() {
            let length = head.header("content-length").unwrap_or("0").parse().expect("a length");
            return vec![self.read_exact(length).await];
        }
        let mut chunks = Vec::new();
        loop {
            let line = self.read_through("\r\n").await;
            let length = usize::from_str_radix(line.trim(), 16).expect("a chunk length");
            chunks.push(self.read_exact(length).await);
            self.read_through("\r\n").await;
            if length == 0 {
                return chunks;
            }
        }
    }

    /// Returns all that arrives until the node closes or resets the connection, or `None` if it stays open.
    pub(crate) async fn read_until_closed(&mut self) -> Option<String> {
        let mut received = Vec::new();
        let _ = timeout(LIMIT, self.0.read_to_end(&mut received)).await.ok()?;
        Some(String::from_utf8_lossy(&received).into_owned())
    }

    async fn read_exact(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        let read = timeout(LIMIT, self.0.read_exact(&mut bytes)).await.expect("the node responds in time");
        read.expect("the body is complete");
        bytes
    }

    /// Reads up to and including `end`, or until the connection closes.
    async fn read_through(&mut self, end: &str) -> String {
        let mut text = String::new();
        let mut buffer = [0; 1_024];
        while !text.ends_with(end) {
            let peeked = timeout(LIMIT, self.0.peek(&mut buffer)).await.expect("the node responds in time");
            let Ok(available @ 1..) = peeked else { break };
            let mut used = 0;
            while used < available && !text.ends_with(end) {
                text.push(buffer[used].into());
                used += 1;
            }
            self.read_exact(used).await;
        }
        text
    }
}
