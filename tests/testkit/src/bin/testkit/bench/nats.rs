//! A client for one key-value bucket of NATS, which is a JetStream stream with a subject for each key.

use anyhow::{Context, Result, bail, ensure};
use rumormill_testkit::loopback;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

pub(crate) struct NatsClient {
    stream: BufReader<TcpStream>,
    /// The subject on which this connection receives its replies.
    inbox: String,
}

impl NatsClient {
    pub(crate) async fn open(port: u16) -> Result<Self> {
        let mut stream = TcpStream::connect(loopback(port)).await?;
        stream.set_nodelay(true)?;
        let inbox = format!("inbox.{port}.{}", stream.local_addr()?.port());
        let options = json!({ "verbose": false, "headers": true, "no_responders": true });
        stream.write_all(format!("CONNECT {options}\r\nSUB {inbox} 1\r\n").as_bytes()).await?;
        Ok(Self { stream: BufReader::new(stream), inbox })
    }

    /// Creates the bucket with three replicas in files, and otherwise with the defaults of NATS's own clients.
    pub(crate) async fn create_bucket(&mut self) -> Result<()> {
        let settings = json!({
            "name": "KV_bench",
            "subjects": ["$KV.bench.>"],
            "num_replicas": 3,
            "storage": "file",
            "max_msgs_per_subject": 1,
            "discard": "new",
            "allow_direct": true,
            "allow_rollup_hdrs": true,
            "deny_delete": true,
        });
        let reply = self.request("$JS.API.STREAM.CREATE.KV_bench", &settings.to_string()).await?;
        ensure!(reply.contains(r#""config""#), "failed to create the bucket: {reply}");
        Ok(())
    }

    /// Returns the name of the server that leads the bucket.
    pub(crate) async fn leader(&mut self) -> Result<String> {
        let reply = self.request("$JS.API.STREAM.INFO.KV_bench", "").await?;
        let info: Value = serde_json::from_str(&reply)?;
        Ok(info["cluster"]["leader"].as_str().context("the bucket has no leader")?.to_owned())
    }

    pub(crate) async fn put(&mut self, key: &str, value: &str) -> Result<()> {
        let reply = self.request(&format!("$KV.bench.{key}"), value).await?;
        ensure!(
            reply.contains(r#""seq""#) && !reply.contains(r#""error""#),
            "failed to write {key}: {reply}"
        );
        Ok(())
    }

    /// Reads a key from any replica. Fails if the key is missing.
    pub(crate) async fn get(&mut self, key: &str) -> Result<()> {
        let reply = self.request(&format!("$JS.API.DIRECT.GET.KV_bench.$KV.bench.{key}"), "").await?;
        ensure!(reply.contains("Nats-Sequence"), "failed to read {key}: {reply}");
        Ok(())
    }

    /// Publishes a message, and returns the reply with its headers.
    async fn request(&mut self, subject: &str, body: &str) -> Result<String> {
        let message = format!("PUB {subject} {} {}\r\n{body}\r\n", self.inbox, body.len());
        self.stream.write_all(message.as_bytes()).await?;
        loop {
            let mut line = String::new();
            self.stream.read_line(&mut line).await?;
            let mut words = line.split_ascii_whitespace();
            match words.next() {
                Some("INFO") => {}
                Some("PING") => self.stream.write_all(b"PONG\r\n").await?,
                Some("MSG" | "HMSG") => {
                    let length: usize = words.next_back().context("the reply has no length")?.parse()?;
                    let mut reply = vec![0; length + "\r\n".len()];
                    self.stream.read_exact(&mut reply).await?;
                    return Ok(String::from_utf8(reply)?);
                }
                Some(_) => bail!("the server sent {line}"),
                None => bail!("the server closed the connection"),
            }
        }
    }
}
