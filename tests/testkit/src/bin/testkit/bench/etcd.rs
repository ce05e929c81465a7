//! A client for two calls of etcd's gRPC interface. Their messages are small enough to be encoded here.

use anyhow::{Result, ensure};
use bytes::Bytes;
use h2::client::SendRequest;
use rumormill_testkit::loopback;
use tokio::net::TcpStream;

// The protobuf keys of the fields of `PutRequest` and `RangeRequest`.
const KEY_FIELD: u8 = 0x0a;
const VALUE_FIELD: u8 = 0x12;
const SERIALIZABLE_FIELD: u8 = 0x38;

pub(crate) struct EtcdClient(SendRequest<Bytes>);

impl EtcdClient {
    pub(crate) async fn open(port: u16) -> Result<Self> {
        let stream = TcpStream::connect(loopback(port)).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = h2::client::handshake(stream).await?;
        tokio::spawn(connection);
        Ok(Self(sender))
    }

    pub(crate) async fn put(&mut self, key: &str, value: &str) -> Result<()> {
        let mut message = encode_field(KEY_FIELD, key);
        message.extend(encode_field(VALUE_FIELD, value));
        self.call("http://localhost/etcdserverpb.KV/Put", &message).await?;
        Ok(())
    }

    /// Reads a key from the node's own replica. Fails if the key is missing.
    pub(crate) async fn get(&mut self, key: &str) -> Result<()> {
        let mut message = encode_field(KEY_FIELD, key);
        message.extend([SERIALIZABLE_FIELD, 1]);
        let response = self.call("http://localhost/etcdserverpb.KV/Range", &message).await?;
        ensure!(response.windows(key.len()).any(|bytes| bytes == key.as_bytes()), "{key} is missing");
        Ok(())
    }

    async fn call(&mut self, url: &str, message: &[u8]) -> Result<Vec<u8>> {
        // Each message follows a compression flag and its length.
        let mut frame = vec![0];
        frame.extend((message.len() as u32).to_be_bytes());
        frame.extend(message);
        let request =
            hyper::Request::post(url).header("content-type", "application/grpc").header("te", "trailers");
        std::future::poll_fn(|cx| self.0.poll_ready(cx)).await?;
        let (response, mut upload) = self.0.send_request(request.body(())?, false)?;
        upload.send_data(frame.into(), true)?;

        let (head, mut download) = response.await?.into_parts();
        let mut body = Vec::new();
        while let Some(chunk) = download.data().await {
            let chunk = chunk?;
            download.flow_control().release_capacity(chunk.len())?;
            body.extend_from_slice(&chunk);
        }
        // A call that fails immediately has its status in the headers.
        let trailers = download.trailers().await?.unwrap_or(head.headers);
        ensure!(
            trailers.get("grpc-status").is_some_and(|status| status == "0"),
            "the call failed: {trailers:?}"
        );
        Ok(body)
    }
}

fn encode_field(field: u8, text: &str) -> Vec<u8> {
    assert!(text.len() < 0x80, "the length must fit in one byte");
    let mut encoded = vec![field, text.len() as u8];
    encoded.extend(text.as_bytes());
    encoded
}
