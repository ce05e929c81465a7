//! Responses with long lists, which are encoded one page at a time.

use crate::read::{KeyScan, ReadInterrupted, json};
use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use rumormill_agent::keys::convert::Entry;
use std::convert::Infallible;

/// Responds with the entries of `scan`. A result of several pages is streamed, and is aborted if a read fails.
pub(in crate::http) async fn respond(scan: KeyScan) -> Result<Response, ReadInterrupted> {
    let mut encoder = ListingEncoder { scan, has_written_entry: false };
    let first = encoder.next_chunk().await?;
    let body = if encoder.scan.is_done() {
        Body::from(first)
    } else {
        let rest = stream::try_unfold(encoder, ListingEncoder::stream_step);
        Body::from_stream(stream::iter([Ok(first)]).chain(rest))
    };
    Ok(([(header::CONTENT_TYPE, "application/json")], body).into_response())
}

/// Responds with the chunks of a JSON document. A document of several chunks is streamed.
pub(in crate::http) fn respond_in_chunks(
    mut chunks: impl Iterator<Item = Vec<u8>> + Send + 'static,
) -> Response {
    let first = chunks.next().unwrap_or_default();
    let body = match chunks.next() {
        None => Body::from(first),
        Some(second) => {
            let all = [first, second].into_iter().chain(chunks);
            Body::from_stream(json::yielding_stream(all).map(Ok::<_, Infallible>))
        }
    };
    ([(header::CONTENT_TYPE, "application/json")], body).into_response()
}

struct ListingEncoder {
    scan: KeyScan,
    has_written_entry: bool,
}

impl ListingEncoder {
    async fn stream_step(mut self) -> Result<Option<(Vec<u8>, Self)>, ReadInterrupted> {
        if self.scan.is_done() {
            return Ok(None);
        }
        let chunk = self.next_chunk().await?;
        Ok(Some((chunk, self)))
    }

    async fn next_chunk(&mut self) -> Result<Vec<u8>, ReadInterrupted> {
        let entries: Vec<Entry> = self.scan.next_page().await?;
        let mut chunk = Vec::new();
        if !self.has_written_entry {
            chunk.extend(br#"{"keys":["#);
        }
        for entry in entries {
            if self.has_written_entry {
                chunk.push(b',');
            }
            serde_json::to_writer(&mut chunk, &entry).expect("entries always encode");
            self.has_written_entry = true;
        }
        if self.scan.is_done() {
            chunk.push(b']');
            if let Some(cursor) = self.scan.cursor() {
                chunk.extend(br#","next":"#);
                serde_json::to_writer(&mut chunk, cursor).expect("strings always encode");
            }
            chunk.push(b'}');
        }
        // The chunk stays in memory until the client has read it. An exact copy has no spare capacity.
        Ok(chunk.as_slice().to_vec())
    }
}
