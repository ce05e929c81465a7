//! Watches: resumable streams of server-sent events.

use super::error::ClientError;
use super::requests::{Client, RESPONSE_BYTES_MAX, query_value};
use http_body_util::BodyExt;
use hyper::Method;
use hyper::body::Incoming;
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::percent_decode;
use rumormill_api::WatchEvent;
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::time::timeout;

/// Interval at which a node sends keep-alives on an idle event stream.
pub(crate) const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// Time limit for an event stream without any data. It tolerates two late or lost keep-alives.
const SILENCE_MAX: Duration = Duration::from_secs(3 * KEEP_ALIVE_INTERVAL.as_secs());

/// The header of a stream that has only a part of the requested data. It lists the included key prefixes or members.
const LIMITED_TO: HeaderName = HeaderName::from_static("rumormill-limited-to");

/// In a request, this header asks a leaf for the keys that it omits because of their kind. The response lists them in the same header.
const OMITTED: HeaderName = HeaderName::from_static("rumormill-omitted");

/// The header of a request for only some of the keys under its prefix. It lists their prefixes.
const ONLY: HeaderName = HeaderName::from_static("rumormill-only");

/// Marks the response to a watch as [limited](WatchStream::limited_to) to `parts`.
pub(crate) fn declare_limit(parts: &[String], headers: &mut HeaderMap) {
    headers.insert(LIMITED_TO, to_header_value(parts));
}

/// Returns `true` if the client of a watch has asked for its [omitted parts](WatchStream::omitted_parts).
pub(crate) fn requests_omitted_parts(headers: &HeaderMap) -> bool {
    headers.contains_key(OMITTED)
}

pub(crate) fn declare_omitted_parts(parts: &[String], headers: &mut HeaderMap) {
    // A list cannot contain the empty prefix, so an empty list means that prefix.
    if parts.iter().any(String::is_empty) {
        headers.insert(OMITTED, to_header_value(&[]));
    } else if !parts.is_empty() {
        headers.insert(OMITTED, to_header_value(parts));
    }
}

fn parse_omitted_parts(value: &HeaderValue) -> Vec<String> {
    if value.is_empty() { vec![String::new()] } else { parse_list(value) }
}

fn to_header_value(parts: &[String]) -> HeaderValue {
    HeaderValue::try_from(encode_list(parts)).expect("percent-encoded text is ASCII")
}

/// Returns the prefixes to which a client has narrowed its watch, if it has.
pub(crate) fn requested_parts(headers: &HeaderMap) -> Option<Vec<String>> {
    headers.contains_key(ONLY).then(|| headers.get_all(ONLY).iter().flat_map(parse_list).collect())
}

fn encode_list(parts: &[String]) -> String {
    parts.iter().map(|part| query_value(part)).collect::<Vec<_>>().join(",")
}

fn parse_list(value: &HeaderValue) -> Vec<String> {
    let parts =
        value.as_bytes().split(|byte| *byte == b',').map(<[u8]>::trim_ascii).filter(|part| !part.is_empty());
    parts.map(|part| percent_decode(part).decode_utf8_lossy().into_owned()).collect()
}

