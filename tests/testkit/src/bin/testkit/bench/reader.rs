//! A blocking client with a read token, which decides for itself when it reads a response.

use super::cluster::Cluster;
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;
use tokio_tungstenite::tungstenite::{self, ClientRequestBuilder, Message, WebSocket};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);

/// Time without data after which a watch has sent its snapshot.
const IDLE_TIME: Duration = Duration::from_millis(800);

pub(crate) struct Reader<'a> {
    cluster: &'a Cluster,
    token: String,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(cluster: &'a Cluster) -> Result<Self> {
        Ok(Self { cluster, token: cluster.read_token()? })
    }

    /// Sends a request, and reads nothing.
    pub(crate) fn start(&self, path: &str) -> Result<TcpStream> {
        let mut stream = self.connect(path)?;
        let headers = format!("host: localhost\r\nconnection: close\r\nauthorization: Bearer {}", self.token);
        stream.write_all(format!("GET {path} HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes())?;
        Ok(stream)
    }

    /// Reads and discards a response, and returns its status code.
    pub(crate) fn get(&self, path: &str) -> Result<u16> {
        let mut stream = self.start(path)?;
        let status = read_status(&mut stream)?;
        if path.contains("/watch") {
            drain_until_idle(&mut stream)?;
        } else {
            io::copy(&mut stream, &mut io::sink())?;
        }
        Ok(status)
    }

    pub(crate) fn open_socket(&self, path: &str, subprotocol: &str) -> Result<WebSocket<TcpStream>> {
        let request = ClientRequestBuilder::new(format!("ws://localhost{path}").parse()?)
            .with_sub_protocol(subprotocol)
            .with_sub_protocol(&self.token);
        let (socket, _) = tungstenite::client(request, self.connect(path)?)?;
        Ok(socket)
    }

    /// Connects as a dashboard, and sends queries about the node.
    pub(crate) fn observe(&self, queries: &[Value]) -> Result<WebSocket<TcpStream>> {
        let mut socket = self.open_socket("/observe", rumormill_api::OBSERVE_SUBPROTOCOL)?;
        for (id, query) in (0..).zip(queries) {
            let command: rumormill_api::Command =
                serde_json::from_value(json!({ "query": { "at": "n0", "query": query } }))?;
            let request = rumormill_api::Request::new(id, command);
            socket.send(Message::text(serde_json::to_string(&request)?))?;
        }
        Ok(socket)
    }

    fn connect(&self, path: &str) -> Result<TcpStream> {
        let stream = TcpStream::connect(("127.0.0.1", self.cluster.port_for(path)))?;
        stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
        Ok(stream)
    }
}

pub(crate) fn read_status(stream: &mut TcpStream) -> Result<u16> {
    let mut start = *b"HTTP/1.1 000";
    stream.read_exact(&mut start)?;
    Ok(str::from_utf8(&start[9..])?.parse()?)
}

pub(crate) fn drain_until_idle(stream: &mut TcpStream) -> Result<()> {
    stream.set_read_timeout(Some(IDLE_TIME))?;
    if let Err(error) = io::copy(stream, &mut io::sink()) {
        ensure!(error.kind() == ErrorKind::WouldBlock, error);
    }
    Ok(())
}