impl Client {
    /// Watches the keys that start with `prefix` (`GET /api/v1/watch`). If `after` is given, the watch
    /// resumes after the event with that ID.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn watch(&self, prefix: &str, after: Option<&str>) -> Result<WatchStream, ClientError> {
        self.subscribe(&format!("watch?prefix={}", query_value(prefix)), after).await
    }

    /// Watches the members and their instances (`GET /api/v1/watch/cluster`). Read each event as a
    /// [`Catalog`](crate::Catalog) with [`WatchStream::next_as`].
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn watch_catalog(&self) -> Result<WatchStream, ClientError> {
        self.subscribe("watch/cluster", None).await
    }

    /// Like [`subscribe`](Self::subscribe), but fails with the status 503 unless the node is ready. Unless `only` is empty, the node
    /// may omit the keys that start with none of its prefixes.
    ///
    /// # Errors
    /// See [`ClientError`].
    #[doc(hidden)]
    pub async fn follow_if_ready(&self, path: &str, only: &[String]) -> Result<WatchStream, ClientError> {
        self.request(Method::GET, "/readyz", &[], None).await?;
        let stream = self.open_stream(path, Some(only), None).await?;
        // Check again, because the node may have restarted between the two requests.
        self.request(Method::GET, "/readyz", &[], None).await?;
        Ok(stream)
    }

    /// Subscribes to the server-sent events of `GET /api/v1/{path}`. Read them with [`WatchStream::next_as`].
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn subscribe(&self, path: &str, after: Option<&str>) -> Result<WatchStream, ClientError> {
        self.open_stream(path, None, after).await
    }

    /// `only` is `None` unless the caller keeps a copy of the keys, and so must know which ones a leaf omits.
    async fn open_stream(
        &self,
        path: &str,
        only: Option<&[String]>,
        after: Option<&str>,
    ) -> Result<WatchStream, ClientError> {
        let mut headers = Vec::from_iter(after.map(|id| (HeaderName::from_static("last-event-id"), id)));
        let encoded = encode_list(only.unwrap_or_default());
        if !encoded.is_empty() {
            headers.push((ONLY, &encoded));
        }
        if only.is_some() {
            headers.push((OMITTED, "true"));
        }
        let (response, _) = self.request(Method::GET, &format!("/api/v1/{path}"), &headers, None).await?;
        let client = self.clone();
        let path = path.to_owned();
        let position = after.map(str::to_owned);
        Ok(WatchStream {
            client,
            path,
            only: only.map(<[String]>::to_vec),
            last_event_id: position,
            limited_to: response.headers().get(LIMITED_TO).map(parse_list),
            omitted_parts: response.headers().get(OMITTED).map(parse_omitted_parts).unwrap_or_default(),
            body: response.into_body(),
            buffer: Vec::new(),
            partial_event: PartialEvent::default(),
        })
    }
}

/// An item of a watch stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WatchItem {
    /// The node cannot replay the missed events. The client must discard its state. A full snapshot follows.
    Reset,
    /// A key was changed, was deleted or has expired.
    Event(Box<WatchEvent>),
}

/// A resumable stream of server-sent events.
#[derive(Debug)]
pub struct WatchStream {
    client: Client,
    path: String,
    only: Option<Vec<String>>,
    /// The ID of the last event, or of the position at which the stream started.
    last_event_id: Option<String>,
    limited_to: Option<Vec<String>>,
    omitted_parts: Vec<String>,
    body: Incoming,
    buffer: Vec<u8>,
    partial_event: PartialEvent,
}

/// The fields of the event that is being parsed.
#[derive(Debug, Default)]
struct PartialEvent {
    is_reset: bool,
    id: Option<String>,
    data: Option<Vec<u8>>,
}

impl WatchStream {
    /// Returns the event ID from which [`resume`](Self::resume) would continue.
    pub fn last_event_id(&self) -> Option<&str> {
        self.last_event_id.as_deref()
    }

    /// Returns the key prefixes or the members that the stream includes, if a token's scope or a leaf omits the others.
    #[doc(hidden)]
    pub fn limited_to(&self) -> Option<&[String]> {
        self.limited_to.as_deref()
    }

    /// Returns the prefixes under which a leaf omits keys because of their kind.
    #[doc(hidden)]
    pub fn omitted_parts(&self) -> &[String] {
        &self.omitted_parts
    }

    /// Reconnects and continues after the last received event.
    ///
    /// # Errors
    /// See [`ClientError`]. The call can be retried.
    pub async fn resume(&mut self) -> Result<(), ClientError> {
        *self = self.reopen().await?;
        Ok(())
    }

    pub(super) async fn reopen(&self) -> Result<Self, ClientError> {
        self.client.open_stream(&self.path, self.only.as_deref(), self.last_event_id.as_deref()).await
    }

    /// Waits for the next item. Returns `None` when the node ends the stream.
    ///
    /// # Errors
    /// Fails if the connection breaks, if keep-alives stop arriving, or if an event is malformed.
    pub async fn next(&mut self) -> Result<Option<WatchItem>, ClientError> {
        let next = self.next_as().await?;
        Ok(next.map(|item| item.map_or(WatchItem::Reset, WatchItem::Event)))
    }

    /// Like [`next`](Self::next), but deserialises the event as `T`. `Some(None)` represents
    /// [`WatchItem::Reset`]. Use [`exact::WatchEvent`](rumormill_api::exact::WatchEvent) to preserve the full
    /// precision of numbers.
    ///
    /// # Errors
    /// See [`next`](Self::next).
    pub async fn next_as<T: DeserializeOwned>(&mut self) -> Result<Option<Option<T>>, ClientError> {
        let mut searched = 0;
        loop {
            while let Some(at) = self.buffer[searched..].iter().position(|byte| *byte == b'\n') {
                let end = std::mem::take(&mut searched) + at;
                let line: Vec<u8> = self.buffer.drain(..=end).collect();
                if let Some(item) = self.parse_line(line.trim_ascii_end())? {
                    return Ok(Some(item));
                }
            }
            searched = self.buffer.len();
            if searched > RESPONSE_BYTES_MAX {
                return Err(self.client.unexpected_response_error("an event is too long".to_owned()));
            }
            let why = match timeout(SILENCE_MAX, self.body.frame()).await {
                Ok(None) => return Ok(None),
                Ok(Some(Ok(frame))) => {
                    self.buffer.extend(frame.data_ref().into_iter().flatten());
                    continue;
                }
                Ok(Some(Err(error))) => format!("the connection failed ({error})"),
                Err(_) => format!("no data or keep-alive for {} s", SILENCE_MAX.as_secs()),
            };
            return Err(ClientError::Unreachable { url: self.client.url().to_owned(), why });
        }
    }

    /// Parses one line. A node's events have a single data line and end with an empty line.
    fn parse_line<T: DeserializeOwned>(&mut self, line: &[u8]) -> Result<Option<Option<T>>, ClientError> {
        if let Some(kind) = line.strip_prefix(b"event:") {
            self.partial_event.is_reset = kind.trim_ascii() == b"reset";
        } else if let Some(id) = line.strip_prefix(b"id:") {
            self.partial_event.id = Some(String::from_utf8_lossy(id.trim_ascii()).into_owned());
        } else if let Some(data) = line.strip_prefix(b"data:") {
            self.partial_event.data = Some(data.to_vec());
        }
        if !line.is_empty() {
            return Ok(None);
        }
        let PartialEvent { is_reset, id, data } = std::mem::take(&mut self.partial_event);
        self.last_event_id = id.or(self.last_event_id.take());
        let Some(data) = data else { return Ok(None) };
        if is_reset {
            return Ok(Some(None));
        }
        let event = serde_json::from_slice(&data);
        let invalid = |error| self.client.unexpected_response_error(format!("invalid event: {error}"));
        event.map(|event| Some(Some(event))).map_err(invalid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn watch_fails_when_keep_alives_stop() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let client = Client::new(&listener.local_addr().expect("bound").to_string()).expect("a URL");
        let node = async {
            let (mut socket, _) = listener.accept().await.expect("the client connects");
            let len = socket.read(&mut [0; 4_096]).await.expect("the client sends a request");
            let head = b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n:\n";
            socket.write_all(head).await.expect("the client reads");
            (socket, len)
        };
        let (watch, _open) = tokio::join!(client.watch("", None), node);
        tokio::time::pause();
        let error = watch.expect("a response").next().await.expect_err("silence");
        assert!(error.to_string().contains("no data or keep-alive"), "{error}");
    }
}
